//! Policies, histories and notifications act only through promotion and delivery, so they are tested together with those.
#![allow(clippy::unwrap_used, clippy::panic, reason = "what fails in a helper fails its test")]

mod applications;
mod checks;
mod clusters;
mod faults;
mod gates;
mod gateways;
mod history;
mod invariants;
mod notification;
mod operations;
mod rollouts;
mod search;
mod sources;
mod states;
mod watches;
mod world;
