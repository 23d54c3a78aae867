//! User operations and explanations through the public API, over the memory store.

#![allow(clippy::unwrap_used, clippy::panic)]

mod approving;
mod explaining;
mod fixture;
mod holding;
mod overview;
mod promoting;
mod pruning;
mod publishing;
mod refusals;
mod rejecting;
mod summary;
mod suspending;
mod upgrade;
