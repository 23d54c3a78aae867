//! Whether the version and the APIs of a real cluster would change what a chart renders (D87).

use std::collections::BTreeSet;

use konfidence_sdk_core::helm::Release;
use konfidence_sdk_core::list;
use serde_json::Value;

use super::Package;
use super::rendering::parse_output;
use crate::config::{Capabilities, FILE};
use crate::object::{GENERATED, Object};
use crate::stage::{HelmRun, RenderedStage};

/// One further run of Helm, which shows whether `capabilities` in `konfidence.yaml` suits the cluster of a stage.
#[derive(Debug)]
pub struct ClusterCheck<'a> {
    stage: &'a str,
    run: &'a HelmRun,
}

impl<'a> ClusterCheck<'a> {
    /// Returns `None` unless `stage` is a chart that reads `.Capabilities`.
    pub fn of(stage: &'a RenderedStage) -> Option<Self> {
        Some(Self { stage: stage.name(), run: stage.helm_run.as_deref()? })
    }

    /// Returns the run of `helm template` for `cluster`.
    pub fn release(&self, cluster: &Capabilities) -> Release {
        let mut release = self.run.release.clone();
        tell(&mut release, cluster);
        release
    }

    /// Returns a warning with its remedy if the `output` of that run has other objects than the stage.
    pub fn finish(&self, cluster: &Capabilities, output: Result<String, String>) -> Option<String> {
        let stage = self.stage;
        let objects = match output.and_then(|output| parse_output(&output)) {
            Ok(objects) => objects,
            Err(why) => return Some(format!("with the version and the APIs of the cluster of stage {stage}, {why}")),
        };
        let own = &self.run.objects;
        let changed = own.iter().filter(|own| !objects.iter().any(|other| fits(own.json(), other.json())));
        let added = objects.iter().filter(|other| !own.iter().any(|own| fits(own.json(), other.json())));
        let titles = Vec::from_iter(changed.chain(added).map(Object::title).collect::<BTreeSet<_>>());
        if titles.is_empty() {
            return None;
        }
        Some(format!(
            "the version and the APIs of its cluster change {} in stage {stage}, and copies, migrations and `diff` miss that: \
             write `capabilities: {}` into {FILE}, or into that stage if the clusters differ",
            list(&titles, ", "),
            self.entry(cluster)
        ))
    }

    /// Returns the entry of `konfidence.yaml` for `cluster`, with only the APIs that the chart asks for.
    fn entry(&self, cluster: &Capabilities) -> String {
        let questions = &self.run.questions;
        let is_asked_for = |api: &&str| {
            // A chart may put the name together, as in `printf "%s/Ingress" $version`.
            let kind = api.rsplit('/').next().unwrap_or_default();
            questions.contains(&format!("\"{api}\"")) || questions.contains(&format!("%s/{kind}\""))
        };
        let apis: Vec<_> = cluster.api_versions.iter().map(String::as_str).filter(is_asked_for).collect();
        let version = cluster.kube_version.as_deref().unwrap_or_default();
        format!("{{kubeVersion: {version}, apiVersions: [{}]}}", apis.join(", "))
    }
}

/// Returns the remedy if Helm's `message` may come from a `fail` that depends on the cluster's version or APIs (D257).
pub(super) fn remedy(package: &Package, message: &str) -> Option<String> {
    /// Maximum number of lines from a question about the cluster to the `fail` that depends on it.
    const DISTANCE: usize = 3;
    let fails_on_cluster = |source: &str| {
        let lines: Vec<_> = source.lines().collect();
        let asks = |index: usize| lines[index.saturating_sub(DISTANCE)..=index].concat().contains(".Capabilities");
        (0..lines.len()).any(|index| lines[index].contains("fail ") && asks(index))
    };
    let may_fail = message.contains("execution error") && package.sources().any(|source| fails_on_cluster(&source));
    (may_fail || message.contains("requires kubeVersion")).then(|| {
        format!(
            "the chart is rendered without a cluster, so if it lacks an API or a version of yours, write `capabilities: \
             {{apiVersions: [GROUP/VERSION], kubeVersion: VERSION}}` into {FILE} (`init --api-versions`, `--kube-version`)"
        )
    })
}

/// Has Helm tell the chart these capabilities.
pub(super) fn tell(release: &mut Release, capabilities: &Capabilities) {
    release.capabilities.kube_version.clone_from(&capabilities.kube_version);
    release.capabilities.api_versions.clone_from(&capabilities.api_versions);
}

/// Returns what a [`ClusterCheck`] needs, if the chart reads `.Capabilities`. `release` has given `objects`.
pub(super) fn keep_run(package: &Package, release: Release, objects: &[Object]) -> Option<HelmRun> {
    if !package.mentions(".Capabilities", &release.values) {
        return None;
    }
    let mut questions = String::new();
    for source in package.sources() {
        questions.extend(source.lines().filter(|line| line.contains("APIVersions") || line.contains("apiVersions")));
    }
    Some(HelmRun { release, objects: objects.to_vec(), questions })
}

/// Returns whether `other` equals `own`, wherever that has no generated value.
pub(super) fn fits(own: &Value, other: &Value) -> bool {
    match (own, other) {
        (Value::Object(fields), Value::Object(others)) => {
            let has_fitting =
                |(name, field): (&String, &Value)| others.get(name).is_some_and(|other| fits(field, other));
            fields.len() == others.len() && fields.iter().all(has_fitting)
        }
        (Value::Array(items), Value::Array(others)) => {
            items.len() == others.len() && items.iter().zip(others).all(|(item, other)| fits(item, other))
        }
        _ => own == GENERATED || own == other,
    }
}
