//! What the hub knows about a stage in another cluster. `doctor` checks the rest in that cluster.

use konfidence_sdk::application::RenderedStage;
use konfidence_types::cluster::{CLUSTER, CONNECTED, HELD};
use kube::ResourceExt;
use kube::api::DynamicObject;

use super::{APPLY_SETUP, Finding, State};
use crate::application::items;

/// A cluster without contact holds up no release to the others, so that is only a note.
pub(super) fn findings(stage: &RenderedStage, stored: &DynamicObject) -> Vec<Finding> {
    let name = stage.name();
    let status = &stored.data["status"];
    let assigned = stored.annotations().get(CLUSTER.name()).map(String::as_str);
    let Some(cluster) = stage.cluster().filter(|it| assigned == Some(*it)) else {
        let place = |cluster: Option<&str>| cluster.map_or("this cluster".into(), |it| format!("the cluster {it}"));
        let lack = format!(
            "konfidence.yaml puts stage {name} into {}, and the hub has it in {}: correct the file, or run `konfidence init \
             --setup-only` and {APPLY_SETUP}; `konfidence explain stage/{name} -n {}` says more",
            place(stage.cluster()),
            place(assigned),
            stage.landscape_namespace()
        );
        return vec![Finding::new(State::Missing, lack)];
    };
    let mut findings = Vec::new();
    for condition in items(&status["conditions"]).iter().filter(|it| it["type"] == CONNECTED || it["type"] == HELD) {
        let is_well = condition["type"] == CONNECTED && condition["status"] == "True";
        let text = format!("stage {name}: {}", condition["message"].as_str().unwrap_or_default());
        findings.push(Finding::new(if is_well { State::Ok } else { State::Note }, text));
    }
    if status["active"].is_null() {
        let remedy =
            "run `konfidence doctor` there before its first release, above all if the application runs there already";
        let text = format!("the hub cannot see what stage {name} needs in the cluster {cluster}: {remedy}");
        findings.push(Finding::new(State::Note, text));
    }
    findings
}
