//! The rules of `docs/spec/upgrade.md`, through the public API and over the memory store. The tests act as Kratix.

#![allow(clippy::unwrap_used, clippy::panic)]
#![allow(clippy::needless_pass_by_value, reason = "the fixture's arguments are `json!` literals")]

mod cluster;
mod deletion;
mod entries;
mod faults;
mod fixture;
mod forgery;
mod gates;
mod groups;
mod kratix;
mod readiness;
mod rollbacks;
mod runs;
mod scheduling;
mod server;
mod snapshot;
mod soaks;
mod validation;
