//! The objects that run in a stage's namespace. The deployer reads and changes them as the account that Flux applies them as (D74).
//!
//! No cache has them, so between releases only the workloads are read. A rule asks for a [`Look`], that is
//! taken as an effect, and the decision is made again. Every [`Change`] is conditional on the version that was read.

mod change;
mod port;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use futures::future::join_all;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::json;

pub(super) use self::change::Change;
pub(super) use self::change::Marks;
pub(super) use self::port::Place;
pub use self::port::{LiveError, LiveObjects, LiveRequest, LiveVerb};
use crate::object::json::items;
use crate::object::{Object, Property};

/// The API version and the name of a kind that is listed.
pub(super) type Listed = (&'static str, &'static str);

pub(super) const CLAIMS: Listed = ("v1", "PersistentVolumeClaim");
pub(super) const DAEMON_SETS: Listed = ("apps/v1", "DaemonSet");
pub(super) const DEPLOYMENTS: Listed = ("apps/v1", "Deployment");
pub(super) const JOBS: Listed = ("batch/v1", "Job");
pub(super) const PODS: Listed = ("v1", "Pod");
const REVIEWS: Listed = ("authorization.k8s.io/v1", "SelfSubjectAccessReview");
pub(super) const SECRETS: Listed = ("v1", "Secret");
pub(super) const SERVICES: Listed = ("v1", "Service");
pub(super) const STATEFUL_SETS: Listed = ("apps/v1", "StatefulSet");

/// An object of the stage's namespace, as `API-VERSION KIND NAME`.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[serde(transparent)]
pub struct ObjectName(String);

/// One read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Look {
    List(Listed),
    /// All objects of the kind of this name, whose own name is empty.
    ListOf(ObjectName),
    Get(ObjectName),
    /// The review of whether the account may deploy to this namespace. It sends no request there (D204).
    Right(String),
}

/// Whether the objects can be read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Access {
    /// No request has been refused.
    #[default]
    Granted,
    /// The namespace lacks the grant.
    Denied,
    /// The program has given the domain no [`LiveObjects`].
    NotOffered,
    /// The server has no workloads, as that of `konfidence dev`.
    NothingRuns,
}

/// What has been read for one decision.
#[derive(Clone, Debug, Default)]
pub(super) struct Survey {
    pub(super) access: Access,
    pub(super) seen: BTreeMap<Look, Arc<[Object]>>,
    /// When a decision has last asked for a part of it.
    pub(super) asked_at: Option<Timestamp>,
}

impl ObjectName {
    pub(super) fn new((api_version, kind): (&str, &str), name: &str) -> Self {
        Self(format!("{api_version} {kind} {name}"))
    }

    pub(super) fn titled(api_version: &str, title: &str) -> Self {
        Self(format!("{api_version} {title}"))
    }

    pub(super) fn of(object: &Object) -> Self {
        Self::new((object.api_version(), object.kind_name()), object.name())
    }

    /// Returns `KIND NAME`.
    pub(super) fn title(&self) -> &str {
        self.0.split_once(' ').map_or("", |(_, title)| title)
    }

    pub(super) fn kind(&self) -> &str {
        self.title().split_once(' ').map_or("", |(kind, _)| kind)
    }

    pub(super) fn name(&self) -> &str {
        self.title().split_once(' ').map_or("", |(_, name)| name)
    }

    /// Returns its API version, which is empty if that is not known, and its kind.
    pub(super) fn type_(&self) -> (&str, &str) {
        (self.0.split(' ').next().unwrap_or_default(), self.kind())
    }

    /// Returns an empty object of its kind.
    pub(super) fn blank(&self) -> Object {
        Object::new(json!({"apiVersion": self.type_().0, "kind": self.kind()}), "")
    }

    pub(super) fn has(&self, property: Property) -> bool {
        self.blank().has(property)
    }

    pub(super) fn request(&self, place: &Place, verb: LiveVerb) -> LiveRequest {
        let blank = self.blank();
        let mut request = LiveRequest::new(place, blank.resource(), self.name(), verb);
        request.is_cluster_wide = blank.is_cluster_wide();
        request
    }
}

impl fmt::Display for ObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.title())
    }
}

impl Survey {
    /// Takes `looks` side by side.
    ///
    /// # Errors
    /// If the server gives no certain answer.
    pub(super) async fn take(
        &mut self,
        port: &dyn LiveObjects,
        place: &Place,
        looks: &BTreeSet<Look>,
    ) -> Result<(), LiveError> {
        let requests: Vec<_> = looks.iter().map(|look| request(look, place)).collect();
        let answers = join_all(requests.iter().map(|request| port.send(request))).await;
        for ((look, request), answer) in looks.iter().zip(&requests).zip(answers) {
            let found = match (look, answer) {
                (Look::List(_) | Look::ListOf(_), Ok(list)) => items(&list["items"]).to_vec(),
                (Look::Get(_) | Look::Right(_), Ok(object)) => vec![object],
                (_, Err(error)) if !matches!(error.code, 403 | 404) => return Err(error),
                (Look::List(listed), Err(error)) => {
                    if error.code == 403 && self.access == Access::Granted {
                        self.access = Access::Denied;
                    } else if error.code == 404 && *listed == STATEFUL_SETS {
                        self.access = Access::NothingRuns;
                    }
                    Vec::new()
                }
                // What the account may not read, Flux cannot have applied.
                (Look::Get(_) | Look::ListOf(_) | Look::Right(_), Err(_)) => Vec::new(),
            };
            let objects = found.into_iter().map(|mut object| {
                // The items of a list lack their type.
                object["apiVersion"] = request.resource.api_version.as_str().into();
                object["kind"] = request.resource.kind.as_str().into();
                Object::new(object, "")
            });
            self.seen.insert(look.clone(), objects.collect());
        }
        Ok(())
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Object> {
        self.seen.values().flat_map(|objects| objects.iter())
    }
}

fn request(look: &Look, place: &Place) -> LiveRequest {
    match look {
        Look::List(listed) => ObjectName::new(*listed, "").request(place, LiveVerb::List),
        Look::ListOf(kind) => kind.request(place, LiveVerb::List),
        Look::Get(name) => name.request(place, LiveVerb::Get),
        Look::Right(namespace) => {
            let right = json!({"namespace": namespace, "verb": "create", "resource": "services"});
            let review = json!({"apiVersion": REVIEWS.0, "kind": REVIEWS.1, "spec": {"resourceAttributes": right}});
            let mut request = ObjectName::new(REVIEWS, "").request(place, LiveVerb::Review(review));
            request.is_cluster_wide = true;
            request
        }
    }
}
