//! `konfidence pipeline graph`: the stages of a Product, in the columns and waves of K7 to K11.

use std::fmt::Write;

use clap::Args;
use konfidence_sdk::text::OneLine;
use konfidence_sdk_pipeline::{Column, Graph, GraphStage};
use serde_json::json;

use super::{Common, short};
use crate::failure::Failure;
use crate::format::complain;
use crate::name;

/// Width of the drawing without `$COLUMNS`. Further columns continue below.
const WIDTH: usize = 120;
const ARROW: &str = " ─▶ ";

/// Draw the stages of a Product, with what each runs and what it waits for
#[derive(Args)]
pub(super) struct GraphArgs {
    /// Name of the Product [default: all of the namespace]
    #[arg(value_parser = name::product)]
    product: Option<String>,

    #[command(flatten)]
    common: Common,
}

impl GraphArgs {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let cluster = self.common.cluster.connect().await?;
        let (pipelines, namespace) = (cluster.pipelines().await?, &cluster.namespace);
        let width = std::env::var("COLUMNS").ok().and_then(|width| width.parse().ok()).unwrap_or(WIDTH);
        if let Some(product) = &self.product {
            let missing =
                || Failure::NotFound(format!("Product {namespace}/{product} does not exist: check name and namespace"));
            let graph = pipelines.graph(product).ok_or_else(missing)?;
            return self.common.print(&graph, &draw(&graph, width));
        }
        let graphs = pipelines.graphs();
        if graphs.is_empty() && self.common.output.is_none() {
            complain(format!("namespace {namespace} has no Products"));
            return Ok(());
        }
        let drawn: Vec<_> = graphs.iter().map(|graph| draw(graph, width)).collect();
        self.common.print(&json!({"items": graphs}), &drawn.join("\n\n"))
    }
}

fn stages(graph: &Graph) -> impl Iterator<Item = &GraphStage> {
    graph.columns.iter().flat_map(|column| &column.environments).flat_map(|environment| &environment.stages)
}

fn draw(graph: &Graph, width: usize) -> String {
    let revision = graph.revision.as_deref().map_or("no revision yet".into(), |it| format!("revision {}", short(it)));
    let mut text = OneLine(format!("Product {}, {revision}", graph.product)).to_string();
    if stages(graph).next().is_none() {
        return text + "\nIt has no Orders.";
    }
    if let Some(cycle) = &graph.cycle {
        _ = write!(text, "\n{}", OneLine(cycle));
    }
    let mut bands: Vec<Vec<Vec<String>>> = Vec::new();
    for lines in graph.columns.iter().map(|column| lines_of(graph, column)) {
        let needed =
            |band: &[Vec<String>]| band.iter().chain([&lines]).map(|it| width_of(it) + ARROW.chars().count()).sum();
        match bands.last_mut() {
            Some(band) if width >= needed(band) => band.push(lines),
            _ => bands.push(vec![lines]),
        }
    }
    for (number, band) in bands.iter().enumerate() {
        text.push('\n');
        // With a cycle, the columns have no titles.
        for row in usize::from(graph.cycle.is_some())..band.iter().map(Vec::len).max().unwrap_or(0) {
            let mut line = String::new();
            for (place, lines) in band.iter().enumerate() {
                let has_next = place + 1 < band.len() || number + 1 < bands.len();
                let (cell, gap) =
                    (lines.get(row).map_or("", String::as_str), if row == 1 && has_next { ARROW } else { "    " });
                _ = write!(line, "{cell:0$}{gap}", width_of(lines));
            }
            _ = write!(text, "\n{}", line.trim_end());
        }
    }
    text.push_str("\n\n● runs the current revision   ○ does not");
    for stage in stages(graph) {
        for trouble in &stage.troubles {
            _ = write!(text, "\n{}: {}", OneLine(&stage.order), OneLine(trouble));
        }
        if let Some(next) = stage.next.as_ref().filter(|next| !next.message.is_empty()) {
            _ = write!(text, "\n{}: {}", OneLine(&stage.order), OneLine(&next.message));
        }
    }
    text
}

fn width_of(lines: &[String]) -> usize {
    lines.iter().map(|line| line.chars().count()).max().unwrap_or(0)
}

/// Returns the title of a column, its rule, and its stages.
fn lines_of(graph: &Graph, column: &Column) -> Vec<String> {
    let mut lines = vec![column.title.clone()];
    for environment in &column.environments {
        for (number, stage) in environment.stages.iter().enumerate() {
            lines.push(String::new());
            if number == 0 && column.environments.len() > 1 {
                lines.push(format!("{}:", environment.name));
            }
            let wave = stage.wave.map(|wave| format!("  (wave {wave})")).unwrap_or_default();
            lines.push(format!("{} {}{wave}", if stage.is_current { '●' } else { '○' }, stage.order));
            lines.extend(facts_of(graph, stage).into_iter().map(|fact| format!("  {fact}")));
        }
    }
    let mut lines: Vec<_> = lines.iter().map(|line| OneLine(line).to_string()).collect();
    let rule = "─".repeat(width_of(&lines));
    lines.splice(1..lines.len().min(2), [rule]);
    lines
}

fn facts_of(graph: &Graph, stage: &GraphStage) -> Vec<String> {
    let edges = graph.edges.iter().filter(|edge| edge.to == stage.order).map(|edge| match edge.soak_seconds {
        0 => format!("after {}", edge.from),
        soak => format!("after {} + {soak}s", edge.from),
    });
    let mut facts: Vec<_> =
        edges.chain(stage.after_in_environment.iter().map(|order| format!("after {order}"))).collect();
    // `till-eu-r7-1a2b3c4d` is `r7` of its Order.
    let number = |preparation: &str| preparation.rsplit('-').nth(1).unwrap_or(preparation).to_owned();
    match (&stage.preparation, &stage.revision) {
        (Some(preparation), Some(revision)) => {
            facts.push(format!("{}, revision {}", number(preparation), short(revision)));
            let unhealthy = if stage.is_degraded { "degraded" } else { "not healthy" };
            facts.push(stage.healthy_time.map_or(unhealthy.into(), |time| format!("healthy {time}")));
        }
        _ => facts.push("nothing deployed".into()),
    }
    facts.extend(stage.next.as_ref().map(|next| format!("{}: {}", number(&next.preparation), next.line)));
    facts
}

#[cfg(test)]
mod tests {
    use konfidence_sdk_pipeline::Pipelines;
    use serde::de::DeserializeOwned;
    use serde_json::Value;

    use super::*;

    fn object<K: DeserializeOwned>(name: &str, spec: &Value) -> std::sync::Arc<K> {
        serde_json::from_value::<K>(json!({"metadata": {"name": name}, "spec": spec})).unwrap().into()
    }

    #[test]
    fn a_cycle_has_no_titles_and_a_failure_has_a_footnote() {
        let mut pipelines = Pipelines::default();
        pipelines.products.push(object("till", &json!({"source": {"url": "oci://a/till", "version": "1"}})));
        for (name, after) in [("hen", "egg"), ("egg", "hen")] {
            let promotion = json!({"after": [{"order": after}]});
            let spec =
                json!({"productRef": {"name": "till"}, "environmentRef": {"name": name}, "promotion": promotion});
            pipelines.orders.push(object(name, &spec));
        }
        let mut graph = pipelines.graph("till").unwrap();
        let egg = &mut graph.columns[0].environments[0].stages[0];
        (egg.preparation, egg.revision) = (Some("egg-r2-1a2b3c4d".into()), Some("sha256:0f".into()));
        (egg.is_degraded, egg.troubles) = (true, vec!["it is\nrotten".into()]);
        let drawn = "\
Product till, no revision yet
the stages run after each other in a cycle, so they render nothing: egg → hen → egg

───────────────── ─▶ ──────────────────
○ egg                ○ hen
  after hen            after egg
  r2, revision 0f      nothing deployed
  degraded

● runs the current revision   ○ does not
egg: it is\\nrotten";
        assert_eq!(draw(&graph, WIDTH), drawn);
    }
}
