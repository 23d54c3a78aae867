//! Domains of `konfidence-sdk` on the Kubernetes API.
//!
//! ```text
//!   process    a Process: one Controller per domain, on one client      election   leases
//!      |                                                                health     liveness and readiness
//!   (runtime)  followers, queue, workers, CRD gate                      telemetry  the port for metrics
//!      |                                                                events     core/v1
//!   store      KubeStore: one cache and watch per kind and scope        access, client   kubeconfig to client
//! ```
//!
//! This crate knows no domain. It gives each one reads that are prefixes of history, calls it when something changes, and
//! sends its writes. It opens no port and exports no metrics, so that any program can embed it, as
//! `konfidence-controllers` does. The program selects the version feature of `k8s-openapi`.
//!
//! ```no_run
//! use konfidence_kube::CancellationToken;
//! use konfidence_kube::access::{Access, Choice};
//! use konfidence_kube::process::Process;
//! use konfidence_sdk::promotion::Promotions;
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! let client = Access::find(&Choice::default())?.connect("weekend")?;
//! let stop = CancellationToken::new();
//! Process::new(client).with(Promotions::default()).run(&stop).await;
//! # Ok(())
//! # }
//! ```

mod backoff;
pub mod election;
pub mod events;
pub mod health;
pub mod process;
mod runtime;
pub mod store;
pub mod telemetry;

// Foreign types that occur in signatures.
pub use http::Uri;
#[doc(inline)]
pub use konfidence_kube_access::{access, client};
pub use tokio_util::sync::CancellationToken;
pub use {konfidence_sdk as sdk, kube, tokio};
