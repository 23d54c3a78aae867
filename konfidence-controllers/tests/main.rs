//! The integration tests of this package. They are one program, so that what they share is compiled and linked once.

mod agent;
mod binary;
mod chart;
#[path = "../../konfidence-kube/tests/cluster/mod.rs"]
mod cluster;
mod controllers;
mod routing;
mod upgrades;
mod watched_clusters;
