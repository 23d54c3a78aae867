//! The chart and the plain manifests, with the real helm, API server and binary. There is no kubelet: the tests start
//! the binary as its Deployment describes it.

#![allow(clippy::unwrap_used, clippy::panic, reason = "clippy knows tests by their attribute only")]

mod assembly;
mod bots;
pub(crate) mod cluster;
mod install;
mod kustomize;
mod monitoring;
mod pipeline;
mod released;
mod rights;
mod single;
mod values;
mod workloads;
