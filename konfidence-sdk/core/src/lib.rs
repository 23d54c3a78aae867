//! The part of `konfidence-sdk` that all others build on: the ports, the kernel, and what several domains share.
//!
//! The domains of promotion, policies and upgrades are here as well. Their operations are methods of
//! [`Reconciler`](kernel::Reconciler), and Rust allows those only in the crate that declares the type.

#[doc(hidden)]
#[macro_use]
pub mod internal;

pub mod clock;
pub mod condition;
pub mod event;
#[cfg(feature = "registry")]
pub mod helm;
pub mod indexes;
pub mod kernel;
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

pub use konfidence_sdk_base::text;
#[cfg(feature = "registry")]
pub use konfidence_sdk_base::yaml;
