//! The port to the clusters in which apps are observed.

use async_trait::async_trait;
use kube::core::ApiResource;
use serde_json::Value;

use crate::ClusterCache;

/// Access to clusters, each of which is read once for all Stages.
#[async_trait]
pub trait Clusters: Send + Sync + 'static {
    /// Returns the cache of the cluster that `kubeconfig` names, and keeps that up to date in the background. `None` stands
    /// for the controllers' own cluster. It is called in every pass, and must not wait for the cluster.
    fn watch(&self, kubeconfig: Option<&str>) -> ClusterCache;

    /// Sends a merge patch to the object that its `metadata` names. That only shortens a wait, so a failure is not reported.
    async fn nudge(&self, _kubeconfig: &str, _kind: &ApiResource, _patch: &Value) {}
}
