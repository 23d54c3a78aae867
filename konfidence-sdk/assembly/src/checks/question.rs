//! What templates ask registries, and the answers.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::kernel::private::has_other_logins;
use konfidence_sdk_core::registry::ocm::ComponentDescriptor;
use konfidence_sdk_core::registry::vector::{Component, Content, StoredVector};
use konfidence_sdk_core::registry::{Descriptor, Digest, Keyring, Location, Logins, Reference, Repository, SigningKey};
use konfidence_sdk_core::release::vector_version::Version;

use crate::Hint;
use crate::keys::Policy;

/// Time between two checks of a vector's tag (A90).
const VECTOR: SignedDuration = SignedDuration::from_mins(10);
/// Time between two verifications, which stays below an hour when it is spread (A65).
const VERIFIED: SignedDuration = SignedDuration::from_mins(54);

/// A question with the credential that asks it. Equal questions have equal answers, whichever template asks (A14).
#[derive(Clone)]
pub(crate) struct Question {
    id: Digest,
    pub(super) inner: Arc<Inner>,
}

pub(super) struct Inner {
    pub(super) reference: Reference,
    pub(super) at: Location,
    pub(super) subject: Subject,
}

pub(super) enum Subject {
    /// The component that a tag, range or digest stands for.
    Component,
    /// The vector under a reference.
    Vector,
    /// The greatest tag of a target that is a version of a vector.
    Newest,
    /// Whether the manifest of a reference with a digest passes a policy. `name` is for messages.
    Verified { name: String, policy: Arc<Policy> },
    /// Whether a vector has a cosign signature of this key; it gets one if not (A73).
    Signed { manifest: Descriptor, created: Timestamp, key: SigningKey },
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Answer {
    /// With the tag that it was found under, and for a range the account of that choice (A114).
    Component(Arc<Component>, Option<String>, Option<Arc<str>>),
    Vector(Arc<Held>),
    Newest(Option<Version>),
    Yes,
}

/// A vector that a registry holds.
#[derive(Debug, PartialEq)]
pub(crate) struct Held {
    pub(crate) content: Content,
    /// The digest of `content` (A17).
    pub(crate) digest: Digest,
    pub(crate) manifest: Descriptor,
    /// The names of its OCM signatures, sorted.
    pub(crate) signatures: Vec<String>,
}

impl From<StoredVector> for Held {
    fn from(stored: StoredVector) -> Self {
        let names = stored.descriptor.iter().flat_map(ComponentDescriptor::signature_names);
        let mut signatures: Vec<_> = names.map(str::to_owned).collect();
        signatures.sort();
        let content = stored.vector.content;
        Self { digest: content.digest(), content, manifest: stored.manifest, signatures }
    }
}

impl Question {
    fn new(keyring: &Keyring, reference: &Reference, subject: Subject) -> Self {
        let at = keyring.location(reference);
        let what = match &subject {
            Subject::Component => "component".to_owned(),
            Subject::Vector => "vector".to_owned(),
            Subject::Newest => "newest".to_owned(),
            Subject::Verified { name, policy } => format!("verified {name:?} {}", policy.fingerprint),
            Subject::Signed { key, .. } => format!("signed {}", key.public.id()),
        };
        // Messages name the Secret, and that name must not reach a template that calls its own differently.
        let source = at.access.source.as_deref().or(has_other_logins(&at.access).then_some(""));
        let id = Digest::of(format!("{what} {reference} {} {source:?}", at.access.fingerprint()));
        Self { id, inner: Arc::new(Inner { reference: reference.clone(), at, subject }) }
    }

    pub(crate) fn component(keyring: &Keyring, reference: &Reference) -> Self {
        Self::new(keyring, reference, Subject::Component)
    }

    pub(crate) fn vector(keyring: &Keyring, reference: &Reference) -> Self {
        Self::new(keyring, reference, Subject::Vector)
    }

    pub(crate) fn newest(keyring: &Keyring, target: &Reference) -> Self {
        Self::new(keyring, target, Subject::Newest)
    }

    pub(crate) fn verified(
        keyring: &Keyring,
        (reference, manifest): (&Reference, Digest),
        name: String,
        policy: &Arc<Policy>,
    ) -> Self {
        let subject = Subject::Verified { name, policy: Arc::clone(policy) };
        Self::new(keyring, &reference.unversioned().with_digest(manifest), subject)
    }

    pub(crate) fn signed(keyring: &Keyring, vector: &Reference, held: &Held, key: &SigningKey) -> Self {
        let created = vector.version().and_then(Version::parse).map(Version::time).unwrap_or_default();
        let subject = Subject::Signed { manifest: held.manifest.clone(), created, key: key.clone() };
        Self::new(keyring, &vector.with_digest(held.manifest.digest), subject)
    }

    pub(super) fn id(&self) -> Digest {
        self.id
    }

    pub(super) fn repository(&self) -> &Repository {
        &self.inner.at.repository
    }

    pub(crate) fn reference(&self) -> &Reference {
        &self.inner.reference
    }

    /// Returns whether it is about a tag, which can be moved.
    pub(super) fn can_move(&self) -> bool {
        self.reference().digest().is_none()
    }

    /// Returns the time after which a success is checked again.
    pub(super) fn period(&self, interval: SignedDuration) -> Option<SignedDuration> {
        match self.inner.subject {
            Subject::Verified { .. } => Some(VERIFIED),
            _ if !self.can_move() => None,
            Subject::Vector => Some(VECTOR),
            _ => Some(interval),
        }
    }

    pub(super) fn is_about_component(&self) -> bool {
        matches!(self.inner.subject, Subject::Component)
    }

    pub(super) fn is_named_by(&self, hint: &Hint) -> bool {
        // Checking every vector of a host at each of its webhooks would cost more than the polling that they replace.
        (hint.tags.is_some() || self.is_about_component()) && hint.names(self.reference())
    }
}

impl PartialEq for Question {
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id
    }
}

impl Eq for Question {}

impl PartialOrd for Question {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Question {
    fn cmp(&self, other: &Self) -> Ordering {
        self.id.cmp(&other.id)
    }
}

/// Leaves out the id, which is derived from the credential (A64).
impl fmt::Debug for Question {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self.reference(), f)
    }
}
