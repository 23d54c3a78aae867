//! The one error of a [`Project`](super::Project).

use konfidence_types::{Landscape, VectorPromotion};

use crate::kernel::{Classified, Interrupted, RefusalClass};
use crate::promotion;
use crate::store::{Key, StoreError};

/// Why a project was not created, or an operation was not done. [`Classified`] has a class and a code for each.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ProjectError {
    /// A request to the store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The reconcile of a Landscape failed.
    #[error(transparent)]
    Interrupted(#[from] Interrupted),
    /// A Landscape has no namespace for its Stages.
    #[error("Landscape {landscape} got no namespace: {message}")]
    #[non_exhaustive]
    LandscapeNotReady {
        /// The Landscape.
        landscape: Key<Landscape>,
        /// The message of its condition `Ready`.
        message: String,
    },
    /// The builder did not declare the Landscape.
    #[error("Landscape {landscape} is not declared; add it with ProjectBuilder::landscape")]
    #[non_exhaustive]
    UnknownLandscape {
        /// The Landscape.
        landscape: Key<Landscape>,
    },
    /// The rules of promotions refuse it.
    #[error(transparent)]
    Promotion(promotion::Refusal),
    /// The rules of policies refuse it.
    #[cfg(feature = "policy")]
    #[error(transparent)]
    Policy(crate::policy::Refusal),
    /// An approval could lose something, and its comment does not name that. Nothing was written.
    #[error("{message}")]
    #[non_exhaustive]
    ConsentRequired {
        /// The promotion.
        promotion: Key<VectorPromotion>,
        /// What the comment has to contain: each hotfix, and the version that the source has rolled back or is down with.
        names: Vec<String>,
        /// Whether a hotfix is among them.
        undoes_hotfix: bool,
        /// What would be lost, with an example of a comment.
        message: String,
    },
    /// The promotion is a hotfix of what its Stage no longer serves, so no consent helps. The text has the remedy.
    #[error("{0}")]
    OutdatedHotfix(String),
    /// The Stage needs a guard that this build lacks. Nothing was written.
    #[error(
        "stage {stage} needs the feature `{feature}` of konfidence-sdk: build this program with it, or use the command line"
    )]
    #[non_exhaustive]
    FeatureMissing {
        /// The Stage, as `LANDSCAPE/NAME`.
        stage: String,
        /// The feature.
        feature: &'static str,
    },
    /// A push, or the set-up of a project, was not done.
    #[cfg(all(feature = "application", feature = "delivery", feature = "policy"))]
    #[error(transparent)]
    Push(Box<super::pushes::PushesError>),
    /// Another updater writes the versions of this Stage, so Konfidence cannot change them. Nothing was written.
    #[error(
        "{stage} is read-only, because another updater writes its versions: change them there, or remove the updater's comments and run `konfidence setup`"
    )]
    #[non_exhaustive]
    ReadOnly {
        /// The Stage, as `LANDSCAPE/NAME`.
        stage: String,
    },
    /// No such version of the app waits for the stage. It may have been released, rejected or superseded.
    #[error("{app} {version} does not wait for {stage}")]
    #[non_exhaustive]
    NoCandidate {
        /// The app.
        app: String,
        /// The Landscape.
        stage: String,
        /// The version that was asked for.
        version: String,
    },
    /// The version waits, but its code is missing, or is that of an earlier review. Nothing was written.
    #[error(
        "{version} does not match the current review of {app} for {stage}: read the review again, and approve the version that it names"
    )]
    #[non_exhaustive]
    ReviewChanged {
        /// The app.
        app: String,
        /// The Landscape.
        stage: String,
        /// The version that was asked for.
        version: String,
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
            Self::ConsentRequired { undoes_hotfix: false, .. } => (RefusalClass::Refused, "FailedInSource"),
            Self::ConsentRequired { .. } | Self::OutdatedHotfix(_) => (RefusalClass::Refused, "HotfixAtStake"),
            Self::NoCandidate { .. } => (RefusalClass::NotFound, "NoCandidate"),
            Self::ReviewChanged { .. } => (RefusalClass::Refused, "Changed"),
            Self::ReadOnly { .. } => (RefusalClass::Refused, "ReadOnly"),
            Self::FeatureMissing { .. } => (RefusalClass::Refused, "FeatureMissing"),
            #[cfg(all(feature = "application", feature = "delivery", feature = "policy"))]
            Self::Push(error) => (error.class(), "PushFailed"),
        }
    }

    /// Returns the cause itself, as the lower operations always have.
    #[cfg(feature = "policy")]
    pub(super) fn into_cause(self) -> Box<dyn Classified> {
        match self {
            Self::Store(error) => error.into(),
            Self::Promotion(refusal) => refusal.into(),
            Self::Policy(refusal) => refusal.into(),
            other => other.into(),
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
