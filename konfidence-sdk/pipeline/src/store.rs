//! The kinds of the domain.

use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::kernel::domain_store;
use konfidence_types::pipeline::argocd::{AppProject, Application};
use konfidence_types::pipeline::{
    Approval, Cluster, Environment, Kitchen, Order, Preparation, Product, Registry, Serving,
};

domain_store! {
    /// The kinds that pipelines read and write.
    pub trait PipelineStore:
        Product, Order, Preparation, Serving, Approval, Environment, Cluster, Registry, Kitchen,
        Application, AppProject, Secret
}
