//! The graph of a Product: its Environments in columns, and its stages in waves (K7 to K11).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_types::Condition;
use konfidence_types::pipeline::condition_type::{QUEUED, READY};
use konfidence_types::pipeline::{Conditions, Order, QueuedReason};
use kube::core::ResourceExt;
use serde::Serialize;

use super::{Pipelines, named, waiting_with};
use crate::gates::{Stage, approvals};

/// The pipeline of one Product.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Graph {
    /// Name of the Product.
    pub product: String,
    /// Its current revision.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<String>,
    /// From the first Environments to the last.
    pub columns: Vec<Column>,
    /// The edges between stages of different Environments; all edges if there is a `cycle`.
    pub edges: Vec<Edge>,
    /// A text that names a cycle of stages, or else one of Environments. Each column then has one group of stages, without a name or a title.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cycle: Option<String>,
}

/// The Environments that are equally far from the first.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Column {
    /// Their names, such as `dev · qa`.
    pub title: String,
    /// By name.
    pub environments: Vec<GraphEnvironment>,
}

/// The stages of a Product in one Environment.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct GraphEnvironment {
    /// Name of the Environment.
    pub name: String,
    /// By wave, then by name.
    pub stages: Vec<GraphStage>,
}

/// One stage in a graph.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
#[allow(clippy::struct_excessive_bools, reason = "they are independent, and part of the JSON")]
pub struct GraphStage {
    /// Name of the Order.
    pub order: String,
    /// Name of its Environment.
    pub environment: String,
    /// Its wave, from 1, if its Environment has several.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wave: Option<u32>,
    /// Its upstream stages in the same Environment.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub after_in_environment: Vec<String>,
    /// The deployed Preparation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preparation: Option<String>,
    /// The deployed revision.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<String>,
    /// When the deployment was first healthy. Absent while it has not been, or is degraded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub healthy_time: Option<Timestamp>,
    /// Whether the deployment has ended as degraded.
    pub is_degraded: bool,
    /// Whether its Order cannot render, or its Serving is degraded or cannot deploy.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_failed: bool,
    /// Whether the deployment has been healthy, and is neither healthy nor degraded now.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_paused: bool,
    /// Whether the deployed revision is the Product's current one.
    pub is_current: bool,
    /// The Preparation that is not deployed yet, and what holds it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<NextPreparation>,
    /// Why the Order does not render, its newest Preparation is not signed, or what it runs has failed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub troubles: Vec<String>,
}

/// What holds the next Preparation of a stage.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct NextPreparation {
    /// `Waits for approvals`, `Not promoted`, or `Queued · ` and what it waits for.
    pub line: &'static str,
    /// Name of the Preparation.
    pub preparation: String,
    /// The message of the condition behind the line.
    pub message: String,
}

/// The stage `to` runs after the stage `from`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Edge {
    /// Name of the upstream Order.
    pub from: String,
    /// Name of the Order that waits.
    pub to: String,
    /// The soak between them.
    pub soak_seconds: i32,
}

/// For each node, the nodes that it runs after.
type Before<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

impl Pipelines {
    /// Returns the graph of each Product, by name.
    pub fn graphs(&self) -> Vec<Graph> {
        self.products.iter().filter_map(|product| self.graph(&product.name_any())).collect()
    }

    /// Returns the graph of a Product, or `None` if it does not exist.
    pub fn graph(&self, product: &str) -> Option<Graph> {
        let revision = named(&self.products, product)?.status.as_ref().and_then(|status| status.revision.clone());
        let own = self.orders.iter().filter(|order| order.spec.product_ref.name == product);
        let orders: BTreeMap<&str, &Arc<Order>> =
            own.filter_map(|it| Some((it.metadata.name.as_deref()?, it))).collect();
        let environment_of = |order: &str| orders.get(order).map_or("", |it| &*it.spec.environment_ref.name);

        let (mut all, mut within, mut between, mut edges) = (Before::new(), Before::new(), Before::new(), Vec::new());
        for (name, order) in &orders {
            let environment = environment_of(name);
            let (all, within) = (all.entry(name).or_default(), within.entry(name).or_default());
            let between = between.entry(environment).or_default();
            for after in order.after().iter().filter(|after| orders.contains_key(&*after.order)) {
                all.insert(&after.order);
                match environment_of(&after.order) {
                    same if same == environment => within.insert(&after.order),
                    other => between.insert(other),
                };
                edges.push(Edge {
                    from: after.order.clone(),
                    to: (*name).to_owned(),
                    soak_seconds: after.soak_seconds,
                });
            }
        }
        let (columns, cycle) = depths(&between);
        let waves = depths(&within).0;
        let (stage_columns, stage_cycle) = depths(&all);
        let text = |what: &str, cycle: Vec<&str>| format!("{what}: {}", cycle.join(" → "));
        let harmless = "the Environments run after each other in a cycle, which does not affect deployment";
        let cycle = stage_cycle
            .map(|it| text("the stages run after each other in a cycle, so they render nothing", it))
            .or_else(|| cycle.map(|it| text(harmless, it)));

        let mut placed: BTreeMap<u32, BTreeMap<&str, Vec<GraphStage>>> = BTreeMap::new();
        for (name, order) in &orders {
            let mut stage = self.graph_stage(&self.stage(order), revision.as_deref());
            let environment = environment_of(name);
            let (column, group) =
                if cycle.is_some() { (stage_columns[name], "") } else { (columns[environment], environment) };
            if cycle.is_none() {
                let has_waves = waves.iter().any(|(other, wave)| *wave > 0 && environment_of(other) == environment);
                stage.wave = has_waves.then(|| waves[name] + 1);
                stage.after_in_environment = within[name].iter().map(|&it| it.to_owned()).collect();
            }
            placed.entry(column).or_default().entry(group).or_default().push(stage);
        }
        edges.retain(|edge| cycle.is_some() || environment_of(&edge.from) != environment_of(&edge.to));
        edges.sort();
        Some(Graph {
            product: product.to_owned(),
            revision,
            columns: placed.into_values().map(column).collect(),
            edges,
            cycle,
        })
    }

    fn graph_stage(&self, stage: &Stage, current: Option<&str>) -> GraphStage {
        let deployed = stage.serving().and_then(|serving| serving.deployed());
        GraphStage {
            order: stage.order.name_any(),
            environment: stage.order.spec.environment_ref.name.clone(),
            wave: None,
            after_in_environment: Vec::new(),
            preparation: deployed.map(|entry| entry.preparation_name.clone()),
            revision: deployed.map(|entry| entry.product_revision.clone()),
            healthy_time: deployed.filter(|it| it.is_open()).and_then(|entry| Some(entry.healthy_time.as_ref()?.0)),
            is_degraded: deployed.is_some_and(|entry| entry.ended(konfidence_types::pipeline::EndReason::Degraded)),
            is_current: deployed.is_some_and(|entry| Some(&*entry.product_revision) == current),
            next: self.line(stage),
            has_failed: [stage.order.condition(READY), stage.serving().and_then(|it| it.condition(READY))]
                .into_iter()
                .flatten()
                .any(|it| it.status == "False"),
            is_paused: deployed.is_some_and(|entry| entry.is_open() && entry.paused_since.is_some()),
            troubles: self.troubles(stage),
        }
    }

    fn troubles(&self, stage: &Stage) -> Vec<String> {
        let failure = |ready: Option<&Condition>| ready.filter(|it| it.status == "False").map(|it| it.message.clone());
        let rendering = failure(stage.order.condition(READY)).map(|why| format!("nothing is rendered: {why}"));
        let unsigned = self
            .unsigned(&stage.order)
            .map(|(it, ready)| format!("{} is not signed: {}", it.name_any(), ready.message));
        let running = stage.serving().and_then(|serving| failure(serving.condition(READY)));
        [rendering, unsigned, running].into_iter().flatten().collect()
    }

    fn line(&self, stage: &Stage) -> Option<NextPreparation> {
        const APPROVALS: &str = "Waits for approvals";
        let (preparation, is_candidate) = self.next(stage)?;
        let queued =
            waiting_with(stage, preparation).and_then(|serving| serving.condition(QUEUED)).filter(|_| is_candidate);
        let votes = approvals::stored_verdict(preparation);
        let (line, message) = match queued.map(|queued| (queued.reason.parse(), &queued.message)) {
            Some((Ok(QueuedReason::WaitingForApprovals), message)) => (APPROVALS, message.clone()),
            Some((Ok(QueuedReason::WaitingForUpstream), message)) => ("Queued · upstream", message.clone()),
            Some((Ok(QueuedReason::WaitingForChecks), message)) => ("Queued · checks", message.clone()),
            Some((Ok(QueuedReason::WaitingForEvidence), message)) => ("Queued · evidence", message.clone()),
            Some((Ok(QueuedReason::WaitingForBackend), message)) => ("Queued · backend", message.clone()),
            Some((Ok(QueuedReason::WaitingForPreparation), message)) => ("Queued · preparation", message.clone()),
            Some((Ok(QueuedReason::WaitingForWindow), message)) => ("Queued · window", message.clone()),
            Some((Ok(QueuedReason::Recording), message)) => ("Queued · recording", message.clone()),
            _ if is_candidate => ("Not promoted", "the Serving has not looked at it yet".to_owned()),
            _ if !votes.is_open() => (APPROVALS, approvals::evaluate(preparation).message),
            _ => ("Not promoted", "it is deployed once a user promotes it".to_owned()),
        };
        Some(NextPreparation { line, preparation: preparation.name_any(), message })
    }
}

fn column(groups: BTreeMap<&str, Vec<GraphStage>>) -> Column {
    let title = groups.keys().copied().collect::<Vec<_>>().join(" · ");
    let environments = groups.into_iter().map(|(name, mut stages)| {
        stages.sort_by_key(|stage| stage.wave);
        GraphEnvironment { name: name.to_owned(), stages }
    });
    Column { title, environments: environments.collect() }
}

/// Returns for each node the length of the longest path to it, and the first cycle in the order in which it runs. A
/// cycle is cut at its lowest name.
fn depths<'a>(before: &Before<'a>) -> (BTreeMap<&'a str, u32>, Option<Vec<&'a str>>) {
    let (mut depths, mut first_cycle) = (BTreeMap::<&str, u32>::new(), None);
    let mut left: Vec<&str> = before.keys().copied().collect();
    while let Some(&lowest) = left.first() {
        let unplaced = |node: &str| before[node].iter().copied().find(|other| !depths.contains_key(other));
        let mut ready: Vec<_> = left.iter().copied().filter(|node| unplaced(node).is_none()).collect();
        if ready.is_empty() {
            let (mut path, mut node) = (Vec::new(), lowest);
            while !path.contains(&node) {
                path.push(node);
                node = unplaced(node).unwrap_or(node);
            }
            let mut cycle: Vec<_> = path.into_iter().skip_while(|other| *other != node).collect();
            ready.extend(cycle.iter().min());
            cycle.push(node);
            cycle.reverse();
            first_cycle.get_or_insert(cycle);
        }
        for node in ready {
            let depth = before[node].iter().filter_map(|other| depths.get(other)).map(|depth| depth + 1).max();
            depths.insert(node, depth.unwrap_or(0));
        }
        left.retain(|node| !depths.contains_key(node));
    }
    (depths, first_cycle)
}
