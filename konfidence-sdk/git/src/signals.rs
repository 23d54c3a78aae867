//! What the stored objects show to an operator's monitoring (V81 to V83).

use konfidence_sdk_core::marks::ledger::Ledger;
pub use konfidence_sdk_core::marks::outages::Cause as OutageCause;
use konfidence_sdk_core::marks::rollbacks::Rollback;
use konfidence_types::Stage;
use konfidence_types::delivery::DeploymentTarget;

use crate::record::{Aborted, Record};

/// The troubles of one Stage that are worth an alert.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Signals {
    /// Its repository, if that cannot be read or written.
    pub outage: Option<(String, OutageCause)>,
    /// Its repository, if the token for that expires soon.
    pub expiring_token: Option<String>,
    /// One of its other clusters, if the token for that expires soon.
    pub expiring_grant: Option<String>,
    /// Whether a rollback, or the pull request of a revert, has yet to reach git.
    pub awaits_return: bool,
}

impl Signals {
    /// Returns those of `stage`. They follow from its annotations alone.
    pub fn of(stage: &Stage) -> Self {
        let ledger = Ledger::of(stage);
        Self {
            awaits_return: ledger.proposes_revert || !ledger.leftovers.is_empty() || Rollback::waiting(stage).is_some(),
            outage: ledger.outage.filter(|it| it.ended.is_none()).map(|it| (it.repository, it.cause)),
            expiring_token: ledger.token_expiry.map(|(repository, _)| repository),
            expiring_grant: ledger.grant_expiry.map(|(cluster, _)| cluster),
        }
    }
}

/// Returns the id of the release that Konfidence has committed for `target`, if that has failed and git still has it.
pub fn failed_release(target: &DeploymentTarget) -> Option<String> {
    let release = Record::of(target).committed?;
    (!release.is_adopted && release.phase.failure() == Some(Aborted::Automatically)).then_some(release.id)
}
