//! The life of a record: its writes (R91), its pins (R92), and its deletion after the retirement (R93).

use jiff::SignedDuration;
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::deployers::{STYLE, Verdict};
use konfidence_sdk_core::event::Severity;
use konfidence_sdk_core::first_of;
use konfidence_sdk_core::kernel::{Facts, Plan};
use konfidence_sdk_core::release::ids::split_vector_id;
use konfidence_sdk_core::store::{Key, ObjectRef, Version};
use konfidence_types::Stage;
use konfidence_types::deployer::DeployerEvent::{ObjectSuspended, WorkloadsLeftBehind};
use konfidence_types::deployer::Workload;

use super::{Rules, delaying};
use crate::record::Record;
use crate::snapshot::{Origin, Slot, View};
use crate::steps::{self, Write};
use crate::{Action, Deployer, WorkloadKind, spec};

/// How long a record outlasts its VectorDeployment. Delivery creates a deleted one of the active vector again (R5), which
/// then finds its pins.
const KEPT_AFTER_DELETION: SignedDuration = SignedDuration::from_secs(10);
/// Maximum number of workloads that a warning names.
const NAMED: usize = 12;

/// Pins each wanted object to the digest with which the vector runs elsewhere (R112), or else to the one that its tool has fetched.
pub(super) fn pin(view: &View, slots: &mut [Slot]) {
    for slot in slots {
        let (kind, wanted, vector) = (slot.kind, &slot.wanted.spec, &view.deployment.spec.vector);
        let inherited = view.elsewhere.iter().find_map(|other| spec::pinned_like(kind, wanted, &other.spec, vector));
        if let Some(pinned) = inherited.or_else(|| spec::pinned(kind, wanted, slot.present()?)) {
            slot.wanted.spec = pinned;
        }
    }
}

impl Rules<'_, '_> {
    /// Plans the write of the record, if the stored one differs.
    pub(super) fn record(&mut self, slots: &[Slot]) -> Result<(), Verdict> {
        let view = self.view;
        let (hash, before) = match &view.origin {
            Origin::Template(hash) => (&**hash, None),
            Origin::Record(record) => (&*record.template_hash, Some(record)),
            Origin::Running => ("", None),
        };
        let mut record = Record::new(&view.deployment, hash, slots.iter().map(|slot| &slot.wanted));
        record.suspended = slots.iter().filter_map(|slot| suspension(slot, slot.found()?)).collect();
        if let Some(before) = before {
            record.deployment_uid.clone_from(&before.deployment_uid);
        }
        if before == Some(&record) {
            return Ok(());
        }
        let wanted = record.to_config_map(&view.record_key);
        let write = match &view.stored_record {
            Some(stored) => Write::edit(&**stored, |map| {
                map.metadata.labels.get_or_insert_default().extend(wanted.metadata.labels.into_iter().flatten());
                map.data = wanted.data;
            }),
            None => Write::create(&wanted),
        };
        let newly_suspended = record.suspended.iter().filter(|it| before.is_none_or(|old| !old.suspended.contains(it)));
        let warnings = newly_suspended.map(|suspension| {
            let note = format!("{suspension}, also when the vector is retired; resume it before then");
            STYLE.event(ObjectRef::of(&*view.deployment), Severity::Warning, ObjectSuspended.as_str(), note)
        });
        self.propose(steps::write(Action::WriteRecord, write).with_events(warnings))
    }
}

/// Describes what stays if `stored` is deleted as it is now. A source leaves nothing behind.
fn suspension(slot: &Slot, stored: &Workload) -> Option<String> {
    if slot.kind == WorkloadKind::OciRepository || !spec::is_suspended(stored) {
        return None;
    }
    let entries = stored.status.iter().filter_map(|status| status.inventory["entries"].as_array()).flatten();
    // An entry is `NAMESPACE_NAME_GROUP_KIND`.
    let workloads = entries.filter_map(|entry| match entry["id"].as_str()?.split('_').collect::<Vec<_>>()[..] {
        [_, name, .., kind] => Some(format!("{kind}/{name}")),
        _ => None,
    });
    let workloads = match (first_of(workloads, NAMED, ", "), stored.spec["releaseName"].as_str()) {
        (named, _) if !named.is_empty() => named,
        (_, Some(release)) => format!("the Helm release {release}"),
        (_, None) => "what it has applied".into(),
    };
    Some(format!("{} is suspended, so Flux does not delete {workloads}", slot.title()))
}

/// Plans the deletion of a record whose VectorDeployment is gone, with a warning about what stays.
pub(super) fn retire(facts: &Facts<'_, Deployer>, stored: &ConfigMap) -> Plan<Deployer> {
    let (mut plan, id) = (Plan::default(), facts.key.name());
    let stage = split_vector_id(id).map_or(id, |(stage, _)| stage);
    let stage = ObjectRef::named(&Key::<Stage>::new(facts.key.namespace(), stage));
    let warnings = Record::parse(stored).into_iter().flat_map(|record| record.suspended).map(|suspension| {
        let note = format!("the vector {id} is retired, but {suspension}; delete that yourself");
        STYLE.event(stage.clone(), Severity::Warning, WorkloadsLeftBehind.as_str(), note)
    });
    let delete = steps::write(Action::DeleteRecord, Write::delete(&Key::of(stored), Version::of(stored)));
    let due = after(facts.memory.retired_since.unwrap_or(facts.now).min(facts.now), KEPT_AFTER_DELETION);
    let due = delaying(facts, &delete).map_or(due, |refused| refused.until.max(due));
    if facts.now < due {
        plan.wake_at(due);
    } else {
        plan.push(steps::confirm_deployment(facts.key, None));
        plan.push(delete.with_events(warnings).continuing());
    }
    plan
}
