//! `cargo xtask release`: the choice between recording a release's promises and building its files.
//!
//! The files are built by `xtask/image/src/release`, beside the code for the image.

use std::ffi::OsString;
use std::path::Path;

use clap::Parser;

use crate::{TaskResult, compat, manifests, program, version};

/// The arguments that record a release in tests/released.
#[derive(Parser)]
#[command(no_binary_name = true)]
struct Record {
    version: String,
    /// Use the programs that are built already
    #[arg(long)]
    no_build: bool,
}

pub(crate) fn run(root: &Path, arguments: &[OsString]) -> TaskResult {
    if let Ok(record) = Record::try_parse_from(arguments) {
        if record.version == version::VERSION {
            return compat::release(root, &record.version, !record.no_build);
        }
        version::set(root, &record.version)?;
        manifests::run(root, false)?;
        // This program has the old version too, and is built again.
        return program::succeed(&mut program::cargo(root, &["xtask", "release", &record.version]));
    }
    program::succeed(program::build(root).arg("--bin=oci-image"))?;
    program::succeed(program::command(program::built("oci-image")?, root).arg("release").args(arguments))
}
