//! Promotion pipelines: one change of a Product, rendered for each stage and deployed once the stages before it ran it.
//!
//! ```text
//!                        Product, revision R
//!            ┌────────────────────┴──────────────────────┐   render
//!       Order dev                                   Order prod (after dev, soak 60 s)
//!   Preparation dev-r7 (R)                      Preparation prod-r4 (R)
//!            │                                           │   upstream > checks > approvals > evidence
//!       Serving dev ── history: R healthy for 60 s ─> Serving prod
//!            │         and a signed record               │   promotion record, then Application
//!         Argo CD                                     Argo CD
//! ```
//!
//! Nothing is copied from stage to stage: the Preparations of one change share only the Product revision. A Serving
//! deploys its candidate when the gates are open, keeps a history of what Argo CD reports, and stores signed records of
//! both in the registry. The next stage reads that history and verifies those records.
//!
//! Three domains of the kernel share one [`Ports`]: [`Orders`] renders, [`Servings`] deploys, and [`Platform`] keeps the
//! status of what admins write. [`Pipelines`] has the views, and [`promote`], [`withdraw`], [`vote`] and [`history()`] are
//! what users do. The rules are those of `docs/spec/pipeline.md`.

#[macro_use(ablate)]
extern crate konfidence_sdk_core;

mod access;
mod attempt;
#[doc(hidden)]
pub mod backend;
mod gates;
mod history;
#[doc(hidden)]
pub mod indexes;
mod keys;
mod operations;
#[doc(hidden)]
pub mod orders;
#[doc(hidden)]
pub mod platform;
mod ports;
mod records;
mod render;
#[doc(hidden)]
pub mod serving;
mod settings;
#[cfg(test)]
mod sim;
mod store;
#[cfg(test)]
mod tests;
mod views;

pub use access::DEFAULT_REGISTRY;
pub use keys::{KITCHEN, SIGNING_SECRET};
pub use konfidence_sdk_core::helm::{Helm, Release};
#[doc(hidden)]
pub use konfidence_sdk_core::respelling::in_standard_yaml;
pub use operations::{
    Deployment, History, Link, Promoted, RecordCheck, RecordKind, RecordState, Refusal, Subject, Unchanged, User,
    Verifier, create_order, edit_order, history, kitchen_keys, promote, vote, withdraw,
};
#[doc(inline)]
pub use orders::Orders;
#[doc(inline)]
pub use platform::{ClusterProbe, Platform, ProbeError};
pub use ports::Ports;
pub use records::{APPROVAL_RECORD, DEPLOYMENT_RECORD, PROMOTION_RECORD};
pub use render::objects::rendered_objects;
pub use render::{MAX_BYTES, RENDERED, product_revision};
#[doc(inline)]
pub use serving::{ServingAction, ServingUnit, Servings, Transition, application_name};
pub use settings::PipelineSettings;
pub use store::PipelineStore;
pub use views::{
    Column, Edge, Graph, GraphEnvironment, GraphStage, NextPreparation, OpenPromotion, Pipelines, UserStep, ViewStore,
    Viewer, outlook,
};
