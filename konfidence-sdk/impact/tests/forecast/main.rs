//! The forecast of a team's own deployment, as far as it needs no program and no server.
#![allow(clippy::unwrap_used, reason = "what fails in a helper fails its test")]

#[path = "../corpus/mod.rs"]
#[allow(dead_code, reason = "the tests of the rules use the rest")]
mod corpus;
mod edits;
mod files;
mod lines;
mod risks;
