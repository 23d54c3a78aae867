//! `konfidence wait`: how a CI job follows one version into one stage (V168).

use std::time::Duration;

use clap::{Args, ValueEnum};
use konfidence_sdk::project::versions::ReleasePhase;
use konfidence_sdk::project::{Place, ProjectError};
use konfidence_sdk::store::StoreError;
use konfidence_sdk_core::clock::parse_duration;
use konfidence_types::GoDuration;
use serde_json::json;

use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, say};
use crate::name;
use crate::wait::within;

/// Time between two reads.
const PAUSE: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Goal {
    /// The version runs, and has passed its checks
    Active,
    /// Its pods run, and at most its checks remain
    Running,
}

/// Wait until a version of an app is active in a stage, for example in a CI job
///
/// The exit code is 0 when the version is there, 6 when it has failed, was rejected or was overtaken by another version,
/// and 5 at the timeout. A version that no stage has seen yet is waited for. The command outlasts a restart of the API
/// server, and needs only the role viewer.
///
/// `konfidence status -o json` has the same phases, in the field `phase` of each version.
#[derive(Args)]
pub(crate) struct Wait {
    /// The name of the app
    #[arg(value_parser = name::object)]
    app: String,

    /// The stage
    #[arg(long, value_name = "STAGE", value_parser = name::object)]
    to: String,

    /// The tag, such as 1.4.0. For an app with several components, write COMPONENT=TAG, or several of those with commas
    #[arg(id = "app_version", long = "version", value_name = "VERSION", value_parser = name::text)]
    version: String,

    /// What to wait for. Use `running` before tests whose result you give with `konfidence report`
    #[arg(long = "for", value_name = "PHASE", value_enum, default_value = "active")]
    goal: Goal,

    /// The time limit. With 0s, the command looks once
    #[arg(long, value_name = "DURATION", default_value = "30m", value_parser = parse_duration)]
    timeout: GoDuration,

    /// Print the last known phase as JSON or YAML, even if the exit code is 5 or 6
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    cluster: ClusterArgs,
}

/// What the reads have shown so far.
#[derive(Default)]
struct Seen {
    phase: Option<(ReleasePhase, String)>,
    /// The error of the last read, if that has failed.
    error: Option<String>,
}

impl Wait {
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let cluster = self.cluster.connect().await?;
        let (project, place) = (cluster.project(), Place { landscape: &self.to, name: &self.app });
        self.follow(&cluster, async || project.phase(place, &self.version).await).await
    }

    async fn follow(
        &self,
        cluster: &Cluster,
        read: impl AsyncFnMut() -> Result<(ReleasePhase, String), ProjectError>,
    ) -> Result<(), Failure> {
        let (mut seen, limit) = (Seen::default(), Some(self.timeout).filter(|limit| *limit != GoDuration::ZERO));
        within(cluster, limit, self.poll(cluster, &mut seen, read)).await.unwrap_or(Ok(()))?;
        let (phase, why) = seen.phase.clone().unzip();
        if let Some(format) = self.output {
            let (app, stage, version) = (&self.app, &self.to, &self.version);
            format.print(&json!({"app": app, "stage": stage, "version": version, "phase": phase, "message": why}))?;
        }
        match seen.phase {
            Some((phase, _)) if self.is_reached(phase) && self.output.is_some() => Ok(()),
            Some((phase, why)) if self.is_reached(phase) => say(self.line(phase, &why)),
            Some((phase, why)) if has_ended(phase) => Err(Failure::Unsuccessful(self.line(phase, &why))),
            last => {
                let last = last.map(|(phase, why)| self.line(phase, &why));
                let known: Vec<_> = last.into_iter().chain(seen.error).map(|text| format!("{text}; ")).collect();
                Err(Failure::TimedOut(format!(
                    "timed out after {}: {}see `konfidence status {} -n {}`",
                    self.timeout,
                    known.concat(),
                    self.app,
                    cluster.namespace
                )))
            }
        }
    }

    /// Reads until the version has reached the goal or never will, and says each change on the way.
    async fn poll(
        &self,
        cluster: &Cluster,
        seen: &mut Seen,
        mut read: impl AsyncFnMut() -> Result<(ReleasePhase, String), ProjectError>,
    ) -> Result<(), Failure> {
        loop {
            match read().await {
                Ok((phase, why)) => {
                    let before = seen.phase.replace((phase, why.clone()));
                    let is_news = seen.error.take().is_some() || before != seen.phase;
                    // One read takes several requests, between which a version can move. So a bad end has to be seen twice.
                    if self.is_reached(phase) || (has_ended(phase) && before.as_ref().is_some_and(|it| has_ended(it.0)))
                    {
                        return Ok(());
                    }
                    if !has_ended(phase) && is_news {
                        complain(self.line(phase, &why));
                    }
                }
                Err(error) => {
                    // A server that is starting also refuses requests, or does not know our kinds yet.
                    let may_pass = match &error {
                        ProjectError::Store(StoreError::Unavailable { .. }) => true,
                        ProjectError::Invalid(_) => false,
                        _ => seen.phase.is_some(),
                    };
                    let failure = cluster.read_failure(error);
                    if !may_pass {
                        return Err(failure);
                    }
                    if seen.error.replace(failure.to_string()).is_none() {
                        complain(format!("still trying: {failure}"));
                    }
                }
            }
            if self.timeout == GoDuration::ZERO {
                return Ok(());
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    fn is_reached(&self, phase: ReleasePhase) -> bool {
        phase == ReleasePhase::Active || (phase == ReleasePhase::Running && self.goal == Goal::Running)
    }

    fn line(&self, phase: ReleasePhase, why: &str) -> String {
        format!("{} {} in {}: {phase} ({why})", self.app, self.version, self.to)
    }
}

fn has_ended(phase: ReleasePhase) -> bool {
    matches!(phase, ReleasePhase::Failed | ReleasePhase::Overtaken)
}

#[cfg(test)]
mod tests {
    use ReleasePhase::{Active, Deploying, Failed, Overtaken, Running, Unknown, Waiting};
    use clap::FromArgMatches;
    use http::{Request, Response};
    use kube::Client;
    use kube::client::Body;

    use super::*;

    /// What a read returns: a phase, or the status of a server that fails.
    type Answer = Result<ReleasePhase, u16>;

    fn failing(code: u16) -> Cluster {
        let service = tower::service_fn(move |_: Request<Body>| {
            let status = json!({"kind": "Status", "status": "Failure", "code": code, "reason": "", "message": "no"});
            std::future::ready(Response::builder().status(code).body(Body::from(status.to_string().into_bytes())))
        });
        Cluster::of_tests(Client::new(service, "shop"))
    }

    /// Returns the exit code after these answers, of which the last is repeated.
    async fn code(options: &str, answers: &[Answer]) -> u8 {
        let line = format!("wait cart --to prod --version v2 {options}");
        let matches = Wait::augment_args(clap::Command::new("wait")).get_matches_from(line.split_whitespace());
        let wait = Wait::from_arg_matches(&matches).expect("arguments");
        let mut answers = answers.iter().chain(answers.last().into_iter().cycle());
        let read = async || match *answers.next().expect("an answer") {
            Ok(phase) => Ok((phase, String::new())),
            Err(status) => failing(status).project().phase(Place { landscape: "prod", name: "cart" }, "v2").await,
        };
        wait.follow(&failing(503), read).await.map_or_else(|failure| failure.code(), |()| 0)
    }

    #[tokio::test(start_paused = true)]
    async fn v168_the_exit_code_follows_the_phase_through_a_restart() {
        let cases: [(&str, &[Answer], u8); 11] = [
            ("", &[Err(503), Ok(Waiting), Err(503), Err(403), Err(404), Ok(Running), Ok(Active)], 0),
            ("", &[Ok(Running)], 5),
            ("--for running", &[Ok(Deploying), Ok(Running), Ok(Failed)], 0),
            ("--for running", &[Ok(Active)], 0),
            ("--for running", &[Ok(Unknown)], 5),
            ("", &[Ok(Running), Ok(Failed)], 6),
            ("", &[Ok(Overtaken)], 6),
            ("", &[Ok(Overtaken), Ok(Deploying), Ok(Active)], 0),
            ("", &[Err(503)], 5),
            ("", &[Err(403)], 3),
            ("--timeout 0s", &[Ok(Waiting), Ok(Active)], 5),
        ];
        for (options, answers, expected) in cases {
            assert_eq!(code(options, answers).await, expected, "{options} {answers:?}");
        }
    }
}
