//! The rules of Konfidence as a library.
//!
//! Konfidence moves immutable application versions ("vectors") through stages: it sees that a source has something
//! new, creates a promotion, waits for its gates, and executes promotions one at a time in the right order. This crate
//! holds the rules and has no network code. They read and write through the port [`store::ObjectStore`] and get the time
//! from the port [`clock::Clock`], which is the system clock unless you give another. [`project`] has a first example.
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

#[macro_use]
mod ablation;
mod annotations;

#[cfg(feature = "assembly")]
pub mod assembly;
mod calendar;
pub mod clock;
pub mod condition;
#[cfg(feature = "delivery")]
pub mod delivery;
#[cfg(feature = "deployer")]
pub mod deployer;
mod deprecated;
pub mod event;
#[cfg(feature = "history")]
pub mod history;
pub mod indexes;
pub mod kernel;
pub mod landscape;
mod marks;
pub mod naming;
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
#[cfg(any(test, feature = "sim"))]
pub mod sim;
mod stages;
pub mod store;
pub mod text;
pub mod upgrade;
mod vector_version;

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
