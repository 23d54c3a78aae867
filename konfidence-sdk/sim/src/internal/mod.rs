//! What our own tests and `konfidence dev` use beside the public simulator. It may change in any release.

pub mod flux;
#[cfg(any(test, feature = "worlds"))]
mod worlds;

#[cfg(feature = "internal")]
pub use konfidence_sdk_core::kernel::fixture;

#[cfg(any(test, feature = "worlds"))]
pub use self::worlds::*;
pub use crate::argocd::rules::{Next, next};
