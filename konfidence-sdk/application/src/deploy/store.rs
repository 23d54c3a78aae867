//! The kinds that this domain reads and writes through the store.

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk_core::kernel::domain_store;
use konfidence_sdk_core::store::Namespace;
use konfidence_types::Stage;
use konfidence_types::delivery::{DeploymentTarget, Service, VectorActivation, VectorDeployment};
use konfidence_types::deployer::{Application, Deployment, HelmRelease, Kustomization, OciRepository};

domain_store! {
    /// Stages and their children, the records, the objects of Flux, and what shows how far a copy is.
    pub trait ApplicationStore: Stage, VectorDeployment, DeploymentTarget, ConfigMap, Namespace,
        OciRepository, Kustomization, HelmRelease, Application, VectorActivation, Service, Deployment
}
