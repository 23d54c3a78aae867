//! The entry of the SDK: a [`Project`], and what users do in it.
//!
//! [`Project::open`] needs a store and a name. [`Project::builder`] also declares the templates, Landscapes, Stages and configs, as
//! a folder of manifests would. The [front page](crate) has an example.
//!
//! | file | says |
//! |---|---|
//! | `entry` `request` `error` | what a program calls, with which arguments, and what it gets back |
//! | `guards` | what an approver has to know, and what needs their consent |
//! | `releases` | how an approval becomes a vote, and how a rollback passes its gates |
//! | `rehearsal` | the store of a dry run |
//! | `operations` `pushes` | the push of an application |
//! | `git` | the push, the set-up and the end of a project that is released through git |
//! | `versions` | which versions each stage has, and what a candidate would change |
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

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk_core::internal::stages::namespace_of;
use konfidence_types::delivery::{DeliveredStage, DeploymentTarget, VectorActivation};
use konfidence_types::policy::{GateRecord, Job, StagePolicy};
use konfidence_types::pushes::PushedTemplate;
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};

pub use builder::ProjectBuilder;
pub use error::ProjectError;
#[cfg(all(feature = "application", feature = "delivery", feature = "git", feature = "policy"))]
pub use git::{SetupHost, SetupPlan, SetupRequest, TeardownHost, TeardownPlan};
pub use releases::Endorsed;
#[cfg(feature = "policy")]
pub use releases::Releases;
pub use request::Request;
#[cfg(all(feature = "application", feature = "git"))]
pub use schema::file_schema;

use crate::clock::{Clock, SystemClock};
use crate::event::{EventSink, NoEvents};
use crate::kernel::{Reader, domain_store};
use crate::store::{Key, Namespace, Object, ObjectRef, ObjectStore, Patch, StoreError};

domain_store! {
    /// The kinds that the operations of a [`Project`] read and write. `MemoryStore` and `KubeStore` have all kinds.
    pub trait ReleaseStore:
        Namespace, Landscape, VectorTemplate, Stage, VectorPromotion, VectorPromotionConfig, StagePolicy, GateRecord,
        VectorActivation, Job, ConfigMap, PushedTemplate, DeliveredStage, DeploymentTarget
}

#[cfg(feature = "mock")]
konfidence_sdk_core::overlay! {
    /// A memory store with some kinds mocked, for injecting one error into a [`Project`]. Put it into an `Arc` to open one.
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
        pushed_templates: PushedTemplate,
        delivered_stages: DeliveredStage,
        targets: DeploymentTarget,
    }
}

/// A store of the kinds of a project, whose clones share their objects. Every such store implements it.
pub trait ProjectStore:
    ObjectStore<Namespace>
    + ObjectStore<VectorTemplate>
    + ObjectStore<Landscape>
    + ObjectStore<Stage>
    + ObjectStore<VectorPromotionConfig>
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
        + Clone
        + 'static
{
}

/// A project in a store of type `S`, and all that users do in it.
///
/// Each operation has all its guards inside, for every way of deploying. The command line and the API call the same ones. They write
/// decisions; the controllers, or a [`Runner`](crate::kernel::Runner) in the same process, carry those out.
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
    /// Begins the declaration of a project whose namespace is `name`.
    pub fn builder(name: impl Into<String>) -> ProjectBuilder {
        ProjectBuilder::new(name.into())
    }
}

impl<S: ProjectStore> Project<S> {
    /// Returns the project whose namespace is `name`. Nothing is read yet.
    ///
    /// For a cluster, the store is `konfidence_kube::store::KubeStore::direct(client)`.
    pub fn open(store: S, name: impl Into<String>) -> Self {
        let ports = Ports { clock: Arc::new(SystemClock), events: Arc::new(NoEvents) };
        Self { name: name.into(), store, namespaces: BTreeMap::new(), ports }
    }

    /// Replaces the system clock.
    #[must_use]
    pub fn with_clock(mut self, clock: Arc<dyn Clock>) -> Self {
        self.ports.clock = clock;
        self
    }

    /// Has the operations emit Kubernetes events to `events`.
    #[must_use]
    pub fn with_events(mut self, events: Arc<dyn EventSink>) -> Self {
        self.ports.events = events;
        self
    }

    /// Returns the store that holds the project.
    pub fn store(&self) -> &S {
        &self.store
    }

    /// Returns the key that a Stage of this name has in a Landscape of the project.
    ///
    /// # Errors
    /// [`ProjectError::UnknownLandscape`] if the builder did not declare the Landscape. A project that was opened knows none.
    pub fn stage(&self, landscape: &str, name: &str) -> Result<Key<Stage>, ProjectError> {
        let unknown = || ProjectError::UnknownLandscape { landscape: Key::new(&self.name, landscape) };
        Ok(Key::new(self.namespaces.get(landscape).ok_or_else(unknown)?, name))
    }

    /// Makes `vector` the latest vector of a template, as a build pipeline does.
    ///
    /// # Errors
    /// [`ProjectError::Store`] if the template does not exist, or if another writer changes it at the same time.
    pub async fn publish(&self, template: &str, vector: &str) -> Result<(), ProjectError> {
        let key = Key::<VectorTemplate>::new(&self.name, template);
        let template = existing(&self.store, &key).await?;
        let patch = Patch::edit(&*template, |template| {
            template.status.get_or_insert_default().latest_vector = Some(vector.into());
        });
        self.store.patch_status(&key, &patch).await?;
        Ok(())
    }

    /// Returns the vector of a Stage, or `None` while nothing has been promoted to it.
    ///
    /// # Errors
    /// [`ProjectError::UnknownLandscape`] if the Landscape has no namespace, and [`ProjectError::Store`] if the Stage does not exist.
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
