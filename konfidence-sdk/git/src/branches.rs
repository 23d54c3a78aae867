//! The name of a pull request's branch. It says whose that is and what it does, even if the record of it is lost (V84).

use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::naming::fnv;
use kube::{Resource, ResourceExt};
use serde::{Deserialize, Serialize};

pub(crate) const PREFIX: &str = "konfidence/";

/// What a pull request does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Purpose {
    Release,
    Revert,
    Rollback,
}

impl Purpose {
    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::Release => "release",
            Self::Revert => "revert",
            Self::Rollback => "rollback",
        }
    }
}

/// Returns what tells the pull requests of `stage` from all others. A backup keeps it, and a new installation gets another.
pub(crate) fn identity(stage: &impl Resource) -> String {
    Ledger::of(stage).identity.unwrap_or_else(|| fnv(&format!("{:?} {:?}", stage.namespace(), stage.uid()), 8))
}

pub(crate) fn name(vector_id: &str, attempt: &str, purpose: Purpose, identity: &str) -> String {
    format!("{PREFIX}{vector_id}-{attempt}-{}-{identity}", purpose.word())
}

/// Returns the purpose and the identity in the name of a branch. Earlier releases have written neither.
pub(crate) fn parse(branch: &str) -> Option<(Purpose, &str)> {
    let (rest, identity) = branch.strip_prefix(PREFIX)?.rsplit_once('-')?;
    let (_, word) = rest.rsplit_once('-')?;
    let purpose = [Purpose::Release, Purpose::Revert, Purpose::Rollback].into_iter().find(|it| it.word() == word)?;
    Some((purpose, identity))
}
