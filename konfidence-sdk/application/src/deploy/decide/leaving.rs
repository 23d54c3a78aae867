//! What follows the deletion of a Stage or of its project: the application keeps running, and Flux lets go of it (D30, D288).

use konfidence_sdk_core::deployers::workload::{self, WorkloadKind};
use konfidence_sdk_core::deployers::{STYLE, spec};
use konfidence_sdk_core::event::{Event, Severity};
use konfidence_sdk_core::kernel::Seen;
use konfidence_sdk_core::store::{Key, ObjectRef, Version};
use konfidence_types::Stage;
use konfidence_types::delivery::{APPLICATION_TYPE, DeploymentTargetSpec};
use konfidence_types::deployer::DeployerEvent::ApplicationLeftRunning;
use konfidence_types::deployer::Workload;

use super::objects::put_away;
use super::pass::Draft;
use crate::deploy::flux::{FluxObjects, Hold, Slot};
use crate::deploy::load::Stored;
use crate::deploy::record::Record;
use crate::deploy::steps::{self, Action, Step, Write};

/// Returns the write that keeps Flux from undoing the team's own next deployment.
pub(super) fn suspension(stored: &Stored) -> Option<Step> {
    let (kind, object) = stored.applications().find(|(_, object)| !spec::is_suspended(object))?;
    Some(steps::write(Action::Hold, workload::edit(*kind, object, |object| Hold::Left.put_on(object))))
}

/// Returns whether Flux has ended an attempt at the present spec, which may give the application its own routes back.
fn is_reconciled(object: &Workload) -> bool {
    object.status.as_ref().is_some_and(|status| status.observed_generation == object.metadata.generation)
}

/// Plans for a Stage that is gone. Its record stays as long as its application does, for a Stage that takes that over.
pub(super) fn after_stage(draft: &mut Draft<'_>, stored: &Stored) {
    let key = draft.facts.key;
    let application = stored.applications().next();
    let mut writes = put_away(stored, &[], application.is_none());
    match (application, &stored.map) {
        (None, Some(map)) => {
            writes.push(steps::write(Action::DeleteRecord, Write::delete(&stored.key, Version::of(&**map))));
        }
        (Some((kind, object)), _) if !stored.record.is_left && !stored.is_detaching() => {
            let mut record = Record { is_left: true, ..stored.record.clone() };
            writes.extend(restore_own_routes(&mut record, *kind, object, key.namespace()));
            writes.push(steps::write_record(stored, &record).event(left_running(key)));
        }
        (Some((_, object)), _) if is_reconciled(object) => writes.extend(suspension(stored)),
        _ => {}
    }
    let writes = draft.permitted(writes);
    draft.plan.gone = writes.is_empty() && draft.refusal.is_none();
    draft.push([steps::confirm_stage(key, None), steps::confirm_record(stored)], writes);
}

/// Gives the application its own HTTPRoutes back, because the stage's route has gone with the Stage (D65).
fn restore_own_routes(record: &mut Record, kind: WorkloadKind, object: &Workload, namespace: &str) -> Option<Step> {
    let installed = record.installed.as_mut().filter(|installed| installed.adjustments.is_routed)?;
    let mut adjustments = installed.adjustments.clone();
    adjustments.is_routed = false;
    installed.adjust(adjustments);
    record.drift.is_held = false;
    // The Stage's DeploymentTarget may be gone too, and Flux has to go on decrypting.
    let mut target = DeploymentTargetSpec::local(APPLICATION_TYPE);
    target.sops_secret = object.spec["decryption"]["secretRef"]["name"].as_str().map(str::to_owned);
    let wanted = FluxObjects { record, namespace, target: &target }.application()?;
    let slot = Slot { wanted, stored: Seen::Found(object.clone().into()) };
    if slot.current().is_some() {
        return None;
    }
    Some(steps::write(Action::Write(kind), workload::edit(kind, object, |object| slot.apply_to(object))))
}

/// Returns the warning that an application has outlived its Stage, with the command that hands it back (D30).
fn left_running(key: &Key<Stage>) -> Event {
    let command = format!("konfidence detach stage/{} -n {}", key.name(), key.namespace());
    let note = format!(
        "the Stage is gone, and its application keeps running; `{command}` hands it to plain Helm or kubectl, which can then remove it"
    );
    let stage = ObjectRef::named(&Key::<Stage>::new(key.namespace(), key.name()));
    STYLE.event(stage, Severity::Warning, ApplicationLeftRunning.as_str(), note)
}
