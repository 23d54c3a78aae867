//! Konfidence's release logic as a Rust library.
//!
//! Konfidence moves immutable sets of application versions ("vectors") through stages such as dev and prod. When a
//! stage's source gets a new vector, Konfidence creates a promotion and waits until the stage's gates are open. It runs
//! the promotions into a stage one at a time, in order.
//!
//! This crate contains that logic and no network code. It reads and writes Kubernetes objects through the trait
//! [`store::ObjectStore`], and gets the time from the trait [`clock::Clock`]. The system clock is the default.
//!
//! # Getting started
//!
//! Start with [`project::Project`]. Its methods return a project's status, and approve, reject, promote, push, abort,
//! roll back and retry releases. They run the same safety checks as the command line, both for releases through git and
//! for applications that Konfidence deploys. All methods return the same error type, [`project::ProjectError`].
//!
//! ```
//! use konfidence_sdk::project::{Place, Project, ProjectError, Request};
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
//! let prod = Place { landscape: "eu", name: "prod" };
//! assert_eq!(bakery.vector(prod).await?.as_deref(), Some("registry.example/bakery//menu:1.5.0"));
//!
//! // The older one is superseded, so a late approval cannot take prod back.
//! let late = bakery.approve("to-prod-1", &Request::by("ben")).await;
//! assert!(matches!(late, Err(ProjectError::Promotion(Refusal::Superseded { .. }))));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! # }).unwrap();
//! ```
//!
//! Your program selects the Kubernetes API version through a feature of `k8s-openapi`. If you only need promotions and
//! approvals, you can turn off this crate's default features:
//!
//! ```toml
//! konfidence-sdk = { version = "0.1", default-features = false }
//! k8s-openapi = { version = "0.29", features = ["v1_36"] }
//! ```
//!
//! Enable the feature `policy` for Stages with gates, `push` for pushed applications, and `git` for releases through
//! git. If a Stage needs a feature that you have not enabled, approvals for that Stage return an error. For your tests,
//! the feature `mock` adds `project::ProjectOverlay`, a store in which you can make chosen requests fail.
//!
//! The example uses a `Runner` to run the controller in the same process. On a cluster, the controllers are already
//! running, so your program needs no `Runner`. Instead, pass the `KubeStore` from the crate `konfidence-kube` to
//! [`Project::open`](project::Project::open).
//!
//! # Architecture
//!
//! ```text
//!   promotion/ landscape/ upgrade/ the domains, which never import each other
//!        |            |
//!   kernel/                        the reconcile loop that all domains share: read, decide, write, explain
//!        |            |
//!   store/  registry/  clock  event   traits for I/O and time, with in-memory implementations
//! ```
//!
//! All domains reconcile in the same three steps. First, `load` reads every object that the decision needs. Then the
//! pure function `decide` takes those objects and the current time, and returns a plan, which is an ordered list of
//! writes. Finally, the [`kernel`] performs the writes in order, and stops at the first write conflict. **The cluster
//! is in a valid state after each write of a plan**, so a crash between two writes needs no recovery.

// Apart from `project`, each module is a list of the items that programs need from the crates below this one.
#[cfg(feature = "application")]
pub mod application;
#[cfg(feature = "assembly")]
pub mod assembly;
pub mod clock;
#[cfg(feature = "delivery")]
pub mod delivery;
#[cfg(feature = "deployer")]
pub mod deployer;
pub mod event;
#[cfg(feature = "git")]
pub mod git;
#[cfg(feature = "registry")]
pub mod helm;
#[cfg(feature = "history")]
pub mod history;
pub mod kernel;
pub mod landscape;
#[cfg(feature = "notification")]
pub mod notification;
pub mod outgoing;
#[cfg(feature = "pipeline")]
pub mod pipeline;
#[cfg(feature = "policy")]
pub mod policy;
pub mod project;
pub mod promotion;
#[cfg(feature = "registry")]
pub mod registry;
#[cfg(feature = "stand-ins")]
pub mod sim;
pub mod store;
pub mod text;
pub mod upgrade;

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
