//! The settings of a Stage that change without its generation, so that a restore of the hub could take them back unnoticed (L30).

use std::sync::Arc;

use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::marks::{ABORTED, ACCEPTED, MARK, ROLLED_BACK};
use konfidence_types::Stage;
use konfidence_types::cluster::StageSettings;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::delivery::annotation::{ALLOW_NO_ROUTES, HOSTS};
use konfidence_types::extension::{ADOPTED, DRAIN_PERIOD};
use kube::ResourceExt;

/// The annotations that users set and the agent follows.
pub(super) const OF_USERS: [&str; 2] = [HOSTS, DRAIN_PERIOD.name()];
/// Those that record a decision. The allowance is none of them, because a step that is taken back only begins again.
const DECISIONS: [&str; 6] =
    [ABORTED.name(), ACCEPTED.name(), ADOPTED.name(), ALLOW_NO_ROUTES, MARK.name(), ROLLED_BACK.name()];

pub(super) fn of(stage: &Stage, targets: &[Arc<DeploymentTarget>]) -> StageSettings {
    let mut settings = StageSettings::default();
    for name in OF_USERS.into_iter().chain(DECISIONS) {
        settings.annotations.extend(stage.annotations().get(name).map(|value| (name.to_owned(), value.clone())));
    }
    for target in targets.iter().filter(|target| target.metadata.deletion_timestamp.is_none()) {
        settings.targets.insert(target.name_any(), serde_json::to_string(&target.spec).unwrap_or_default());
    }
    settings
}

/// Describes what a user has to set on the hub, so that the Stage goes on running as it does.
pub(super) fn differences(running: &StageSettings, on_hub: &StageSettings) -> Vec<String> {
    let describe = |what: String, running: Option<&String>, on_hub: Option<&String>| {
        let [there, here] = [running, on_hub].map(|value| value.map_or("absent".into(), |value| foreign(value)));
        (running != on_hub).then(|| format!("{what} is {there} in its cluster, and {here} on the hub"))
    };
    let annotations = OF_USERS.into_iter().filter_map(|name| {
        describe(format!("the annotation {name}"), running.annotations.get(name), on_hub.annotations.get(name))
    });
    let added = on_hub.targets.keys().filter(|name| !running.targets.contains_key(*name));
    let targets = running.targets.keys().chain(added).filter_map(|name| {
        let what = format!("the spec of the DeploymentTarget {}", foreign(name));
        describe(what, running.targets.get(name), on_hub.targets.get(name))
    });
    annotations.chain(targets).collect()
}
