//! The domain that records for each stage who released what, when it got the traffic, and why it lost it.
//!
//! It only watches, so it cannot delay a release.
//!
//! ```
//! use konfidence_sdk::history::{Histories, Unit, serving_at};
//! use konfidence_sdk::project::{Place, Project};
//! use konfidence_sdk::store::{Key, MemoryStore, ObjectStore, Patch};
//!
//! # futures::executor::block_on(async {
//! let store = MemoryStore::new();
//! let bakery = Project::builder("bakery").landscape("eu", ["prod"]).create(store.clone()).await?;
//! let stage = bakery.stage(Place { landscape: "eu", name: "prod" }).await?;
//! store.patch(&Key::of(&*stage), &Patch::edit(&*stage, |it| it.spec.vector = "menu:1".into())).await?;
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
