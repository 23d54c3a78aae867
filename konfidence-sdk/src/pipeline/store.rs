//! The kinds of the domain.

use k8s_openapi::api::core::v1::Secret;
use konfidence_types::pipeline::argocd::{AppProject, Application};
use konfidence_types::pipeline::{
    Approval, Cluster, Environment, Kitchen, Order, Preparation, Product, Registry, Serving,
};

use crate::kernel::domain_store;

domain_store! {
    /// The kinds that pipelines read and write.
    pub trait PipelineStore:
        Product, Order, Preparation, Serving, Approval, Environment, Cluster, Registry, Kitchen,
        Application, AppProject, Secret
}
