//! The domain that deploys a Stage's new vector beside the serving one, and switches the stage's HTTPRoute to it.
//!
//! A *deployer* runs the workloads and reports their Services. The cluster's admin owns the Gateway.

pub use konfidence_sdk_delivery::{Delivery, DeliveryStore, Settings, Unit, vector_id};
