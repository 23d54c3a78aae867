//! `konfidence freeze`, `unfreeze` and `lift`. Each returns when the controller has acted.

use clap::Args;
use konfidence_sdk::clock::{after, parse_duration};
use konfidence_sdk::policy::{GateKind, freeze_environment};
use konfidence_sdk::project::versions::internal::is_read_only;
use konfidence_sdk::project::versions::{State, VersionTable};
use konfidence_sdk::store::Key;
use konfidence_types::policy::{ENFORCED, PolicyTarget, StagePolicy};
use konfidence_types::{Conditions, GoDuration};
use kube::ResourceExt;

use super::{Subject, for_gatekeepers};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::complain;
use crate::git::naming::AppArgs;
use crate::kind::Kind;
use crate::name;
use crate::outcome::ResultArgs;
use crate::wait::Watch;

/// Timeout for the controller.
const PATIENCE: std::time::Duration = std::time::Duration::from_secs(30);
const PLACES: &[Kind] = &[Kind::Stages, Kind::Landscapes, Kind::Environments];

/// A stage or a landscape: block all promotions to it, for example during an incident
///
/// The freeze lasts until you run `konfidence unfreeze`, or until the time of --for has passed. It does not stop a
/// rollout that is already under way; use `konfidence abort` for that. If you use `konfidence pipeline`, you can also
/// freeze an Environment, the custom resource for a group of clusters that a pipeline deploys to.
#[derive(Args)]
pub(crate) struct Freeze {
    /// What to freeze: one app, together with --to, as in `cart --to prod`; all Stages of a landscape, as
    /// landscape/NAME; one Stage, as stage/NAME or stage/LANDSCAPE/NAME; or, if you use `konfidence pipeline`, an
    /// Environment (a group of clusters that a pipeline deploys to), as environment/NAME
    #[arg(value_parser = Subject::of(PLACES))]
    place: Subject,

    #[command(flatten)]
    app: AppArgs,

    /// The reason for the freeze. Everyone who can read the project can see it
    #[arg(short = 'm', long, visible_alias = "comment", value_name = "TEXT", value_parser = name::text)]
    reason: String,

    /// End the freeze automatically after this time, such as 2h or 7d [default: the freeze lasts until you run `konfidence
    /// unfreeze`]
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration)]
    duration: Option<GoDuration>,

    #[command(flatten)]
    result: ResultArgs,
}

impl Freeze {
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        self.app.locate(&mut self.place)?;
        if self.duration == Some(GoDuration::ZERO) {
            return Err(Failure::Usage("--for 0s would freeze nothing: give a longer time, or leave it out".into()));
        }
        let cluster = self.result.cluster.connect().await?;
        let by = cluster.caller().await?;
        let until = self.duration.map(|it| after(cluster.clock.now(), it.as_signed_duration()));
        let message = format!(
            "{} is frozen until {}",
            describe(&self.place),
            until.map_or("further notice".into(), |it| format!("{it:.0}"))
        );
        if let Some(target) = target(&cluster, &self.place).await? {
            let policy = cluster.policies().freeze(&cluster.namespace, &target, &by, &self.reason, until).await;
            let policy = policy.map_err(|refusal| for_gatekeepers("freeze a stage", refusal))?;
            for (name, stage) in cluster.policies().stages(&cluster.namespace).await? {
                if target.covers(&name.landscape, &name.name) && is_read_only(&stage) {
                    complain(format!("warning: another updater writes {name}, and a freeze does not stop that one"));
                }
            }
            for it in cluster.policies().overview(&cluster.namespace).await? {
                if target.covers(&it.stage.landscape, &it.stage.name)
                    && it.rollout.is_some_and(|it| it.traffic > 0 && !it.is_watched)
                {
                    complain(format!(
                        "warning: the rollout in {0} goes on; `konfidence abort stage/{0} -n {1}` ends it",
                        it.stage, cluster.namespace
                    ));
                }
            }
            return self.result.report(&settled(&cluster, &policy).await?, message);
        }
        let key = Key::new(&cluster.namespace, &self.place.name);
        self.result.report(&*freeze_environment(&cluster.store, &key, Some((&by, &self.reason, until))).await?, message)
    }
}

/// A stage or a landscape: let promotions into it again after `konfidence freeze`
#[derive(Args)]
pub(crate) struct Unfreeze {
    /// What to unfreeze, written as it was for `konfidence freeze`, such as landscape/prod, stage/NAME, or an app
    /// together with --to
    #[arg(value_parser = Subject::of(PLACES))]
    place: Subject,

    #[command(flatten)]
    app: AppArgs,

    #[command(flatten)]
    result: ResultArgs,
}

impl Unfreeze {
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        self.app.locate(&mut self.place)?;
        let (cluster, message) = (
            self.result.cluster.connect().await?,
            format!("the emergency stop of {} has ended", describe(&self.place)),
        );
        match target(&cluster, &self.place).await? {
            Some(target) => {
                // The versions are read first, because their releases may start at once.
                let waiting = cluster.in_project(async |project| project.versions().await).await.ok().flatten();
                let policy = cluster.policies().unfreeze(&cluster.namespace, &target, &cluster.caller().await?).await;
                let policy = policy.map_err(|refusal| for_gatekeepers("end a freeze", refusal))?;
                for it in cluster.policies().overview(&cluster.namespace).await? {
                    let others = it.gates.iter().filter(|gate| gate.kind == GateKind::Freeze && !gate.is_open);
                    for gate in others.filter(|_| target.covers(&it.stage.landscape, &it.stage.name)) {
                        complain(format!("warning: by policy {}, {} is still {}", gate.policy, it.stage, gate.message));
                    }
                }
                waiting.iter().flat_map(|table| behind_gates(table, &target)).for_each(complain);
                self.result.report(&settled(&cluster, &policy).await?, message)
            }
            None => self.result.report(
                &*freeze_environment(&cluster.store, &Key::new(&cluster.namespace, &self.place.name), None).await?,
                message,
            ),
        }
    }
}

/// Returns a line about each version that waits for no person, but for the gates of `target` or for its source.
fn behind_gates(table: &VersionTable, target: &PolicyTarget) -> Vec<String> {
    let mut lines = Vec::new();
    for row in &table.rows {
        let cells = table.stages.iter().zip(&row.cells).filter_map(|(stage, cell)| Some((stage, cell.as_ref()?)));
        for (stage, cell) in cells.filter(|(stage, cell)| target.covers(stage, &cell.stage_name)) {
            let waiting =
                cell.next.iter().filter(|next| matches!(next.state, State::WaitsForGates | State::WaitsForSource));
            lines.extend(waiting.map(|next| {
                format!("{} {} now goes to {stage}, unless another gate holds it", row.name, next.version)
            }));
        }
    }
    lines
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
        let key = Key::new(&cluster.namespace, &self.policy.name);
        let before = cluster.policies().overview(&cluster.namespace).await?;
        let policy = cluster.policies().lift(&key, &cluster.caller().await?).await;
        let policy = policy.map_err(|refusal| for_gatekeepers("lift a policy", refusal))?;
        for it in before.iter().filter(|it| it.policies.contains(&self.policy.name)) {
            if it.rollout.as_ref().is_some_and(|rollout| rollout.failure.is_none()) {
                complain(format!(
                    "warning: the rollout in {0} keeps its steps and checks; `konfidence abort stage/{0} -n {1}` ends it",
                    it.stage, cluster.namespace
                ));
            }
        }
        self.result.report(&settled(&cluster, &policy).await?, format!("policy {key} is lifted and deleted"))
    }
}

fn describe(place: &Subject) -> String {
    let landscape = place.landscape.as_ref().map(|landscape| format!("{landscape}/")).unwrap_or_default();
    format!("{} {landscape}{}", place.kind.entry().noun, place.name)
}

/// Returns `None` for an Environment.
async fn target(cluster: &Cluster, place: &Subject) -> Result<Option<PolicyTarget>, Failure> {
    Ok(match place.kind {
        Kind::Environments => None,
        Kind::Landscapes => Some(PolicyTarget::new(&place.name, Vec::new())),
        _ => Some(place.stage(cluster).await.map(|stage| PolicyTarget::new(stage.landscape, vec![stage.name]))?),
    })
}

/// Waits until `written` is enforced or, if it is lifted, gone. Returns its last state.
async fn settled(cluster: &Cluster, written: &StagePolicy) -> Result<StagePolicy, Failure> {
    let (mut watch, mut last, name) = (Watch::default(), written.clone(), written.name_any());
    let watched = watch.until(cluster, cluster.api(), &name, |seen| {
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
