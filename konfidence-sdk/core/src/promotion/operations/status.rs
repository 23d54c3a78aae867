//! Computation of a project's [`Overview`]. It has no rules: what waits is taken from the explanation of each config.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::try_join_all;
use konfidence_types::delivery::condition_type::{
    ACTIVE_VECTOR_DOWN, CHANGED_BY_HAND, IMPACT, REMARKS, RETURN_INCOMPLETE, RETURNED,
};
use konfidence_types::git::UNREADY;
use konfidence_types::{SourceRef, Stage, StageReason, VectorPromotionConfig, condition, condition_type};
use kube::core::ResourceExt;
use serde_json::Value;

use super::overview::{
    Chain, FlowOverview, Overview, PromotionOverview, ServingOverview, StageOverview, TemplateOverview, WaitOverview,
};
use super::project::Project;
use super::version::latest_vector;
use crate::kernel::{Fact, FactState, Reconciler};
use crate::marks::has_application;
use crate::promotion::{Promotions, requires_approval};
use crate::store::{Key, StoreError};

/// Maximum number of configs that are explained at once. Each takes several reads.
const CONCURRENT: usize = 8;

/// The flows into each Stage.
type Flows = BTreeMap<SourceRef, Vec<FlowOverview>>;

impl Reconciler<Promotions> {
    /// Returns an overview of `project`: which vector is in each Stage, and what each promotion is waiting for. Writes
    /// nothing.
    ///
    /// The overview is built from many separate reads, so it may be inconsistent while promotions are running.
    ///
    /// # Errors
    /// Returns a [`StoreError`] if a read fails. A Landscape whose Stages the caller is not allowed to read is not an
    /// error: it is reported in [`Overview::problems`].
    pub async fn overview(&self, project: &str) -> Result<Overview, StoreError> {
        let read = self.read_project(project).await?;
        let mut flows = Flows::new();
        for configs in read.configs.chunks(CONCURRENT) {
            let explained: Vec<_> = configs.iter().map(|config| self.flow(config)).collect();
            for (config, flow) in configs.iter().zip(try_join_all(explained).await?) {
                let target = &config.spec.target;
                flows.entry(SourceRef::stage(&target.landscape, &target.name)).or_default().push(flow);
            }
        }
        Ok(Overview { project: project.to_owned(), chains: chains(&read, flows), problems: read.problems })
    }

    async fn flow(&self, config: &VectorPromotionConfig) -> Result<FlowOverview, StoreError> {
        let explanation = match self.explain(&Key::of(config)).await {
            Err(denied @ StoreError::Forbidden { .. }) => {
                let unknown = Fact::new("refused", FactState::Note, format!("what waits is unknown: {denied}"));
                Fact::new("config", FactState::Note, "").with([unknown.reason("Forbidden")])
            }
            explained => explained?,
        };
        // These two are the ordinary states of a flow: the promotion or the source shows them.
        let is_held_up = |drift: &&Fact| {
            matches!(drift.state, FactState::Blocked | FactState::Waiting)
                && !matches!(drift.reason, "Pinned" | "SourceEmpty")
        };
        let waits = explanation.about("drift").filter(is_held_up).chain(explanation.about("refused"));
        let promotions = explanation.about("promotion").map(|promotion| PromotionOverview {
            name: promotion.object.as_ref().map(|object| object.name.clone()).unwrap_or_default(),
            vector: promotion.details.get("vector").and_then(Value::as_str).unwrap_or_default().to_owned(),
            state: promotion.reason,
            waits: promotion.about("wait").map(wait).collect(),
        });
        Ok(FlowOverview {
            config: config.name_any(),
            source: config.spec.source.clone(),
            requires_approval: requires_approval(config),
            waits: waits.map(wait).collect(),
            promotions: promotions.collect(),
            live: explanation.details.get("live").and_then(Value::as_u64).unwrap_or_default(),
        })
    }
}

fn wait(fact: &Fact) -> WaitOverview {
    let text = if fact.topic == "drift" { fact.statement() } else { &fact.text }.to_owned();
    let reason = if fact.reason.is_empty() { "Refused" } else { fact.reason };
    WaitOverview { reason, state: fact.state, text, remedy: fact.remedies.first().cloned() }
}

/// Orders the templates and Stages that exist or that a config names into chains.
fn chains(project: &Project, mut flows: Flows) -> Vec<Chain> {
    let mut followers: BTreeMap<SourceRef, Vec<SourceRef>> = BTreeMap::new();
    for (target, flow) in flows.iter().flat_map(|(target, flows)| flows.iter().map(move |flow| (target, flow))) {
        followers.entry(flow.source.clone()).or_default().push(target.clone());
    }
    let templates = project.templates.iter().map(|template| SourceRef::template(template.name_any()));
    let stages = project.stages.keys().map(|(landscape, name)| SourceRef::stage(landscape, name));
    let mut unlisted: BTreeSet<_> =
        templates.chain(stages).chain(followers.keys().chain(flows.keys()).cloned()).collect();

    // Templates sort first. A Stage that has a source begins a chain only if it is reached from nothing but a ring.
    let mut beginnings: Vec<_> = unlisted.iter().cloned().collect();
    beginnings
        .sort_by_key(|place| (flows.contains_key(place), !followers.contains_key(place) && place.landscape.is_some()));
    let mut chains = Vec::new();
    for beginning in beginnings {
        let (mut chain, mut next) = (Chain { template: None, stages: Vec::new() }, vec![beginning]);
        while let Some(place) = next.pop() {
            if !unlisted.remove(&place) {
                continue;
            }
            next.extend(followers.remove(&place).into_iter().flatten().rev());
            let flows = flows.remove(&place).unwrap_or_default();
            match place.landscape {
                Some(landscape) => chain.stages.push(stage(project, landscape, place.name, flows)),
                None => chain.template = Some(template(project, place.name)),
            }
        }
        if chain.template.is_some() || !chain.stages.is_empty() {
            chains.push(chain);
        }
    }
    chains
}

fn template(project: &Project, name: String) -> TemplateOverview {
    let found = project.templates.iter().find(|template| template.name_any() == name);
    let ready = found.and_then(|it| condition(&it.status.as_ref()?.conditions, condition_type::READY));
    let unmet = ready.filter(|ready| ready.status != "True");
    let problem = unmet.map(|it| format!("Ready is {} ({}): {}", it.status, it.reason, it.message));
    let vector = found.and_then(|it| latest_vector(it)).map(str::to_owned);
    TemplateOverview { name, found: found.is_some(), vector, problem }
}

fn stage(project: &Project, landscape: String, name: String, flows: Vec<FlowOverview>) -> StageOverview {
    let found = project.stages.get(&(landscape.clone(), name.clone()));
    let vector = found.map(|stage| stage.spec.vector.clone()).filter(|vector| !vector.is_empty());
    StageOverview { landscape, name, found: found.is_some(), vector, serving: found.and_then(|it| serving(it)), flows }
}

fn serving(stage: &Stage) -> Option<ServingOverview> {
    let status = stage.status.as_ref()?;
    // Delivery has found the record damaged (R79), and the route serves what it served before.
    let ready = condition(&status.conditions, condition_type::READY);
    let is_trusted = ready.is_none_or(|ready| ready.reason != StageReason::RecordUnreadable.as_str());
    let vector = status.active().filter(|_| is_trusted).map(|active| active.vector.clone());
    let types = [
        condition_type::READY,
        condition_type::SERVING,
        condition_type::STALLED,
        konfidence_types::delivery::condition_type::GATEWAY_PENDING,
        konfidence_types::delivery::condition_type::SIDE_BY_SIDE,
        konfidence_types::cluster::CONNECTED,
        konfidence_types::cluster::POD_FAILING,
    ];
    let of_application = [RETURNED, ACTIVE_VECTOR_DOWN, IMPACT, RETURN_INCOMPLETE, CHANGED_BY_HAND, REMARKS, UNREADY];
    let types = types.into_iter().chain(of_application.into_iter().filter(|_| has_application(stage)));
    let conditions: Vec<_> = types.filter_map(|type_| condition(&status.conditions, type_)).cloned().collect();
    let cluster = konfidence_types::cluster::CLUSTER.read(&stage.metadata).and_then(Result::ok);
    let answering = stage.answering().into_iter().filter(|_| is_trusted).map(str::to_owned).collect();
    let has_application = crate::marks::has_application(stage);
    let is_reported = vector.is_some() || !conditions.is_empty();
    is_reported.then_some(ServingOverview { vector, answering, conditions, cluster, has_application })
}
