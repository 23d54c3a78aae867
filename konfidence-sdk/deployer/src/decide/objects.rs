//! The objects of Flux and Argo CD: their creation (R81), their updates (R92, R94), and new attempts of a source (R95).

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::deployers::readiness::Readiness;
use konfidence_sdk_core::deployers::{REQUESTED_AT, Verdict, workload, write_id};
use konfidence_sdk_core::kernel::Seen;
use konfidence_types::deployer::DeployerReason::{InvalidTemplate, NameOccupied};
use konfidence_types::deployer::Workload;
use konfidence_types::label;

use super::Rules;
use crate::snapshot::{Slot, View, is_given_up, is_owned};
use crate::{Action, MANAGER, WorkloadKind, spec, steps};

/// Interval at which an object is read again that no watch reports, because it lacks our label.
const LOOK_AGAIN: SignedDuration = SignedDuration::from_secs(15);
/// Interval at which Flux is asked to try a failing source again. By itself it backs off up to 15 minutes.
const FETCH_AGAIN: SignedDuration = SignedDuration::from_secs(30);

impl Rules<'_, '_> {
    /// Fails if an object can neither be created nor be used. Then none is written, because a Kustomization would apply
    /// the source of another owner.
    pub(super) fn check_names(&mut self, slots: &[Slot]) -> Result<(), Verdict> {
        // Such keys are reconciled as soon as the kind is served.
        self.plan.retry = slots.iter().any(|slot| matches!(slot.stored, Seen::NotServed));
        if slots.iter().any(|slot| is_unwatched(slot, self.view)) {
            self.plan.wake_at(after(self.facts.now, LOOK_AGAIN));
        }
        slots.iter().find_map(|slot| obstacle(slot, self.view)).map_or(Ok(()), Err)
    }

    /// Plans the writes of the objects, and returns the titles of those whose spec is not as wanted yet.
    pub(super) fn create_and_update(&mut self, slots: &[Slot]) -> Result<Vec<String>, Verdict> {
        let (mut changed, is_given_up) = (Vec::new(), is_given_up(&self.view.deployment));
        for slot in slots {
            if slot.is_missing() && !is_given_up {
                self.propose(steps::create(&self.view.deployment, slot))?;
            }
            let Some(stored) = slot.present() else { continue };
            let wanted = if is_given_up {
                spec::without_waiting(slot.kind, &slot.wanted.spec)
            } else {
                slot.wanted.spec.clone()
            };
            if self.update(slot, stored, &wanted)? {
                changed.push(slot.title());
            } else if !is_given_up {
                self.fetch_again(slot, stored);
            }
        }
        Ok(changed)
    }

    /// Plans the write that gives `stored` the `wanted` spec, and returns whether one is needed.
    fn update(&mut self, slot: &Slot, stored: &Workload, wanted: &serde_json::Value) -> Result<bool, Verdict> {
        let repaired = spec::repaired(slot.kind, wanted, stored);
        if repaired == stored.spec {
            return Ok(false);
        }
        let write = workload::edit(slot.kind, stored, |object| object.spec = repaired);
        let (memory, id) = (self.facts.memory, write_id(&write));
        if memory.has_no_effect(slot, &id) {
            return Ok(false);
        }
        match memory.next_update(slot, &id).filter(|due| self.facts.now < *due) {
            Some(due) => self.plan.wake_at(due),
            None => self.propose(steps::write(Action::Update(slot.kind), write))?,
        }
        Ok(true)
    }

    /// R95
    fn fetch_again(&mut self, slot: &Slot, stored: &Workload) {
        let is_failing = matches!(slot.readiness(self.view), Readiness::Failing(_));
        if slot.kind != WorkloadKind::OciRepository || !is_failing || spec::is_suspended(stored) {
            return;
        }
        let (metadata, now) = (&stored.metadata, self.facts.now);
        let requested = metadata.annotations.as_ref().and_then(|all| all.get(REQUESTED_AT)?.parse::<Timestamp>().ok());
        let last = requested.or(metadata.creation_timestamp.as_ref().map(|time| time.0));
        // A time far in the future is that of a wrong clock, and is replaced.
        let due = last.map(|last| after(last, FETCH_AGAIN));
        if let Some(due) = due.filter(|due| now < *due && *due <= after(now, FETCH_AGAIN * 2)) {
            self.plan.wake_at(due);
        } else {
            let write = workload::edit(slot.kind, stored, |object| {
                object.metadata.annotations.get_or_insert_default().insert(REQUESTED_AT.into(), format!("{now:.0}"));
            });
            // Flux tries again by itself, so a refusal changes no verdict.
            let _ = self.propose(steps::write(Action::FetchAgain, write));
        }
    }
}

/// Returns why the object can neither be created nor be used.
pub(crate) fn obstacle(slot: &Slot, view: &View) -> Option<Verdict> {
    let (kind, name) = (slot.kind, slot.name());
    match &slot.stored {
        Seen::NotServed => {
            let (api_version, tool) = (workload::resource(kind).api_version, workload::tool(kind));
            let unserved = format!("the cluster does not serve {kind} of {api_version}");
            Some((InvalidTemplate, format!("{unserved}, which the template {} has; install {tool}", view.template)))
        }
        Seen::Unreadable(it) => {
            Some((NameOccupied, format!("{kind} {name} cannot be read: {}; delete it", foreign(&it.message))))
        }
        Seen::Found(object) if !is_owned(object, &view.deployment) => {
            let remedy = "delete it, or put ${id} into its name in the template";
            Some((NameOccupied, format!("{kind} {name} already exists with another owner; {remedy}")))
        }
        _ => None,
    }
}

/// Returns whether a change of the object would not lead to a pass for the VectorDeployment.
fn is_unwatched(slot: &Slot, view: &View) -> bool {
    let has_label = |object: &Workload| {
        object.metadata.labels.as_ref().and_then(|labels| labels.get(label::MANAGED_BY)).is_some_and(|it| it == MANAGER)
    };
    match &slot.stored {
        Seen::Found(object) => !has_label(object) || !is_owned(object, &view.deployment),
        Seen::Absent | Seen::NotServed => false,
        _ => true,
    }
}
