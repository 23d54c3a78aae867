//! The simulator: deterministic runs of a domain in virtual time, with faults.
//!
//! ```text
//!                 users      foreign controllers      garbage collector
//!                       \             |              /
//!   controller A --cache--> [ one linearizable store ] <--cache-- controller B
//!                                     |
//!                          checker: sees every write
//! ```
//!
//! A [`World`] holds one store, several active controllers and the actors around them. Each [`SimStep`] lets one thing
//! happen: one request of one controller, one change that reaches one cache, one action of one user. There are no
//! threads and no executor: a reconcile is the production [`reconcile`](konfidence_sdk_core::kernel::reconcile()), polled once per
//! request. Each controller sees each kind as a prefix of its history, of an age of its own.
//!
//! A domain enters through a [`Plug`], which provides its actors and its [`Checker`], as [`promotion`], [`upgrade`]
//! and [`landscape`] do. A [`Scenario`] sets what users do and which faults occur. [`run()`] chooses the steps from a seed,
//! with the same result on every machine, and shrinks a violation to a short [`Counterexample`]. A [`Survey`] runs many
//! seeds, [`replay`] given steps.

pub mod argocd;
#[cfg(any(test, feature = "worlds"))]
mod audit;
#[doc(hidden)]
pub mod internal;
#[cfg(any(test, feature = "worlds"))]
mod kernel;
pub mod kratix;
#[cfg(any(test, feature = "worlds"))]
pub mod landscape;
#[cfg(any(test, feature = "worlds"))]
pub mod promotion;
#[cfg(test)]
mod tests;
#[cfg(any(test, feature = "worlds"))]
pub mod upgrade;

#[cfg(any(test, feature = "worlds"))]
#[doc(hidden)]
pub use audit::Audit;
#[cfg(any(test, feature = "worlds"))]
pub use kernel::*;
