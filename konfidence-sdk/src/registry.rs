//! OCI registries as a port, and the formats that are stored in them.
//!
//! ```text
//!   vector  ocm  cosign             vectors, OCM components, signatures and attestations
//!   RegistryExt  referrers          verified reads and whole pushes, with errors that name the repository
//!   Registry  Cryptography          the ports; `konfidence-registry` implements them
//!   Reference  Keyring  Manifest    where an artifact is, who may read it, and what it consists of
//! ```
//!
//! This module serves several domains and knows none of them. [`MemoryRegistry`] implements the port without a network.
//!
//! ```
//! use konfidence_sdk::registry::{Artifact, Keyring, Logins, MemoryRegistry, Reference, RegistryExt};
//!
//! # futures::executor::block_on(async {
//! let registry = MemoryRegistry::new();
//! let reference: Reference = "registry.example.com/shop/notes:1.0.0".parse()?;
//! let at = Keyring::default().location(&reference);
//! let artifact = Artifact::single("application/vnd.example.notes", "text/plain", "hello".into());
//! registry.push(&at, &artifact, Some("1.0.0")).await?;
//! assert_eq!(registry.resolve(&at, "1.0.0").await?, artifact.digest());
//! # Ok::<(), Box<dyn std::error::Error>>(()) }).unwrap();
//! ```

#[doc(inline)]
pub use konfidence_sdk_core::registry::*;

/// The released paths of `application::format`.
#[doc(hidden)]
pub mod application {
    pub use konfidence_sdk_application::format::{
        ARTIFACT, Application, CONFIG, Chart, MAX_BYTES, MAX_LAYER_BYTES, MAX_PLAN_BYTES, Part, Patch, Pin, SecretKey,
        StagePlan as Plan, find, pin_images, read, read_objects, split_image, texts, visit_containers,
    };

    pub mod layout {
        pub use konfidence_sdk_application::format::layout::{
            Autoscaler, CopyLayout as Copy, Deployment, ID_LENGTH, Labels, Layout, Service,
        };
    }

    /// The stateless kinds of the release 9967c93, by API group. No rule reads this list.
    pub const PRUNED: [(&str, &[&str]); 9] = [
        ("", &["ConfigMap", "Service", "ServiceAccount"]),
        ("apps", &["DaemonSet", "Deployment"]),
        ("autoscaling", &["HorizontalPodAutoscaler"]),
        ("batch", &["CronJob", "Job"]),
        ("gateway.networking.k8s.io", &["GRPCRoute", "HTTPRoute"]),
        ("monitoring.coreos.com", &["PodMonitor", "PrometheusRule", "ServiceMonitor"]),
        ("networking.k8s.io", &["Ingress", "NetworkPolicy"]),
        ("policy", &["PodDisruptionBudget"]),
        ("rbac.authorization.k8s.io", &["ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"]),
    ];
}
