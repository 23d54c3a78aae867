//! The division of a stage's objects into those that exist once and those that exist once for each vector (D50 to D53).
//!
//! | file | says |
//! |---|---|
//! | `fitness` | which Deployments can run side by side, and which of them should |
//! | `copy` | which objects go with them, and how their copies differ |
//! | `hooks` | which hooks of a chart have to run before them |
//! | `route` | which hosts and paths the stage's route has |
//!
//! All of it is a pure function of the rendered objects and `konfidence.yaml`.

pub(super) mod copy;
pub(super) mod fitness;
pub(super) mod hooks;
mod route;

use std::collections::BTreeMap;

use konfidence_sdk::naming::fnv;
use konfidence_sdk::registry::application::layout::{ID_LENGTH, Labels};
use serde_json::{Value, json};

use super::config::{Config, Route};
use super::objects::{Object, items, text};
use super::source::Rendered;

/// The longest name that is still a label with its suffix.
const MAX_NAME: usize = 63 - 1 - ID_LENGTH;

/// Fills in the layout of a stage. The copy has no id until the images are pinned.
pub(super) fn lay_out(side_by_side: &[String], route: Option<&Route>, stage: &mut Rendered) -> Result<(), String> {
    let (own, mut layout) = (own_objects(stage), stage.plan.layout.clone());
    for service in own.iter().filter(|it| it.is("", &["Service"])) {
        let workloads: std::collections::BTreeSet<_> = selected_by(service, &own).map(Object::title).collect();
        if !workloads.is_empty() {
            let entry = layout.services.entry(service.name().into()).or_default();
            (entry.selector, entry.workloads) = (labels(&service.json["spec"]["selector"]), workloads);
            entry.ports = tcp_ports(service).map(|(_, it)| it).collect();
        }
    }
    for autoscaler in own.iter().filter(|it| it.is("autoscaling", &["HorizontalPodAutoscaler"])) {
        let spec = &autoscaler.json["spec"];
        if spec["scaleTargetRef"]["kind"] == "Deployment" {
            let entry = layout.autoscalers.entry(text(&spec["scaleTargetRef"]["name"]).into()).or_default();
            (entry.min, entry.max) =
                (count(&spec["minReplicas"]).unwrap_or(1), count(&spec["maxReplicas"]).unwrap_or(1));
            entry.name = autoscaler.name().into();
        }
    }
    let is_early = |it: &&&Object| it.is_store() || it.is("", &["ConfigMap", "Secret", "ServiceAccount"]);
    layout.generated = own.iter().filter(|it| it.varies).filter(is_early).map(|it| it.title()).collect();

    let mut warnings = Vec::new();
    let chosen: Vec<_> = own
        .iter()
        .copied()
        .filter(|it| is_deployment(it) && side_by_side.iter().any(|name| name == it.name()))
        .collect();
    if !chosen.is_empty() {
        warnings.extend(fitness::check(&chosen, &own)?);
        layout.copy = Some(copy::describe(&chosen, stage, &layout, &mut warnings)?);
    }
    let hosts = route.map(|route| route::lay_out(route, &own, &mut layout, &mut warnings)).transpose()?;
    (stage.plan.layout, stage.hosts) = (layout, hosts.unwrap_or_default());
    stage.warnings.extend(warnings);
    Ok(())
}

/// Gives the copy a hash of all that the stage runs as its id.
pub(super) fn name_copy(stage: &mut Rendered) {
    let content = json!([stage.plan, stage.objects.iter().map(|it| &it.json).collect::<Vec<_>>()]);
    if let Some(copy) = &mut stage.plan.layout.copy {
        copy.id = fnv(&content.to_string(), ID_LENGTH);
    }
}

/// Refuses what only all stages together show. An overlay may rename a Deployment, so one stage need not have every name.
pub(super) fn check_together(config: &Config, stages: &[Rendered]) -> Result<(), String> {
    let copies = || stages.iter().filter_map(|stage| stage.plan.layout.copy.as_ref());
    if let Some(name) = config.side_by_side.iter().find(|name| copies().all(|it| !it.deployments.contains_key(*name))) {
        let all = || stages.iter().flat_map(own_objects);
        let known: std::collections::BTreeSet<_> = all().filter(|it| is_deployment(it)).map(Object::name).collect();
        return Err(match all().find(|it| it.is_workload() && it.name() == name) {
            Some(other) => format!(
                "{} cannot run side by side, because it is no Deployment: remove it from `sideBySide`",
                other.title()
            ),
            None => format!(
                "no stage has a Deployment {name}: correct `sideBySide`, which can name {}",
                Vec::from_iter(known).join(", ")
            ),
        });
    }
    let mut holders = BTreeMap::new();
    for (host, stage) in stages.iter().flat_map(|it| it.hosts.iter().map(|host| (host, &it.stage))) {
        if let Some(other) = holders.insert(host, stage) {
            return Err(format!(
                "the routes of the stages {other} and {stage} both have the host {host}: give one of them others in its \
                 `route.hosts`, or no route (`init --gateway {stage}=NAMESPACE/NAME` gives only {stage} one)"
            ));
        }
    }
    Ok(())
}

/// Returns the objects that are installed in the stage's namespace. A chart's hooks are not among them.
pub(super) fn own_objects(stage: &Rendered) -> Vec<&Object> {
    let is_own = |it: &&Object| {
        it.namespace().is_none_or(|it| it == stage.plan.namespace)
            && (stage.plan.chart.is_none() || it.hook().is_none())
    };
    stage.objects.iter().filter(is_own).collect()
}

fn is_deployment(object: &Object) -> bool {
    object.is("apps", &["Deployment"])
}

fn selected_by<'a>(service: &Object, all: &[&'a Object]) -> impl Iterator<Item = &'a Object> {
    let is_selecting = service.is("", &["Service"]) && service.json["spec"]["type"] != "ExternalName";
    all.iter().copied().filter(move |it| is_selecting && it.is_workload() && service.selects(it))
}

fn services_of<'a>(workload: &Object, all: &[&'a Object]) -> impl Iterator<Item = &'a Object> {
    all.iter().copied().filter(move |service| selected_by(service, &[workload]).next().is_some())
}

fn is_headless(service: &Object) -> bool {
    service.json["spec"]["clusterIP"] == "None"
}

/// Returns the name and the number of each TCP port of a Service.
fn tcp_ports(service: &Object) -> impl Iterator<Item = (&str, i32)> {
    let ports =
        items(&service.json["spec"]["ports"]).iter().filter(|port| matches!(text(&port["protocol"]), "" | "TCP"));
    ports.filter_map(|port| Some((text(&port["name"]), count(&port["port"])?)))
}

fn count(value: &Value) -> Option<i32> {
    value.as_i64()?.try_into().ok()
}

fn labels(value: &Value) -> Labels {
    value.as_object().into_iter().flatten().map(|(name, value)| (name.clone(), text(value).to_owned())).collect()
}
