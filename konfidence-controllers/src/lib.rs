//! The parts of the controller binaries: the registry of domains, flags, logs, health endpoints and metrics.
//!
//! ```text
//!   bin/  promotion-controller, landscape-controller, upgrade-controller, konfidence-controllers
//!     |
//!   arguments, usage   flags and their errors          http     /healthz /readyz /metrics
//!     |                                                metrics  telemetry as OpenMetrics
//!   domains            the registry of domains         text     escaping of logs
//!     |                                                agent    the contact with a hub
//!   konfidence-kube    runs the chosen domains
//! ```

mod agent;
pub mod arguments;
pub mod domains;
pub mod http;
pub mod metrics;
pub mod text;
pub mod usage;
