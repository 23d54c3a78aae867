//! `konfidence diff`, and the warning of `rollback` (D14, D15).

use std::time::Duration;

use clap::Args;
use konfidence_sdk::application::Object;
use konfidence_sdk::policy::StageName;
use konfidence_sdk::project::Place;
use konfidence_sdk::store::{Key, ObjectStore};
use konfidence_sdk_application::impact::{Direction, Effect};
use konfidence_sdk_application::preflight::risks_of_rollback;
use konfidence_types::delivery::condition_type::IN_PLACE;
use konfidence_types::{Stage, VectorPromotion, condition};

use serde_json::json;

use super::change::{Change, Content, Running};
use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, say};
use crate::git::candidate::{self, CandidateArgs};
use crate::git::whole_stage::Selection;
use crate::vector::RegistryArgs;
use crate::{hints, name};

/// How long a rollback waits for the registry. It must not depend on one.
const ROLLBACK_PATIENCE: Duration = Duration::from_secs(5);

/// Show what a promotion would change: the versions in git, or a pushed application's manifests
///
/// For promotion through git, the command shows the versions that would change, the stages in which the new versions
/// have run, and any warnings about them. In a checkout, it also shows all configuration that the source stage has gained and
/// this one lacks, even if no version waits. With --to and no name, it shows all apps that wait for an approval in that stage,
/// and ends with the command that approves exactly those changes.
///
/// For a pushed application, it shows what the promotion could break or delete, and how the new manifests differ from
/// those that the stage runs now. The values of Secrets are never shown.
///
/// To compare the components of any two vectors, use `konfidence vector diff`.
#[derive(Args)]
pub(crate) struct Diff {
    /// The name of an app or of several, together with --to, as in `cart --to prod`; or the name of a promotion
    #[arg(id = "name", value_name = "NAME", value_parser = name::promotion, required_unless_present = "to")]
    names: Vec<String>,

    #[command(flatten)]
    candidate: CandidateArgs,

    /// With --to and no name: show only the apps of this team
    #[arg(long, value_name = "TEAM", requires = "to", conflicts_with = "name", value_parser = name::namespace)]
    team: Option<String>,

    /// For promotion through git: print the values of all changed configuration keys, which may include credentials.
    /// Without this option, only booleans, short numbers, quantities and durations are printed
    #[arg(long)]
    show_values: bool,

    /// Print the changes as JSON or YAML
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    registry: RegistryArgs,

    #[command(flatten)]
    cluster: ClusterArgs,
}

impl Diff {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let [given] = &*self.names else {
            let stage = self.candidate.stage_of_several()?;
            return Selection {
                cluster: &self.cluster.connect().await?,
                stage,
                apps: &self.names,
                team: self.team.as_deref(),
            }
            .diff(self.output, self.show_values)
            .await;
        };
        let cluster = self.cluster.connect().await?;
        if let Some(place) = self.candidate.at_rest(&cluster, given).await? {
            return self.at_rest(&cluster, place).await;
        }
        let reader = self.registry.reader()?;
        let named = self.candidate.find_any(&cluster, given).await?;
        let key = Key::<VectorPromotion>::new(&cluster.namespace, named.as_ref().map_or(given, |it| &it.promotion));
        let Some(promotion) = cluster.store.get(&key).await.map_err(|error| cluster.read_failure(error))? else {
            let missing = Failure::NotFound(format!(
                "promotion {key} does not exist: check its name, and name the project with -n"
            ));
            return Err(hints::config_for_promotion(&cluster, given, missing).await);
        };
        let name = StageName::target_of(&promotion);
        let stage = cluster.stage(&name).await?;
        let to = &promotion.spec.vector;
        if let Some(target) = crate::git::target_of(
            &cluster,
            stage.metadata.namespace.as_deref().unwrap_or_default(),
            stage.metadata.name.as_deref().unwrap_or_default(),
        )
        .await
        {
            let lines = crate::git::diff(&reader, &target, to).await?;
            let waiting = cluster.in_project(async |project| project.candidates(Place::from(&name)).await).await?;
            let review = waiting.into_iter().find(|review| review.promotion == key.name()).or(named);
            // The review already says that earlier changes were not examined.
            let lacking = candidate::lacking(&cluster, Place::from(&name)).await.unwrap_or_default();
            if let Some(format) = self.output {
                return format.print(&json!({"to": to, "lines": lines, "review": review, "lacking": lacking}));
            }
            if let Some(review) = &review {
                let mut shown = candidate::lines(review, self.show_values);
                if let Some(lacking) = &lacking {
                    shown.extend(candidate::lines_of_lacking(lacking, Some(review), &review.stage, self.show_values));
                }
                crate::format::data(shown.join("\n") + "\n")?;
            }
            if let Ok(gates) = cluster.project().gates(Place::from(&name)).await {
                let mut closed = gates.of_promotion(key.name()).iter().filter(|gate| !gate.passes());
                closed.try_for_each(|gate| say(format!("it waits: {}", gate.fact().text)))?;
            }
            return if lines.is_empty() {
                say("git has these versions already")
            } else {
                lines.iter().try_for_each(say)
            };
        }
        let (running, wanted) =
            tokio::try_join!(Running::read(&reader, &stage), Content::read(&reader, to, &name.name))?;
        let change = Change::new(&name.to_string(), running, to, wanted);
        let origins = super::origins::read(&cluster).await;
        let Some(format) = self.output else {
            return origins.lines_for(&stage, to).into_iter().try_for_each(say).and_then(|()| change.print());
        };
        let mut data = change.as_data();
        data["origin"] = json!(origins.provenance(to, &change.running.vector));
        data["images"] = json!(origins.changes_in(&stage, to));
        data["to"] = to.as_str().into();
        data["lines"] = change.difference().into();
        format.print(&data)
    }

    /// Shows what a stage lacks although no version waits for it (V173).
    async fn at_rest(&self, cluster: &Cluster, place: Place<'_>) -> Result<(), Failure> {
        let Place { landscape: stage, name: app } = place;
        let lacking = candidate::lacking(cluster, place).await;
        let unread = lacking.as_ref().err().map(|why| {
            format!(
                "not examined: the configuration that {stage} lacks, because {why}; run this command in a checkout of \
                 the project's repository, after `git fetch`"
            )
        });
        let lacking = lacking.unwrap_or_default();
        if let Some(format) = self.output {
            unread.into_iter().for_each(complain);
            return format.print(&json!({"to": null, "lines": [], "review": null, "lacking": lacking}));
        }
        say(format!("no version of {app} is waiting to be promoted to {stage}"))?;
        unread.into_iter().try_for_each(say)?;
        lacking.iter().try_for_each(|lacking| {
            crate::format::data(candidate::lines_of_lacking(lacking, None, stage, self.show_values).join("\n"))
        })
    }
}

/// Returns a line about the push of `vector`, and one about each image that it changes in the Stage `name`.
pub(crate) async fn lines_of_origin(cluster: &Cluster, name: &StageName, vector: &str) -> Vec<String> {
    match cluster.stage(name).await {
        Ok(stage) if has_application(&stage) => super::origins::read(cluster).await.lines_for(&stage, vector),
        _ => Vec::new(),
    }
}

/// Warns of what a rollback of the Stage to the vector `to` does to its stores and its users.
pub(crate) async fn warn_of_stores(cluster: &Cluster, name: &StageName, to: &str) {
    let Some(stage) = cluster.stage(name).await.ok().filter(|it| has_application(it)) else { return };
    if crate::git::target_of(
        cluster,
        stage.metadata.namespace.as_deref().unwrap_or_default(),
        stage.metadata.name.as_deref().unwrap_or_default(),
    )
    .await
    .is_some()
    {
        return;
    }
    let reading = async {
        let reader = RegistryArgs::default().reader()?;
        tokio::try_join!(Running::read(&reader, &stage), Content::read(&reader, to, &name.name))
    };
    let read = tokio::time::timeout(ROLLBACK_PATIENCE, reading).await;
    let (running, earlier) = match read.unwrap_or_else(|_| Err(Failure::other("the registry does not answer"))) {
        Ok(both) => both,
        Err(why) => {
            return complain(format!(
                "warning: it is not known whether the image of a stateful workload changes: {why}"
            ));
        }
    };
    let change = Change::in_direction(&name.name, running, to, earlier, Direction::Back);
    for warning in change.impact.lines().into_iter().chain(risks_of_older_images(&change)) {
        complain(format!("warning: {warning}"));
    }
}

/// Names the stores that go back to an image which may not read their data. A database keeps its image, as the impact says.
fn risks_of_older_images(change: &Change) -> Vec<String> {
    let stays = |object: &Object| {
        let mut findings = change.impact.findings.iter();
        findings.any(|finding| finding.effect == Effect::CannotBeUndone && finding.object == object.title())
    };
    let returning = |content: &Content| {
        let objects = content.objects.iter().map(|json| Object::new(json.clone(), ""));
        objects.filter(|object| !stays(object)).collect::<Vec<_>>()
    };
    risks_of_rollback(&returning(&change.running.content), &returning(&change.wanted))
}

pub(crate) fn has_application(stage: &Stage) -> bool {
    stage.status.as_ref().is_some_and(|status| condition(&status.conditions, IN_PLACE).is_some())
}
