//! A team's own application: `konfidence init`, `render`, `push`, `secrets`, `preview`, `diff`, `detach`, `doctor` and `schema`.
//!
//! The rules are in `konfidence_sdk::application`. These modules read what those need, call them, and print the result.
//!
//! | module | reads |
//! |---|---|
//! | `config` | `konfidence.yaml` |
//! | `source` | the manifests or the chart, through Kustomize or Helm |
//! | `values` | the values on the command line |
//! | `images` | the digests of the images, from their registries |
//! | `preflight` | what a cluster has before a release |
//! | `change` | what a vector changes, from the stored vectors |
//! | `origins` | who pushed each vector |
//! | `follow` | how far a release is |

mod change;
mod config;
mod crashes;
mod detach;
mod diff;
mod doctor;
mod follow;
mod images;
mod init;
pub(crate) mod origins;
mod preflight;
mod preview;
mod push;
mod render;
mod secrets;
mod source;
mod values;

use k8s_openapi::api::authorization::v1::SelfSubjectAccessReview;
use konfidence_sdk::application::{ApplicationError, PushError};
use konfidence_sdk::project::pushes::PushesError;
use kube::Api;
use kube::api::{ApiResource, PostParams};
use serde_json::{Value, json};

pub(crate) use self::config::{ConfigFile, Schema, project_here};
pub(crate) use self::detach::Detach;
pub(crate) use self::diff::{Diff, has_application, lines_of_origin, warn_of_stores};
pub(crate) use self::doctor::Doctor;
pub(crate) use self::init::Init;
pub(crate) use self::preflight::flux;
pub(crate) use self::preview::Preview;
pub(crate) use self::push::Push;
pub(crate) use self::render::Render;
pub(crate) use self::secrets::Secrets;
pub(crate) use self::source::render;
use crate::cluster::Cluster;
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

impl From<PushesError> for Failure {
    fn from(error: PushesError) -> Self {
        match error {
            PushesError::Refused(why) => Self::Refused(why),
            PushesError::Store(error) => error.into(),
            PushesError::Policy(refusal) => refusal.into(),
            PushesError::Promotion(refusal) => refusal.into(),
            PushesError::Invalid(why) => Self::Usage(why),
            PushesError::NotFound(why) => Self::NotFound(why),
            PushesError::TimedOut(why) => Self::TimedOut(why),
            PushesError::Registry(error) => error.into(),
            PushesError::Host(error) => error.downcast().map_or_else(Self::other, |own| *own),
            PushesError::Within(before, cause, after) => {
                Self::from(*cause).within(|why| format!("{before}{why}{after}"))
            }
            other => Self::other(other),
        }
    }
}

impl From<Failure> for PushesError {
    fn from(failure: Failure) -> Self {
        Self::Host(failure.into())
    }
}

/// Converts a mistake that the command line has caused.
fn usage(error: ApplicationError) -> Failure {
    Failure::Usage(error.into())
}

/// Asks the server whether the caller has a right in `namespace`, on all objects of a kind or on the one with this `name`.
pub(crate) async fn may(
    cluster: &Cluster,
    verb: &str,
    kind: &ApiResource,
    namespace: &str,
    name: Option<&str>,
) -> Result<bool, Failure> {
    let right =
        json!({"namespace": namespace, "group": kind.group, "resource": kind.plural, "name": name, "verb": verb});
    let review = serde_json::from_value(json!({"spec": {"resourceAttributes": right}})).map_err(Failure::other)?;
    let reviews = Api::<SelfSubjectAccessReview>::all(cluster.client.clone());
    let review = reviews.create(&PostParams::default(), &review).await.map_err(|error| cluster.failure(error))?;
    Ok(review.status.is_some_and(|status| status.allowed))
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
