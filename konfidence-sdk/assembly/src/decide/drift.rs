//! Whether the published vector is the desired one (A19, A20, A90), and which version follows it (A22, A24).

use konfidence_sdk_core::release::vector_version::Version;
use konfidence_types::{VectorTemplateReason as Reason, annotation};

use super::{Decider, Stop};
use crate::checks::{Answer, Held, Question};
use crate::keys::Keys;
use crate::push::Desired;
use crate::record::{Published, Record};
use crate::{annotated, latest_vector, wanted};

/// The result of comparing the desired content with the published one.
pub(super) enum Compared<'a> {
    Current(&'a Question, &'a Held),
    Drift(Drift),
}

#[derive(Default)]
pub(super) struct Drift {
    /// What is published, if that is known and trusted.
    pub(super) published: Option<Published>,
    /// The reason and the note of an event, if the published vector is damaged (A90).
    pub(super) damage: Option<(&'static str, String)>,
}

impl<'a> Decider<'a> {
    /// Uses the check of `status.latestVector`, if that is a reference that may be read.
    pub(super) fn latest(&mut self, keys: &Keys) -> Option<Question> {
        let reference = wanted::admitted(latest_vector(self.template)?, &self.snapshot.settings.hosts).ok()?;
        let question = reference.target().map(|_| Question::vector(&keys.keyring, &reference))?;
        self.using(&question);
        Some(question)
    }

    /// Returns the value of `konfidence.cloud/assemble` if it has not been served.
    pub(super) fn new_token(&self) -> Option<&'a str> {
        let template = self.template;
        annotated(&template.metadata, annotation::ASSEMBLE).filter(|token| Some(*token) != self.record.token.as_deref())
    }

    pub(super) fn compare<'q>(&mut self, desired: &Desired, latest: Option<&'q Question>) -> Result<Compared<'q>, Stop>
    where
        'a: 'q,
    {
        let latest = latest.filter(|latest| latest.reference().repository() == desired.target.repository());
        let Some(question) = latest else { return Ok(Compared::Drift(Drift::default())) };
        let version = question.reference().version().unwrap_or_default();
        let recorded = self.record.describing(version);
        let is_desired = |part: &Published| part.content == desired.digest && part.sign == desired.sign;
        // An open reservation beside a vector that the record does not know shows that its replacement was decided.
        let is_replaced = recorded.as_ref().map_or(self.record.open(self.template).is_some(), |part| !is_desired(part));
        if is_replaced || self.new_token().is_some() {
            return Ok(Compared::Drift(Drift { published: recorded, damage: None }));
        }
        let held = match self.vector(question) {
            Err(Stop::Fault(fault)) if fault.is_no_vector() => {
                let reason = if fault.reason == Reason::TagNotFound { "VectorMissing" } else { "VectorOverwritten" };
                let damage = recorded.as_ref().map(|_| (reason, fault.message));
                return Ok(Compared::Drift(Drift { published: recorded, damage }));
            }
            held => held?,
        };
        if recorded.is_some() {
            let digest = self.template.status.as_ref().and_then(|status| status.latest_vector_digest.as_deref());
            if held.digest == desired.digest && digest.is_none_or(|digest| digest.parse() == Ok(held.manifest.digest)) {
                return Ok(Compared::Current(question, held));
            }
            let note = format!("{} now has the digest {}", question.reference(), held.manifest.digest);
            return Ok(Compared::Drift(Drift { published: recorded, damage: Some(("VectorOverwritten", note)) }));
        }
        self.verify_vector(question.reference(), held, &desired.keys)?;
        let sign = if desired.is_signed_as(held) { desired.sign.clone() } else { "other".to_owned() };
        let found = Published { content: held.digest, sign, version: version.to_owned() };
        if is_desired(&found) {
            return Ok(Compared::Current(question, held));
        }
        Ok(Compared::Drift(Drift { published: Some(found), damage: None }))
    }

    /// Returns the version to reserve.
    pub(super) fn next_version(&mut self, desired: &Desired) -> Result<Version, Stop> {
        if self.record != Record::default() || latest_vector(self.template).is_some() {
            return Ok(Version::next(self.now, self.record.floor(self.template)));
        }
        let keyring = &desired.keys.keyring;
        let &Answer::Newest(Some(newest)) = self.answer(&Question::newest(keyring, &desired.target))? else {
            return Ok(Version::next(self.now, None));
        };
        let reference = desired.reference(newest)?;
        let is_acceptable = self.vector(&Question::vector(keyring, &reference)).and_then(|held| {
            let is_desired = held.digest == desired.digest && desired.is_signed_as(held);
            if is_desired { self.verify_vector(&reference, held, &desired.keys).map(|()| true) } else { Ok(false) }
        });
        match is_acceptable {
            Ok(true) => Ok(newest),
            Err(Stop::Fault(fault)) if !fault.is_no_vector() && fault.reason != Reason::VerificationFailed => {
                Err(fault.into())
            }
            Ok(false) | Err(Stop::Fault(_)) => Ok(Version::next(self.now, Some(newest))),
            Err(stop) => Err(stop),
        }
    }
}
