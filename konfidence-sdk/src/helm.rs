//! The trait through which the rules run Helm. `konfidence-registry` implements it.

pub use konfidence_sdk_core::helm::{Helm, Release};
