//! `konfidence freeze`, `unfreeze` and `lift`. Each returns when the controller has acted.

use clap::Args;
use konfidence_sdk::Timestamp;
use konfidence_sdk::project::Request;
use konfidence_sdk::store::Key;
use konfidence_sdk_core::clock::{after, parse_duration};
use konfidence_sdk_core::policy::{StageName, freeze_environment};
use konfidence_types::policy::{ENFORCED, StagePolicy};
use konfidence_types::{Conditions, GoDuration};
use kube::{Api, ResourceExt};

use super::wide_freeze::ScopeArgs;
use super::{Subject, for_gatekeepers};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::warn;
use crate::git::naming::AppArgs;
use crate::kind::Kind;
use crate::name;
use crate::outcome::ResultArgs;
use crate::wait::Watch;

/// Timeout for the controller.
const PATIENCE: std::time::Duration = std::time::Duration::from_secs(30);
const PLACES: &[Kind] = &[Kind::Stages, Kind::Landscapes, Kind::Environments];

/// A stage, a landscape, a team or all projects: block all promotions to it, for example during an incident
///
/// The freeze lasts until you run `konfidence unfreeze`, or until the time of --for has passed. It does not stop a
/// rollout that is already under way; use `konfidence abort` for that. If you use `konfidence pipeline`, you can also
/// freeze an Environment, the custom resource for a group of clusters that a pipeline deploys to.
#[derive(Args)]
pub(crate) struct Freeze {
    /// What to freeze: one app, together with --to, as in `cart --to prod`; all Stages of a landscape, as
    /// landscape/NAME; one Stage, as stage/NAME or stage/LANDSCAPE/NAME; or, if you use `konfidence pipeline`, an
    /// Environment (a group of clusters that a pipeline deploys to), as environment/NAME
    #[arg(value_parser = Subject::of(PLACES), required_unless_present_any = ["team", "all_namespaces"])]
    place: Option<Subject>,

    #[command(flatten)]
    app: AppArgs,

    #[command(flatten)]
    scope: ScopeArgs,

    /// The reason for the freeze. Everyone who can read the project can see it
    #[arg(short = 'm', long, visible_alias = "comment", value_name = "TEXT", value_parser = name::text)]
    reason: String,

    /// End the freeze automatically after this time, such as 2h or 7d [default: the freeze lasts until you run `konfidence
    /// unfreeze`]
    #[arg(long = "for", value_name = "DURATION", value_parser = positive_duration)]
    duration: Option<GoDuration>,

    #[command(flatten)]
    result: ResultArgs,
}

impl Freeze {
    async fn request(&self, cluster: &Cluster) -> Result<Request, Failure> {
        let request = Request::from(cluster.author().await?).comment(&self.reason);
        Ok(self.duration.into_iter().fold(request, Request::lasting))
    }

    pub(crate) async fn run(self) -> Result<(), Failure> {
        if let Some(wide) = self.scope.wide(self.place.as_ref(), &self.app)? {
            let cluster = self.result.cluster.connect().await?;
            let request = self.request(&cluster).await?;
            return Box::pin(wide.run(cluster, &request, true, &self.result)).await;
        }
        let place = located(self.place.as_ref(), &self.app)?;
        let cluster = self.result.cluster.connect().await?;
        if place.kind == Kind::Environments {
            let (key, by) = (Key::new(&cluster.namespace, &place.name), cluster.caller().await?);
            let now = cluster.clock.now();
            let until = self.duration.map(|duration| after(now, duration.as_signed_duration()));
            let (environment, warning) =
                freeze_environment(&cluster.store, &key, Some((&by, &self.reason, until)), now).await?;
            warn(warning.as_slice());
            return self.result.report(&*environment, message(&describe(&place), until));
        }
        let stage = stage_of(&cluster, &place).await?;
        let request = self.request(&cluster).await?;
        let freezing = cluster.in_project(async |project| match &stage {
            Some(stage) => project.freeze(stage.into(), &request).await,
            None => project.freeze_landscape(&place.name, &request).await,
        });
        let frozen = freezing.await.map_err(|error| for_gatekeepers("freeze a stage", error))?;
        warn(&frozen.warnings);
        self.result.report(&settled(&cluster, &frozen.object).await?, frozen_until(&describe(&place), &frozen.object))
    }
}

fn message(subject: &str, until: Option<Timestamp>) -> String {
    let end = until.map_or("further notice".into(), |until| format!("{until:.0}"));
    format!("{subject} is frozen until {end}")
}

/// Says for how long `policy` freezes `subject`.
pub(super) fn frozen_until(subject: &str, policy: &StagePolicy) -> String {
    message(subject, policy.spec.gates.iter().find_map(|gate| Some(gate.freeze.as_ref()?.until.as_ref()?.0)))
}

fn located(place: Option<&Subject>, app: &AppArgs) -> Result<Subject, Failure> {
    let mut place = place.cloned().ok_or_else(|| Failure::Usage("name a stage or a landscape".into()))?;
    app.locate(&mut place)?;
    Ok(place)
}

fn positive_duration(text: &str) -> Result<GoDuration, String> {
    match parse_duration(text) {
        Ok(duration) if duration == GoDuration::ZERO => {
            Err("that would freeze nothing: give a longer time, or leave it out".into())
        }
        parsed => parsed,
    }
}

/// A stage, a landscape, a team or all projects: let promotions into it again after `konfidence freeze`
#[derive(Args)]
pub(crate) struct Unfreeze {
    /// What to unfreeze, written as it was for `konfidence freeze`, such as landscape/prod, stage/NAME, or an app
    /// together with --to
    #[arg(value_parser = Subject::of(PLACES), required_unless_present_any = ["team", "all_namespaces"])]
    place: Option<Subject>,

    #[command(flatten)]
    app: AppArgs,

    #[command(flatten)]
    scope: ScopeArgs,

    #[command(flatten)]
    result: ResultArgs,
}

impl Unfreeze {
    pub(crate) async fn run(self) -> Result<(), Failure> {
        if let Some(wide) = self.scope.wide(self.place.as_ref(), &self.app)? {
            let cluster = self.result.cluster.connect().await?;
            let request = Request::from(cluster.author().await?);
            return Box::pin(wide.run(cluster, &request, false, &self.result)).await;
        }
        let place = located(self.place.as_ref(), &self.app)?;
        let (cluster, message) =
            (self.result.cluster.connect().await?, format!("the emergency stop of {} has ended", describe(&place)));
        if place.kind == Kind::Environments {
            let key = Key::new(&cluster.namespace, &place.name);
            let (environment, _) = freeze_environment(&cluster.store, &key, None, cluster.clock.now()).await?;
            return self.result.report(&*environment, message);
        }
        let stage = stage_of(&cluster, &place).await?;
        let request = Request::from(cluster.author().await?);
        let ending = cluster.in_project(async |project| match &stage {
            Some(stage) => project.unfreeze(stage.into(), &request).await,
            None => project.unfreeze_landscape(&place.name, &request).await,
        });
        let ended = ending.await.map_err(|error| for_gatekeepers("end a freeze", error))?;
        warn(&ended.warnings);
        self.result.report(&settled(&cluster, &ended.object).await?, message)
    }
}

/// A policy: remove it, so that its gates no longer block promotions
///
/// Deleting a policy with kubectl is not enough: its stages then stay closed to promotions, so that an accidental
/// deletion lets nothing through. This command also works for a policy that has already been deleted.
#[derive(Args)]
pub(crate) struct Lift {
    /// The name of the policy (a `StagePolicy` object) to remove
    #[arg(value_parser = Subject::of(&[Kind::Policies]))]
    policy: Subject,

    #[command(flatten)]
    result: ResultArgs,
}

impl Lift {
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let cluster = self.result.cluster.connect().await?;
        let (name, request) = (&self.policy.name, Request::from(cluster.author().await?));
        let lifted = cluster.in_project(async |project| project.lift(name, &request).await).await;
        let lifted = lifted.map_err(|error| for_gatekeepers("lift a policy", error))?;
        warn(&lifted.warnings);
        let message = format!("policy {}/{name} is lifted and deleted", cluster.namespace);
        self.result.report(&settled(&cluster, &lifted.object).await?, message)
    }
}

fn describe(place: &Subject) -> String {
    let landscape = place.landscape.as_ref().map(|landscape| format!("{landscape}/")).unwrap_or_default();
    format!("{} {landscape}{}", place.kind.entry().noun, place.name)
}

/// Returns `None` for a whole landscape.
async fn stage_of(cluster: &Cluster, place: &Subject) -> Result<Option<StageName>, Failure> {
    if place.kind == Kind::Landscapes { Ok(None) } else { place.stage(cluster).await.map(Some) }
}

/// Waits until `written` is enforced or, if it is lifted, gone. Returns its last state.
pub(super) async fn settled(cluster: &Cluster, written: &StagePolicy) -> Result<StagePolicy, Failure> {
    let (mut watch, mut last, name) = (Watch::default(), written.clone(), written.name_any());
    let api = Api::<StagePolicy>::namespaced(cluster.client.clone(), &written.namespace().unwrap_or_default());
    let watched = watch.until(cluster, api, &name, |seen| {
        let Some(seen) = seen else { return Ok(written.spec.lifted) };
        last = seen;
        let enforced = last.condition(ENFORCED).filter(|it| it.observed_generation >= written.metadata.generation);
        Ok(!written.spec.lifted && enforced.is_some_and(|it| it.status == "True"))
    });
    tokio::time::timeout(PATIENCE, watched).await.map_err(|_| {
        Failure::TimedOut(format!(
            "policy {name} is stored, but has no effect yet: check that the controllers run the domain policy"
        ))
    })??;
    Ok(last)
}
