//! Holds: the rule for when a manual promotion keeps drift from following the source (P52).
//!
//! Two can be active at once: that of the last promotion that passed its gate, and that of a newer one that still
//! waits. The first is also in the Stage's record, so it survives a restore in any order.

use jiff::Timestamp;
use konfidence_types::{VectorPromotionConfig, annotation};
use kube::core::ResourceExt;

use super::Deciding;
use super::member::Member;
use crate::promotion::objects::new_promotion::requires_approval;
use crate::promotion::objects::overrule::Overrule;
use crate::promotion::objects::record::{Record, RecordedHold};
use crate::promotion::snapshot::Snapshot;

/// A promotion that overrules the source for as long as the source has the overruled vector.
pub(crate) struct Hold {
    pub(crate) name: String,
    pub(crate) uid: String,
    pub(crate) overrules: Overrule,
    sequence: i64,
}

impl Hold {
    fn of(member: &Member) -> Option<Self> {
        let overrules = Overrule::of(&member.stored)?;
        Some(Self { name: member.name(), uid: member.uid().to_owned(), overrules, sequence: member.sequence() })
    }

    fn recorded(record: Record) -> Option<Self> {
        let RecordedHold { name, overrules } = record.hold?;
        Some(Self { name, uid: record.promotion, overrules, sequence: record.sequence })
    }
}

/// Returns the active holds, whether or not the config is suspended, and the annotation that releases them.
pub(crate) fn active_holds(snapshot: &Snapshot) -> (Vec<Hold>, String) {
    // Holds do not depend on the time.
    let deciding = Deciding::new(snapshot.facts(Timestamp::UNIX_EPOCH));
    let Some(config) = deciding.config() else { return Default::default() };
    // Also those that are released or outranked now: they would come back with the rejection of a higher one.
    let open = deciding.members.iter().filter(|member| !member.viewed.is_terminal() && member.gate_is_open());
    let members = open.chain(deciding.members.iter().rfind(|it| it.viewed.was_started())).chain(deciding.waiting());
    let all = members.filter_map(Hold::of).chain(deciding.target_record(config).and_then(Hold::recorded));
    let mut uids: Vec<_> = all.map(|hold| hold.uid).collect();
    uids.sort();
    uids.dedup();
    (deciding.holds(config).collect(), uids.join(","))
}

impl Deciding<'_> {
    /// Returns the active holds, the newer first (P52).
    pub(super) fn holds(&self, config: &VectorPromotionConfig) -> impl Iterator<Item = Hold> {
        // Without a gate, the end of a hold deploys. A promotion that was never approved must not cause that.
        let standing =
            self.standing(config).filter(|hold| !requires_approval(config) || hold.sequence >= self.highest_sequence);
        let released = config.annotations().get(annotation::RELEASED);
        let is_released = move |hold: &Hold| released.is_some_and(|uids| uids.split(',').any(|uid| uid == hold.uid));
        self.waiting().and_then(Hold::of).into_iter().chain(standing).filter(move |hold| !is_released(hold))
    }

    /// Returns the member with the highest sequence ever used, if it waits for approval. One that is being deleted can
    /// be neither approved nor rejected.
    fn waiting(&self) -> Option<&Member> {
        let newest = self.newest().filter(|newest| newest.sequence() >= self.highest_sequence)?;
        (!newest.viewed.is_terminal() && !newest.gate_is_open() && !newest.is_deleting()).then_some(newest)
    }

    /// Returns the hold of the highest promotion that was started or is live with an open gate.
    fn standing(&self, config: &VectorPromotionConfig) -> Option<Hold> {
        let has_passed = |it: &&Member| it.viewed.was_started() || (!it.viewed.is_terminal() && it.gate_is_open());
        let last = self.members.iter().rfind(has_passed);
        // A restored copy has another uid than the one that a release names, so the record stands for it.
        let outranks = |record: &Record| {
            last.is_none_or(|last| record.sequence >= last.sequence() && record.promotion != last.uid())
        };
        self.target_record(config).filter(outranks).map_or_else(|| Hold::of(last?), Hold::recorded)
    }

    fn target_record(&self, config: &VectorPromotionConfig) -> Option<Record> {
        self.snapshot.record_on(self.snapshot.target_stage(&config.spec.target).ok()?)
    }
}
