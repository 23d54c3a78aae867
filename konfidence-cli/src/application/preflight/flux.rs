//! Whether the cluster's Flux is recent enough (D113). Every account may read the schemas that show it, also that of a CI job.

use futures::future::join_all;
use http::Request;
use konfidence_sdk::application::RenderedStage;

use super::{Finding, State};
use crate::cluster::Cluster;
use crate::failure::Failure;

pub(crate) const INSTALL: &str = "run `flux install` with Flux 2.9 or newer";

/// A definition of Flux.
pub(crate) struct Definition {
    pub(in crate::full::application) name: &'static str,
    version: &'static str,
    /// A field that the needed release of Flux has.
    pub(in crate::full::application) field: &'static str,
}

/// Only a chart needs the last. Without its field, Flux uninstalls a release whose chart is renamed.
pub(crate) const DEFINITIONS: [Definition; 3] = [
    Definition { name: "ocirepositories.source.toolkit.fluxcd.io", version: "v1", field: "layerSelector" },
    Definition { name: "kustomizations.kustomize.toolkit.fluxcd.io", version: "v1", field: "deletionPolicy" },
    Definition { name: "helmreleases.helm.toolkit.fluxcd.io", version: "v2", field: "chartNameChangeStrategy" },
];

/// Returns the first thing that Flux lacks for those of `stages` that run in this cluster.
pub(super) async fn lack(cluster: &Cluster, stages: &[RenderedStage]) -> Option<Finding> {
    let stage = stages.iter().find(|stage| stage.cluster().is_none())?;
    let needed = if stage.plan().chart.is_some() { &DEFINITIONS[..] } else { &DEFINITIONS[..2] };
    let answers = join_all(needed.iter().map(|definition| lack_of(cluster, definition))).await;
    answers.into_iter().find_map(|answer| match answer {
        Ok(lack) => lack.map(|lack| Finding::new(State::Missing, format!("{lack}: have an admin {INSTALL}"))),
        Err(why) => Some(Finding::unknown("the version of Flux", why)),
    })
}

pub(crate) async fn lack_of(cluster: &Cluster, definition: &Definition) -> Result<Option<String>, Failure> {
    let Definition { name, version, field } = definition;
    let (_, group) = name.split_once('.').unwrap_or_default();
    let request =
        Request::get(format!("/openapi/v3/apis/{group}/{version}")).body(Vec::new()).map_err(Failure::other)?;
    match cluster.client.request_text(request).await {
        Ok(schema) => {
            let has = |field: &str| schema.contains(&format!("\"{field}\":"));
            // The stand-in of `konfidence dev` describes no field, not even the one that every kind of Flux has.
            let is_old = has("interval") && !has(field);
            Ok(is_old.then(|| format!("Flux is too old, because the CRD {name} lacks the field {field}")))
        }
        Err(kube::Error::Api(status)) if status.code == 404 => {
            let server = cluster.client.apiserver_version().await.map_err(|error| cluster.failure(error))?;
            let is_embedded = server.git_version.contains("konfidence");
            Ok((!is_embedded).then(|| format!("Flux is missing or too old, because {group}/{version} is not served")))
        }
        Err(error) => Err(cluster.failure(error)),
    }
}
