//! The level of Pod Security that the set-up file gives a stage's namespace (D133).

use serde_json::Value;

use crate::config::{Config, PodSecurity};
use crate::object::{Kind, Object, guess};
use crate::stage::{ENFORCE, RenderedStage, privilege_of};

fn sidecar_of(stage: &RenderedStage) -> Option<String> {
    let by_default = guess::injects_sidecar(&stage.own_namespace.as_ref().unwrap_or(&Value::Null)["metadata"]);
    let has_sidecar = |object: &&Object| {
        let own = guess::injects_sidecar(&object.json()["spec"]["template"]["metadata"]);
        !object.images.is_empty() && own.or(by_default) == Some(true)
    };
    stage.objects.iter().find(has_sidecar).map(|object| format!("the mesh of {} may need NET_ADMIN", object.title()))
}

/// Returns the level for the label, if the file sets one, and a sentence about it.
pub(super) fn level(config: &Config, stage: &RenderedStage) -> (Option<&'static str>, String) {
    let entry = config.stage(&stage.name).cloned().unwrap_or_default();
    let own = stage.own_namespace.as_ref().and_then(|own| own["metadata"]["labels"][ENFORCE].as_str());
    let chosen = |level| (Some(level), format!("{level}, as `podSecurity` says"));
    match (entry.pod_security, own) {
        // This level is that of the landscape, which has only the Jobs of checks.
        _ if stage.is_shared() => (Some("baseline"), format!("unchanged, because {} is shared", stage.namespace())),
        (Some(PodSecurity::Privileged), _) => chosen("privileged"),
        (Some(PodSecurity::Baseline), _) => chosen("baseline"),
        (Some(PodSecurity::Restricted), _) => chosen("restricted"),
        (_, Some(level)) => (None, format!("{level}, as your Namespace says")),
        (None, None) if entry.namespace.is_none_or(|name| name == config.default_namespace(&stage.name)) => {
            match privilege_of(stage).or_else(|| sidecar_of(stage)) {
                Some(need) => {
                    (Some("privileged"), format!("privileged, so a push can take over a node, because {need}"))
                }
                None => (Some("baseline"), "baseline".into()),
            }
        }
        _ => (None, "unchanged, because the namespace may exist; if it is new, write `podSecurity: baseline`".into()),
    }
}

/// Leaves those namespaces without a level that the `text` of an earlier set-up file has created without one.
pub fn keep_pod_security(config: &mut Config, text: &str) {
    let mut earlier = Object::parse_all(text, "").unwrap_or_default();
    earlier.retain(|object| object.is(Kind::Namespace) && object.label(ENFORCE).is_none());
    // On the hub, the namespace of a stage behind an agent has no pods, and so no level.
    let is_hub = text.contains("kind: VectorTemplate");
    for index in 0..config.stages.len() {
        let (name, stage) = &config.stages[index];
        let namespace = config.namespace(name, stage);
        if is_hub == stage.cluster.is_none() && earlier.iter().any(|object| object.name() == namespace) {
            config.stages[index].1.pod_security.get_or_insert(PodSecurity::Unchanged);
        }
    }
}

/// Corrects the guess of the set-up file about one `namespace`, given that in the cluster, or `None` if it is new.
///
/// A new one gets a level, and one that exists keeps what it has, unless `konfidence.yaml` or the application names a level.
pub fn fit_pod_security(namespace: &mut Object, live: Option<&Value>, config: &Config, stages: &[RenderedStage]) {
    let Some(stage) = stages
        .iter()
        .find(|stage| namespace.is(Kind::Namespace) && !stage.is_shared() && stage.namespace() == namespace.name())
    else {
        return;
    };
    let mut as_new = config.clone();
    for (_, entry) in &mut as_new.stages {
        entry.namespace = None;
    }
    let is_named =
        config.stage(&stage.name).is_ok_and(|entry| entry.pod_security.is_some_and(|it| it != PodSecurity::Unchanged));
    let (Some(fitting), _) = level(&as_new, stage) else { return };
    let present = live.map(|live| live["metadata"]["labels"][ENFORCE].as_str());
    let wanted = match present {
        _ if is_named => return,
        None => Some(namespace.label(ENFORCE).unwrap_or(fitting).to_owned()),
        Some(level) => level.map(str::to_owned),
    };
    namespace.edit(|json| match wanted {
        Some(level) => json["metadata"]["labels"][ENFORCE] = level.into(),
        None => _ = crate::object::json::remove(&mut json["metadata"]["labels"], ENFORCE),
    });
}
