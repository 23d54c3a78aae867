//! The program behind `cargo xtask`: it builds xtask with the features of the tests, and runs it.
//!
//! `cargo run --package xtask` would choose features for that package alone, and about ninety crates, k8s-openapi and the
//! SDK among them, would be compiled once for xtask and again for the tests. Cargo chooses those of the tests if the
//! whole workspace is selected and a target may use dev-dependencies. That is why this program is an example.

use std::env;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};

fn main() -> io::Result<ExitCode> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["build", "--workspace", "--all-features", "--bin=xtask", "--example=launcher"]);
    let mut xtask = Command::new(env::current_exe()?.with_file_name("../xtask"));
    // `cargo run` set these for this program. Build scripts that read them would run again, and all that follows them.
    for (name, _) in env::vars_os() {
        if name.to_str().is_some_and(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
            cargo.env_remove(&name);
            xtask.env_remove(&name);
        }
    }
    // A run of all tests gains little from incremental builds, whose caches would double the size of `target`.
    let arguments: Vec<_> = env::args_os().skip(1).collect();
    let is_whole = arguments.split_first().is_some_and(|(task, flags)| {
        task == "test" && flags.iter().all(|flag| flag == "--pods" || flag == "--cluster" || flag == "--full")
    });
    if is_whole && env::var_os("CARGO_INCREMENTAL").is_none() {
        cargo.env("CARGO_INCREMENTAL", "0");
        xtask.env("CARGO_INCREMENTAL", "0");
    }
    if !cargo.status()?.success() {
        return Ok(ExitCode::FAILURE);
    }
    Err(xtask.args(arguments).exec())
}
