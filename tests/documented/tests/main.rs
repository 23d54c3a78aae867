//! The examples of the last release, as modules of one test program.
#![allow(dead_code, reason = "most of this only has to compile")]

// The names under which the examples' programs and tests know their libraries.
extern crate documented as file_store;
extern crate self as third_party_controller;

pub use third_party::*;

#[path = "../examples/approval-bot/src/lib.rs"]
mod approval_bot;
#[path = "../examples/embedded-application/src/main.rs"]
mod embedded_application;
#[path = "../examples/embedded-tool/src/main.rs"]
mod embedded_tool;
#[path = "../examples/file-store/src/main.rs"]
mod file_store_program;
#[path = "../examples/konfidence-sdk/git.rs"]
mod git;
#[path = "../examples/embedded-application/examples/impact.rs"]
mod impact;
mod manual;
#[path = "../examples/third-party-controller/tests/tasting.rs"]
mod tasting;
#[path = "../examples/third-party-controller/src/lib.rs"]
mod third_party;
