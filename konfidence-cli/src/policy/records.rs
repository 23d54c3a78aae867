//! `konfidence override` and `report`.

use std::io::IsTerminal;
use std::sync::Arc;
use std::time::Duration;

use clap::{Args, ValueEnum};
use konfidence_sdk::event::NoEvents;
use konfidence_sdk::kernel::Reconciler;
use konfidence_sdk::project::{Place, ProjectError, Recorded, Request};
use konfidence_sdk::store::{Key, ObjectStore};
use konfidence_sdk_core::clock::parse_duration;
use konfidence_sdk_core::policy::{CheckReport, StageName, Verifications};
use konfidence_sdk_core::promotion::is_version;
use konfidence_types::policy::GateRecord;
use konfidence_types::{GoDuration, VectorPromotion};

use super::{Subject, for_gatekeepers};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::{complain, warn};
use crate::git::naming::AppArgs;
use crate::kind::Kind;
use crate::name;
use crate::outcome::ResultArgs;

/// How long a person at a terminal has to cancel an override that may be for the wrong vector.
const TIME_TO_CANCEL: Duration = Duration::from_secs(10);

/// Let one promotion pass gates that are closed; the override is recorded and raises a Prometheus alert
#[derive(Args)]
pub(crate) struct Override {
    /// What to let through: an app's waiting version, as in `cart --to prod`; a promotion, by its name; or stage/NAME,
    /// for the vector that has been promoted to that Stage but has not finished its rollout. A version whose pull
    /// request is open can still be let through
    #[arg(value_parser = Subject::of(&[Kind::Promotions, Kind::Stages]))]
    subject: Subject,

    #[command(flatten)]
    app: AppArgs,

    /// The names of the gates to override, separated by commas. The special name `steps` skips the steps of a gradual
    /// rollout
    #[arg(long = "gate", required = true, value_name = "NAME", value_delimiter = ',', value_parser = name::namespace)]
    gates: Vec<String>,

    /// The reason for the override. Everyone who can read the project can see it
    #[arg(short = 'm', long, visible_alias = "comment", value_name = "TEXT", value_parser = name::text)]
    reason: String,

    /// How long the override stays valid, at most 24h
    #[arg(long = "for", value_name = "DURATION", default_value = "1h", value_parser = parse_duration)]
    duration: GoDuration,

    /// With --to or stage/NAME: the version or vector that you want to let through. The command refuses if the override
    /// would apply to a different one, such as an earlier version that is still being rolled out
    #[arg(long, visible_alias = "version", value_name = "VERSION", value_parser = name::text)]
    vector: Option<String>,

    #[command(flatten)]
    result: ResultArgs,
}

impl Override {
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        self.app.locate(&mut self.subject)?;
        if self.vector.is_some() && self.subject.kind != Kind::Stages {
            let message = format!("--vector is for stage/NAME: promotion {} has one vector only", self.subject.name);
            return Err(Failure::Usage(message));
        }
        let cluster = self.result.cluster.connect().await?;
        let (stage, promotion) = if self.subject.kind == Kind::Stages {
            (self.subject.stage(&cluster).await?, None)
        } else {
            let key = Key::<VectorPromotion>::new(&cluster.namespace, &self.subject.name);
            let found = cluster.store.get(&key).await?;
            let found = found.ok_or_else(|| {
                Failure::NotFound(format!("promotion {key} does not exist: check name and namespace"))
            })?;
            (StageName::target_of(&found), Some(&*self.subject.name))
        };
        let author = cluster.author().await?;
        let request = Request::from(author.clone()).comment(&self.reason).lasting(self.duration);
        let request = self.vector.iter().fold(request, Request::reviewed);
        // The override acts within a second, so a person gets time to cancel it. A question would block a script that has a terminal.
        let mut shown = Vec::new();
        if std::io::stderr().is_terminal()
            && let Ok(rehearsed) = self.call(&cluster, &stage, promotion, &request.clone().dry_run(true)).await
            && !rehearsed.warnings.is_empty()
        {
            shown = rehearsed.warnings;
            warn(&shown);
            complain(format!("the override is made in {} seconds, unless you press Ctrl-C", TIME_TO_CANCEL.as_secs()));
            tokio::time::sleep(TIME_TO_CANCEL).await;
        }
        let done = self.call(&cluster, &stage, promotion, &request).await;
        let done = done.map_err(|error| for_gatekeepers("override this gate", error))?;
        if done.warnings != shown {
            warn(&done.warnings);
        }
        let (gates, record) = (self.gates.join(", "), &done.object.spec);
        let message = format!("{} overrides {gates} of {} for vector {}", author.name, record.stage, record.vector);
        self.result.report(&*done.object, message)
    }

    async fn call(
        &self,
        cluster: &Cluster,
        stage: &StageName,
        promotion: Option<&str>,
        request: &Request,
    ) -> Result<Recorded<GateRecord>, ProjectError> {
        let overriding = cluster.in_project(async |project| {
            if self.app.to.is_some() {
                project.override_version(stage.into(), &self.gates, request).await
            } else {
                project.override_gates(stage.into(), promotion, &self.gates, request).await
            }
        });
        overriding.await
    }
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Verdict {
    /// It may go on
    Passed,
    /// It must not
    Failed,
}

/// Report a CI job's result to a gate or check that is waiting for it (type `reported`)
#[derive(Args)]
pub(crate) struct Report {
    /// stage/NAME, or order/NAME
    #[arg(value_parser = Subject::of(&[Kind::Stages, Kind::Orders]))]
    subject: Subject,

    #[command(flatten)]
    app: AppArgs,

    /// The gate or the check
    #[arg(value_parser = name::namespace)]
    name: String,

    /// The result
    verdict: Verdict,

    /// What was tested: a vector or its version, or for an Order the Preparation. --version means the same
    #[arg(long, visible_alias = "preparation", alias = "version", value_parser = name::text)]
    vector: String,

    /// A text that is stored with it, such as the URL of the job
    #[arg(short = 'm', long, visible_alias = "reason", value_name = "TEXT", value_parser = name::text)]
    comment: Option<String>,

    #[command(flatten)]
    result: ResultArgs,
}

impl Report {
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        self.app.locate(&mut self.subject)?;
        let (cluster, passed) = (self.result.cluster.connect().await?, self.verdict == Verdict::Passed);
        let (vector, comment) = (&self.vector, self.comment.as_deref().unwrap_or_default());
        let record = if self.subject.kind == Kind::Orders {
            let (store, clock) = (cluster.store.clone(), cluster.clock.clone());
            let checks = Reconciler::over(Verifications::default(), store, clock, Arc::new(NoEvents));
            let order = Key::new(&cluster.namespace, &self.subject.name);
            let report = CheckReport::new(&self.name, vector, passed, comment);
            Box::pin(checks.report(&order, &report, &cluster.author().await?)).await?
        } else {
            let is_tag = self.app.to.is_some() && !vector.contains(['/', '=']);
            if !is_tag && !is_version(vector) {
                name::vector(vector).map_err(|why| Failure::Usage(format!("--vector {vector}: {why}")))?;
            }
            let stage = self.subject.stage(&cluster).await?;
            let reporting = cluster.decide(comment, async |project, request| {
                project.report(Place::from(&stage), &self.name, vector, passed, &request).await
            });
            let (done, _) = reporting.await?;
            warn(&done.warnings);
            done.object
        };
        let (verdict, spec) = (if passed { "passed" } else { "failed" }, &record.spec);
        let message =
            format!("{} reports that {} has {verdict} {} of {}", spec.author.name, spec.vector, self.name, spec.stage);
        self.result.report(&*record, message)
    }
}
