//! The requests that a registry in memory logs, and the ways in which it can fail them.

use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

use crate::registry::{Credential, Digest, Outage, RegistryError, Repository};

/// The operations of the port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
#[allow(missing_docs)]
pub enum Verb {
    Ping,
    HeadManifest,
    GetManifest,
    PutManifest,
    DeleteManifest,
    HeadBlob,
    GetBlob,
    PutBlob,
    MountBlob,
    Tags,
    Referrers,
}

impl Verb {
    /// Returns whether the operation changes the registry.
    pub fn is_write(self) -> bool {
        matches!(self, Self::PutManifest | Self::DeleteManifest | Self::PutBlob | Self::MountBlob)
    }
}

/// One call of the port.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Request {
    /// The operation.
    pub verb: Verb,
    /// The repository.
    pub repository: Repository,
    /// The tag or digest; empty for a list of tags.
    pub item: String,
    /// The login that it carried.
    pub credential: Option<Credential>,
    /// The namespace that it was made for.
    pub tenant: String,
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} {} {}", self.verb, self.repository, self.item)
    }
}

/// Failure of one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Fault {
    /// 429 with a `Retry-After` of two seconds.
    RateLimited,
    /// 503.
    ServerError,
    /// The connection ends during the request, which is not carried out.
    Cut,
    /// The request is carried out, and its answer is lost.
    AnswerLost,
}

impl Fault {
    /// All faults.
    pub const ALL: [Self; 4] = [Self::RateLimited, Self::ServerError, Self::Cut, Self::AnswerLost];

    pub(super) fn error(self) -> RegistryError {
        match self {
            Self::RateLimited => RegistryError::RateLimited { retry_after: Duration::from_secs(2) },
            Self::ServerError => RegistryError::unavailable(Outage::Status(503)),
            Self::Cut => RegistryError::unavailable(Outage::Closed),
            Self::AnswerLost => RegistryError::unavailable(Outage::Timeout),
        }
    }
}

/// The faults that are still to come.
#[derive(Debug, Default)]
pub(super) struct Faults {
    pub(super) scripted: VecDeque<(Option<Verb>, Fault)>,
    pub(super) seed: u64,
    pub(super) one_in: u64,
    pub(super) choices: Vec<Fault>,
}

impl Faults {
    pub(super) fn next(&mut self, verb: Verb) -> Option<Fault> {
        if self.scripted.front().is_some_and(|(wanted, _)| wanted.is_none_or(|wanted| wanted == verb)) {
            return self.scripted.pop_front().map(|(_, fault)| fault);
        }
        if self.one_in == 0 || self.choices.is_empty() {
            return None;
        }
        let bits = *Digest::of(self.seed.to_le_bytes()).as_bytes();
        self.seed = u64::from_le_bytes(*bits.first_chunk()?);
        self.seed.is_multiple_of(self.one_in).then(|| self.choices[usize::from(bits[8]) % self.choices.len()])
    }
}
