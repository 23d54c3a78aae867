//! `konfidence demo`: one release through every domain, on an embedded server.
//!
//! [`bakery`] creates objects and waits for the controllers. [`story`] has the chapters, and [`narrator`] runs and prints
//! their commands. With `--serve` there is no story: the bakery is filled with more objects, for the console.

pub(crate) mod bakery;
mod git;
mod narrator;
mod prometheus;
mod story;
mod traffic;

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, ValueHint};
use konfidence_sdk_core::clock::parse_duration;

use crate::console::ConsoleArgs;
use crate::dev::Dev;
use crate::failure::Failure;
use crate::format::{complain, say, say_lines};
use crate::name;

/// Copies of `examples/three-stages`, since a package holds nothing from outside its folder.
const MANIFESTS: [(&str, &str); 3] = [
    ("1-project.yaml", include_str!("three-stages/1-project.yaml")),
    ("2-stages.yaml", include_str!("three-stages/2-stages.yaml")),
    ("3-flow.yaml", include_str!("three-stages/3-flow.yaml")),
];

/// Run a guided demo of Konfidence in the terminal, without a cluster
///
/// The demo shows the impact of a change to manifests, a release from its new images to its traffic, a pipeline, a
/// fleet upgrade, and promotion through git. Its example is the software of a fictional bakery.
#[derive(Args)]
pub(crate) struct Demo {
    /// How long the demo pauses between two steps. A number without a unit means seconds
    #[arg(long, value_name = "DURATION", default_value_t = 1.5, value_parser = pace)]
    pace: f64,

    /// Instead of running the demo, write example manifests for three stages into this folder, for use with `konfidence
    /// dev --apply`. Existing files are never overwritten
    #[arg(long, value_name = "DIR", value_parser = name::path, value_hint = ValueHint::DirPath)]
    save: Option<PathBuf>,

    /// Instead of running the guided demo, start an example installation (a fictional bakery) that uses all domains and
    /// has promotions waiting for approval. Its web console runs until you stop the command
    #[arg(long, conflicts_with_all = ["save", "pace"])]
    serve: bool,

    #[command(flatten)]
    console: ConsoleArgs,
}

impl Demo {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        if self.serve {
            complain("filling the bakery, which takes about 20 seconds");
            return Box::pin(Dev::for_demo(self.console, &prometheus::start().await?)?.run()).await;
        }
        if self.console.is_given() {
            return Err(Failure::Usage("--console and --console-user need --serve".into()));
        }
        if let Some(folder) = &self.save {
            return save(folder);
        }
        say_lines(story::INTRODUCTION)?;
        let pace = Duration::from_secs_f64(self.pace);
        let server = Dev::for_demo(self.console, &prometheus::start().await?)?;
        Box::pin(server.run_during(async |embedded| Box::pin(story::play(embedded, pace)).await)).await
    }
}

/// Says what the addresses are for that `demo --serve` has printed.
pub(crate) fn explain_addresses(server: &str) {
    let konfidence = narrator::program();
    complain(format!(
        "the bakery is open until Ctrl-C; for a terminal: {konfidence} status -n bakery --server {server}"
    ));
}

fn save(folder: &Path) -> Result<(), Failure> {
    let failed = |path: &Path, why: &dyn std::fmt::Display| {
        Failure::Other(format!("{}: {why}; choose another folder for --save", path.display()))
    };
    let files = MANIFESTS.map(|(name, text)| (folder.join(name), text));
    if let Some((path, _)) = files.iter().find(|(path, _)| path.exists()) {
        return Err(failed(path, &"the file already exists"));
    }
    fs::create_dir_all(folder).map_err(|error| failed(folder, &error))?;
    for (path, text) in files {
        let written = File::create_new(&path).and_then(|mut file| file.write_all(text.as_bytes()));
        written.map_err(|error| failed(&path, &error))?;
    }
    say(format!("the manifests of a flow of three stages are in {}", folder.display()))
}

fn pace(text: &str) -> Result<f64, String> {
    let with_unit = || Some(parse_duration(text).ok()?.as_signed_duration().as_secs_f64());
    let seconds = text.parse().ok().or_else(with_unit);
    seconds.filter(|seconds| (0.0..=3600.0).contains(seconds)).ok_or("a duration from 0s to 1h is expected".into())
}
