//! What the hub knows about a stage in another cluster. `doctor` checks the rest in that cluster.

use konfidence_types::cluster::{CLUSTER, CONNECTED, HELD};
use kube::ResourceExt;
use kube::api::DynamicObject;

use super::{APPLY_SETUP, Finding, State};
use crate::application::objects::{items, text};
use crate::application::source::Rendered;

/// A cluster without contact holds up no release to the others, so that is only a note.
pub(super) fn findings(stage: &Rendered, stored: &DynamicObject) -> Vec<Finding> {
    let (name, status, assigned) = (&stage.stage, &stored.data["status"], stored.annotations().get(CLUSTER.name()));
    let Some(cluster) = stage.cluster.as_ref().filter(|it| assigned == Some(it)) else {
        let place = |cluster: Option<&String>| cluster.map_or("this cluster".into(), |it| format!("the cluster {it}"));
        let lack = format!(
            "konfidence.yaml puts stage {name} into {}, and the hub has it in {}: correct the file, or run `konfidence init \
             --setup-only` and {APPLY_SETUP}; `konfidence explain stage/{name} -n {}` says more",
            place(stage.cluster.as_ref()),
            place(assigned),
            stage.plan.namespace
        );
        return vec![Finding::new(State::Missing, lack)];
    };
    let reported =
        items(&status["conditions"]).iter().filter(|it| it["type"] == CONNECTED || it["type"] == HELD).map(|it| {
            let is_well = it["type"] == CONNECTED && it["status"] == "True";
            Finding::new(
                if is_well { State::Ok } else { State::Note },
                format!("stage {name}: {}", text(&it["message"])),
            )
        });
    let unseen = status["active"].is_null().then(|| {
        let remedy =
            "run `konfidence doctor` there before its first release, above all if the application runs there already";
        Finding::new(
            State::Note,
            format!("the hub cannot see what stage {name} needs in the cluster {cluster}: {remedy}"),
        )
    });
    reported.chain(unseen).collect()
}
