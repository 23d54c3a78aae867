//! The one error of a [`Project`](super::Project).

use konfidence_sdk_core::promotion;
use konfidence_types::{Landscape, VectorPromotion};

use crate::kernel::{Classified, Interrupted, RefusalClass};
use crate::store::{Key, StoreError};

/// The error type for creating a project and for all operations of a [`Project`](super::Project).
///
/// To handle errors by category, use the [`Classified`] trait, which gives each error a class and a machine-readable
/// code.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ProjectError {
    /// A read or write request to the store (on a cluster, the Kubernetes API) failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Reconciling a new Landscape failed while the builder was creating the project.
    #[error(transparent)]
    Interrupted(#[from] Interrupted),
    /// The builder created a Landscape, but the namespace for that Landscape's Stages could not be set up.
    #[error("Landscape {landscape} got no namespace: {message}")]
    #[non_exhaustive]
    LandscapeNotReady {
        /// The Landscape whose namespace could not be set up.
        landscape: Key<Landscape>,
        /// The message of the Landscape's `Ready` condition, which explains why the Landscape has no namespace.
        message: String,
    },
    /// The project has no Landscape with this name, or that Landscape has no namespace yet.
    #[error("{message}")]
    #[non_exhaustive]
    UnknownLandscape {
        /// The project and the name of the Landscape that was not found.
        landscape: Key<Landscape>,
        /// The error message, which names those that exist.
        message: String,
    },
    /// The Stage, or the Landscape or the project that should have it, does not exist.
    #[error("{message}")]
    #[non_exhaustive]
    UnknownStage {
        /// The name of the project.
        project: String,
        /// The Stage that was not found, as `LANDSCAPE/NAME`, or the Landscape for an operation on a whole Landscape.
        stage: String,
        /// The error message, which names those that exist.
        message: String,
        /// What [`Classified::class`] returns, which depends on the operation.
        class: RefusalClass,
        /// What [`Classified::code`] returns, which depends on the operation.
        code: &'static str,
    },
    /// An argument is invalid or ambiguous. The string is the error message, which explains how to correct it.
    #[error("{0}")]
    Invalid(String),
    /// The Stage no longer asks for the vector that the user has reviewed. Nothing was written.
    #[error("Stage {stage} has the vector {vector}, and not the one that you have reviewed: look at it again")]
    #[non_exhaustive]
    OtherVector {
        /// The Stage, as `LANDSCAPE/NAME`.
        stage: String,
        /// The vector that the Stage asks for now.
        vector: String,
    },
    /// The operation breaks a rule for promotions, for example by approving a promotion that has already ended.
    #[error(transparent)]
    Promotion(promotion::Refusal),
    /// The operation breaks a rule for stage policies, for example by aborting when no rollout is in progress.
    #[cfg(feature = "policy")]
    #[error(transparent)]
    Policy(crate::policy::Refusal),
    /// The approval has a risk, such as undoing a hotfix, that the approver has not accepted. Nothing was written.
    ///
    /// To accept the risk, approve again and pass this error's field `names` to
    /// [`Request::consenting_to`](super::Request::consenting_to), or include those names in the approval comment.
    #[error("{message}")]
    #[non_exhaustive]
    ConsentRequired {
        /// The promotion that the user tried to approve.
        promotion: Key<VectorPromotion>,
        /// The names that the approval comment must contain: each hotfix that would be undone, and the promoted version
        /// if that version is failing or was rolled back in the source stage.
        names: Vec<String>,
        /// Whether the promotion would undo a hotfix. If so, `names` includes that hotfix.
        undoes_hotfix: bool,
        /// The risks that need consent, in one sentence.
        risks: String,
        /// A comment that accepts the risks, such as `replaces api=1.4.1`.
        example: String,
        /// The error message, which describes each risk and suggests an approval comment that accepts the risks.
        message: String,
    },
    /// The promotion is a hotfix that was built on a vector which the target Stage no longer runs.
    ///
    /// Such a promotion would undo newer changes, so it cannot be approved with any comment. The string is the error
    /// message, which explains how to rebuild the hotfix.
    #[error("{0}")]
    OutdatedHotfix(String),
    /// The safety checks for this Stage need a Cargo feature of `konfidence-sdk` that this program was built without.
    /// Nothing was written.
    #[error(
        "stage {stage} needs the feature `{feature}` of konfidence-sdk: build this program with it, or use the command line"
    )]
    #[non_exhaustive]
    FeatureMissing {
        /// The Stage that needs the Cargo feature, as `LANDSCAPE/NAME`.
        stage: String,
        /// The name of the missing Cargo feature: `policy`, `push` or `git`.
        feature: &'static str,
    },
    /// A push or a hotfix failed, or one of these operations for promotion through git failed: setting up a project,
    /// removing one Stage from it, or tearing the project down.
    #[cfg(all(feature = "application", feature = "delivery", feature = "policy"))]
    #[error(transparent)]
    Push(Box<super::pushes::PushesError>),
    /// The Stage is read-only, because another tool, such as Flux's image automation, updates its versions in git.
    /// Konfidence cannot promote to this Stage or roll it back. Nothing was written.
    #[error(
        "{stage} is read-only, because another tool updates its versions in git: change the version with that tool, or \
         remove the tool's marker comments from the files and run `konfidence setup`"
    )]
    #[non_exhaustive]
    ReadOnly {
        /// The read-only Stage, as `LANDSCAPE/NAME`.
        stage: String,
    },
    /// The requested version of the app is not waiting for promotion to the stage. The version may already have been
    /// released, rejected or superseded.
    #[error(
        "{app} {version} is not waiting for promotion to {stage}; {}",
        if waiting.is_empty() { "no version is".to_owned() } else { format!("waiting: {}", waiting.join(", ")) }
    )]
    #[non_exhaustive]
    NoCandidate {
        /// The name of the app whose version was requested.
        app: String,
        /// The name of the Landscape to which the version was to be promoted.
        stage: String,
        /// The requested version, exactly as the caller gave it.
        version: String,
        /// The versions that do wait, without their approval codes.
        waiting: Vec<String>,
    },
    /// The requested version is waiting for promotion, but was given without its approval code (the part after `@`) or
    /// with the code of an outdated review. Nothing was written.
    #[error(
        "{version} does not match the current review of {app} for {stage}, because the approval code is missing or \
         outdated: read the review again, and approve the version shown there"
    )]
    #[non_exhaustive]
    ReviewChanged {
        /// The name of the app whose version was requested.
        app: String,
        /// The name of the Landscape to which the version was to be promoted.
        stage: String,
        /// The requested version, exactly as the caller gave it.
        version: String,
    },
    /// The code for several apps does not fit their present reviews. Nothing was written.
    #[error("nothing was approved for {stage}, because {}: read the reviews again", differences.join("; "))]
    #[non_exhaustive]
    ReviewsChanged {
        /// The name of the Landscape whose apps were to be approved.
        stage: String,
        /// A sentence about each review that has changed since the code was made.
        differences: Vec<String>,
    },
    /// No app of the project, or of the stage, belongs to a team with this name.
    #[error("{message}")]
    #[non_exhaustive]
    UnknownTeam {
        /// The name that was given.
        team: String,
        /// The error message, which names those that exist.
        message: String,
    },
    /// The stage or the project has no app with this name.
    #[error("{message}")]
    #[non_exhaustive]
    UnknownApp {
        /// The name that was given.
        app: String,
        /// The name of the Landscape, or empty if all Landscapes were searched.
        stage: String,
        /// The error message, which names those that exist.
        message: String,
    },
}

/// A failed request is [`ProjectError::Store`], whichever rule has sent it.
impl From<promotion::Refusal> for ProjectError {
    fn from(refusal: promotion::Refusal) -> Self {
        match refusal {
            promotion::Refusal::Store(error) => Self::Store(error),
            refusal => Self::Promotion(refusal),
        }
    }
}

#[cfg(feature = "policy")]
impl From<crate::policy::Refusal> for ProjectError {
    fn from(refusal: crate::policy::Refusal) -> Self {
        match refusal {
            crate::policy::Refusal::Store(error) => Self::Store(error),
            refusal => Self::Policy(refusal),
        }
    }
}

#[cfg(all(feature = "application", feature = "delivery", feature = "policy"))]
impl From<super::pushes::PushesError> for ProjectError {
    fn from(error: super::pushes::PushesError) -> Self {
        use super::pushes::PushesError;
        match error {
            PushesError::Store(error) => Self::Store(error),
            PushesError::Policy(refusal) => refusal.into(),
            PushesError::Promotion(refusal) => refusal.into(),
            error => Self::Push(error.into()),
        }
    }
}

impl ProjectError {
    fn classification(&self) -> (RefusalClass, &'static str) {
        let of = |cause: &dyn Classified| (cause.class(), cause.code());
        match self {
            Self::Store(error) => of(error),
            Self::Promotion(refusal) => of(refusal),
            #[cfg(feature = "policy")]
            Self::Policy(refusal) => of(refusal),
            Self::Interrupted(_) => (RefusalClass::Unavailable, "Interrupted"),
            Self::LandscapeNotReady { .. } => (RefusalClass::Refused, "LandscapeNotReady"),
            Self::UnknownLandscape { .. } => (RefusalClass::NotFound, "UnknownLandscape"),
            Self::UnknownStage { class, code, .. } => (*class, *code),
            Self::Invalid(_) => (RefusalClass::BadRequest, "InvalidArgument"),
            Self::OtherVector { .. } => (RefusalClass::Refused, "OtherVector"),
            Self::ConsentRequired { undoes_hotfix: false, .. } => (RefusalClass::Refused, "FailedInSource"),
            Self::ConsentRequired { .. } | Self::OutdatedHotfix(_) => (RefusalClass::Refused, "HotfixAtStake"),
            Self::NoCandidate { .. } => (RefusalClass::NotFound, "NoCandidate"),
            Self::UnknownTeam { .. } => (RefusalClass::NotFound, "UnknownTeam"),
            Self::UnknownApp { .. } => (RefusalClass::NotFound, "UnknownApp"),
            Self::ReviewChanged { .. } | Self::ReviewsChanged { .. } => (RefusalClass::Refused, "Changed"),
            Self::ReadOnly { .. } => (RefusalClass::Refused, "ReadOnly"),
            Self::FeatureMissing { .. } => (RefusalClass::Refused, "FeatureMissing"),
            #[cfg(all(feature = "application", feature = "delivery", feature = "policy"))]
            Self::Push(error) => (error.class(), "PushFailed"),
        }
    }
}

impl Classified for ProjectError {
    fn class(&self) -> RefusalClass {
        self.classification().0
    }

    fn code(&self) -> &'static str {
        self.classification().1
    }

    fn store_error(&self) -> Option<&StoreError> {
        if let Self::Store(error) = self { Some(error) } else { None }
    }
}
