//! The policies that are attached to an application's own HTTPRoute, such as its login. The stage's route gets them too (D129).

use serde_json::{Value, json};

use super::OwnRoute;
use crate::object::json::{equalities, items, labels};
use crate::object::{Edit, Kind, Object};

/// The one group whose policies take a list in place of their single target.
const ENVOY_GATEWAY: &str = "gateway.envoyproxy.io";

/// The title of a policy, and what attaches it to the stage's route.
pub(in crate::split) type Attachment = (String, Vec<Edit>);

/// Returns the references by which `policy` targets `route`. One that selects it by its labels is null.
fn targets<'a>(policy: &'a Object, route: &Object) -> Vec<&'a Value> {
    let spec = &policy.json()["spec"];
    let named = items(&spec["targetRefs"]).iter().chain(spec.get("targetRef"));
    let named = named.filter(|target| target["kind"] == "HTTPRoute" && target["name"] == route.name());
    let selects = |selector: &&Value| {
        let own = labels(&route.json()["metadata"]["labels"]);
        selector["kind"] == "HTTPRoute" && kube::core::SelectorExt::matches(&equalities(&selector["matchLabels"]), &own)
    };
    named.chain(items(&spec["targetSelectors"]).iter().filter(selects).map(|_| &Value::Null)).collect()
}

/// Attaches each policy of the `sources` to the route of the stage as well, or refuses if that would change what it guards.
pub(super) fn attach(stage: &str, sources: &[&OwnRoute<'_>], all: &[&Object]) -> Result<Vec<Attachment>, String> {
    let name = format!("konfidence-stage-{stage}");
    let mut attachments = Vec::new();
    for policy in all.iter().filter(|object| object.is(Kind::Other)) {
        let of_source =
            |own: &&OwnRoute<'_>| if own.object.is(Kind::HttpRoute) { targets(policy, own.object) } else { Vec::new() };
        let of_each: Vec<_> = sources.iter().map(of_source).collect();
        let spec = &policy.json()["spec"];
        let mut references: Vec<_> = items(&spec["targetRefs"]).iter().chain(spec.get("targetRef")).cloned().collect();
        let Some(first) = of_each.iter().position(|targets| !targets.is_empty()) else { continue };
        if references.iter().any(|target| target["name"] == name) {
            continue;
        }
        let guards_all = of_each.iter().all(|targets| targets.iter().any(|target| target["sectionName"].is_null()));
        let obstacle = if guards_all {
            (!spec["targetRefs"].is_array() && policy.group() != ENVOY_GATEWAY).then_some("can have only one target")
        } else {
            Some("guards only some paths of the stage's route")
        };
        if let Some(obstacle) = obstacle {
            return Err(format!(
                "{} is attached to {}, whose requests the stage's route takes over, and {obstacle}: attach it to the Gateway \
                 or to the HTTPRoute {name} yourself, or remove `route`",
                policy.title(),
                sources[first].object.title()
            ));
        }
        references.push(json!({"group": "gateway.networking.k8s.io", "kind": "HTTPRoute", "name": name}));
        let edits =
            vec![Edit::Remove("/spec/targetRef".into()), Edit::Set("/spec/targetRefs".into(), references.into())];
        attachments.push((policy.title(), edits));
    }
    Ok(attachments)
}

/// Refuses a policy of the `bypassed` routes, which are on other hosts, unless it guards the stage's route too (D250).
pub(super) fn require_attached(
    stage: &str,
    bypassed: &[&OwnRoute<'_>],
    attached: &[Attachment],
    all: &[&Object],
) -> Result<(), String> {
    let needed = attach(stage, bypassed, all)?;
    match needed.iter().find(|(policy, _)| attached.iter().all(|(other, _)| other != policy)) {
        Some((policy, _)) => Err(format!(
            "{policy} guards a Service on another host, and `route.paths` would lead to that Service without it: attach it to \
             the HTTPRoute konfidence-stage-{stage} too, or remove that path"
        )),
        None => Ok(()),
    }
}
