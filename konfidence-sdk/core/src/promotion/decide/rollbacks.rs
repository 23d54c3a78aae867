//! A rollback through git goes before the releases of the flow, and ends if git gets another vector first (V75, V76).

use konfidence_types::{Stage, VectorPromotion};

use super::Deciding;
use super::member::Member;
use crate::marks::apps::{ADOPTED, InGit};
use crate::marks::ledger::Ledger;
use crate::marks::rollbacks::{
    ROLLBACK_FROM, ROLLBACK_REQUESTED, ROLLBACK_STARTED, Rollback, end_of_turn, in_git, yields_to_rollback,
};
use crate::marks::{ABORTED, Marked, vector_history};
use crate::promotion::steps::{Action, Write, step};
use crate::release::way_back::fitted;
use crate::store::ObjectRef;

impl Member {
    /// Returns whether it is a person's rollback through git that has not started.
    pub(crate) fn is_waiting_rollback(&self) -> bool {
        self.stored.has(&ROLLBACK_FROM) && self.is_pending()
    }
}

/// Says why a rollback that has not started is no longer wanted.
pub(super) fn why_overtaken(promotion: &VectorPromotion, stage: &Stage) -> Option<String> {
    let from = promotion.value(&ROLLBACK_FROM)?;
    let present = in_git(stage).filter(|present| *present != from)?;
    // A view that does not know that vector yet is older than the request.
    let is_known = InGit::of(stage).entry(&from).is_some() || Ledger::of(stage).entry(&from).is_some();
    is_known.then(|| format!("this rollback was meant to replace {from}, and git now has {present}"))
}

/// Returns the annotations of `stage` that change when it gets the vector of `promotion`. `None` removes one.
pub(super) fn changed_marks(promotion: &VectorPromotion, stage: &Stage) -> Vec<(&'static str, Option<String>)> {
    let Some(rollback) = Rollback::of(promotion, stage, &vector_history(stage)) else {
        // An app that gains an image adopts the same versions under another name, and their rollback keeps its turn.
        let to = &promotion.spec.vector;
        let is_renamed = |started: &Rollback| started.to != *to && fitted(&started.to, to) == *to;
        let kept = stage.value(&ROLLBACK_STARTED).filter(|started| promotion.has(&ADOPTED) && is_renamed(started));
        let kept = kept.and_then(|started| serde_json::to_string(&Rollback { to: to.clone(), ..started }).ok());
        return Vec::from_iter(stage.has(&ROLLBACK_STARTED).then_some((ROLLBACK_STARTED.name(), kept)));
    };
    // An earlier rollback to the same vector may have been aborted, for example because its pull request was closed.
    vec![
        (ROLLBACK_STARTED.name(), serde_json::to_string(&rollback).ok()),
        (ROLLBACK_REQUESTED.name(), None),
        (ABORTED.name(), None),
    ]
}

impl Deciding<'_> {
    /// Returns whether `member` waits until a rollback of `stage` has had its turn or has ended.
    pub(crate) fn waits_for_rollback(&self, member: &Member, stage: &Stage) -> bool {
        let has_rollback = self.members.iter().any(Member::is_waiting_rollback)
            || Rollback::waiting(stage).is_some()
            || end_of_turn(stage).is_some_and(|end| self.now < end);
        has_rollback && yields_to_rollback(&member.stored)
    }

    /// Shows on the target which rollback waits for an approval or a gate. The domain `git` reads no promotion that has not started.
    pub(super) fn show_waiting_rollback(&mut self) {
        let Some(config) = self.config() else { return };
        let Ok(stage) = self.snapshot.target_stage(&config.spec.target) else { return };
        // A write of the Stage in this plan would make this one conflict.
        if self.plan.steps.iter().any(|step| matches!(step.action.kind, Action::WriteStage(_) | Action::Rerun)) {
            return;
        }
        let stage: &Stage = stage;
        let is_open = |member: &&Member| member.stored.has(&ROLLBACK_FROM) && !member.phase.is_terminal();
        let newest = self.members.iter().rfind(is_open).filter(|member| !member.is_deleting());
        let wanted = newest.and_then(|member| Rollback::of(&member.stored, stage, &vector_history(stage)));
        let stored = stage.value(&ROLLBACK_REQUESTED);
        let is_of_other_config = stored.as_ref().is_some_and(|stored| stored.config != self.snapshot.key.name());
        if wanted != stored && !is_of_other_config && newest.is_none_or(Member::is_pending) {
            let write = Write::edit(stage, |stage| stage.put(&ROLLBACK_REQUESTED, wanted.as_ref()));
            self.push(step(Action::ShowRollback, ObjectRef::of(config), write));
        }
    }
}
