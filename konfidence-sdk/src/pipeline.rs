//! Promotion pipelines: one change of a Product, rendered for each stage and deployed once the stages before it ran it.
//!
//! Three domains share one [`Ports`]: [`Orders`] renders, [`Servings`] deploys, and [`Platform`] keeps the status of what
//! admins write.

pub use konfidence_sdk_pipeline::{Orders, PipelineSettings, Platform, Ports, Servings};
