//! Configuration of the domain.

/// Configuration of pipelines.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PipelineSettings {
    /// The pipeline namespace, which holds the Kitchen, its key and the default Registry. `kokumi` by default.
    pub namespace: String,
    /// The namespace of Argo CD, which holds its projects and all Applications. `argocd` by default.
    pub argocd_namespace: String,
}

impl Default for PipelineSettings {
    fn default() -> Self {
        Self { namespace: "kokumi".into(), argocd_namespace: "argocd".into() }
    }
}
