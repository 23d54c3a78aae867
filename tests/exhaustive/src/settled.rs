//! Reduction of histories: removal of settled moments.
//!
//! An old moment is *settled* if no plan decided from it, with any views of the other kinds, has an effect that is not
//! reachable without it. The first write of such a plan is one of these:
//!
//! * **Of a promotion that the moment shows live**: each that may come first has another version by now, or is deleted:
//!   the write fails, and the plan ends.
//! * **A creation**: the name is taken for good, or controllers may create no more; or the present leads to the same
//!   creation (below).
//! * **The number in the config's status**: where nothing is ever deleted, it could have been written when the moment
//!   was new: writes of two kinds commute, and a live read in between shows a number no higher than that of a promotion
//!   that it shows as well. Where promotions are deleted, only when the config has that number already.
//! * **A fence**: its promotion has changed: no retirement can follow. It makes a write to the Stage fail, and the
//!   controller of that write could have crashed instead.
//! * **A deletion**: where something is cleaned up (`cap`), nothing is dropped.
//!
//! *Which may come first*: a plan continues what is in progress, then supersedes what is overtaken, then marks a
//! promotion as waiting for approval, and then supersedes the lower ones, lowest first, before it starts the next. So
//! an old moment that shows 1 ready and 2 ready is settled when 1 has changed. A Stage's record would be another reason
//! to supersede; that it is above a live promotion does not happen where sequences are given in the order of creation,
//! and is checked at every write to a Stage (P26). Where promotions are made by hand or removed, any may come first.
//!
//! *The same creation*: where only one config creates promotions and none is deleted, numbers have no gap. A name that
//! is free then means that the moment shows the same promotions as the present, some in an earlier phase. Had the
//! newest of them the source's vector, it pins that vector while it is live, and once it has ended it is the same in
//! both. So the vector is one that no promotion has; no failure and no correction is counted for it, and what is made
//! depends on config and source alone. The present makes it beside the Stage that its newest success wrote, which is in
//! the history; unless something is in progress, which a plan continues before it creates: then the moment is kept.
//! Where users create promotions by hand, a moment is kept as long as a name that it leads to is free.
//!
//! Where promotions can still be deleted a name may become free again. Then of two moments that create the same the
//! newer one is enough: for each owner that a config may have both show the same, or in both the newest promotion of
//! that owner is live and has the only vector that there is, so that nothing is created; and both show the same names.
//! (Numbers that are not stored yet keep a moment, as above.)

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use konfidence_sdk_core::naming::promotion_name;
use konfidence_sdk_core::promotion::{Phase, conditions_of, controller_uid};
use konfidence_sdk_sim::promotion::invariants::is_member;
use konfidence_types::{VectorPromotion, VectorPromotionConfig, condition, condition_type};

use crate::hash::hash_of;
use crate::model::Exploration;
use crate::moment::{Kind, Moment, View};
use crate::scenario::{AUTO, PROJECT, Quota, vector};
use crate::state::State;

impl Exploration {
    pub(crate) fn drop_settled_moments(&self, state: &mut State, live: &View) {
        // No rule reads the fence, and a write on the older version fails.
        let mut newer = HashSet::new();
        state.drop_moments(Kind::Stage, |moment| {
            !newer.insert(moment.objects.iter().map(|stage| stage.unfenced_hash).collect::<Vec<_>>())
        });
        if self.scenario.cleans_up() || self.scenario.taken_name.is_some() {
            return;
        }
        let (present, may_create) = (live.of(Kind::Promotion), state.budget.allows(Quota::Creations));
        if !self.scenario.deletes() {
            return state.drop_moments(Kind::Promotion, |moment| {
                !self.may_write_promotion(moment, present)
                    && (!may_create
                        || self.creates_as_present(moment, present)
                        || self.names_are_taken(moment, present))
            });
        }
        // A name may become free again, but of two moments that create the same the newer one is enough.
        let mut newer = HashSet::new();
        state.drop_moments(Kind::Promotion, |moment| {
            !newer.insert(self.creation_hash(moment, live, may_create))
                && !self.may_write_promotion(moment, present)
                && stores_no_number(moment, live)
        });
        if !self.names_become_free(state, live) {
            state.drop_moments(Kind::Promotion, |moment| {
                !self.may_write_promotion(moment, present)
                    && self.names_are_taken(moment, present)
                    && self.numbers_are_stored(moment, live)
            });
        }
    }

    /// Returns a hash that is equal for moments that lead to the same creation and number base: per owner the members,
    /// or only the fact that the newest pins the scenario's single vector.
    fn creation_hash(&self, moment: &Moment, live: &View, may_create: bool) -> u64 {
        let all: Vec<_> = moment.all::<VectorPromotion>().zip(&moment.objects).collect();
        let mut owners: BTreeSet<_> = all.iter().map(|(it, _)| controller_uid(it)).chain([None]).collect();
        if !may_create {
            // A creation can then only store the number of a taken name, in the current config or a future one.
            owners.retain(|owner| owner.is_none_or(|uid| live.of(Kind::Config).by_uid(uid).is_some()));
        }
        let pins_only_vector = |it: &VectorPromotion| {
            self.scenario.has_one_vector() && it.spec.vector == vector(AUTO.source, 1) && it.spec.target.name == "dev"
        };
        let members_of = |owner| {
            let members = || all.iter().filter(move |(it, _)| is_member(it, owner));
            let newest_live = members().filter(|(_, stored)| stored.is_live()).max_by_key(|(it, _)| it.spec.sequence);
            let creates = newest_live.is_none_or(|(it, _)| !pins_only_vector(it));
            (owner, creates.then(|| members().map(|(_, stored)| stored.hash).collect::<Vec<_>>()))
        };
        let names: Vec<_> =
            all.iter().map(|(it, _)| (&it.metadata.name, it.spec.sequence, controller_uid(it))).collect();
        hash_of(&(owners.into_iter().map(members_of).collect::<Vec<_>>(), names))
    }

    /// Returns whether a plan from `moment` may begin with a write to a promotion that can still succeed.
    fn may_write_promotion(&self, moment: &Moment, present: &Moment) -> bool {
        let unchanged = moment.objects.iter().filter(|it| it.is_live() && present.contains(it));
        unchanged
            .filter_map(|it| it.parsed())
            .any(|it| !self.scenario.numbers_in_order() || may_come_first(moment, &it))
    }

    /// Returns whether the present leads to every creation that `moment` leads to.
    fn creates_as_present(&self, moment: &Moment, present: &Moment) -> bool {
        let allows = |quota| self.scenario.budget.allows(quota);
        let has_one_creator = self.scenario.hand_made.is_empty() || self.scenario.configs.is_empty();
        let stages_stay = !allows(Quota::StageDeletions) && !allows(Quota::LandscapeDeletions);
        has_one_creator
            && (stages_stay || !allows(Quota::NewVectors))
            && present.objects.iter().all(|it| it.phase != Some(Phase::InProgress))
            && moment.objects.iter().map(|it| it.uid()).eq(present.objects.iter().map(|it| it.uid()))
    }

    /// Returns whether every name is taken that a config of any uid would choose from `moment`.
    fn names_are_taken(&self, moment: &Moment, present: &Moment) -> bool {
        self.scenario.configs.iter().all(|config| {
            let is_taken = |owner: Option<&str>| {
                let next = highest(moment, config.name, |it| is_member(it, owner)) + 1;
                present.get((PROJECT, &promotion_name(config.name, next))).is_some()
            };
            is_taken(None) && moment.promotions_of(config.name).all(|it| is_taken(controller_uid(&it)))
        })
    }

    /// Returns whether every config has stored a number that covers all promotions of `moment`.
    fn numbers_are_stored(&self, moment: &Moment, live: &View) -> bool {
        self.scenario.configs.iter().all(|config| {
            live.config(config.name).and_then(|it| number(&it)) >= Some(highest(moment, config.name, |_| true))
        })
    }
}

/// Returns whether no plan from `moment` stores a number other than a new config's number base.
fn stores_no_number(moment: &Moment, live: &View) -> bool {
    live.of(Kind::Config).objects.iter().all(|config| {
        let highest = highest(moment, config.document.name(), |it| is_member(it, Some(config.uid())));
        config.parsed().and_then(|it| number(&it)).is_none_or(|stored| stored >= highest)
    })
}

fn number(config: &Arc<VectorPromotionConfig>) -> Option<i64> {
    config.status.as_ref()?.sequence
}

fn highest(moment: &Moment, config: &str, counts: impl Fn(&VectorPromotion) -> bool) -> i64 {
    moment.promotions_of(config).filter(|it| counts(it)).map(|it| it.spec.sequence).max().unwrap_or(0)
}

/// Returns whether a plan from `moment` may write `promotion` before any other.
///
/// A plan continues what is in progress, supersedes what is overtaken, marks what waits for approval, and then
/// supersedes from the lowest up before it starts the next. A Stage's record above a live promotion would be another
/// reason to supersede; the ledger checks that there is none (P26).
fn may_come_first(moment: &Moment, promotion: &Arc<VectorPromotion>) -> bool {
    let members = moment.promotions_of(&promotion.spec.vector_promotion_config_name);
    let mut members: Vec<_> = members.map(|it| (Phase::of_promotion(&it), it)).collect();
    members.sort_by_key(|(_, it)| it.spec.sequence);
    let newest = |test: fn(Phase) -> bool| members.iter().rfind(|(phase, _)| test(*phase));
    let pending = || members.iter().filter(|(phase, _)| phase.may_yet_run() && *phase != Phase::InProgress);
    let overtaken = pending().find(|(phase, it)| {
        let repeats = |other: &VectorPromotion| {
            other.spec.sequence > it.spec.sequence
                && (&other.spec.vector, &other.spec.target) == (&it.spec.vector, &it.spec.target)
        };
        newest(|phase| phase == Phase::Succeeded).is_some_and(|(_, done)| done.spec.sequence >= it.spec.sequence)
            || *phase == Phase::Waiting && newest(Phase::may_yet_run).is_some_and(|(_, other)| repeats(other))
    });
    let unmarked = pending().find(|(phase, it)| {
        *phase == Phase::Waiting && condition(conditions_of(it), condition_type::APPROVED).is_none()
    });
    let next = newest(|phase| matches!(phase, Phase::Ready | Phase::Blocked));
    let first = match (newest(|phase| phase == Phase::InProgress), overtaken.or(unmarked)) {
        (None, None) => [next.and(pending().next()), next],
        (running, plain) => [running, plain],
    };
    first.into_iter().flatten().any(|(_, it)| it.metadata.name == promotion.metadata.name)
}
