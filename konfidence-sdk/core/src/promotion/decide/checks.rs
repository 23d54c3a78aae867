//! Preconditions of every decision: the identity of the config, and its number base (R2, R12).

use super::{Deciding, NeededChecks};
use crate::kernel::Seen;
use crate::promotion::snapshot::controller_uid;
use crate::promotion::snapshot::verify::Check;

impl Deciding<'_> {
    /// Returns whether live reads confirmed `check`.
    ///
    /// # Errors
    /// The check itself, if it has not been performed yet.
    pub(super) fn settled(&self, check: Check) -> Result<bool, NeededChecks> {
        ablate!(TrustsCachedAbsence => if matches!(check, Check::Gone(_)) { return Ok(true) });
        self.facts.settled(check)
    }

    /// Returns whether the viewed config is the current one, checking live if a promotion or a record under its name
    /// has another owner (R2). Without this, a deleted config could overwrite its successor's Stage (P12), and two
    /// decisions with different members could start two promotions (S1, trace T4). A record without an owner counts
    /// too: a hand-made promotion ran without the config, and the promotion that it replaced would be failed although
    /// it wrote the Stage (S5).
    pub(super) fn owner_is_certain(&self) -> Result<bool, NeededChecks> {
        ablate!(AnyOwnerIsCertain => return Ok(true));
        let owner = self.snapshot.owner();
        let mut promoted = self.snapshot.promotions.iter().filter_map(|promotion| controller_uid(promotion));
        let mut recorded = self.snapshot.stages.values().filter_map(Seen::found).filter_map(|stage| {
            Some(self.snapshot.records.get(stage, self.snapshot.key.name()).record.as_ref()?.owner.clone())
        });
        let foreign = promoted.any(|uid| Some(uid) != owner)
            || recorded.any(|uid| Some(uid.as_str()).filter(|uid| !uid.is_empty()) != owner);
        if foreign { self.settled(Check::Owner) } else { Ok(true) }
    }

    /// Returns the number base for a config that has none: the highest sequence of any promotion of its name, for any
    /// owner. Nothing is created before it is stored (R12).
    pub(super) fn initial_sequence(&self) -> Result<Option<i64>, NeededChecks> {
        ablate!(NoNumberBase => return Ok(None));
        let Some(config) = self.config() else { return Ok(None) };
        if config.status.as_ref().and_then(|status| status.sequence).is_some() {
            return Ok(None);
        }
        let viewed = self.snapshot.promotions.iter().map(|promotion| promotion.spec.sequence).max().unwrap_or(0);
        self.settled(Check::Initialise)?;
        Ok(Some(viewed.max(self.snapshot.highest.unwrap_or(0))))
    }
}
