//! A rollback through git that is asked for again before its target has had its turn (V75).

use std::sync::Arc;

use konfidence_types::VectorPromotion;
use kube::ResourceExt;

use super::rollback_target::Past;
use crate::marks::apps::ADOPTED;
use crate::marks::holds::promoted_by;
use crate::marks::ledger::Ledger;
use crate::marks::rollbacks::{ROLLBACK_FROM, Rollback, in_git, is_rollback};
use crate::marks::{Abort, Marked, is_active};
use crate::promotion::Phase;
use crate::release::way_back::fitted;
use crate::store::Key;

/// The last rollback of a Stage, whose target has neither run nor failed there since.
pub(super) struct Unfinished<'a> {
    pub(super) promotion: &'a Arc<VectorPromotion>,
    /// Whether it was aborted before git had it, so that a repetition needs a new promotion.
    pub(super) is_cancelled: bool,
}

impl<'a> Past<'a> {
    pub(super) fn unfinished(&self) -> Option<Unfinished<'a>> {
        ablate!(ForgetsRollbacks => return None);
        let (stage, present) = (self.stage, in_git(self.stage)?);
        let has_succeeded = |promotion: &VectorPromotion| Phase::of_promotion(promotion) == Phase::Succeeded;
        let may_run =
            |it: &VectorPromotion| Phase::of_promotion(it).may_yet_run() && it.metadata.deletion_timestamp.is_none();
        let mut counting = self.promotions.iter().filter(|it| may_run(it) || has_succeeded(it));
        let promotion = counting.find(|promotion| is_rollback(promotion, stage, self.activated))?;
        // If the app has gained an image since the rollback's commit, git has its target under another name.
        let asked = &promotion.spec.vector;
        let to = if fitted(asked, &present) == present { &present } else { asked };
        let is_for_present = promotion.value(&ROLLBACK_FROM).is_none_or(|from| from == present);
        if may_run(promotion) {
            return is_for_present.then_some(Unfinished { promotion, is_cancelled: false });
        }
        let failure = Ledger::of(stage).entry(to).and_then(|entry| entry.failure.clone());
        let has_failed = failure.zip(promotion.creation_timestamp()).is_some_and(|(it, asked)| asked.0 <= it.since);
        let is_wanted = promoted_by(stage) == Key::of(&**promotion).to_string() && stage.spec.vector == *to;
        let is_aborted = Abort::of(stage, to).is_some();
        let lacks_turn = if present == *to {
            let releases_it =
                |it: &VectorPromotion| it.spec.vector == *asked || (it.spec.vector == *to && !it.has(&ADOPTED));
            let last_release = self.promotions.iter().find(|it| has_succeeded(it) && releases_it(it));
            let has_run = (self.is_active(to) || self.is_active(asked)) && (!is_wanted || is_active(stage));
            last_release.is_some_and(|last| Arc::ptr_eq(last, promotion)) && !has_run && !is_aborted
        } else {
            is_for_present && (is_wanted || Rollback::waiting(stage).is_some_and(|waiting| waiting.to == *to))
        };
        (lacks_turn && !has_failed).then_some(Unfinished { promotion, is_cancelled: is_aborted })
    }

    /// Tells the user that `last` goes on, and how to go further back at once.
    pub(super) fn describe_repeat(&self, last: &Unfinished<'_>) -> String {
        let to = &last.promotion.spec.vector;
        let state = if last.is_cancelled {
            format!("the last rollback to {to} was cancelled before it reached git, so this one has the same target")
        } else {
            let name = last.promotion.name_any();
            format!("promotion {name} is already rolling the stage back to {to}, so no second rollback was created")
        };
        match self.good_before(to) {
            Some(older) => format!("{state}; to go further back now, run {}", self.command(&older)),
            None => {
                format!("{state}; the stage has no older good vector, but `--version` chooses any that has run there")
            }
        }
    }
}
