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

    /// Lists Flux's `GitRepository` objects in all namespaces of that cluster, or says why that has failed.
    ///
    /// It is called only to find the objects that apply an app whose entry names none.
    async fn git_repositories(&self, _kubeconfig: Option<&str>) -> Result<Vec<Value>, String> {
        Err("this program does not implement `Clusters::git_repositories`".into())
    }

    /// Does the same for Flux's `ArtifactGenerator` objects, if an object of Flux reads an `ExternalArtifact`. The default has none.
    async fn artifact_generators(&self, _kubeconfig: Option<&str>) -> Result<Vec<Value>, String> {
        Ok(Vec::new())
    }

    /// Sends a merge patch to the object that its `metadata` names. That only shortens a wait, so a failure is not reported.
    async fn nudge(&self, _kubeconfig: &str, _kind: &ApiResource, _patch: &Value) {}
}
