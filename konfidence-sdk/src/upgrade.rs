//! Fleet upgrades: the resources of a Kratix Promise move to a new version, group by group.
//!
//! A plan creates runs on its schedule, or a user creates one. [`Upgrades`] has an example.

pub use konfidence_sdk_core::upgrade::{
    GroupPreview, GroupProgress, InvalidPlan, Preview, UpgradeRefusal, UpgradeSettings, UpgradeStore, Upgrades,
};
