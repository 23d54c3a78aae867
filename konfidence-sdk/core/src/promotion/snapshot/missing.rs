//! The reasons why a reference does not resolve, and their messages (P2).

use std::fmt;

use konfidence_types::{Landscape, ReadyReason, Stage, VectorTemplate, annotation, label};

use crate::store::{Key, ObjectRef, Unreadable};

/// Maximum length of an object's name, in bytes.
const MAX_NAME: usize = 253;

/// The reason why the source or target of a config cannot be found or read. An object that is being deleted counts as
/// missing.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Missing {
    /// The Landscape does not exist in the project's namespace.
    Landscape(Key<Landscape>),
    /// The Landscape's `status.namespace` does not yet name the namespace for its Stages.
    ManagedNamespace(Key<Landscape>),
    /// The namespace in the Landscape's `status.namespace` is not labelled as belonging to that Landscape. The name
    /// alone is not trusted, because anyone who can write the status could point it at another project's namespace.
    ForeignNamespace {
        /// The Landscape that the source or target refers to.
        landscape: Key<Landscape>,
        /// The namespace that the Landscape's `status.namespace` names.
        namespace: String,
    },
    /// The target Stage does not exist.
    Stage(Key<Stage>),
    /// The source template does not exist.
    SourceTemplate(Key<VectorTemplate>),
    /// The source template asks for signatures, but nothing has verified its vector.
    Unverified(Key<VectorTemplate>),
    /// The source Stage does not exist.
    SourceStage(Key<Stage>),
    /// The target Stage exists, but this config's entry in the Stage's annotation `konfidence.cloud/promotions` does
    /// not parse.
    Record {
        /// The Stage whose annotation does not parse.
        stage: Key<Stage>,
        /// The name of the config whose entry does not parse.
        config: String,
    },
    /// The referenced object exists but does not parse. The controller waits until it is corrected.
    Unreadable(ObjectRef),
    /// The referenced object is outside the namespaces to which `--namespaces` restricts the controller.
    OutOfScope(ObjectRef),
}

impl Missing {
    pub(super) fn of(unreadable: &Unreadable) -> Self {
        let reason = if unreadable.is_out_of_scope() { Self::OutOfScope } else { Self::Unreadable };
        reason(unreadable.object.clone())
    }

    /// Returns a short description of the problem, to follow the name of the source or target.
    pub(crate) fn predicate(&self) -> &'static str {
        match self {
            Self::Landscape(_) => "its landscape does not exist",
            Self::ManagedNamespace(_) | Self::ForeignNamespace { .. } => "its landscape is not ready",
            Self::Stage(_) | Self::SourceTemplate(_) | Self::SourceStage(_) => "does not exist",
            Self::Unverified(_) => "has a vector that nothing has verified",
            Self::Record { .. } => "has a record that cannot be read",
            Self::Unreadable(_) | Self::OutOfScope(_) => "cannot be read",
        }
    }

    /// Returns the reason that the config's `Ready=False` condition reports for this problem.
    pub fn reason(&self) -> ReadyReason {
        match self {
            Self::Landscape(_) => ReadyReason::LandscapeNotFound,
            Self::ManagedNamespace(_) | Self::ForeignNamespace { .. } | Self::OutOfScope(_) => {
                ReadyReason::LandscapeNotReady
            }
            Self::Stage(_) => ReadyReason::StageNotFound,
            Self::Unverified(_) => ReadyReason::SourceUnverified,
            Self::SourceTemplate(_) | Self::SourceStage(_) => ReadyReason::SourceNotFound,
            Self::Record { .. } | Self::Unreadable(_) => ReadyReason::ObjectUnreadable,
        }
    }
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Landscape(key) => {
                write!(f, "Landscape {} does not exist in namespace {}", key.name(), key.namespace())
            }
            Self::ManagedNamespace(key) => {
                write!(f, "Landscape {} in namespace {} has no managed namespace yet", key.name(), key.namespace())
            }
            Self::ForeignNamespace { landscape, namespace } => write!(
                f,
                "Landscape {} in namespace {} has namespace {} on record, whose labels {} and {} do not name it; the \
                 landscape controller labels the namespace that it manages",
                landscape.name(),
                landscape.namespace(),
                escaped_name(namespace),
                label::LANDSCAPE,
                label::PARENT,
            ),
            Self::Stage(key) => write!(f, "Stage {} does not exist in namespace {}", key.name(), key.namespace()),
            Self::SourceTemplate(key) => {
                write!(f, "source VectorTemplate {} does not exist in namespace {}", key.name(), key.namespace())
            }
            Self::Unverified(key) => write!(
                f,
                "source VectorTemplate {key} has verifyArtifacts or verifyVector, but nothing has verified its vector: set its \
                 annotation {} to assemble, or to external if another program verifies it; with assemble, the \
                 template's condition Ready says what has failed",
                annotation::MODE
            ),
            Self::SourceStage(key) => {
                write!(f, "source Stage {} does not exist in namespace {}", key.name(), key.namespace())
            }
            Self::Record { stage, config } => write!(
                f,
                "the entry {config} in annotation {} of Stage {} in namespace {} does not parse: correct it, or remove it, \
                 which forgets what was promoted there; nothing is created or started until then",
                annotation::PROMOTIONS,
                stage.name(),
                stage.namespace(),
            ),
            Self::OutOfScope(object) => {
                write!(
                    f,
                    "{object} is outside of the controller's namespaces: add {} to --namespaces, with a Role there",
                    object.namespace
                )
            }
            Self::Unreadable(object) => write!(
                f,
                "{object} does not parse; a newer version or a broken schema wrote it: correct it, or upgrade Konfidence"
            ),
        }
    }
}

/// Returns whether `text` can be an object's name. Names from a status are untrusted, and must pass this check before
/// they become part of a request path.
pub(crate) fn is_valid_name(text: &str) -> bool {
    let is_legal = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || matches!(byte, b'-' | b'.');
    (1..=MAX_NAME).contains(&text.len()) && text.bytes().all(is_legal) && !text.starts_with('.')
}

/// Escapes and truncates an untrusted name for use in a message.
pub(crate) fn escaped_name(name: &str) -> String {
    name.escape_debug().take(MAX_NAME).collect()
}
