//! The SDK's entry point: [`Project`], with a method for each user operation, such as approve or roll back.
//!
//! [`Project::open`] opens an existing project, given a store and the project's name. [`Project::builder`] creates a
//! new project with its templates, Landscapes, Stages and configs, as applying a folder of manifests would. The
//! [crate documentation](crate) has an example.
//!
//! | source file or folder | contents |
//! |---|---|
//! | `place` `request` `recorded` `error` | the arguments, results and errors of the methods of `Project` |
//! | `entry` | approving, rejecting, promoting and rolling back |
//! | `flows` `freezes` `gates` `rollouts` | the operations on each of these, with their warnings |
//! | `lookups` `app_vectors` | reading one Stage, and finding the vector that a version stands for |
//! | `guards` | the checks before an approval: warnings, and risks that the approver must accept explicitly |
//! | `releases` | counting an approval as a vote at a gate, and overriding gates for a rollback |
//! | `listing` | the store for reports, which lists each kind once |
//! | `rehearsal` | the store for dry runs, which keeps all writes in memory |
//! | `repeats` | the store that tells a repeated decision from a new one |
//! | `unknown` | the refusal of a misspelt project, stage or app |
//! | `operations` `pushes` | `konfidence push` for pushed applications |
//! | `git` | `konfidence push`, `setup` and `teardown` for projects that are released through git |
//! | `status` | the status of a project, and the list of all projects |
//! | `versions` | the versions in each stage, and what promoting a candidate would change |
//! | `test_project` | a whole project in memory, for tests |
//! | `schema` | the JSON schema of `konfidence.yaml` |

#[cfg(all(feature = "git", feature = "policy"))]
mod app_vectors;
mod builder;
#[cfg(all(feature = "policy", any(feature = "git", all(feature = "application", feature = "delivery"))))]
mod commands;
mod entry;
mod error;
mod flows;
#[cfg(feature = "policy")]
mod freezes;
#[cfg(feature = "policy")]
mod gates;
#[cfg(all(feature = "application", feature = "delivery", feature = "git", feature = "policy"))]
mod git;
mod guards;
#[cfg(feature = "policy")]
mod listing;
mod lookups;
#[cfg(all(feature = "application", feature = "delivery", feature = "policy"))]
pub mod operations;
mod place;
#[cfg(all(feature = "application", feature = "delivery", feature = "policy"))]
pub mod pushes;
mod recorded;
mod rehearsal;
mod releases;
#[cfg(feature = "policy")]
mod repeats;
mod request;
#[cfg(feature = "policy")]
mod rollouts;
#[cfg(all(feature = "application", feature = "git"))]
mod schema;
mod status;
#[cfg(feature = "test-util")]
mod test_project;
#[cfg(test)]
mod tests;
mod unknown;
#[cfg(all(feature = "git", feature = "policy"))]
pub mod versions;

use std::fmt;
use std::sync::Arc;

use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Secret};
use konfidence_types::delivery::{DeploymentTarget, VectorActivation};
use konfidence_types::policy::{GateRecord, Job, StagePolicy};
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};

pub use builder::ProjectBuilder;
pub use error::ProjectError;
#[cfg(all(feature = "application", feature = "delivery", feature = "git", feature = "policy"))]
pub use git::{SetupCheck, SetupHost, SetupPlan, SetupRequest, TeardownHost, TeardownPlan};
pub use place::Place;
pub use recorded::Recorded;
#[doc(hidden)]
pub use rehearsal::Rehearsal;
pub use releases::Endorsed;
pub use request::Request;
#[cfg(all(feature = "application", feature = "git"))]
pub use schema::file_schema;
pub use status::Status;
#[cfg(feature = "test-util")]
pub use test_project::TestProject;

use crate::clock::{Clock, SystemClock};
use crate::event::{EventSink, NoEvents};
use crate::kernel::domain_store;
use crate::store::{Key, Namespace, Object, ObjectRef, ObjectStore, StoreError, Strict};

domain_store! {
    /// A store for all Kubernetes resource kinds that the operations of a [`Project`] read and write.
    ///
    /// `MemoryStore` and `KubeStore` both implement this trait.
    pub trait ReleaseStore:
        Namespace, Landscape, VectorTemplate, Stage, VectorPromotion, VectorPromotionConfig, StagePolicy, GateRecord,
        VectorActivation, Job, ConfigMap, Strict<VectorTemplate>, DeploymentTarget,
        PersistentVolumeClaim, Secret
}

#[cfg(feature = "mock")]
konfidence_sdk_core::overlay! {
    /// A `MemoryStore` in which individual resource kinds can be replaced by mocks, so that a test can make a specific
    /// request of a [`Project`] fail.
    ///
    /// Wrap the store in an `Arc` before you pass it to [`Project::open`].
    ///
    /// ```
    /// use konfidence_sdk::project::{Project, ProjectError, ProjectOverlay, Request};
    /// use konfidence_sdk::store::{MemoryStore, MockObjectStore, ObjectRef, StoreError};
    ///
    /// let mut promotions = MockObjectStore::new();
    /// let denial = || StoreError::Forbidden { object: ObjectRef::default(), message: "no role".into() };
    /// promotions.expect_get_live().returning(move |_| Err(denial()));
    /// let shop = Project::open(std::sync::Arc::new(ProjectOverlay::over(MemoryStore::new()).promotions(promotions)), "shop");
    /// let approved = futures::executor::block_on(shop.approve("to-prod-1", &Request::by("anna")));
    /// assert!(matches!(approved, Err(ProjectError::Store(StoreError::Forbidden { .. }))));
    /// ```
    ProjectOverlay {
        namespaces: Namespace,
        claims: PersistentVolumeClaim,
        secrets: Secret,
        landscapes: Landscape,
        templates: VectorTemplate,
        stages: Stage,
        promotions: VectorPromotion,
        configs: VectorPromotionConfig,
        policies: StagePolicy,
        records: GateRecord,
        activations: VectorActivation,
        jobs: Job,
        config_maps: ConfigMap,
        pushed_templates: Strict<VectorTemplate>,
        targets: DeploymentTarget,
    }
}

/// Read and write access to the kinds of Kubernetes object that are needed to create or open a [`Project`]. The objects
/// can be stored in a cluster or in memory.
///
/// All clones of the store must see the same objects. The trait is implemented automatically for every type that meets
/// its bounds.
pub trait ProjectStore:
    ObjectStore<Namespace>
    + ObjectStore<VectorTemplate>
    + ObjectStore<Landscape>
    + ObjectStore<Stage>
    + ObjectStore<VectorPromotionConfig>
    + ObjectStore<PersistentVolumeClaim>
    + ObjectStore<Secret>
    + Clone
    + 'static
{
}

impl<S> ProjectStore for S where
    S: ObjectStore<Namespace>
        + ObjectStore<VectorTemplate>
        + ObjectStore<Landscape>
        + ObjectStore<Stage>
        + ObjectStore<VectorPromotionConfig>
        + ObjectStore<PersistentVolumeClaim>
        + ObjectStore<Secret>
        + Clone
        + 'static
{
}

/// A project, with a method for each user operation. `S` is the store that holds the project's Kubernetes objects, in a
/// cluster or in memory.
///
/// Each method runs all safety checks for its operation, both for releases through git and for applications that
/// Konfidence deploys. The command line and the HTTP API call these same methods. A method only records the user's
/// decision in the store. The controllers, or a [`Runner`](crate::kernel::Runner) in the same process, then carry the
/// decision out.
#[derive(Clone, Debug)]
pub struct Project<S = ()> {
    name: String,
    store: S,
    ports: Ports,
}

#[derive(Clone)]
struct Ports {
    clock: Arc<dyn Clock>,
    events: Arc<dyn EventSink>,
}

impl fmt::Debug for Ports {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ports").finish_non_exhaustive()
    }
}

impl Project {
    /// Returns a builder for a new project. `name` is both the project's name and its namespace.
    pub fn builder(name: impl Into<String>) -> ProjectBuilder {
        ProjectBuilder::new(name.into())
    }
}

impl<S: ProjectStore> Project<S> {
    /// Opens the existing project in the namespace `name`. This call does not read from `store`.
    ///
    /// To work on a real cluster, pass `konfidence_kube::store::KubeStore::direct(client)` as `store`.
    pub fn open(store: S, name: impl Into<String>) -> Self {
        let ports = Ports { clock: Arc::new(SystemClock), events: Arc::new(NoEvents) };
        Self { name: name.into(), store, ports }
    }

    /// Makes the project's operations read the time from `clock` instead of the system clock.
    #[must_use]
    pub fn with_clock(mut self, clock: impl Clock + 'static) -> Self {
        self.ports.clock = Arc::new(clock);
        self
    }

    /// Makes the project's operations send their Kubernetes events to `events`. By default, no events are sent.
    #[must_use]
    pub fn with_events(mut self, events: Arc<dyn EventSink>) -> Self {
        self.ports.events = events;
        self
    }

    /// Returns the store that contains the project's objects.
    pub fn store(&self) -> &S {
        &self.store
    }
}

/// Reads an object live, and fails if it does not exist.
async fn existing<K: Object>(store: &impl ObjectStore<K>, key: &Key<K>) -> Result<Arc<K>, StoreError> {
    store.get_live(key).await?.ok_or_else(|| StoreError::NotFound { object: ObjectRef::named(key) })
}
