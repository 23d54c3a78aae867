//! The parts of the controller binaries: flags, logs, health endpoints and metrics.
//!
//! ```text
//!   bin/  promotion-controller, landscape-controller, upgrade-controller, konfidence-controllers
//!     |
//!   arguments, usage   flags and their errors          http     /healthz /readyz /metrics
//!     |                                                metrics  telemetry as OpenMetrics
//!   konfidence-kube    runs the chosen domains         text     escaping of logs
//! ```

pub mod arguments;
mod http;
pub mod metrics;
pub mod text;
pub mod usage;
