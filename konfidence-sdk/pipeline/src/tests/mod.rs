//! Tests of the Serving, the views and the operations, on Preparations that the real reconciler of Orders renders.

mod applications;
mod approvals;
mod checks;
mod health;
mod operations;
mod queue;
mod records;
mod releases;
mod upstream;
mod views;
pub(crate) mod world;
