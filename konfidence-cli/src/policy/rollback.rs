//! `konfidence rollback`.

use std::collections::BTreeSet;

use clap::Args;
use futures::future::join_all;
use konfidence_sdk::project::versions::internal::is_read_only;
use konfidence_sdk::project::{Endorsed, Place, ProjectError, Request};
use konfidence_sdk::promotion::Refusal;
use konfidence_sdk::store::Key;
use konfidence_sdk_core::marks::rollbacks::is_on_its_way;
use konfidence_sdk_core::policy::{StageName, has_rollout};
use konfidence_sdk_delivery::remote;
use konfidence_sdk_git::project::internal::LandscapeStage;
use konfidence_types::delivery::condition_type::RETURNED;
use konfidence_types::deployer::DeployerReason::ReturnFailed;
use konfidence_types::{Stage, condition};

use super::{Subject, remarks};
use crate::agents::anchored;
use crate::application::has_application;
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::complain;
use crate::kind::Kind;
use crate::outcome::{OutcomeArgs, Reported};
use crate::{git, name};

/// Roll a stage back to its last good version
///
/// For promotion through git, the rollback is a commit, or a pull request if the stage uses pull requests. The stage's
/// flow is then held until its source has a new version, so the bad version is not promoted again. If you repeat
/// the command before the earlier version has run or failed, it goes back to that same version. To go further back,
/// name a version with --version.
///
/// A rollback is a promotion, so gates can delay it. The command adds your approval, overrides the gates that you have
/// permission to override, and prints what the rollback is still waiting for. If a gate stays closed, the command exits
/// with 3, and the rollback stays requested.
///
/// With several apps, each one goes back to its own last good version. If one is refused, the others are still rolled back,
/// and the command exits with the code of that refusal.
///
/// For a pushed application, you can also run the command in an agent's cluster, where it works without the hub.
#[derive(Args)]
pub(crate) struct Rollback {
    /// What to roll back: an app or several, together with --to, as in `cart --to prod`; or a Stage, as stage/NAME or
    /// stage/LANDSCAPE/NAME
    #[arg(id = "stage", value_name = "STAGE", required = true, value_parser = Subject::of(&[Kind::Stages]))]
    stages: Vec<Subject>,

    /// The reason for the rollback. Everyone who can read the project can see it
    #[arg(short = 'm', long, visible_alias = "comment", value_name = "TEXT", value_parser = name::text)]
    reason: String,

    /// Roll back only if the stage is still set to this bad version or vector. With this option, a script that runs
    /// twice does not roll back twice
    #[arg(long, value_name = "VECTOR", value_parser = name::vector_or_version)]
    from: Option<String>,

    /// If the first argument is an app: the stage in which to roll the app back, as in `cart --to prod`. Otherwise: the
    /// version to roll back to, the same as --version
    #[arg(long, value_name = "STAGE|VERSION", value_parser = name::text)]
    to: Option<String>,

    /// Roll back to this version or vector instead of the last good one. It must be one of the last ten that have run
    /// in the stage
    #[arg(id = "earlier_version", long = "version", value_name = "VERSION", value_parser = name::text)]
    version: Option<String>,

    #[command(flatten)]
    outcome: OutcomeArgs,
}

impl Rollback {
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        if self.stages.len() > 1 {
            return Box::pin(self.run_for_several()).await;
        }
        let cluster = self.outcome.result.cluster.connect().await?;
        let mut subject = self.stages.remove(0);
        Box::pin(self.resolve_app(&cluster, &mut subject)).await?;
        let (stage, to) = match self.target(&cluster, &subject).await {
            Ok(found) => found,
            Err(failure) => return Box::pin(self.run_without_hub(&cluster, &subject, failure)).await,
        };
        let Reported { promotion, message, remarks, hold } = Box::pin(self.roll_back(&cluster, &stage, &to)).await?;
        self.outcome.report_with(&cluster, &promotion, message, &remarks).await?;
        hold.map_or(Ok(()), Err)?;
        // A rollback is over when the traffic is back. One on a Stage with steps, or in place, has been followed already.
        let written = cluster.stage(&stage).await?;
        if !has_rollout(&written)
            && !has_application(&written)
            && written.status.as_ref().is_some_and(|it| it.active.is_some())
        {
            self.outcome.follow(&cluster, &stage, &promotion.spec.vector).await?;
        }
        Ok(())
    }

    /// All apps are asked for at once, because each one waits for the controllers' answer (V91).
    async fn run_for_several(mut self) -> Result<(), Failure> {
        let usage = |text: &str| Failure::Usage(text.into());
        if self.from.is_some() || self.version.is_some() {
            return Err(usage("--from and --version need a single app, because each app has its own versions"));
        }
        let to = self.to.take().filter(|to| name::object(to).is_ok());
        let to = to.filter(|_| self.stages.iter().all(|subject| subject.landscape.is_none()));
        let to = to.ok_or_else(|| usage("name several apps with their stage, as in `cart web --to prod`"))?;
        let cluster = self.outcome.result.cluster.connect().await?;
        let mut named = BTreeSet::new();
        let apps = self.stages.iter().map(|subject| &subject.name).filter(|app| named.insert(*app));
        let rollbacks = apps.map(async |app| {
            let subject = Subject { kind: Kind::Stages, name: app.clone(), landscape: Some(to.clone()) };
            let rolling = async {
                let (stage, to) = self.target(&cluster, &subject).await?;
                self.roll_back(&cluster, &stage, &to).await
            };
            (app.clone(), Box::pin(rolling).await)
        });
        let results = join_all(rollbacks).await;
        self.outcome.report_all(&cluster, results).await
    }

    async fn roll_back(&self, cluster: &Cluster, stage: &StageName, to: &str) -> Result<Reported, Failure> {
        let before = cluster.stage(stage).await?;
        warn_of_failed_return(&before, to);
        Box::pin(crate::application::warn_of_stores(cluster, stage, to)).await;

        let mut endorsed = self.request(cluster, stage, self.from.as_deref()).await?;
        let mut answer = git::rollback::await_answer(cluster, stage, &endorsed).await;
        // The pull request of the Stage's vector was merged just before, so that is the vector which has to go (V75).
        let was_on_its_way = is_on_its_way(&before);
        if self.to.is_none() && was_on_its_way && answer.as_ref().is_some_and(|it| it.has_missed(&before.spec.vector)) {
            complain(format!("git has just got {}, so that is the version which is rolled back", before.spec.vector));
            endorsed = self.request(cluster, stage, None).await?;
            answer = git::rollback::await_answer(cluster, stage, &endorsed).await;
        }
        endorsed.warnings.iter().map(|warning| format!("warning: {warning}")).for_each(complain);
        let promotion = endorsed.promotion.clone();
        let message =
            format!("promotion {} takes {stage} back to vector {}", Key::of(&*promotion), promotion.spec.vector);
        let mut remarks = remarks(&endorsed);
        remarks.extend(answer.iter().flat_map(|answer| answer.remarks(&endorsed)));
        // With --wait, the end of the wait decides.
        let is_held = !endorsed.closed.is_empty() && !self.outcome.waits();
        let why = "the rollback stays requested, but a closed gate holds it, so nothing has been rolled back yet";
        Ok(Reported { promotion, message, remarks, hold: is_held.then(|| Failure::Refused(why.into())) })
    }

    async fn request(&self, cluster: &Cluster, stage: &StageName, from: Option<&str>) -> Result<Endorsed, Failure> {
        let rolling = cluster.decide(&self.reason, async |project, request| {
            let request = from.into_iter().fold(request, Request::reviewed);
            project.roll_back(stage.into(), self.to.as_deref(), &request).await
        });
        Ok(rolling.await?.0)
    }

    /// Takes `--to` for the stage if the app has one of that name. Afterwards, `to` is the version in either spelling.
    async fn resolve_app(&mut self, cluster: &Cluster, subject: &mut Subject) -> Result<(), Failure> {
        if let (None, Some(to)) = (&subject.landscape, self.to.clone())
            && name::object(&to).is_ok()
            && let Ok(stage) = cluster.stage(&StageName::new(&cluster.namespace, &to, &subject.name)).await
            && LandscapeStage::new(&to, stage).app().is_some()
        {
            subject.landscape = self.to.take();
            for version in [&mut self.version, &mut self.from].into_iter().flatten() {
                *version = cluster.project().app_vector(&subject.name, Some(&to), version).await?;
            }
        }
        if let (Some(to), Some(_)) = (&self.to, &self.version) {
            let app = &subject.name;
            return Err(Failure::Usage(format!(
                "no app {app} has a stage {to}: write `APP --to STAGE --version VERSION`"
            )));
        }
        self.to = self.to.take().or(self.version.take());
        Ok(())
    }

    /// Returns the Stage, and the vector that it would go back to.
    async fn target(&self, cluster: &Cluster, subject: &Subject) -> Result<(StageName, String), Failure> {
        let stage = subject.stage(cluster).await?;
        // A read-only Stage may have no earlier vector either, which is the less useful answer.
        if cluster.stage(&stage).await.is_ok_and(|stored| is_read_only(&stored)) {
            return Ok((stage, String::new()));
        }
        // This only reads, so it needs no user.
        let request = self.from.iter().fold(Request::by(""), Request::reviewed);
        let find = async || cluster.project().rollback_target(Place::from(&stage), self.to.as_deref(), &request).await;
        let to = match find().await {
            Err(ProjectError::Promotion(Refusal::CannotRollBack { .. }))
                if git::rollback::has_just_merged(cluster, &stage).await =>
            {
                find().await?
            }
            found => found?,
        };
        Ok((stage, to))
    }

    /// Rolls back if this is the cluster of the stage's agent, and otherwise returns the `failure` to find the Stage.
    async fn run_without_hub(&self, cluster: &Cluster, subject: &Subject, failure: Failure) -> Result<(), Failure> {
        let namespace = self.outcome.result.cluster.namespace.as_deref();
        let Some(anchor) = anchored::named(cluster, namespace, subject).await? else {
            return Err(anchored::redirect(cluster, failure).await);
        };
        let mut request = remote::RollbackRequest::default();
        request.from.clone_from(&self.from);
        request.to.clone_from(&self.to);
        request.reason.clone_from(&self.reason);
        request.by = cluster.caller().await?;
        anchored::roll_back(cluster, &anchor, &request, &self.outcome).await
    }
}

/// Warns if the rollback repeats a return that has failed. It succeeds only if the user has removed the cause.
fn warn_of_failed_return(stage: &Stage, to: &str) {
    let Some(status) = &stage.status else { return };
    let failure = condition(&status.conditions, RETURNED).filter(|returned| returned.reason == ReturnFailed.as_str());
    let is_repeated = status.active().is_some_and(|active| active.vector == to);
    if let Some(failure) = failure.filter(|_| is_repeated) {
        complain(format!("warning: {}", failure.message));
        complain(
            "warning: this rollback tries it again; `--wait` shows the result, and `--to` chooses another version",
        );
    }
}
