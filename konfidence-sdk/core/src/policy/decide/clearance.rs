//! The one clearance of a Stage (G5, G6).

use std::collections::BTreeSet;

use jiff::SignedDuration;
use konfidence_types::history::ApprovalComment;
use konfidence_types::policy::RecordType;
use konfidence_types::{SucceededReason, VectorPromotion};
use kube::ResourceExt;

use super::{Checked, Rules, overrides, warning};
use crate::clock::after;
use crate::kernel::{Step, Write};
use crate::marks::{CLEARANCE, Clearance, GATED, Marked};
use crate::policy::snapshot::outcome;
use crate::policy::{Action, GateState, Live};
use crate::store::ObjectRef;

/// Maximum time from the reads of a clearance to the start of its promotion.
const LIFETIME: SignedDuration = SignedDuration::from_mins(1);
/// Maximum number of comments in a clearance.
const MAX_COMMENTS: usize = 16;

impl Rules<'_> {
    pub(super) fn clear(&mut self) -> Checked {
        let (view, pending) = (self.view, self.view.pending());
        let Some(mark) = view.mark().filter(|_| !pending.is_empty()) else { return Ok(()) };
        self.gates.next_change(&[]).into_iter().for_each(|time| self.plan.wake_at(time));
        let is_busy = view
            .promotions
            .iter()
            .any(|it| it.has(&GATED) && outcome(it) == Some(SucceededReason::PromotionRunning.as_str()));
        let open = |promotion: &VectorPromotion| {
            Some(self.gates.of_promotion(promotion)).filter(|it| it.iter().all(GateState::passes))
        };
        let mut startable: Vec<_> =
            pending.iter().map(|it| &***it).filter(|it| !is_busy && self.gates.could_start(it)).collect();
        // The newest chooses the config. Within that the sequence decides, because a restore shuffles the times of creation.
        let config = startable.iter().find(|it| open(it).is_some()).map(|it| &it.spec.vector_promotion_config_name);
        startable.retain(|it| Some(&it.spec.vector_promotion_config_name) == config);
        startable.sort_by_key(|it| it.spec.sequence);
        let chosen = startable.into_iter().rev().find_map(|it| Some((it, open(it)?)));

        let is_chosen =
            |it: &VectorPromotion| chosen.as_ref().is_some_and(|(chosen, _)| chosen.metadata.uid == it.metadata.uid);
        for other in pending.iter().filter(|it| it.has(&CLEARANCE) && !is_chosen(it)) {
            self.confirm()?;
            self.plan.push(Step::write(Action::Withdraw, Write::edit(&***other, |it| it.put(&CLEARANCE, None))));
        }
        let Some((promotion, gates)) = chosen else { return Ok(()) };
        if let Some(stored) =
            promotion.value(&CLEARANCE).filter(|it| it.is_for(&view.stage) && !it.has_expired(self.now))
        {
            self.plan.wake_at(stored.until);
            return Ok(());
        }
        self.confirm()?;
        let longest = after(self.now, LIFETIME);
        let voters: BTreeSet<_> = gates.iter().flat_map(|gate| &gate.votes).flat_map(|votes| &votes.voters).collect();
        let clearance = Clearance {
            digest: mark.digest,
            stage_uid: view.stage.uid().unwrap_or_default(),
            stage_generation: view.stage.metadata.generation.unwrap_or(1),
            until: self.gates.next_change(&gates).map_or(longest, |end| end.min(longest)),
            rollback: self.gates.is_rollback(promotion),
            comments: self.comments(promotion, &voters),
            voters: voters.into_iter().cloned().collect(),
            overrides: overrides(&gates),
        };
        let warnings: Vec<_> = gates.iter().filter_map(|gate| warning(&ObjectRef::of(promotion), gate)).collect();
        let action = if warnings.is_empty() { Action::Clear } else { Action::Override };
        self.plan.push(
            Step::write(action, Write::edit(promotion, |it| it.put(&CLEARANCE, Some(&clearance))))
                .with_events(warnings),
        );
        Ok(())
    }

    /// Returns the comments of the votes that count. The history keeps them, because records are deleted (H9).
    fn comments(&self, promotion: &VectorPromotion, voters: &BTreeSet<&String>) -> Vec<ApprovalComment> {
        let uid = promotion.uid().unwrap_or_default();
        let cast = self.view.records.of(RecordType::Vote, &uid).map(|vote| &vote.spec);
        let commented = cast.filter(|vote| voters.contains(&vote.author.name) && !vote.reason.is_empty());
        commented.take(MAX_COMMENTS).map(|vote| ApprovalComment::new(&vote.author.name, &vote.reason)).collect()
    }

    fn confirm(&self) -> Checked {
        ablate!(ClearsOnCaches => return Ok(()));
        self.facts.settled(Live).map(drop)
    }
}
