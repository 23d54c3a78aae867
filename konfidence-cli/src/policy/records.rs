//! `konfidence override` and `report`.

use std::io::IsTerminal;
use std::sync::Arc;
use std::time::Duration;

use clap::{Args, ValueEnum};
use konfidence_sdk::clock::parse_duration;
use konfidence_sdk::event::NoEvents;
use konfidence_sdk::indexes::CONFIGS_BY_TARGET;
use konfidence_sdk::kernel::Reconciler;
use konfidence_sdk::policy::OverrideFor;
use konfidence_sdk::policy::{CheckReport, StageName, Verifications};
use konfidence_sdk::promotion::is_version;
use konfidence_sdk::store::{Key, ObjectStore, Query};
use konfidence_types::{GoDuration, VectorPromotion};

use super::{Subject, for_gatekeepers};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::complain;
use crate::git::naming::{AppArgs, vector_of};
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
    /// With `--to`, makes the subject the rollback or the newest promotion that waits with the version. Without one, it stays the app's Stage.
    async fn choose_candidate(&mut self, cluster: &Cluster) -> Result<(), Failure> {
        let Some(stage) = &self.app.to else { return Ok(()) };
        let app = &self.subject.name;
        let waiting = cluster.in_project(async |project| project.candidates(app, stage).await).await?;
        // The candidates wait behind a rollback that has started, so that is what the user means.
        let started = cluster.in_project(async |project| project.uncommitted(app, stage).await).await?;
        let has_rollback = waiting.iter().any(|review| review.rollback.is_some());
        let waiting: Vec<_> =
            started.into_iter().filter(|it| it.rollback.is_some() && !has_rollback).chain(waiting).collect();
        if let Some(version) = &mut self.vector {
            *version = match waiting.iter().find(|review| review.version == *version) {
                Some(review) => review.vector.clone(),
                None => vector_of(cluster, app, None, version).await?,
            };
        }
        if let Some(review) =
            waiting.into_iter().find(|review| self.vector.as_ref().is_none_or(|own| *own == review.vector))
        {
            self.subject = Subject { kind: Kind::Promotions, name: review.promotion, landscape: None };
            self.vector = None;
        }
        Ok(())
    }

    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        self.app.locate(&mut self.subject)?;
        if self.vector.is_some() && self.subject.kind != Kind::Stages {
            let message = format!("--vector is for stage/NAME: promotion {} has one vector only", self.subject.name);
            return Err(Failure::Usage(message));
        }
        let cluster = self.result.cluster.connect().await?;
        self.choose_candidate(&cluster).await?;
        let (stage, promotion) = if self.subject.kind == Kind::Stages {
            (self.subject.stage(&cluster).await?, None)
        } else {
            let key = Key::<VectorPromotion>::new(&cluster.namespace, &self.subject.name);
            let found = cluster.store.get(&key).await?;
            let found = found.ok_or_else(|| {
                Failure::NotFound(format!("promotion {key} does not exist: check name and namespace"))
            })?;
            (StageName::target_of(&found), Some(found))
        };
        // The SDK refuses such an override of the steps.
        if promotion.is_none() && self.vector.is_none() && !self.gates.iter().any(|gate| gate == "steps") {
            warn_of_newer_vector(&cluster, &stage).await?;
        }
        let Self { gates, duration, reason, .. } = &self;
        let overriding = cluster.act(async |author, _, policies| {
            let subject = match (&self.vector, &promotion) {
                (None, Some(promotion)) => OverrideFor::Promotion(promotion),
                (vector, _) => OverrideFor::Stage(vector.as_deref()),
            };
            let record = policies.override_gates(&stage, subject, gates, *duration, author, reason).await;
            record.map_err(|refusal| for_gatekeepers("override this gate", refusal))
        });
        let (record, by) = overriding.await?;
        self.result.report(
            &*record,
            format!("{by} overrides {} of {stage} for vector {}", self.gates.join(", "), record.spec.vector),
        )
    }
}

/// Warns if a newer vector waits behind the one that an override of `stage` lets through (D104).
///
/// The override acts within a second, so a person gets time to cancel it. A question would block a script that has a terminal.
async fn warn_of_newer_vector(cluster: &Cluster, stage: &StageName) -> Result<(), Failure> {
    let Some(warning) = cluster.policies().override_warning(stage).await? else { return Ok(()) };
    complain(format!("warning: {warning}; `--vector VERSION` says which one you mean"));
    if std::io::stderr().is_terminal() {
        complain(format!("the override is made in {} seconds, unless you press Ctrl-C", TIME_TO_CANCEL.as_secs()));
        tokio::time::sleep(TIME_TO_CANCEL).await;
    }
    Ok(())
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
        if self.app.to.is_some() {
            self.vector = vector_of(&cluster, &self.subject.name, None, &self.vector).await?;
        }
        let report =
            |vector: &str| CheckReport::new(&self.name, vector, passed, self.comment.as_deref().unwrap_or_default());
        let reporting = cluster.act(async |author, _, policies| {
            if self.subject.kind == Kind::Orders {
                let checks = Reconciler::over(
                    Verifications::default(),
                    cluster.store.clone(),
                    cluster.clock.clone(),
                    Arc::new(NoEvents),
                );
                return Ok(checks
                    .report(&Key::new(&cluster.namespace, &self.subject.name), &report(&self.vector), author)
                    .await?);
            }
            let stage = self.subject.stage(&cluster).await?;
            Ok(policies.report(&stage, &report(&whole_vector(&cluster, &stage, &self.vector).await?), author).await?)
        });
        let (record, by) = reporting.await?;
        let verdict = if passed { "passed" } else { "failed" };
        self.result.report(
            &*record,
            format!("{by} reports that {} has {verdict} {} of {}", record.spec.vector, self.name, record.spec.stage),
        )
    }
}

async fn whole_vector(cluster: &Cluster, stage: &StageName, text: &str) -> Result<String, Failure> {
    let configs =
        cluster.store.list(&Query::within(&stage.project).by(CONFIGS_BY_TARGET, stage.to_string())).await?.items;
    match configs.first().filter(|_| is_version(text)) {
        Some(config) => Ok(cluster.promotions().resolve_vector(&Key::of(&**config), text).await?.vector),
        None => name::vector(text).map_err(|why| Failure::Usage(format!("--vector {text}: {why}"))),
    }
}
