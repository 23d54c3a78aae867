//! The objects that watch or restart a Deployment by its name, which its copies do not have (D131).

use konfidence_sdk_core::first_of;
use kube::core::SelectorExt;
use serde_json::{Value, json};

use crate::format::layout::{CopyLayout, ID_LENGTH};
use crate::object::json::{items, labels, selector, visit_texts};
use crate::object::{Edit, Kind, Object};
use crate::stage::RenderedStage;

/// Maximum number of objects that a warning names.
const MAX_NAMED: usize = 8;
/// The label of a copy, as Prometheus' discovery names it for a pod.
const COPY_OF_POD: &str = "__meta_kubernetes_pod_label_konfidence_cloud_copy";

/// Has each `ServiceMonitor` scrape a pod of a copy once, and warns of what else names a copied Deployment.
pub(super) fn follow_copy(stage: &mut RenderedStage) {
    let Some(copy) = stage.copy().cloned() else { return };
    let is_copied = |object: &&Object| object.is(Kind::Service) && copy.services.contains(object.name());
    let services: Vec<_> = stage.objects.iter().filter(is_copied).cloned().collect();
    let mut warnings = Vec::from_iter(naming(stage, &copy));
    for service in services.iter().filter(|service| service.annotation("prometheus.io/scrape") == Some("true")) {
        warnings.push(format!(
            "{} and its copy both have the annotation prometheus.io/scrape, so each pod is scraped twice: move it to the pods",
            service.title()
        ));
    }
    stage.warnings.extend(warnings);
    for index in 0..stage.objects.len() {
        if stage.objects[index].kind_name() == "ServiceMonitor" {
            stage.amend(index, scrape_once(&stage.objects[index], &services));
        }
    }
}

/// A pod is scraped through its copy's Service, so that a candidate has metrics too. Its label `job` stays the application's.
fn scrape_once(monitor: &Object, services: &[Object]) -> Vec<Edit> {
    let spec = &monitor.json()["spec"];
    let Some(selector) = selector(&spec["selector"]) else { return Vec::new() };
    let selected = services.iter().filter(|service| selector.matches(&labels(&service.json()["metadata"]["labels"])));
    let names = selected.map(Object::name).collect::<Vec<_>>().join("|");
    let id = format!("[a-z0-9]{{{ID_LENGTH}}}");
    let own = [
        json!({"action": "drop", "sourceLabels": ["__meta_kubernetes_service_name", COPY_OF_POD], "regex": format!("({names});{id}")}),
        json!({"action": "replace", "sourceLabels": ["job"], "regex": format!("({names})-{id}"), "targetLabel": "job"}),
    ];
    let amend = |(index, endpoint): (usize, &Value)| {
        let rules = own.iter().chain(items(&endpoint["relabelings"])).cloned().collect();
        Edit::Set(format!("/spec/endpoints/{index}/relabelings"), rules)
    };
    items(&spec["endpoints"]).iter().enumerate().filter(|_| !names.is_empty()).map(amend).collect()
}

fn naming(stage: &RenderedStage, copy: &CopyLayout) -> Option<String> {
    let mut found = Vec::new();
    for object in stage.objects.iter().filter(|object| !object.is(Kind::Autoscaler)) {
        let mut named = None;
        let mut look = |text: &str| named = named.take().or_else(|| name_in(text, copy));
        visit_texts(&object.json()["data"], "", &mut |_, text| look(text));
        // The words of a command are separate texts.
        let mut line = String::new();
        visit_texts(&object.json()["spec"], "", &mut |_, text| line.extend([text, " "]));
        look(&line);
        for rule in
            items(&object.json()["rules"]).iter().filter(|rule| rule["resources"].to_string().contains("deployments"))
        {
            for name in items(&rule["resourceNames"]) {
                look(&format!("deployment {name}"));
            }
        }
        let spec = &object.json()["spec"];
        let targets = items(&spec["targetRefs"]).iter().chain(spec.get("targetRef"));
        let attached =
            targets.filter(|target| target["kind"] == "Service").filter_map(|target| target["name"].as_str());
        let attached = attached.filter(|name| copy.services.contains(*name)).map(|name| format!("Service {name}"));
        found.extend(named.into_iter().chain(attached).map(|name| format!("{} names {name}", object.title())));
    }
    (!found.is_empty()).then(|| {
        format!(
            "{}, whose copies have a suffix: select them by a label, or by a pattern such as NAME-.*",
            first_of(found, MAX_NAMED, ", ")
        )
    })
}

/// Returns a copied object that a command of kubectl or a query of Prometheus names.
fn name_in(text: &str, copy: &CopyLayout) -> Option<String> {
    let is_in_name = |letter: char| letter.is_ascii_alphanumeric() || "-.*+".contains(letter);
    for (word, kind) in [("deploy", "Deployment"), ("service=", "Service")] {
        for rest in text.split(word).skip(1) {
            let rest = ["ments", "ment", ".apps"].iter().fold(rest, |rest, end| rest.strip_prefix(end).unwrap_or(rest));
            let after_sign = rest.trim_start_matches([' ', '/', '=', '~', '"', '\'']);
            let name = after_sign.split(|letter| !is_in_name(letter)).next().unwrap_or_default();
            let is_copied =
                if kind == "Service" { copy.services.contains(name) } else { copy.deployments.contains_key(name) };
            if is_copied && after_sign.len() < rest.len() {
                return Some(format!("{kind} {name}"));
            }
        }
    }
    None
}
