//! What the labels and annotations of a stage's namespace mean for a release (D122, D126, D133).

use std::collections::BTreeSet;

use konfidence_types::delivery::annotation::{BOUND_HOSTS, CLUSTER_OBJECTS};
use serde_json::Value;

use crate::render::{fingerprint, hosts_of};
use crate::stage::{ENFORCE, RenderedStage, privilege_of};

fn annotation<'a>(namespace: &'a Value, name: &str) -> Option<&'a str> {
    namespace["metadata"]["annotations"][name].as_str()
}

fn hosts(stage: &RenderedStage) -> BTreeSet<String> {
    let is_guarded = |kind: &str| ["GRPCRoute", "HTTPRoute", "Ingress"].contains(&kind);
    stage.objects.iter().filter(|object| is_guarded(object.kind_name())).flat_map(hosts_of).collect()
}

fn is_among(host: &str, patterns: &str) -> bool {
    let fits = |pattern: &str| pattern == host || pattern.strip_prefix('*').is_some_and(|end| host.ends_with(end));
    patterns.split([',', ' ']).any(|pattern| fits(&pattern.to_lowercase()))
}

/// Returns why the cluster's `namespace` cannot take the objects of `stage`, each with its remedy.
///
/// `setting_up` is the remedy for a set-up file that is outdated. For a stage that shares its namespace, call it with both.
pub fn refusals(stage: &RenderedStage, namespace: &Value, setting_up: &str) -> Vec<String> {
    let name = stage.namespace();
    let mut refusals = Vec::new();
    let outdated = fingerprint(stage).filter(|hash| annotation(namespace, CLUSTER_OBJECTS) != Some(hash)).map(|_| {
        format!("the objects of stage {} outside of its namespace are not as in the files: {setting_up}", stage.name)
    });
    if stage.is_shared() && namespace["metadata"]["name"] != name {
        return Vec::from_iter(outdated);
    }
    let level = namespace["metadata"]["labels"][ENFORCE].as_str().filter(|level| *level != "privileged");
    if let Some((level, need)) = level.and_then(|level| Some((level, privilege_of(stage)?))) {
        let remedy = if stage.is_shared() {
            "have an admin change that level".into()
        } else {
            format!("write `podSecurity: privileged` into stage {}, {setting_up}", stage.name)
        };
        refusals.push(format!(
            "{need}, and the namespace {name} enforces the level {level} of Pod Security: remove that, or {remedy}"
        ));
    }
    if let Some(bound) = annotation(namespace, BOUND_HOSTS)
        && let Some(host) = hosts(stage).iter().find(|host| !is_among(host, bound))
    {
        refusals.push(format!(
            "the namespace {name} is bound to the hosts {bound:?}, and stage {} has {host}: give it others in its `hosts`, or have \
             an admin change the annotation {BOUND_HOSTS}",
            stage.name
        ));
    }
    refusals.extend(outdated.filter(|_| !stage.is_shared()));
    refusals
}

/// Returns what a push could do in the cluster's `namespace` that an admin may want to prevent, each with the command for that.
pub fn openings(stage: &RenderedStage, namespace: &Value) -> Vec<String> {
    let name = stage.namespace();
    let mut openings = Vec::new();
    if namespace["metadata"]["labels"][ENFORCE].as_str().is_none_or(|level| level == "privileged") {
        let remedy = privilege_of(stage).unwrap_or_else(|| {
            format!("`kubectl label --overwrite --dry-run=server namespace {name} {ENFORCE}=baseline` shows whether its pods allow a change")
        });
        openings
            .push(format!("a push can run a privileged pod in {name}, which does not enforce Pod Security: {remedy}"));
    }
    let hosts = Vec::from_iter(hosts(stage).into_iter().chain(stage.hosts.clone()).collect::<BTreeSet<_>>());
    // That annotation would also bind the neighbours.
    if !hosts.is_empty() && !stage.is_shared() && annotation(namespace, BOUND_HOSTS).is_none() {
        openings.push(format!(
            "a push can give {name} any host name, also that of another stage: `kubectl annotate namespace {name} \
             '{BOUND_HOSTS}={}'` binds it to its own",
            hosts.join(",").replace('\'', "")
        ));
    }
    openings
}
