//! Kinds for upgrading the resources of a Kratix Promise: group `platform.syntasso.io/v1alpha1`, cluster-scoped.
//!
//! An [`UpgradePlan`] says which resources move from which versions to which version, in which order, how fast and
//! when. An [`UpgradeRun`] is one execution of a plan. The fields are section 1 of `docs/spec/upgrade.md`.
//!
//! Choices and durations are strings: a choice that a newer version added makes a plan invalid instead of unreadable
//! (U109), and messages quote a duration as it was written (U72).
//!
//! ```
//! use konfidence_types::upgrade::{RolloutGroup, UpgradePlan, UpgradePlanSpec, UpgradeRun, UpgradeRunSpec};
//!
//! let groups = [RolloutGroup::labelled("trial", "tier", "trial"), RolloutGroup::rest("shops")];
//! let plan = UpgradePlan::new("ovens", UpgradePlanSpec::new("oven", ["v1"], "v2", groups));
//! let run = UpgradeRun::new("ovens-monday", UpgradeRunSpec::new("ovens"));
//! assert_eq!(plan.metadata.name, Some(run.spec.upgrade_plan_ref.name));
//! ```

mod group;
mod plan;
mod reason;
mod run;

pub use group::{RolloutGroup, SelectorRequirement, Selectors, UpgradeWindow};
pub use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
pub use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
pub use plan::{ExecutionPolicy, LastRun, NameRef, Turn, UpgradePath, UpgradePlan, UpgradePlanSpec, UpgradePlanStatus};
pub use reason::{RunReason, RunState, UpgradeCondition, UpgradeReason, WaitReason};
pub use run::{GroupApproval, GroupStatus, ResourceFailure, ResourceRef, UpgradeRun, UpgradeRunSpec, UpgradeRunStatus};

/// Finalizer that keeps a run until it is cancelled and its snapshot is deleted (U8).
pub const RUN_FINALIZER: &str = "platform.syntasso.io/upgraderun";
/// Label of a snapshot's ConfigMaps: the uid of their run (U26).
pub const RUN_UID_LABEL: &str = "platform.syntasso.io/upgrade-run-uid";

/// Annotations that the upgrade controller writes.
pub mod annotation {
    /// Prefix of all of them.
    pub const PREFIX: &str = "platform.syntasso.io/";
    /// Binding: the uid of the run that set `spec.version` (U32).
    pub const STARTED_BY: &str = "platform.syntasso.io/started-by";
    /// Binding: `<run uid>/<time of the failure>` of the last retry (U33).
    pub const RETRIED_BY: &str = "platform.syntasso.io/retried-by";
    /// Binding: `<time>/<target version>` of the last start or retry (U107).
    pub const ACTED: &str = "platform.syntasso.io/acted";
    /// Binding: `<run uid>/<resourceVersion>`, written so that a delayed start conflicts (U100).
    pub const FENCED: &str = "platform.syntasso.io/fenced";
    /// Run: the instant of the trigger that created it (U16).
    pub const TRIGGER_TIME: &str = "platform.syntasso.io/trigger-time";
    /// Run: `<name>/<uid>`, by which a restored copy is recognized (U8).
    pub const RUN: &str = "platform.syntasso.io/run";
    /// Run: how far it has come, as JSON. Its status may not claim more (U111).
    pub const CHECKPOINT: &str = "platform.syntasso.io/checkpoint";
    /// ConfigMap: the number of ConfigMaps of its snapshot (U27).
    pub const SHARDS: &str = "platform.syntasso.io/shards";
    /// ConfigMap: the SHA-256 of its whole snapshot (U27).
    pub const SNAPSHOT_HASH: &str = "platform.syntasso.io/snapshot-hash";
}
