//! Whether a chart was rendered for the version and the APIs that its cluster has (D87).

use konfidence_sdk::application::RenderedStage;
use konfidence_sdk_application::chart::ClusterCheck;
use konfidence_sdk_application::config::Capabilities;

use super::{Finding, State};
use crate::application::source::helm;
use crate::cluster::Cluster;

/// Returns `None`, without a request or a run of Helm, unless the stage is a chart that reads `.Capabilities`.
pub(super) async fn finding(cluster: &Cluster, stage: &RenderedStage) -> Option<Finding> {
    let check = ClusterCheck::of(stage)?;
    let name = stage.name();
    let capabilities = match discover(cluster).await {
        Ok(capabilities) => capabilities,
        Err(error) => {
            return Some(Finding::unknown(format!("the APIs of the cluster of stage {name}"), cluster.failure(error)));
        }
    };
    let output =
        helm(&check.release(&capabilities), "Helm will fail there too, so correct the chart or its values").await;
    Some(match check.finish(&capabilities, output) {
        Some(warning) => Finding::new(State::Note, warning),
        None => Finding::new(State::Ok, format!("stage {name} is rendered as its cluster renders it")),
    })
}

/// Returns what Helm tells a chart in this cluster: each `GROUP/VERSION`, and each `GROUP/VERSION/KIND`.
async fn discover(cluster: &Cluster) -> Result<Capabilities, kube::Error> {
    let client = &cluster.client;
    let (server, core, others) = tokio::try_join!(
        client.apiserver_version(),
        client.list_core_api_versions_aggregated(),
        client.list_api_groups_aggregated()
    )?;
    let mut apis = Vec::new();
    for group in core.items.into_iter().chain(others.items) {
        let name = group.metadata.and_then(|metadata| metadata.name).unwrap_or_default();
        for served in group.versions {
            let version = served.version.unwrap_or_default();
            let api = if name.is_empty() { version } else { format!("{name}/{version}") };
            let kinds = served.resources.into_iter().filter_map(|resource| resource.response_kind?.kind);
            apis.extend(kinds.map(|kind| format!("{api}/{kind}")));
            apis.push(api);
        }
    }
    apis.sort();
    Ok(Capabilities::new(server.git_version, apis))
}
