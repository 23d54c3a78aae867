//! The times in which a Stage cannot read or write its git repository (V81).

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use crate::clock::after;

/// How long a failure has to last before people are told, and how long git has to work before it has ended.
pub const SETTLING: SignedDuration = SignedDuration::from_mins(1);

/// The last outage that a Stage has seen.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Outage {
    /// As `HOST/PATH`.
    pub repository: String,
    pub cause: Cause,
    /// The first error with that cause.
    pub message: String,
    pub since: Timestamp,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    /// The host does not answer, or asks for a pause.
    HostUnavailable,
    /// It refuses the credentials or the request.
    AccessRefused,
    /// The rules of the branch do not accept a commit.
    CommitRejected,
    /// The controllers have no room for their clone.
    DiskFull,
}

impl Cause {
    pub const ALL: [Self; 4] = [Self::HostUnavailable, Self::AccessRefused, Self::CommitRejected, Self::DiskFull];
}

impl Outage {
    /// Returns whether a failure at `time` is still a part of this outage.
    pub fn lasts_until(&self, time: Timestamp) -> bool {
        self.ended.is_none_or(|ended| time < after(ended, SETTLING))
    }
}
