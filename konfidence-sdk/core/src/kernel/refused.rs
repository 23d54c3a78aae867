//! The memory of writes that the API server refuses.
//!
//! A refused write is reported once and repeated with a growing delay. Safety does not depend on this memory: a
//! restarted process tries once more.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use super::back_off::BackOff;
use super::domain::Domain;
use super::failure::{Failure, Report};
use super::write::{Op, Target, Write};
use crate::clock::after;
use crate::condition::foreign;

/// Time after its due date at which a refused write that no plan has repeated is forgotten.
const FORGOTTEN_AFTER: SignedDuration = SignedDuration::from_hours(2);

/// The refused writes of one key, to be kept in [`Domain::Memory`].
///
/// The domain chooses with `Id` which writes count as the same, for example by their action or by a [`WriteId`]. It may
/// keep a `Detail` of its own with each refusal.
///
/// ```
/// use konfidence_sdk_core::kernel::RefusedWrites;
/// use konfidence_sdk::{SignedDuration, Timestamp};
///
/// let (mut refused, start) = (RefusedWrites::<&str>::default(), Timestamp::UNIX_EPOCH);
/// let minute = |minutes| start + SignedDuration::from_mins(minutes);
/// assert!(refused.refuse("status", "denied", start, ()), "the first refusal is reported");
/// assert!(refused.delaying(&"status", start).is_some() && refused.delaying(&"status", minute(1)).is_none());
/// assert!(!refused.refuse("status", "denied", minute(1), ()));
/// assert_eq!(refused.get(&"status").unwrap().until, minute(3));
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RefusedWrites<Id, Detail = ()>(BTreeMap<Id, RefusedWrite<Detail>>);

/// The last refusal of one write.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RefusedWrite<Detail = ()> {
    /// The message of the failure.
    pub message: String,
    /// Number of consecutive refusals; 0 if the write was only [postponed](RefusedWrites::postpone).
    pub times: u32,
    /// Earliest time of the next attempt.
    pub until: Timestamp,
    /// What the domain keeps with it.
    pub detail: Detail,
}

impl<Id, Detail> Default for RefusedWrites<Id, Detail> {
    fn default() -> Self {
        Self::new()
    }
}

impl<Id, Detail> RefusedWrites<Id, Detail> {
    /// Returns an empty memory.
    pub const fn new() -> Self {
        Self(BTreeMap::new())
    }
}

impl<Id: Ord, Detail> RefusedWrites<Id, Detail> {
    /// Returns whether no refusal is remembered, so that no `Id` has to be computed.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the last refusal of a write, also if the write is due again.
    pub fn get(&self, id: &Id) -> Option<&RefusedWrite<Detail>> {
        self.0.get(id)
    }

    /// Returns the last refusal of a write, to change its detail.
    pub fn get_mut(&mut self, id: &Id) -> Option<&mut RefusedWrite<Detail>> {
        self.0.get_mut(id)
    }

    /// Returns the refusal because of which a write must not be planned at `now`.
    pub fn delaying(&self, id: &Id, now: Timestamp) -> Option<&RefusedWrite<Detail>> {
        self.get(id).filter(|refused| now < refused.until)
    }

    /// Returns all refusals, ordered by `Id`.
    pub fn iter(&self) -> impl Iterator<Item = (&Id, &RefusedWrite<Detail>)> {
        self.0.iter()
    }

    /// Counts a refusal and delays the write by [`BackOff::PATIENT`]. Returns whether it is its first failure.
    pub fn refuse(&mut self, id: Id, message: impl Into<String>, now: Timestamp, detail: Detail) -> bool {
        let times = self.times(&id).saturating_add(1);
        let until = BackOff::PATIENT.until(times, now);
        self.0.insert(id, RefusedWrite { message: message.into(), times, until, detail }).is_none()
    }

    /// Delays a write without counting a refusal, after failures that may be transient. Returns whether it is its first
    /// failure.
    pub fn postpone(&mut self, id: Id, message: impl Into<String>, until: Timestamp, detail: Detail) -> bool {
        let times = self.times(&id);
        self.0.insert(id, RefusedWrite { message: message.into(), times, until, detail }).is_none()
    }

    /// Forgets a write, because it has succeeded.
    pub fn forget(&mut self, id: &Id) {
        self.0.remove(id);
    }

    /// Forgets the writes that have been due for two hours: no plan wants them any more.
    pub fn forget_abandoned(&mut self, now: Timestamp) {
        self.0.retain(|_, refused| now < after(refused.until, FORGOTTEN_AFTER));
    }

    /// Forgets the writes for which `keep` is false.
    pub fn retain(&mut self, mut keep: impl FnMut(&Id) -> bool) {
        self.0.retain(|id, _| keep(id));
    }

    fn times(&self, id: &Id) -> u32 {
        self.get(id).map_or(0, |refused| refused.times)
    }
}

impl<Id: Ord> RefusedWrites<Id> {
    /// Records the result of a step, for [`Domain::note`]: a refusal is counted, and a success is forgotten. Returns the
    /// message of a first refusal, which deserves an event.
    pub fn note<D: Domain>(&mut self, id: Id, report: &Report<D>) -> Option<String> {
        match report.failure() {
            Some(Failure::Refused { message, .. }) => {
                let message = foreign(message);
                self.forget_abandoned(report.at);
                self.refuse(id, &*message, report.at, ()).then_some(message)
            }
            Some(_) => None,
            None => {
                self.forget(&id);
                None
            }
        }
    }
}

/// Identity of a write by its object and content. A change that alters the write lifts its delay, and others do not.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteId {
    target: Target,
    content: u64,
}

impl WriteId {
    /// Identifies `write`. Fields with a name in `volatile` are left out at any depth: name those in which attempts
    /// differ, such as `lastTransitionTime`.
    pub fn of<S: ?Sized>(write: &Write<S>, volatile: &[&str]) -> Self {
        let body = match &write.op {
            Op::Create(body) | Op::Patch(body) | Op::PatchStatus(body) => body,
            Op::Delete => &Value::Null,
        };
        Self { target: write.target.clone(), content: fingerprint(body, volatile, std::mem::discriminant(&write.op)) }
    }

    /// Returns the object that is written.
    pub fn target(&self) -> &Target {
        &self.target
    }
}

/// Returns a hash of `salt` and of `body` without its `volatile` fields.
pub fn fingerprint(body: &Value, volatile: &[&str], salt: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    (without(body, volatile).to_string(), salt).hash(&mut hasher);
    hasher.finish()
}

fn without(value: &Value, volatile: &[&str]) -> Value {
    match value {
        Value::Object(fields) => fields
            .iter()
            .filter(|(name, _)| !volatile.contains(&name.as_str()))
            .map(|(name, it)| (name.clone(), without(it, volatile)))
            .collect(),
        Value::Array(items) => items.iter().map(|it| without(it, volatile)).collect(),
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use konfidence_types::Stage;
    use serde_json::json;

    use super::*;
    use crate::store::{Key, MemoryStore, Version};

    #[test]
    fn attempts_of_one_write_have_one_identity() {
        let id = |name: &str, reason: &str, at: &str| {
            let status = json!({"status": {"conditions": [{"reason": reason, "at": at}]}});
            let version = Version { uid: "1".into(), resource_version: at.into() };
            WriteId::of(&Write::<MemoryStore>::status(&Key::<Stage>::new("eu", name), version, status), &["at"])
        };
        assert_eq!(id("dev", "Cold", "1"), id("dev", "Cold", "2"));
        assert_ne!(id("dev", "Cold", "1"), id("dev", "Warm", "1"));
        assert_ne!(id("dev", "Cold", "1"), id("test", "Cold", "1"));
    }
}
