//! `konfidence demo`: a flow on an embedded server, with every step printed and checked.
//!
//! [`chapters`] has the steps and what must be true after each; [`project`] changes objects and waits for the results;
//! [`narrator`] prints. The objects are those of `examples/three-stages`. With `--serve`, [`bakery`] fills a server instead.

pub(crate) mod bakery;
mod chapters;
mod narrator;
mod project;

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, ValueHint};

use crate::console::ConsoleArgs;
use crate::dev::Dev;
use crate::embedded::{Embedded, Setup};
use crate::failure::Failure;
use crate::format::{complain, say};
use crate::name;
use narrator::Narrator;
use project::Project;

/// Run a promotion flow on an embedded server, print each step, and check the result
#[derive(Args)]
pub(crate) struct Demo {
    /// Seconds between two steps
    #[arg(long, value_name = "SECONDS", default_value_t = 1.5, value_parser = pace)]
    pace: f64,

    /// Write the manifests of the flow into this folder instead of running it; no file is replaced
    #[arg(long, value_name = "DIR", value_parser = name::path, value_hint = ValueHint::DirPath)]
    save: Option<PathBuf>,

    /// Start a bakery that uses all domains and has decisions waiting, and serve its console until SIGINT or SIGTERM
    #[arg(long, conflicts_with_all = ["save", "pace"])]
    serve: bool,

    #[command(flatten)]
    console: ConsoleArgs,
}

impl Demo {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        if self.serve {
            complain("filling the bakery takes a few seconds; then open the address of the console");
            return Box::pin(Dev::for_demo(self.console)?.run()).await;
        }
        if self.console.is_given() {
            return Err(Failure::Usage("--console and --console-user need --serve".into()));
        }
        if let Some(folder) = &self.save {
            return save(folder);
        }
        let (embedded, mut parts) = Embedded::start("127.0.0.1:0", &Setup::default()).await?;
        let ended = tokio::select! {
            ended = self.play(&embedded) => ended,
            failure = parts.failure() => Err(failure),
        };
        let stopped = embedded.stop().await;
        ended.and(stopped)
    }

    async fn play(&self, embedded: &Embedded) -> Result<(), Failure> {
        let mut narrator = Narrator::new(Duration::from_secs_f64(self.pace));
        let project = Project::create(embedded).await?;
        say(format!("An embedded server with all controllers is at {}.", embedded.url()))?;
        chapters::run(&project, &mut narrator).await
    }
}

fn save(folder: &Path) -> Result<(), Failure> {
    let failed = |path: &Path, why: &dyn std::fmt::Display| {
        Failure::Other(format!("{}: {why}; choose another folder for --save", path.display()))
    };
    let files = project::MANIFESTS.map(|(name, text)| (folder.join(name), text));
    if let Some((path, _)) = files.iter().find(|(path, _)| path.exists()) {
        return Err(failed(path, &"the file already exists"));
    }
    fs::create_dir_all(folder).map_err(|error| failed(folder, &error))?;
    for (path, text) in files {
        let written = File::create_new(&path).and_then(|mut file| file.write_all(text.as_bytes()));
        written.map_err(|error| failed(&path, &error))?;
    }
    say(format!("the manifests of the demo are in {}", folder.display()))
}

fn pace(text: &str) -> Result<f64, String> {
    match text.parse() {
        Ok(seconds) if (0.0..=3600.0).contains(&seconds) => Ok(seconds),
        _ => Err("a number of seconds from 0 to 3600 is expected".into()),
    }
}
