//! The predictions against the real kubectl, Helm 3 and Helm 4, on a real API server.
#![allow(clippy::unwrap_used, clippy::panic, reason = "what fails in a helper fails its test")]

mod cases;
mod examples;
mod generated;
mod objects;
mod team;
mod validation;
