//! `konfidence diff`, and the warning of `rollback` (D14, D15).

use std::time::Duration;

use clap::Args;
use konfidence_api::{difference, remarks};
use konfidence_sdk::application::format::{self, StagePlan, texts};
use konfidence_sdk::application::preflight::risks_of_rollback;
use konfidence_sdk::application::{Object, RenderedStage};
use konfidence_sdk::policy::{StageName, has_gone_back};
use konfidence_sdk::registry::{Reference, vector};
use konfidence_sdk::store::{Key, ObjectStore};
use konfidence_types::delivery::condition_type::{IN_PLACE, SIDE_BY_SIDE};
use konfidence_types::{Stage, VectorPromotion, condition};
use serde_json::{Value, json};

use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, say};
use crate::vector::{Reader, RegistryArgs};
use crate::{hints, name};

/// How long a rollback waits for the registry. It must not depend on one.
const ROLLBACK_PATIENCE: Duration = Duration::from_secs(5);

/// Show how the manifests of a promotion differ from those that its stage runs, without the values of Secrets
///
/// It is for vectors of `konfidence push`. `konfidence vector diff` compares the components of any two vectors.
#[derive(Args)]
pub(crate) struct Diff {
    /// The promotion
    #[arg(value_parser = name::promotion)]
    name: String,

    /// Print the difference as data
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
        let cluster = self.cluster.connect().await?;
        let reader = self.registry.reader()?;
        let key = Key::<VectorPromotion>::new(&cluster.namespace, &self.name);
        let Some(promotion) = cluster.store.get(&key).await.map_err(|error| cluster.read_failure(error))? else {
            let missing = Failure::NotFound(format!(
                "promotion {key} does not exist: check its name, and name the project with -n"
            ));
            return Err(hints::config_for_promotion(&cluster, &self.name, missing).await);
        };
        let name = StageName::target_of(&promotion);
        let stage = cluster.policies().stage(&name).await?;
        let (from, to) = (active(&stage), &promotion.spec.vector);
        let ((active_plan, active_objects), (plan, objects)) =
            tokio::try_join!(objects(&reader, from, &name.name), objects(&reader, to, &name.name))?;
        let mut lines = remarks(active_plan.as_ref(), plan.as_ref());
        lines.extend(difference(&texts(&active_objects), &texts(&objects), usize::MAX));
        match self.output {
            Some(format) => format.print(&json!({"stage": name.to_string(), "from": from, "to": to, "lines": lines})),
            None if lines.is_empty() => say(format!("no object of {name} differs")),
            None => lines.iter().try_for_each(say),
        }
    }
}

fn active(stage: &Stage) -> &str {
    stage.status.as_ref().and_then(|status| status.active.as_ref()).map_or("", |active| &active.vector)
}

/// Returns the plan and the objects that `vector` has for a stage; none for an empty one.
async fn objects(reader: &Reader, vector: &str, stage: &str) -> Result<(Option<StagePlan>, Vec<Value>), Failure> {
    if vector.is_empty() {
        return Ok((None, Vec::new()));
    }
    let not_pushed =
        || Failure::Other(format!("{vector} has no application of `konfidence push`: use `konfidence vector diff`"));
    let reference: Reference = vector.parse().map_err(|_| not_pushed())?;
    reader.admit(&reference)?;
    let content = vector::read(&reader.registry, reader, &reference).await?.vector.content;
    let application = format::find(&content, &reference).ok_or_else(not_pushed)?;
    reader.admit(&application)?;
    Ok(format::read_objects(&reader.registry, reader, &application, stage).await?)
}

/// Warns of what a push means for a stage, given the vector that it runs. What cannot be read gives no warning.
pub(super) async fn warn_of_change(cluster: &Cluster, reader: &Reader, stage: &RenderedStage) {
    let key = Key::<Stage>::new(stage.namespace(), stage.name());
    let Ok(Some(stored)) = cluster.store.get(&key).await else { return };
    let is_side_by_side = stored.status.as_ref().is_some_and(|it| condition(&it.conditions, SIDE_BY_SIDE).is_some());
    if is_side_by_side || stage.plan().layout.copy.is_some() {
        let (plan, _) = objects(reader, active(&stored), stage.name()).await.unwrap_or_default();
        for remark in stage.plan().remarks(plan.as_ref()) {
            complain(format!("warning: in stage {}, {remark}", stage.name()));
        }
    }
}

/// Warns if a rollback of the Stage would give a workload with a claim another image, which may not read its data.
pub(crate) async fn warn_of_stores(cluster: &Cluster, name: &StageName) {
    let Some(stage) = cluster.policies().stage(name).await.ok().filter(|it| has_application(it)) else { return };
    let mut earlier = stage.status.iter().flat_map(|status| &status.vector_history);
    let is_candidate = |it: &&String| **it != stage.spec.vector && !has_gone_back(&stage, it);
    let Some(to) = earlier.find(is_candidate).filter(|to| *to != active(&stage)) else { return };
    let reading = async {
        let reader = RegistryArgs::default().reader()?;
        tokio::try_join!(objects(&reader, active(&stage), &name.name), objects(&reader, to, &name.name))
    };
    let read = tokio::time::timeout(ROLLBACK_PATIENCE, reading).await;
    let ((_, now), (_, then)) = match read.unwrap_or_else(|_| Err(Failure::other("the registry does not answer"))) {
        Ok(both) => both,
        Err(why) => return complain(format!("warning: it is not known whether the image of a store changes: {why}")),
    };
    let parse = |all: Vec<Value>| all.into_iter().map(|json| Object::new(json, "")).collect::<Vec<_>>();
    for risk in risks_of_rollback(&parse(now), &parse(then)) {
        complain(format!("warning: {risk}"));
    }
}

pub(crate) fn has_application(stage: &Stage) -> bool {
    stage.status.as_ref().is_some_and(|status| condition(&status.conditions, IN_PLACE).is_some())
}
