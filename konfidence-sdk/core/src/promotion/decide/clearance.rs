//! The gate of stage policies: a promotion to a guarded Stage starts only with a clearance (G4, G7, G8).
//!
//! The choice of the next promotion looks only at whether it has a clearance. Whether that is still valid depends on the
//! Stage and the clock, so an invalid one stops the whole config until the policy domain renews or withdraws it (R3).

use jiff::{SignedDuration, Timestamp};
use konfidence_types::{Stage, TargetRef, VectorPromotion, annotation};
use kube::ResourceExt;

use super::Deciding;
use super::member::Member;
use crate::clock::after;
use crate::kernel::Seen;
use crate::marks::apps::ADOPTED;
use crate::marks::journal::{Decision, JOURNAL, Journal};
use crate::marks::remote::ACTIVATED;
use crate::marks::rollbacks::{Rollback, has_reverted, in_git};
use crate::marks::{
    self, ABORTED, ACCEPTED, Abort, Acceptance, CLEARANCE, CLEARED, Cleared, GATED, GUARDED, MARK, Marked, RETURNED,
    ROLLBACK, ROLLED_BACK,
};
use crate::promotion::snapshot::Snapshot;
use crate::promotion::steps::{Action, Write, step};

/// How often a policy that has marked nothing yet is read again. No watch reports its deletion.
const POLICY_PACE: SignedDuration = SignedDuration::from_secs(10);

/// Returns whether the mark of a Stage may be on its way although its policy is enforced already (G3).
pub(crate) fn is_new(stage: &Stage) -> bool {
    ablate!(NewStageIsOpen => return false);
    !stage.has(&MARK) && !stage.annotations().contains_key(annotation::PROMOTIONS)
}

/// Returns whether `promotion` has a vector of its source, and so can wait for that.
pub(super) fn follows_source(promotion: &VectorPromotion) -> bool {
    !promotion.annotations().contains_key(annotation::OVERRULES) && !promotion.has(&ROLLBACK)
}

impl Snapshot {
    /// Returns whether promotions to `stage`, which is `target`, need a clearance.
    pub(crate) fn is_guarded(&self, target: &TargetRef, stage: &Stage) -> bool {
        let project = self.namespaces.get(self.key.namespace()).and_then(Seen::found).filter(|_| is_new(stage));
        let guarded = project.and_then(|project| GUARDED.read(&project.metadata));
        stage.has(&MARK)
            || is_new(stage) && self.policy_targets.iter().any(|it| it.selects(&target.landscape, stage))
            || guarded.is_some_and(|all| {
                all.ok().is_none_or(|all| all.values().any(|it| it.selects(&target.landscape, stage)))
            })
    }

    /// Adds to a new promotion what the policies of its target and its source ask for. Drift has no `requester`.
    pub(crate) fn stamp(&self, promotion: &mut VectorPromotion, requester: Option<&str>) {
        let target = &promotion.spec.target;
        if self.target_stage(target).is_ok_and(|stage| self.is_guarded(target, stage)) {
            promotion.put(&GATED, Some(&true));
            promotion.put(&marks::REQUESTED_BY, requester.map(str::to_owned).as_ref());
            promotion.put(&marks::AUTOMATIC, requester.is_none().then_some(&true));
        }
        if requester.is_some() && !promotion.has(&ROLLBACK) {
            self.note_known_withdrawals(promotion);
        }
        let source = self.source_stage(&promotion.spec.source).ok().flatten().and_then(|stage| stage.value(&MARK));
        let is_demanded = self.config.found().is_some_and(|config| config.has(&marks::REQUIRE_SOURCE_ROLLOUT));
        let has_rollout = is_demanded || source.is_some_and(|mark| mark.rollout);
        if follows_source(promotion) && (has_rollout || self.deployed_source(promotion).is_some()) {
            promotion.put(&marks::REQUIRE_SOURCE_ROLLOUT, Some(&true));
        }
    }
}

impl Deciding<'_> {
    /// Stamps the pending members whose Stage has become guarded, and frees those whose Stage no longer is.
    pub(super) fn update_stamps(&mut self) {
        ablate!(StampsStay => return);
        for index in 0..self.members.len() {
            let Some(member) = self.members.get(index).filter(|member| member.is_pending()) else { continue };
            let target = &member.stored.spec.target;
            let Ok(stage) = self.snapshot.target_stage(target) else { continue };
            let is_guarded = self.snapshot.is_guarded(target, stage);
            if is_guarded && !self.snapshot.policy_targets.is_empty() {
                self.plan.wake_at(after(self.now, POLICY_PACE));
            }
            if is_guarded != member.stored.has(&GATED) {
                let write = Write::edit(&*member.stored, |promotion| {
                    promotion.put(&GATED, is_guarded.then_some(&true));
                    promotion.put(&CLEARANCE, None);
                });
                self.push(step(Action::Stamp, member.reference(), write));
            }
        }
    }

    /// Returns whether the policies of `stage` let `member` start now.
    pub(crate) fn is_cleared_to_start(&self, member: &Member, stage: &Stage) -> bool {
        ablate!(StartsOnTheStampAlone => return true);
        !self.snapshot.is_guarded(&member.stored.spec.target, stage)
            || member.stored.value(&CLEARANCE).is_some_and(|it| it.is_for(stage) && !it.has_expired(self.now))
    }

    /// Returns whether the policies of `stage` are still those under which `member` started.
    pub(super) fn is_cleared_to_resume(&self, member: &Member, stage: &Stage) -> bool {
        ablate!(ResumesUncleared => return true);
        !self.snapshot.is_guarded(&member.stored.spec.target, stage)
            || member.stored.value(&CLEARANCE).is_some_and(|clearance| clearance.is_for(stage))
    }
}

/// Returns the annotations of `stage` that change with the vector of `promotion`. `None` removes one.
pub(super) fn changed_marks(
    promotion: &VectorPromotion,
    stage: &Stage,
    now: Timestamp,
) -> Vec<(&'static str, Option<String>)> {
    let (vector, mut changed, mut journal) = (&promotion.spec.vector, Vec::new(), Journal::of(stage));
    if !marks::is_active(stage) {
        journal.note_abort(stage, now);
    }
    journal.note_acceptance(stage, now);
    journal.turn_to(vector);
    if let Some(clearance) = promotion.value(&CLEARANCE) {
        let cleared = Cleared {
            promotion: promotion.uid().unwrap_or_default(),
            vector: vector.clone(),
            created: promotion.creation_timestamp().map(|time| time.0),
            rollback: clearance.rollback,
        };
        changed.push((CLEARED.name(), serde_json::to_string(&cleared).ok()));
        clearance.overrides.into_iter().for_each(|used| journal.note(Decision::Overridden(used), now));
    }
    if journal.entries() != stage.value(&JOURNAL).as_ref() {
        changed.extend(journal.entries().map(|entries| (JOURNAL.name(), serde_json::to_string(entries).ok())));
    }
    if promotion.has(&ADOPTED) || stage.has(&ADOPTED) {
        changed.push((ADOPTED.name(), promotion.annotations().get(ADOPTED.name()).cloned()));
    }
    changed.extend(super::rollbacks::changed_marks(promotion, stage));
    if *vector == stage.spec.vector {
        // A person may commit the very vector that the Stage has aborted (V30).
        changed.extend(promotion.has(&ADOPTED).then_some((ABORTED.name(), None)));
        return changed;
    }
    // The domain `cluster` may not have seen the last commit yet, and after this write could not tell it from a claim (L26).
    let activated = marks::vector_history(stage);
    if stage.value(&ACTIVATED).is_some_and(|recorded| recorded != activated) {
        changed.push((ACTIVATED.name(), serde_json::to_string(&activated).ok()));
    }
    changed.extend(stage.has(&ABORTED).then_some((ABORTED.name(), None)));
    // If the vector comes again, the data that it endangers is no longer what the approver has judged (D100).
    changed.extend(Acceptance::of(stage).map(|_| (ACCEPTED.name(), None)));
    if returns_to(stage, vector) {
        changed.push((RETURNED.name(), Some(true.to_string())));
    } else if stage.has(&RETURNED) {
        changed.push((RETURNED.name(), None));
    }
    let all = rolled_back(promotion, stage, &activated);
    changed.extend(all.map(|all| (ROLLED_BACK.name(), serde_json::to_string(&all).ok())));
    let failed = crate::release::deployed::failed_vectors(stage);
    changed.extend(failed.map(|all| (marks::FAILED_VECTORS.name(), serde_json::to_string(&all).ok())));
    changed
}

/// Returns the vectors that `stage` has rolled back once it has the vector of `promotion`, if that write changes them.
fn rolled_back(promotion: &VectorPromotion, stage: &Stage, activated: &[String]) -> Option<Vec<String>> {
    let (vector, mut stored) = (&promotion.spec.vector, stage.value(&ROLLED_BACK).unwrap_or_default());
    if !promotion.has(&ROLLBACK) {
        let was_rolled_back = stored.contains(vector);
        stored.retain(|it| it != vector);
        return was_rolled_back.then_some(stored);
    }
    // Through git a rollback counts once git has it (V75). One that only confirms an automatic revert has arrived already.
    let has_arrived = in_git(stage).is_none_or(|present| present == *vector && has_reverted(stage, activated));
    let rollback = Rollback { config: String::new(), from: stage.spec.vector.clone(), to: vector.clone() };
    has_arrived.then(|| rollback.marks(activated, stored))
}

/// Returns whether `vector` has kept serving beside the aborted vector of `stage` (G52).
fn returns_to(stage: &Stage, vector: &str) -> bool {
    let active = stage.active();
    active.is_some_and(|it| it.vector == vector)
        && Abort::of(stage, &stage.spec.vector).is_some()
        && !marks::has_application(stage)
}
