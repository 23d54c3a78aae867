//! The rules of Konfidence as a library.
//!
//! Konfidence moves immutable application versions ("vectors") through stages: it sees that a source has something
//! new, creates a promotion, waits for its gates, and executes promotions one at a time in the right order. This crate
//! holds the rules and has no network code. They read and write through the port [`store::ObjectStore`] and get the time
//! from the port [`clock::Clock`], which is the system clock unless you give another.
//!
//! # Begin with a project
//!
//! [`project::Project`] is the entry. It shows the status, and approves, rejects, promotes, pushes, aborts, rolls back and retries with
//! the guards of the command line, for every way of deploying. Its errors are one [enum](project::ProjectError).
//!
//! ```
//! use konfidence_sdk::project::{Project, ProjectError, Request};
//! use konfidence_sdk::promotion::{Promotions, Refusal};
//! use konfidence_sdk::types::{SourceRef, TargetRef};
//! use konfidence_sdk::{kernel::Runner, store::MemoryStore};
//!
//! # futures::executor::block_on(async {
//! let builder = Project::builder("bakery")
//!     .template("menu", "registry.example/bakery//menu", ["registry.example/bakery//bread:2.1.0"])
//!     .landscape("eu", ["prod"])
//!     .config_with_approval("to-prod", SourceRef::template("menu"), TargetRef::stage("eu", "prod"));
//! let bakery = builder.create(MemoryStore::new()).await?; // On a cluster: Project::open(store, "bakery").
//! let promotions = Promotions::over(bakery.store().clone());
//! let mut controller = Runner::new(&promotions, bakery.store().clone());
//!
//! // Two vectors arrive, and each gets a promotion that waits for approval.
//! for version in ["1.4.0", "1.5.0"] {
//!     bakery.publish("menu", &format!("registry.example/bakery//menu:{version}")).await?;
//!     controller.run_until_idle().await?;
//! }
//! assert_eq!(bakery.status().await?.awaiting_approval().count(), 2);
//!
//! bakery.approve("to-prod-2", &Request::by("anna").reviewed("1.5.0")).await?;
//! controller.run_until_idle().await?;
//! assert_eq!(bakery.vector("eu", "prod").await?.as_deref(), Some("registry.example/bakery//menu:1.5.0"));
//!
//! // The older one is superseded, so a late approval cannot take prod back.
//! let late = bakery.approve("to-prod-1", &Request::by("ben")).await;
//! assert!(matches!(late, Err(ProjectError::Promotion(Refusal::Superseded { .. }))));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! # }).unwrap();
//! ```
//!
//! A program chooses the version of Kubernetes, and needs no default feature for plain flows:
//!
//! ```toml
//! konfidence-sdk = { version = "0.1", default-features = false }
//! k8s-openapi = { version = "0.29", features = ["v1_36"] }
//! ```
//!
//! Add `policy` for Stages with gates, `push` for pushed applications, and `git` for releases through git. Without its feature, an
//! approval for such a Stage is refused. `mock` has `project::ProjectOverlay`, a store that fails, for your tests. On a cluster the controllers run already, so a program
//! needs no `Runner`: it gives [`Project::open`](project::Project::open) the `KubeStore` of the crate `konfidence-kube`.
//!
//! # Below the entry
//!
//! ```text
//!   promotion/ landscape/ upgrade/ domains: none imports another
//!        |            |
//!   kernel/                        the frame that domains share: read, decide, write, explain
//!        |            |
//!   condition  naming  indexes  text           rules that two domains share
//!        |            |
//!   store/  registry/  clock  event   the ports, and implementations of them in memory
//! ```
//!
//! Every domain has one shape: `load` reads all that a decision needs, `decide` is a pure function from what was read
//! and the time to an ordered plan, and the [`kernel`] does the plan's steps in order and stops at the first conflict.
//! **Any prefix of a plan is a legal state**, so a crash between two writes needs no repair.

#[cfg(feature = "deployer")]
pub mod deployer;
pub mod project;
#[cfg(feature = "registry")]
pub mod registry;

#[cfg(feature = "application")]
#[doc(inline)]
pub use konfidence_sdk_application as application;
#[cfg(feature = "assembly")]
#[doc(inline)]
pub use konfidence_sdk_assembly as assembly;
#[doc(hidden)]
pub use konfidence_sdk_core::__domain_store;
#[cfg(feature = "policy")]
#[doc(inline)]
pub use konfidence_sdk_core::policy;
#[doc(inline)]
pub use konfidence_sdk_core::{
    clock, condition, event, indexes, kernel, naming, outgoing, promotion, store, text, upgrade,
};
#[cfg(feature = "registry")]
#[doc(inline)]
pub use konfidence_sdk_core::{helm, yaml};
#[cfg(feature = "delivery")]
#[doc(inline)]
pub use konfidence_sdk_delivery as delivery;
#[cfg(feature = "git")]
#[doc(inline)]
pub use konfidence_sdk_git as git;
#[cfg(feature = "history")]
#[doc(inline)]
pub use konfidence_sdk_history as history;
#[doc(inline)]
pub use konfidence_sdk_landscape as landscape;
#[cfg(feature = "notification")]
#[doc(inline)]
pub use konfidence_sdk_notification as notification;
#[cfg(feature = "pipeline")]
#[doc(inline)]
pub use konfidence_sdk_pipeline as pipeline;
#[cfg(feature = "stand-ins")]
#[doc(inline)]
pub use konfidence_sdk_sim as sim;

// The foreign types of public signatures, so that a user needs no dependency of the same version.
pub use async_trait::async_trait;
pub use futures::future::BoxFuture;
pub use futures::stream::BoxStream;
pub use jiff::{self, SignedDuration, Timestamp};
pub use k8s_openapi;
pub use konfidence_types as types;
pub use kube::core::{Resource, ResourceExt};
pub use serde_json::{Value, json};

/// The tour of the documentation, compiled and run.
#[cfg(all(doctest, feature = "sim"))]
#[doc = include_str!("../../docs/add-a-domain.md")]
struct AddADomain;
