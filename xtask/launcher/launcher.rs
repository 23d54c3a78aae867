//! The program behind `cargo xtask` and `cargo demo`: it builds xtask or the command with the features of the tests, and runs it.
//!
//! `cargo run --package NAME` would choose features for that package alone, and over a hundred crates, k8s-openapi and the
//! SDK among them, would be compiled once for it and again for the tests. Cargo chooses those of the tests if the
//! whole workspace is selected and a target may use dev-dependencies. That is why this program is an example.

use std::env;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};

fn main() -> io::Result<ExitCode> {
    let arguments: Vec<_> = env::args_os().skip(1).collect();
    let is_demo = arguments.first().is_some_and(|task| task == "demo");
    let name = if is_demo { "konfidence" } else { "xtask" };
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["build", "--workspace", "--all-features", "--bin", name, "--example=launcher"]);
    // The demo prints this path in its hints.
    let mut program = Command::new(env::current_exe()?.ancestors().nth(2).unwrap_or(".".as_ref()).join(name));
    // `cargo run` set these for this program. Build scripts that read them would run again, and all that follows them.
    for (name, _) in env::vars_os() {
        if name.to_str().is_some_and(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
            cargo.env_remove(&name);
            program.env_remove(&name);
        }
    }
    if !cargo.status()?.success() {
        return Ok(ExitCode::FAILURE);
    }
    Err(program.args(arguments).exec())
}
