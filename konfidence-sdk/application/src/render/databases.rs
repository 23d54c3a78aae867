//! Which workloads are databases: those that a person has named, or else those with the image of a known store (D161).

use serde_json::json;

use crate::config::Config;
use crate::object::{DATABASE, Object, Patching};
use crate::stage::RenderedStage;

/// Marks each workload about which `databases` says something else than its images do, or warns of a guess.
///
/// The mark is on the object, so the rules judge a stored and a live workload alike.
pub(super) fn declare(config: &Config, stage: &mut RenderedStage) {
    for index in 0..stage.objects.len() {
        let workload = &mut stage.objects[index];
        if !workload.is_workload() || workload.annotation(DATABASE).is_some() {
            continue;
        }
        ablate!(GuessActs => if workload.pods.may_run_store() {
            workload.edit(|json| json["metadata"]["annotations"][DATABASE] = "true".into());
        });
        let Some(names) = &config.databases else {
            if looks_like_database(workload) && !workload.is_database() {
                let warning = format!(
                    "{} may be a database, and is not protected as one: say which workloads are with `databases` in \
                     konfidence.yaml",
                    workload.title()
                );
                stage.warn(warning);
            }
            continue;
        };
        let is_named = names.iter().any(|name| name == workload.name());
        if is_named != workload.is_database() || (is_named && !workload.pods.have_claim()) {
            let value = is_named.to_string();
            workload.edit(|json| json["metadata"]["annotations"][DATABASE] = value.as_str().into());
            let patch = workload.merging(json!({"metadata": {"annotations": {DATABASE: value}}}));
            stage.patch_chart([patch]);
        }
    }
}

/// Returns whether a workload has a claim, and the image of a store or one whose name suggests that.
pub(crate) fn looks_like_database(workload: &Object) -> bool {
    workload.is_workload() && workload.pods.have_claim() && (workload.is_database() || workload.pods.may_run_store())
}
