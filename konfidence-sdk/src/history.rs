//! The domain that records for each stage who released what, when it got the traffic, and why it lost it.
//!
//! It only watches, so it cannot delay a release.
//!
//! ```
//! use konfidence_sdk::history::{Histories, Unit, serving_at};
//! use konfidence_sdk::project::Project;
//! use konfidence_sdk::store::{MemoryStore, ObjectStore, Patch};
//!
//! # futures::executor::block_on(async {
//! let store = MemoryStore::new();
//! let prod = Project::builder("bakery").landscape("eu", ["prod"]).create(store.clone()).await?.stage("eu", "prod")?;
//! let stage = store.get(&prod).await?.unwrap();
//! store.patch(&prod, &Patch::edit(&*stage, |it| it.spec.vector = "menu:1".into())).await?;
//!
//! let unit = Unit::stage("bakery", "eu", "prod");
//! Histories::over(store.clone()).reconcile(&unit).await?;
//!
//! let history = store.get(&unit.key()).await?.unwrap();
//! assert_eq!(serving_at(&history.spec.releases, konfidence_sdk::Timestamp::MAX).unwrap().vector, "menu:1");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! # }).unwrap();
//! ```

pub use konfidence_sdk_history::{Histories, Unit, serving_at};
