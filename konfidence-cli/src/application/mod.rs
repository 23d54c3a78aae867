//! A team's own application: `konfidence init`, `render`, `push`, `preview`, `diff`, `doctor` and `schema`.
//!
//! The rules are in `konfidence_sdk::application`. These modules read what those need, call them, and print the result.
//!
//! | module | reads |
//! |---|---|
//! | `config` | `konfidence.yaml` |
//! | `source` | the manifests or the chart, through Kustomize or Helm |
//! | `images` | the digests of the images, from their registries |
//! | `preflight` | what a cluster has before a release |
//! | `follow` | how far a release is |

mod config;
mod diff;
mod doctor;
mod follow;
mod images;
mod init;
mod preflight;
mod preview;
mod push;
mod render;
mod source;

use konfidence_sdk::application::{ApplicationError, PushError};
use serde_json::Value;

pub(crate) use self::config::Schema;
pub(crate) use self::diff::{Diff, has_application, warn_of_stores};
pub(crate) use self::doctor::Doctor;
pub(crate) use self::init::Init;
pub(crate) use self::preview::Preview;
pub(crate) use self::push::Push;
pub(crate) use self::render::Render;
use crate::failure::Failure;

impl From<ApplicationError> for Failure {
    fn from(error: ApplicationError) -> Self {
        Self::other(error)
    }
}

impl From<PushError> for Failure {
    fn from(error: PushError) -> Self {
        match error {
            PushError::Registry(failure) => failure.into(),
            refusal => Self::Refused(refusal.to_string()),
        }
    }
}

/// Converts a mistake that the command line has caused.
fn usage(error: ApplicationError) -> Failure {
    Failure::Usage(error.into())
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
