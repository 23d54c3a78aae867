//! `konfidence pause`, `continue`, `abort` and `retry stage/NAME`.

use std::time::Duration;

use clap::Args;
use konfidence_sdk::policy::StageName;
use konfidence_sdk::project::versions::internal::is_through_git;
use konfidence_sdk::project::{Place, Recorded, Request};
use konfidence_types::cluster::{CONNECTED, HELD};
use konfidence_types::condition_type::READY;
use konfidence_types::{Stage, StageReason, condition};

use super::Subject;
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::warn;
use crate::git::naming::AppArgs;
use crate::kind::Kind;
use crate::outcome::{OutcomeArgs, ResultArgs};
use crate::{name, wording};

/// How long an agent may take to confirm an abort. After 30 seconds of silence the hub names the cause.
const CONFIRMATION: Duration = Duration::from_secs(35);
const PACE: Duration = Duration::from_millis(250);

/// A rollout: keep it at its current step and traffic share, until `konfidence continue`
#[derive(Args)]
pub(crate) struct Pause {
    /// stage/NAME or stage/LANDSCAPE/NAME
    #[arg(value_parser = Subject::of(&[Kind::Stages]))]
    stage: Subject,

    #[command(flatten)]
    app: AppArgs,

    /// Why, readable by everyone
    #[arg(short = 'm', long, visible_alias = "comment", value_name = "TEXT", value_parser = name::text)]
    reason: Option<String>,

    #[command(flatten)]
    result: ResultArgs,
}

impl Pause {
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        self.app.locate(&mut self.stage)?;
        let cluster = self.result.cluster.connect().await?;
        let (stage, reason) = (self.stage.stage(&cluster).await?, self.reason.as_deref().unwrap_or_default());
        let (done, _) = cluster
            .decide(reason, async |project, request| project.pause_rollout(Place::from(&stage), &request).await)
            .await?;
        warn(&done.warnings);
        wording::adopt(&cluster).await;
        let change = if done.changed { "is paused" } else { "was paused already" };
        self.result.report(&*done.object, format!("the rollout of {} in {stage} {change}", done.object.spec.vector))
    }
}

/// A rollout: let it go on after `konfidence pause`, or approve the step at which it is waiting
#[derive(Args)]
pub(crate) struct Continue {
    /// stage/NAME or stage/LANDSCAPE/NAME
    #[arg(value_parser = Subject::of(&[Kind::Stages]))]
    stage: Subject,

    #[command(flatten)]
    app: AppArgs,

    /// Continue only if the rollout is at this step
    #[arg(long, value_name = "NUMBER")]
    step: Option<i32>,

    /// A text that is stored with it
    #[arg(short = 'm', long, visible_alias = "reason", value_name = "TEXT", value_parser = name::text)]
    comment: Option<String>,

    #[command(flatten)]
    outcome: OutcomeArgs,
}

impl Continue {
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        self.app.locate(&mut self.stage)?;
        let cluster = self.outcome.result.cluster.connect().await?;
        let stage = self.stage.stage(&cluster).await?;
        let rollout = cluster
            .project()
            .gates(Place::from(&stage))
            .await?
            .rollout
            .filter(|it| self.step.is_none_or(|step| step == it.step));
        let (attempt, step, pause) = rollout.map(|it| (it.attempt, it.step, it.pause)).unwrap_or_default();
        let deed = pause.map_or_else(|| format!("approves step {step}"), |_| "resumes the rollout".into());
        let comment = self.comment.as_deref().unwrap_or_default();
        let continuing = cluster.decide(comment, async |project, request| {
            project.continue_rollout(Place::from(&stage), Some(&attempt), &request).await
        });
        let (Recorded { object: record, warnings, .. }, by) = continuing.await?;
        warn(&warnings);
        wording::adopt(&cluster).await;
        self.outcome.result.report(&*record, format!("{by} {deed} of {} in {stage}", record.spec.vector))?;
        self.outcome.follow(&cluster, &stage, &record.spec.vector).await
    }
}

/// Stop a release that is under way, and return the stage to its active version
///
/// For promotion through git, Konfidence closes the release's pull request, or reverts its own commit. For a pushed
/// application, the previous vector gets all traffic again, or is installed again if the application is updated in
/// place.
///
/// If the bad version is already active, use `konfidence rollback` instead.
#[derive(Args)]
pub(crate) struct Abort {
    /// Whose release to abort: an app, together with --to, as in `cart --to prod`; or a Stage, as stage/NAME or
    /// stage/LANDSCAPE/NAME
    #[arg(value_parser = Subject::of(&[Kind::Stages]))]
    stage: Subject,

    #[command(flatten)]
    app: AppArgs,

    /// The reason for aborting the release. Everyone who can read the project can see it
    #[arg(short = 'm', long, visible_alias = "comment", value_name = "TEXT", value_parser = name::text, default_value = "no reason was given")]
    reason: String,

    #[command(flatten)]
    result: ResultArgs,
}

impl Abort {
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        self.app.locate(&mut self.stage)?;
        let cluster = self.result.cluster.connect().await?;
        let stage = self.stage.stage(&cluster).await?;
        let (done, _) = cluster
            .decide(&self.reason, async |project, request| project.abort(Place::from(&stage), &request).await)
            .await?;
        wording::adopt(&cluster).await;
        let change = if done.changed { "is aborted" } else { "was aborted already" };
        let conditions = done.object.status.as_ref().map_or(&[][..], |status| &status.conditions);
        if condition(conditions, CONNECTED).is_some() {
            until_agent_confirms(&cluster, &stage, &done.object).await?;
        }
        warn(&done.warnings);
        self.result.report(&*done.object, format!("the rollout of {} in {stage} {change}", done.object.spec.vector))
    }
}

/// Waits until the agent of a Stage has acted on its abort. The hub alone can only store that (L28).
async fn until_agent_confirms(cluster: &Cluster, name: &StageName, aborted: &Stage) -> Result<(), Failure> {
    let unconfirmed =
        |why: &str| format!("the abort is stored, and takes effect only when the agent acts on it: {why}");
    let confirmation = async {
        loop {
            let stage = cluster.stage(name).await?;
            let conditions = stage.status.as_ref().map_or(&[][..], |status| &status.conditions);
            let ready = condition(conditions, READY).filter(|it| it.observed_generation == stage.metadata.generation);
            let has_ended = ready.is_some_and(|ready| ready.reason == StageReason::ActivationFailed.as_str());
            if has_ended || stage.metadata.generation != aborted.metadata.generation {
                return Ok(());
            }
            let lost = condition(conditions, CONNECTED).filter(|connected| connected.status != "True");
            if let Some(obstacle) = lost.or(condition(conditions, HELD)) {
                return Err(Failure::Unsuccessful(unconfirmed(&obstacle.message)));
            }
            tokio::time::sleep(PACE).await;
        }
    };
    tokio::time::timeout(cluster.timeout(CONFIRMATION), confirmation).await.unwrap_or_else(|_| {
        Err(Failure::TimedOut(unconfirmed("it has not done so yet; run `konfidence doctor` in its cluster")))
    })
}

/// Retries the aborted rollout of a Stage, and with `hash` accepts the findings that have stopped it.
pub(crate) async fn retry(
    cluster: &Cluster,
    stage: &Subject,
    hash: Option<&str>,
    outcome: &OutcomeArgs,
) -> Result<(), Failure> {
    let stage = stage.stage(cluster).await?;
    let before = cluster.stage(&stage).await?;
    let retrying = cluster.decide("", async |project, request| {
        project.retry_stage(Place::from(&stage), &hash.into_iter().fold(request, Request::accepting)).await
    });
    let (retried, by) = retrying.await?;
    wording::adopt(cluster).await;
    if before.metadata.resource_version == retried.metadata.resource_version && is_through_git(&retried) {
        let message = format!(
            "the version that {stage} has rolled back is promoted again, through the same gates as before; `konfidence status` shows what it waits for"
        );
        return outcome.result.report(&*retried, message);
    }
    let begins = format!("the rollout of {} in {stage} begins again", retried.spec.vector);
    let message = match hash {
        Some(hash) => format!("{by} accepts the findings {hash}, and {begins}; any other findings stop it again"),
        None => begins,
    };
    outcome.result.report(&*retried, message)?;
    outcome.follow(cluster, &stage, &retried.spec.vector).await
}
