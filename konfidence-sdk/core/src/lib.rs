//! The part of `konfidence-sdk` that all others build on: the ports, the kernel, and what several domains share.
//!
//! The domains of promotion, policies and upgrades are here as well. Their operations are methods of
//! [`Reconciler`](kernel::Reconciler), and Rust allows those only in the crate that declares the type.

// First, because the others use its macro.
#[macro_use]
pub mod kernel;

pub mod clock;
pub mod condition;
#[cfg(feature = "registry")]
#[doc(hidden)]
pub mod deployers;
pub mod event;
#[cfg(feature = "registry")]
pub mod helm;
pub mod indexes;
#[doc(hidden)]
pub mod marks;
pub mod naming;
pub mod outgoing;
#[cfg(feature = "policy")]
pub mod policy;
pub mod promotion;
#[cfg(feature = "registry")]
pub mod registry;
#[doc(hidden)]
pub mod release;
pub mod store;
pub mod upgrade;
#[doc(hidden)]
pub mod workloads;

#[cfg(feature = "registry")]
pub use konfidence_sdk_base::{document, respelling, yaml};
pub use konfidence_sdk_base::{first_of, list, path, stores, text};
