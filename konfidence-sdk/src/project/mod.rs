//! The SDK's entry point: [`Project`], with a method for each user operation, such as approve or roll back.
//!
//! [`Project::open`] opens an existing project, given a store and the project's name. [`Project::builder`] creates a
//! new project with its templates, Landscapes, Stages and configs, as applying a folder of manifests would. The
//! [crate documentation](crate) has an example.
//!
//! | source file or folder | contents |
//! |---|---|
//! | `entry` `request` `error` | the methods of `Project`, their options and their errors |
//! | `guards` | the checks before an approval: warnings, and risks that the approver must accept explicitly |
//! | `releases` | counting an approval as a vote at a gate, and overriding gates for a rollback |
//! | `rehearsal` | the store for dry runs, which keeps all writes in memory |
//! | `operations` `pushes` | `konfidence push` for pushed applications |
//! | `git` | `konfidence push`, `setup` and `teardown` for projects that are released through git |
//! | `versions` | the versions in each stage, and what promoting a candidate would change |
//! | `schema` | the JSON schema of `konfidence.yaml` |

mod builder;
#[cfg(all(feature = "policy", any(feature = "git", all(feature = "application", feature = "delivery"))))]
mod commands;
mod entry;
mod error;
#[cfg(all(feature = "application", feature = "delivery", feature = "git", feature = "policy"))]
mod git;
mod guards;
#[cfg(all(feature = "application", feature = "delivery", feature = "policy"))]
pub mod operations;
mod place;
#[cfg(all(feature = "application", feature = "delivery", feature = "policy"))]
pub mod pushes;
mod rehearsal;
mod releases;
mod request;
#[cfg(all(feature = "application", feature = "git"))]
mod schema;
#[cfg(test)]
mod tests;
#[cfg(all(feature = "git", feature = "policy"))]
pub mod versions;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Secret};
use konfidence_sdk_core::internal::stages::namespace_of;
use konfidence_types::delivery::{DeploymentTarget, VectorActivation};
use konfidence_types::policy::{GateRecord, Job, StagePolicy};
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};

pub use builder::ProjectBuilder;
pub use error::ProjectError;
#[cfg(all(feature = "application", feature = "delivery", feature = "git", feature = "policy"))]
pub use git::{SetupHost, SetupPlan, SetupRequest, TeardownHost, TeardownPlan};
pub use place::Place;
pub use releases::Endorsed;
pub use request::Request;
#[cfg(all(feature = "application", feature = "git"))]
pub use schema::file_schema;

use crate::clock::{Clock, SystemClock};
use crate::event::{EventSink, NoEvents};
use crate::kernel::{Reader, domain_store};
use crate::store::{Key, Namespace, Object, ObjectRef, ObjectStore, Patch, StoreError, Strict};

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
    /// The namespace of each Landscape that the builder has declared, by the Landscape's name.
    namespaces: BTreeMap<String, String>,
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
        Self { name: name.into(), store, namespaces: BTreeMap::new(), ports }
    }

    /// Makes the project's operations read the time from `clock` instead of the system clock.
    #[must_use]
    pub fn with_clock(mut self, clock: Arc<dyn Clock>) -> Self {
        self.ports.clock = clock;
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

    /// Returns the key (namespace and name) of the Stage `name` in `landscape`, without checking that the Stage exists.
    ///
    /// # Errors
    /// [`ProjectError::UnknownLandscape`] if the Landscape was not declared with [`ProjectBuilder::landscape`]. This
    /// method therefore always fails for a project from [`Project::open`].
    pub fn stage(&self, landscape: &str, name: &str) -> Result<Key<Stage>, ProjectError> {
        let unknown = || ProjectError::UnknownLandscape { landscape: Key::new(&self.name, landscape) };
        Ok(Key::new(self.namespaces.get(landscape).ok_or_else(unknown)?, name))
    }

    /// Sets `vector` as the latest vector in the status of the VectorTemplate `template`, as a CI build would.
    ///
    /// # Errors
    /// [`ProjectError::Store`] if the template does not exist, or if another client updates the template at the same
    /// time.
    pub async fn publish(&self, template: &str, vector: &str) -> Result<(), ProjectError> {
        let key = Key::<VectorTemplate>::new(&self.name, template);
        let template = existing(&self.store, &key).await?;
        let patch = Patch::edit(&*template, |template| {
            template.status.get_or_insert_default().latest_vector = Some(vector.into());
        });
        self.store.patch_status(&key, &patch).await?;
        Ok(())
    }

    /// Returns the vector that a Stage should run (its `spec.vector`), or `None` before the Stage's first promotion.
    ///
    /// # Errors
    /// [`ProjectError::UnknownLandscape`] if the Landscape does not exist or has no namespace yet, and
    /// [`ProjectError::Store`] if the Stage does not exist.
    pub async fn vector(&self, landscape: &str, stage: &str) -> Result<Option<String>, ProjectError> {
        let key = match self.stage(landscape, stage) {
            Ok(key) => key,
            Err(unknown) => Key::new(
                namespace_of(&Reader::cached(&self.store), &self.name, landscape).await?.ok_or(unknown)?,
                stage,
            ),
        };
        let stage = existing(&self.store, &key).await?;
        Ok(Some(stage.spec.vector.clone()).filter(|vector| !vector.is_empty()))
    }
}

/// Reads an object live, and fails if it does not exist.
async fn existing<K: Object>(store: &impl ObjectStore<K>, key: &Key<K>) -> Result<Arc<K>, StoreError> {
    store.get_live(key).await?.ok_or_else(|| StoreError::NotFound { object: ObjectRef::named(key) })
}
