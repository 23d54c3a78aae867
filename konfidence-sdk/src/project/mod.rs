//! A project with its templates, Landscapes, Stages and configs, declared in code.
//!
//! This is the counterpart of a folder of manifests, for tools and tests that have a store of their own. It stands above
//! the domains: the rules of [`landscape`](crate::landscape) create the namespaces, as they do on a cluster.
//!
//! ```
//! use konfidence_sdk::kernel::Runner;
//! use konfidence_sdk::project::Project;
//! use konfidence_sdk::promotion::Promotions;
//! use konfidence_sdk::store::MemoryStore;
//! use konfidence_sdk::types::{SourceRef, TargetRef};
//!
//! # futures::executor::block_on(async {
//! let store = MemoryStore::new();
//! let bakery = Project::builder("bakery")
//!     .template("menu", "registry.example/bakery//menu", ["registry.example/bakery//bread:2.1.0"])
//!     .landscape("eu", ["dev", "prod"])
//!     .config("menu-to-dev", SourceRef::template("menu"), TargetRef::stage("eu", "dev"))
//!     .config("dev-to-prod", SourceRef::stage("eu", "dev"), TargetRef::stage("eu", "prod"))
//!     .create(store.clone())
//!     .await?;
//!
//! bakery.publish("menu", "registry.example/bakery//menu:1.0.0").await?;
//! Runner::new(&Promotions::over(store.clone()), store).run_until_idle().await?;
//!
//! assert_eq!(bakery.vector("eu", "dev").await?.as_deref(), Some("registry.example/bakery//menu:1.0.0"));
//! // A config with a Stage as its source waits for approval.
//! assert_eq!(bakery.vector("eu", "prod").await?, None);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! # }).unwrap();
//! ```

mod builder;
#[cfg(all(feature = "application", feature = "delivery", feature = "policy"))]
pub mod operations;
#[cfg(all(feature = "application", feature = "delivery", feature = "policy"))]
pub mod pushes;
#[cfg(feature = "policy")]
mod releases;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_types::{Landscape, Stage, VectorPromotionConfig, VectorTemplate};

pub use builder::ProjectBuilder;
#[cfg(feature = "policy")]
pub use releases::{Endorsed, Releases};

use crate::kernel::Interrupted;
use crate::store::{Key, Namespace, Object, ObjectRef, ObjectStore, Patch, StoreError};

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

/// Why a project was not created, or one of its objects was not found or written.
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
}

/// A project that [`ProjectBuilder::create`] has written to a store of type `S`.
#[derive(Clone, Debug)]
pub struct Project<S = ()> {
    name: String,
    store: S,
    /// The namespace of each Landscape, by the Landscape's name.
    namespaces: BTreeMap<String, String>,
}

impl Project {
    /// Begins the declaration of a project whose namespace is `name`.
    pub fn builder(name: impl Into<String>) -> ProjectBuilder {
        ProjectBuilder::new(name.into())
    }
}

impl<S: ProjectStore> Project<S> {
    /// Returns the store that holds the project.
    pub fn store(&self) -> &S {
        &self.store
    }

    /// Returns the key that a Stage of this name has in a Landscape of the project.
    ///
    /// # Errors
    /// [`ProjectError::UnknownLandscape`] if the builder did not declare the Landscape.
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
    /// [`ProjectError::UnknownLandscape`] as for [`stage`](Self::stage), and [`ProjectError::Store`] if the Stage does not
    /// exist.
    pub async fn vector(&self, landscape: &str, stage: &str) -> Result<Option<String>, ProjectError> {
        let stage = existing(&self.store, &self.stage(landscape, stage)?).await?;
        Ok(Some(stage.spec.vector.clone()).filter(|vector| !vector.is_empty()))
    }
}

/// Reads an object live, and fails if it does not exist.
async fn existing<K: Object>(store: &impl ObjectStore<K>, key: &Key<K>) -> Result<Arc<K>, StoreError> {
    store.get_live(key).await?.ok_or_else(|| StoreError::NotFound { object: ObjectRef::named(key) })
}
