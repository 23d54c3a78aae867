//! Which vector git is to have: the wanted one behind open gates, or the active one after an abort (V6, V17, V18).

use konfidence_sdk_core::internal::deployers::source::RETRIES;
use konfidence_sdk_core::internal::marks::{ALLOWANCE, Allowance, Marked};
use konfidence_sdk_core::kernel::Step;
use konfidence_sdk_core::store::Key;
use konfidence_sdk_impact::object::stores::is_known_store;
use konfidence_types::deployer::DeployerReason::{InvalidVector, ReturnFailed, VectorUnreadable, WaitingForPolicy};
use konfidence_types::git::GitField;
use kube::ResourceExt;

use super::Pass;
use crate::fields::{self, Values};
use crate::load::Placed;
use crate::record::Aborted;
use crate::versions::{ReadVector, versions_in_name};
use crate::{Action, Effect};

/// An older chart can prune a PVC, and an older database may not read its files.
pub(super) fn reverts_by_itself(field: &GitField) -> bool {
    field.revert.unwrap_or_else(|| {
        !fields::is_chart(field) && !is_known_store(field.image.as_ref().unwrap_or(&field.component))
    })
}

impl<'a> Pass<'a> {
    /// Copies an abort into the record, where it outlasts the Stage's next vector.
    pub(super) fn note_abort(&mut self) {
        let Some(release) = self.next.committed.as_mut().filter(|release| release.id == self.view.wanted.id) else {
            return;
        };
        let aborted =
            self.view.abort().map(|abort| if abort.by.is_empty() { Aborted::Automatically } else { Aborted::ByPerson });
        if release.aborted != aborted {
            // A retry gets the whole timeout again.
            (release.aborted, release.working_since, release.degraded_since) = (aborted, None, None);
        }
    }

    /// Records the versions of the active and the wanted vector, one read at a time.
    pub(super) fn read_vectors(&mut self) {
        let view = self.view;
        let needed: Vec<_> = view.active.iter().chain([&view.wanted]).collect();
        self.next.versions.retain(|vector, _| needed.iter().any(|placed| placed.vector == *vector));
        self.next.versions.extend(
            needed.iter().filter_map(|placed| Some((placed.vector.clone(), versions_in_name(&placed.vector)?))),
        );
        let Some(unread) = needed.iter().find(|placed| !self.next.versions.contains_key(&placed.vector)) else {
            return;
        };
        let components = view.target.fields.iter().map(|field| &field.component);
        let reading = ReadVector {
            vector: unread.vector.clone(),
            project: view.project.clone(),
            namespace: view.stage.namespace().unwrap_or_default(),
            unpinned: components
                .filter(|name| !view.is_active(&unread.id) && !fields::is_pinned(&view.target.fields, name))
                .cloned()
                .collect(),
        };
        if let Some((_, attempt)) = view.reading.as_ref().filter(|(last, _)| *last == reading) {
            match attempt.latest() {
                Some(Ok(versions)) => _ = self.next.versions.insert(unread.vector.clone(), versions.clone()),
                Some(Err(why)) => self.holdup = Some((VectorUnreadable, why.clone())),
                None => {}
            }
            match attempt.retry_at(RETRIES, self.now) {
                Some(due) if due <= self.now => {}
                Some(due) => return self.plan.wake_at(due),
                None => return,
            }
        }
        self.plan.push(Step::effect(Action::ReadVector, Effect::ReadVector(Key::of(&*view.stage), reading)));
    }

    pub(super) fn are_gates_open(&self, id: &str) -> bool {
        Allowance::lets_begin(&*self.view.stage, id, self.now) || self.view.is_active(id)
    }

    pub(super) fn values_of(&self, placed: &Placed) -> Option<Result<Values, String>> {
        Some(fields::render(&self.view.target.fields, self.next.versions.get(&placed.vector)?))
    }

    /// Returns the vector that git is to have, with its values. `None`: git stays as it is.
    pub(super) fn goal(&mut self) -> Option<(&'a Placed, Values)> {
        self.wanted().or_else(|| self.revert())
    }

    fn wanted(&mut self) -> Option<(&'a Placed, Values)> {
        let view = self.view;
        let wanted = Some(&view.wanted).filter(|_| view.abort().is_none())?;
        let values = self.values_of(wanted)?.map_err(|why| self.holdup = Some((InvalidVector, why))).ok()?;
        // An open pull request stays during a freeze, and its status says so (V12).
        let proposed =
            self.next.pending.as_ref().filter(|pending| pending.number.is_some()).map(|pending| &pending.release);
        if proposed.into_iter().chain(&self.next.committed).any(|release| release.id == wanted.id) {
            return Some((wanted, values));
        }
        if !self.are_gates_open(&wanted.id) {
            let message = "the vector waits for the policies of the Stage; `konfidence status` shows their gates";
            self.holdup = Some((WaitingForPolicy, message.into()));
            return None;
        }
        if view.stage.value(&ALLOWANCE).is_some_and(|it| it.withholds && it.activation == wanted.id)
            && !view.is_active(&wanted.id)
        {
            self.failure = Some(
                "a step of the policy has less than all traffic, which a commit cannot give; set its traffic to 100"
                    .into(),
            );
            return None;
        }
        Some((wanted, values))
    }

    fn revert(&mut self) -> Option<(&'a Placed, Values)> {
        let view = self.view;
        let active = view.active.as_ref()?;
        let values = self.values_of(active)?.ok()?;
        let Some(committed) = self.next.committed.as_ref().filter(|release| release.id != active.id) else {
            return Some((active, values));
        };
        // A vector that was overtaken before it became active stays only while its successor is on its way.
        let aborted = committed.aborted.or(view.abort().map(|_| Aborted::Automatically))?;
        let risky = fields::differing(&view.target.fields, &committed.values, &values)
            .into_iter()
            .find(|field| !reverts_by_itself(field));
        if let Some(field) = risky.filter(|_| aborted == Aborted::Automatically) {
            let remedy = format!(
                "run `konfidence rollback stage/{}`, or set `revert: true` for its field",
                view.stage.name_any()
            );
            self.obstacle = Some((
                ReturnFailed,
                format!("an older {} could lose data, so it is not reverted automatically; {remedy}", field.component),
            ));
            return None;
        }
        Some((active, values))
    }
}
