//! The deployer: Flux or Argo CD runs the vector of each VectorDeployment.
//!
//! Neither tool can react to a VectorDeployment or report on it. This domain creates their objects from a template that
//! the cluster's admin wrote, and copies their readiness. Delivery then finds the vector's Services (R7).
//!
//! ```text
//!   DeploymentTarget ── spec.template ──► ConfigMap: one to eight objects with placeholders
//!                                              │ filled in once for each vector id
//!                                           ConfigMap: the record, with the digests that the tool has fetched
//!                                              │ created, and repaired after an edit
//!   VectorDeployment ──────── owns ──────► OCIRepository, Kustomization, HelmRelease or Application
//!          ▲                                   │
//!          └────────── VectorDeployed ─────────┘ ready
//! ```
//!
//! Objects are never deleted here: they go with their VectorDeployment. The rules are in section 10 of
//! `docs/spec/routing.md`. A pass decides for one VectorDeployment.
//!
//! A team's own application needs no template: [`application`](crate::application) releases it under its own names.

pub use konfidence_sdk_deployer::Deployer;
