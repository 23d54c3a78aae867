//! Where the vectors of a project came from, for `status` (D141, D156).

use konfidence_sdk::policy::StageName;
use konfidence_sdk_application::services::Origins;
use konfidence_sdk_core::promotion::{Overview, split_vector};
use konfidence_types::pushes::Origin;

use crate::cluster::Cluster;

/// Returns those of the command's project. They only inform, so a failure to read them gives none.
pub(crate) async fn stored(cluster: &Cluster) -> Vec<Origin> {
    cluster.pushes().all_origins().await.unwrap_or_default()
}

pub(crate) async fn read(cluster: &Cluster) -> Origins {
    Origins::new(stored(cluster).await)
}

/// Returns a line about the push that each stage serves, and lines about a hotfix and the newest vector that is meant for it.
pub(crate) async fn of_stages(cluster: &Cluster, overview: &Overview, origins: Vec<Origin>) -> Vec<String> {
    if origins.is_empty() {
        return Vec::new();
    }
    let (origins, mut lines, mut said) = (Origins::new(origins), Vec::new(), Vec::new());
    for stage in overview.chains.iter().flat_map(|chain| &chain.stages) {
        let name = StageName::new(&cluster.namespace, &stage.landscape, &stage.name);
        let active = stage.serving.as_ref().and_then(|serving| serving.vector.as_deref()).unwrap_or_default();
        if let Some(push) = origins.provenance(active, "") {
            lines.push(format!("{name}: {active} was {push}"));
            said.push(format!("{active} was {push}"));
        }
        let Ok(stored) = cluster.stage(&name).await else { continue };
        let is_promoted =
            |vector: &&str| stage.flows.iter().flat_map(|it| &it.promotions).any(|it| it.vector == *vector);
        let hotfix = origins.pending_hotfix(&stored).filter(|hotfix| !is_promoted(hotfix));
        if let Some(((_, version), flow)) = hotfix.and_then(split_vector).zip(stage.flows.first()) {
            let command = format!("konfidence promote {} {version} -n {}", flow.config, name.project);
            lines.push(format!("{name}: the hotfix {version} is pushed, but no promotion carries it: {command}"));
        }
        let waiting =
            stage.flows.iter().filter_map(|flow| flow.promotions.first()).map(|promotion| promotion.vector.as_str());
        let mut coming =
            waiting.chain(stage.vector.as_deref()).filter(|vector| *vector != active && origins.of(vector).is_some());
        let Some(vector) = coming.next() else { continue };
        let changes = origins.lines_for(&stored, vector);
        if let Some(push) = origins.provenance(vector, active).filter(|push| changes == [push.to_string()]) {
            let line = format!("{vector} was {push}");
            if !said.contains(&line) {
                lines.push(format!("{name}: {line}"));
                said.push(line);
            }
            continue;
        }
        lines.extend((!changes.is_empty()).then(|| format!("{name}: {vector} would bring")));
        lines.extend(changes.iter().map(|change| format!("  {change}")));
    }
    lines
}
