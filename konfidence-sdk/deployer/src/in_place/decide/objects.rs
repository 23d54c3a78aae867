//! The writes that make the objects of Flux what the stored record says (D32), and what follows a Stage's deletion (D30).

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::event::Severity;
use konfidence_sdk_core::kernel::Seen;
use konfidence_sdk_core::store::{Key, ObjectRef, Version};
use konfidence_types::Stage;
use konfidence_types::deployer::DeployerEvent::ApplicationLeftRunning;
use konfidence_types::deployer::DeployerReason::{FluxMissing, NameOccupied};
use konfidence_types::deployer::{APPLICATION_MANAGER, APPLICATION_OBJECT, Kustomization, OciRepository};
use konfidence_types::label::MANAGED_BY;

use super::{Draft, Rules};
use crate::in_place::copy;
use crate::in_place::flux::Objects;
use crate::in_place::load::Stored;
use crate::in_place::progress::{Slot, is_ours};
use crate::in_place::record::{Record, Way};
use crate::in_place::steps::{self, Action, Step, Write};
use crate::snapshot::Verdict;
use crate::steps::STYLE;
use crate::{WorkloadKind, spec};

/// Interval at which an object is read again that no watch reports, because it lacks our label.
const LOOK_AGAIN: SignedDuration = SignedDuration::from_secs(15);

impl Rules<'_> {
    pub(super) fn write_objects(&mut self) -> Vec<Step> {
        let view = self.view;
        // One object refers to another by its name, so none is written while a name is not ours.
        if let Some(obstacle) = view.slots.iter().find_map(obstacle) {
            self.draft.plan.wake_at(after(self.draft.facts.now, LOOK_AGAIN));
            self.holdup = Some(obstacle);
            return Vec::new();
        }
        let write = |slot: &Slot| {
            let (kind, mut new) = (slot.wanted.kind, slot.wanted.object.clone());
            let write = match slot.found() {
                Some(stored) if slot.current().is_some() || stored.metadata.deletion_timestamp.is_some() => {
                    return None;
                }
                Some(stored) => kind.edit(stored, |object| slot.apply_to(object)),
                None => {
                    slot.apply_to(&mut new);
                    kind.create(new)
                }
            };
            Some(steps::write(Action::Write(kind), write))
        };
        view.slots.iter().filter_map(write).chain(put_away(&view.stored, &view.slots, true)).collect()
    }
}

fn obstacle(slot: &Slot) -> Option<Verdict> {
    let occupied = |why: &str| Some((NameOccupied, format!("{} {why}; rename or remove it", slot.title())));
    match &slot.stored {
        Seen::NotServed => {
            let kind = slot.wanted.kind;
            Some((
                FluxMissing,
                format!("the cluster does not serve the kind {kind}; install Flux, and run `konfidence doctor`"),
            ))
        }
        Seen::Unreadable(_) => occupied("cannot be read"),
        Seen::Found(object) if !is_ours(object) => occupied("already exists, and is not Konfidence's"),
        _ => None,
    }
}

/// Returns the writes for the objects that are not wanted. A preparation is suspended, because Flux would run a deleted Job
/// again. The application's own object is never touched, and keeps its source.
fn put_away(stored: &Stored, wanted: &[Slot], deletes_sources: bool) -> Vec<Step> {
    let is_used = |name: &str| {
        let runs = |name: &str| name == APPLICATION_OBJECT || copy::id_of(name).is_some();
        let mut applications = stored.objects.iter().filter(|(_, it)| it.metadata.name.as_deref().is_some_and(runs));
        applications.any(|(_, it)| it.spec["chartRef"]["name"] == name || it.spec["sourceRef"]["name"] == name)
    };
    let steps = stored.objects.iter().filter_map(|(kind, object)| {
        let name = object.metadata.name.as_deref().filter(|name| *name != APPLICATION_OBJECT)?;
        match kind {
            _ if wanted.iter().any(|slot| slot.name() == name) || object.metadata.deletion_timestamp.is_some() => None,
            WorkloadKind::OciRepository if deletes_sources && !is_used(name) => {
                let source = OciRepository::from(object.clone());
                Some(steps::write(Action::DeleteSource, Write::delete(&Key::of(&source), Version::of(&source))))
            }
            WorkloadKind::Kustomization if let Some(id) = copy::id_of(name) => {
                let object = Kustomization::from(object.clone());
                let delete = steps::write(Action::DeleteCopy, Write::delete(&Key::of(&object), Version::of(&object)));
                stored.record.retired.contains(id).then_some(delete)
            }
            WorkloadKind::Kustomization if !spec::is_suspended(object) => {
                let suspend = kind.edit(object, |it| it.spec["suspend"] = true.into());
                Some(steps::write(Action::SuspendPreparation, suspend))
            }
            _ => None,
        }
    });
    steps.collect()
}

/// Plans for a Stage that is gone. Its record stays as long as its application does, for a Stage that takes that over.
pub(super) fn leave(draft: &mut Draft<'_>, stored: &Stored) {
    let (key, mut writes) = (draft.facts.key, Vec::new());
    let application = stored.objects.iter().find(|(_, it)| it.metadata.name.as_deref() == Some(APPLICATION_OBJECT));
    writes.extend(put_away(stored, &[], application.is_none()));
    match (application, &stored.map) {
        (None, Some(map)) => {
            writes.push(steps::write(Action::DeleteRecord, Write::delete(&stored.key, Version::of(&**map))));
        }
        (Some((kind, object)), _) if !stored.record.is_left => {
            let kubectl = format!("kubectl -n {} delete", key.namespace());
            let flux = format!(
                "`{kubectl} helmreleases,kustomizations,ocirepositories -l {MANAGED_BY}={APPLICATION_MANAGER}`"
            );
            let workloads = match kind {
                WorkloadKind::HelmRelease => String::new(),
                _ => format!(" and `{kubectl} all -l kustomize.toolkit.fluxcd.io/name={APPLICATION_OBJECT}`"),
            };
            let note = format!(
                "the Stage is gone, and its application keeps running; to remove that but not its data, run {flux}{workloads}"
            );
            let stage = ObjectRef::named(&Key::<Stage>::new(key.namespace(), key.name()));
            let warning = STYLE.event(stage, Severity::Warning, ApplicationLeftRunning.as_str(), note);
            let mut record = Record { is_left: true, ..stored.record.clone() };
            // D65: the stage's route has gone with the Stage.
            if let Some(installed) = record.installed.as_mut().filter(|it| it.adjustments.is_routed) {
                (installed.adjustments.is_routed, installed.way, installed.ready_at) = (false, Way::Adjust, None);
                let wanted = Objects { record: &record, namespace: key.namespace(), authority: None }.application();
                let slot = wanted.map(|wanted| Slot { wanted, stored: Seen::Found(object.clone().into()) });
                let write =
                    slot.filter(|slot| slot.current().is_none()).map(|slot| kind.edit(object, |it| slot.apply_to(it)));
                writes.extend(write.map(|write| steps::write(Action::Write(*kind), write)));
            }
            writes.push(steps::write_record(stored, &record).event(warning));
        }
        _ => {}
    }
    let writes = draft.permitted(writes);
    draft.plan.gone = writes.is_empty() && draft.refusal.is_none();
    draft.push([steps::confirm_stage(key, None), steps::confirm_record(stored)], writes);
}
