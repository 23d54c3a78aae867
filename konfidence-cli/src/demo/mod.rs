//! `konfidence demo`: a flow on an embedded server, with every step printed and checked.
//!
//! [`chapters`] has the steps and what must be true after each; [`project`] changes objects and waits for the results;
//! [`narrator`] prints. The objects are those of `examples/three-stages`.

mod chapters;
mod narrator;
mod project;

use std::time::Duration;

use clap::Args;

use crate::embedded::{Embedded, Setup};
use crate::failure::Failure;
use crate::format::say;
use narrator::Narrator;
use project::Project;

/// Run a promotion flow on an embedded server, print each step, and check the result
#[derive(Args)]
pub(crate) struct Demo {
    /// Seconds between two steps
    #[arg(long, value_name = "SECONDS", default_value_t = 1.5, value_parser = pace)]
    pace: f64,
}

impl Demo {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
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

fn pace(text: &str) -> Result<f64, String> {
    match text.parse() {
        Ok(seconds) if (0.0..=3600.0).contains(&seconds) => Ok(seconds),
        _ => Err("a number of seconds from 0 to 3600 is expected".into()),
    }
}
