//! Detection of stale views before a creation, so that one drift never gets two promotions (P13, R11, R13).

use konfidence_types::{Stage, VectorPromotionConfig, annotation};
use kube::core::ResourceExt;

use super::member::Member;
use super::{Deciding, NeededChecks};
use crate::promotion::objects::state::Phase;
use crate::promotion::snapshot::newest_source_version;
use crate::promotion::snapshot::source::ordinal;
use crate::promotion::snapshot::verify::Check;

impl Deciding<'_> {
    /// Returns whether a view looks stale and a live read confirms that.
    pub(super) fn views_are_stale(&self, config: &VectorPromotionConfig, target: &Stage) -> Result<bool, NeededChecks> {
        Ok((self.config_is_stale(config) && !self.settled(Check::Config)?)
            || (self.source_is_stale(config) && !self.settled(Check::Source)?)
            || (!self.views_vouch_for_each_other(config, target) && !self.settled(self.creation_check(target))?))
    }

    /// Returns the check for views that do not vouch for each other. A re-created Stage needs no list (R11), which a
    /// server delays by up to 100 ms and answers by scanning the namespace.
    fn creation_check(&self, target: &Stage) -> Check {
        let is_at_rest = self.numbers_agree() && self.newest().is_some_and(|newest| newest.viewed == Phase::Succeeded);
        if is_at_rest && self.snapshot.record_on(target).is_none() { Check::Unrecorded } else { Check::Creation }
    }

    /// Returns whether the view of the config is older than the newest member's stamp (R13).
    fn config_is_stale(&self, config: &VectorPromotionConfig) -> bool {
        ablate!(AnyConfigIsNew => return false);
        let stamped = self.newest().and_then(|newest| newest.stored.annotations().get(annotation::CONFIG_GENERATION));
        let stamped: Option<i64> = stamped.and_then(|text| text.parse().ok());
        stamped.is_some_and(|stamped| config.metadata.generation.is_some_and(|viewed| viewed < stamped))
    }

    /// Returns whether the view of the source is older than the newest member's stamp (R13).
    fn source_is_stale(&self, config: &VectorPromotionConfig) -> bool {
        ablate!(AnySourceIsNew => return false);
        let viewed = self.snapshot.source(&config.spec.source).ok().and_then(|source| ordinal(&source.version));
        let stamped = newest_source_version(self.snapshot, config);
        viewed.is_some_and(|viewed| stamped.is_some_and(|stamped| viewed < stamped))
    }

    /// Returns whether the views vouch for each other (R11). If not, one may lag behind another, and one drift would
    /// get a second promotion (P13, trace T13).
    fn views_vouch_for_each_other(&self, config: &VectorPromotionConfig, target: &Stage) -> bool {
        self.record_names_newest_success(config, target) && self.numbers_agree() && !self.newest_is_superseded()
    }

    /// Returns whether the Stage's record names the newest succeeded member for that target: R11(a).
    fn record_names_newest_success(&self, config: &VectorPromotionConfig, target: &Stage) -> bool {
        ablate!(NoR11a => return true);
        let succeeded = self
            .members
            .iter()
            .rev()
            .find(|member| member.stored.spec.target == config.spec.target && member.viewed == Phase::Succeeded);
        self.snapshot.record_on(target).map(|record| record.promotion).as_deref() == succeeded.map(Member::uid)
    }

    /// Returns whether neither the config's sequence nor the record is above the members: R11(b).
    fn numbers_agree(&self) -> bool {
        ablate!(NoR11b => return true);
        self.highest_sequence <= self.members.last().map_or(0, Member::sequence)
    }

    /// Returns whether the view lacks the successor of its newest member: R11(c).
    fn newest_is_superseded(&self) -> bool {
        ablate!(NoR11c => return false);
        self.newest().is_some_and(|newest| newest.viewed == Phase::Superseded)
    }
}
