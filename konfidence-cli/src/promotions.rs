//! Operations on promotions: `konfidence approve`, `reject`, `retry` and `promote`.

use std::sync::Arc;

use clap::Args;
use futures::TryFutureExt;
use konfidence_sdk::policy::StageName;
use konfidence_sdk::project::versions::Review;
use konfidence_sdk::project::{Endorsed, Request};
use konfidence_sdk::store::{ObjectStore, Query};
use konfidence_sdk_core::indexes::PROMOTIONS_BY_TARGET;
use konfidence_sdk_core::promotion::{Phase, awaits_clearance};
use konfidence_sdk_git::project::versions_in_name;
use konfidence_types::VectorPromotion;
use kube::ResourceExt;

use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::complain;
use crate::git::candidate::CandidateArgs;
use crate::git::naming::AppArgs;
use crate::git::whole_stage::Selection;
use crate::kind::Kind;
use crate::outcome::{OutcomeArgs, ResultArgs};
use crate::policy::{self, Subject};
use crate::{application, hints, name};

/// Approve a version that is waiting to enter a stage
///
/// The approval is recorded under your Kubernetes user name. If the stage requires approvals from several people, the
/// command adds yours and prints how many are still missing.
///
/// To approve several apps at once, run `konfidence diff --to STAGE`, and then the command that it prints. If one of the
/// reviews has changed since, nothing is approved. After an interruption, the same command approves the rest.
///
/// Two other features share this command. With run/NAME, it approves a group of resources in a Kratix fleet upgrade, as
/// `konfidence upgrade approve` does. With preparation/NAME, it approves a Preparation (the manifests rendered for one
/// stage of a promotion pipeline), as `konfidence pipeline approve` does.
#[derive(Args)]
pub(crate) struct Approve {
    /// The name of an app or of several, together with --to, as in `cart --to prod`; or the name of a promotion
    #[arg(id = "name", value_name = "NAME", value_parser = name::promotion, required_unless_present = "all")]
    names: Vec<String>,

    #[command(flatten)]
    candidate: CandidateArgs,

    /// With --to: approve all apps that wait for an approval in that stage
    #[arg(long, requires = "to", conflicts_with = "name")]
    all: bool,

    /// With --all: approve only the apps of this team
    #[arg(long, requires = "all", conflicts_with = "name", value_parser = name::object)]
    team: Option<String>,

    /// With --all or several apps: the code that covers their reviews, as `konfidence diff --to STAGE` prints it. Without
    /// this option, the command only shows the reviews
    #[arg(long, requires = "to", value_parser = name::text)]
    code: Option<String>,

    /// When NAME is a promotion: approve it only if it promotes this vector, which you can give as a full reference or
    /// as its version alone
    #[arg(long, conflicts_with = "to", value_parser = name::vector_or_version)]
    vector: Option<String>,

    /// A comment that is stored with the approval
    #[arg(short = 'm', long, visible_alias = "reason", value_name = "TEXT", value_parser = name::text)]
    comment: Option<String>,

    #[command(flatten)]
    outcome: OutcomeArgs,
}

impl Approve {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let ([name], None) = (&*self.names, &self.code) else {
            let stage = self.candidate.stage_of_several()?;
            let cluster = &self.outcome.result.cluster.connect().await?;
            let selection = Selection { cluster, stage, apps: &self.names, team: self.team.as_deref() };
            let comment = self.comment.as_deref().unwrap_or_default();
            return Box::pin(selection.approve(self.code.as_deref(), comment, &self.outcome)).await;
        };
        let cluster = self.outcome.result.cluster.connect().await?;
        let review = self.candidate.exactly(&cluster, name).await?;
        let name = review.as_ref().map_or(name, |review| &review.promotion);
        let reviewed = |request: Request| match &review {
            Some(review) => request.reviewed_by_code(&review.vector),
            None => self.vector.iter().fold(request, Request::reviewed),
        };
        let (approved, caller) = approve(&cluster, name, reviewed, self.comment.as_deref().unwrap_or_default()).await?;
        let again = if approved.changed { "" } else { " already, and a vote counts once" };
        let message = format!("{} approved by {caller}{again}", subject(&cluster, name, review.as_ref()));
        let stage = StageName::target_of(&approved.promotion);
        let mut remarks = policy::remarks(&approved);
        remarks.extend(approved.warnings.iter().map(|warning| format!("warning: {warning}")));
        remarks.extend(application::lines_of_origin(&cluster, &stage, &approved.promotion.spec.vector).await);
        self.outcome.report_with(&cluster, &approved.promotion, message, &remarks).await
    }
}

/// Names a promotion as its user has named it.
fn subject(cluster: &Cluster, name: &str, review: Option<&Review>) -> String {
    review.map_or(format!("promotion {}/{name}", cluster.namespace), |review| {
        format!("{} for {}", review.title, review.stage)
    })
}

/// Approves the promotion `name`; returns it and the caller.
pub(crate) async fn approve(
    cluster: &Cluster,
    name: &str,
    reviewed: impl Fn(Request) -> Request,
    comment: &str,
) -> Result<(Endorsed, String), Failure> {
    let approving = cluster.decide(comment, async |project, request| project.approve(name, &reviewed(request)).await);
    approving.or_else(async |failure| Err(hints::config_for_promotion(cluster, name, failure).await)).await
}

/// Reject a version that is waiting to enter a stage
///
/// Only a promotion that has not started can be rejected. The rejection is recorded under your Kubernetes user name.
///
/// With preparation/NAME, the command rejects a Preparation (the manifests rendered for one stage of a promotion
/// pipeline), as `konfidence pipeline reject` does.
#[derive(Args)]
pub(crate) struct Reject {
    /// The name of an app, together with --to, as in `cart --to prod`; or the name of a promotion
    #[arg(value_parser = name::promotion)]
    name: String,

    #[command(flatten)]
    candidate: CandidateArgs,

    /// The reason for the rejection. Everyone who can read the project can see it
    #[arg(short = 'm', long, visible_alias = "comment", value_name = "TEXT", value_parser = name::text)]
    reason: String,

    #[command(flatten)]
    result: ResultArgs,
}

impl Reject {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let cluster = self.result.cluster.connect().await?;
        let review = self.candidate.find(&cluster, &self.name).await?;
        let name = review.as_ref().map_or(&self.name, |review| &review.promotion);
        let (rejected, caller) = reject(&cluster, name, &self.reason).await?;
        let message = format!("{} rejected by {caller}", subject(&cluster, name, review.as_ref()));
        self.result.report(&*rejected, message)
    }
}

/// Rejects the promotion `name`; returns it and the caller.
pub(crate) async fn reject(
    cluster: &Cluster,
    name: &str,
    reason: &str,
) -> Result<(Arc<VectorPromotion>, String), Failure> {
    let rejecting = cluster.decide(reason, async |project, request| project.reject(name, &request).await);
    rejecting.or_else(async |failure| Err(hints::config_for_promotion(cluster, name, failure).await)).await
}

/// Try a release again after it failed, or was aborted, rejected or superseded
///
/// For a promotion that has ended without success, the command creates a new promotion of the same vector. For a stage
/// whose rollout was aborted, it starts that rollout again. With `APP --to STAGE`, it does whichever of the two
/// applies.
#[derive(Args)]
pub(crate) struct Retry {
    /// What to retry: an app, together with --to, as in `cart --to prod`; the name of a promotion that ended without
    /// success; or stage/NAME, to restart that stage's aborted rollout or run its failed Helm hook again
    #[arg(value_parser = Subject::of(&[Kind::Promotions, Kind::Stages]))]
    name: Subject,

    #[command(flatten)]
    app: AppArgs,

    /// For a pushed application, with stage/NAME: release the vector even though the impact check stopped it because it
    /// would break or delete something. HASH identifies the findings that you accept, and is printed in the message
    /// about the stopped release. You need the permission to approve
    #[arg(long, value_name = "HASH", value_parser = name::text)]
    accept: Option<String>,

    /// Why, for the history of the stage. Name a failed version here to release it anyway
    #[arg(short = 'm', long, visible_alias = "comment", value_name = "TEXT", value_parser = name::reason)]
    reason: Option<String>,

    #[command(flatten)]
    outcome: OutcomeArgs,
}

impl Retry {
    /// With `--to`, returns the app's last promotion if that has ended before it reached the Stage, as a rejected one has.
    async fn ended_promotion(&self, cluster: &Cluster) -> Result<Option<String>, Failure> {
        let Some(stage) = &self.app.to else { return Ok(None) };
        let query = Query::within(&cluster.namespace).by(PROMOTIONS_BY_TARGET, format!("{stage}/{}", self.name.name));
        // A superseded promotion is no longer shown, so the user cannot mean it.
        let all = cluster.store.list(&query).await?.items.into_iter();
        let last = all
            .filter(|it| Phase::of_promotion(it) != Phase::Superseded)
            .max_by_key(|promotion| promotion.spec.sequence);
        let has_failed = |phase: Phase| phase.is_terminal() && phase != Phase::Succeeded;
        Ok(last.filter(|last| has_failed(Phase::of_promotion(last))).map(|last| last.name_any()))
    }

    /// Runs the command.
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        self.app.locate(&mut self.name)?;
        if self.accept.is_some() && self.name.kind != Kind::Stages {
            let message =
                format!("--accept is for a stage, and {} names a promotion: write stage/NAME", self.name.name);
            return Err(Failure::Usage(message));
        }
        let cluster = self.outcome.result.cluster.connect().await?;
        if let Some(name) = self.ended_promotion(&cluster).await? {
            self.name = Subject { kind: Kind::Promotions, name, landscape: None };
        }
        if self.name.kind == Kind::Stages {
            return policy::retry(&cluster, &self.name, self.accept.as_deref(), &self.outcome).await;
        }
        let reason = self.reason.as_deref().unwrap_or_default();
        let retrying = cluster.decide(reason, async |project, request| project.retry(&self.name.name, &request).await);
        let hinted = async |failure| Err(hints::config_for_retry(&cluster, &self.name.name, failure).await);
        let (created, _) = retrying.or_else(hinted).await?;
        self.outcome.report(&cluster, &created, creation(&created)).await
    }
}

/// Promote a version or vector of your choice, instead of the one that the flow's source has
///
/// Where the vector is not the source's present one, the config is held: no promotion is created until the source has
/// a new vector, or a user runs `konfidence release`.
///
/// With order/NAME this is `konfidence pipeline promote`.
#[derive(Args)]
pub(crate) struct Promote {
    /// The config
    #[arg(value_parser = name::config)]
    config: String,

    #[command(flatten)]
    app: AppArgs,

    /// The vector, `<host>/<path>:<version>` or `<repository>//<component>:<version>`, or a version alone
    /// of the component that the flow carries
    #[arg(value_parser = name::vector_or_version)]
    vector: String,

    /// Why, for the history of the stage
    #[arg(short = 'm', long, visible_alias = "comment", value_name = "TEXT", value_parser = name::reason)]
    reason: Option<String>,

    #[command(flatten)]
    outcome: OutcomeArgs,
}

impl Promote {
    /// Runs the command.
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        let cluster = self.outcome.result.cluster.connect().await?;
        if self.app.to.is_some() {
            self.vector = cluster.project().app_vector(&self.config, None, &self.vector).await?;
            self.config = self.app.config(&self.config);
        }
        // A user who may not read the rest of the project gets no warning.
        let resolved = cluster.project().resolve_vector(&self.config, &self.vector).await;
        let is_known = resolved.ok().is_none_or(|resolved| resolved.is_known);
        let reason = self.reason.as_deref().unwrap_or_default();
        let (created, _) = cluster
            .decide(reason, async |project, request| project.promote(&self.config, &self.vector, &request).await)
            .await?;
        let is_known = is_known || versions_in_name(&created.spec.vector).is_some();
        // Only its origin names a hotfix that a CI job has stored.
        if !is_known && application::origins::read(&cluster).await.of(&created.spec.vector).is_none() {
            complain(format!(
                "warning: no template, stage or earlier promotion of project {} names vector {}: check its spelling",
                cluster.namespace, created.spec.vector
            ));
        }
        self.outcome.report(&cluster, &created, creation(&created)).await
    }
}

/// Describes a promotion that was created.
fn creation(promotion: &VectorPromotion) -> String {
    let hint = if promotion.spec.require_approval {
        ", which has to be approved"
    } else if awaits_clearance(promotion) {
        ", which has to pass the gates of its stage"
    } else {
        ""
    };
    let namespace = promotion.namespace().unwrap_or_default();
    format!("promotion {namespace}/{} created for vector {}{hint}", promotion.name_any(), promotion.spec.vector)
}
