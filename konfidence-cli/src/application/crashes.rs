//! The last lines of a container that crashes during `push --wait`, for a caller who may read them (D170).

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::{ContainerStatus, Pod};
use konfidence_sdk::application::{Object, RenderedStage};
use kube::api::{ListParams, LogParams};
use kube::{Api, ResourceExt};
use serde_json::json;

use crate::cluster::Cluster;
use crate::format::{complain, quote};

/// Time between two lists of the pods.
const PACE: SignedDuration = SignedDuration::from_secs(1);
/// Maximum number of lines and of bytes that are shown of one container.
const MAX_LINES: i64 = 30;
const MAX_BYTES: i64 = 8192;

/// The pods of one stage while a vector is on its way there.
pub(super) struct Crashes<'a> {
    stage: &'a RenderedStage,
    /// `None`: the caller may not list them, or they are in another cluster.
    pods: Option<Api<Pod>>,
    /// The uids of the pods that were there before.
    earlier: BTreeSet<String>,
    /// The containers that have been shown, by name and image. The replicas of a workload would repeat each other.
    shown: BTreeSet<(String, String)>,
    cluster: &'a Cluster,
    listed: Timestamp,
}

impl<'a> Crashes<'a> {
    pub(super) async fn watch(cluster: &'a Cluster, stage: &'a RenderedStage) -> Self {
        let pods = Some(Api::<Pod>::namespaced(cluster.client.clone(), stage.namespace()))
            .filter(|_| stage.cluster().is_none());
        let listed = match &pods {
            Some(pods) => pods.list_metadata(&ListParams::default()).await.ok(),
            None => None,
        };
        let earlier = listed.iter().flatten().filter_map(ResourceExt::uid).collect();
        Self {
            stage,
            pods: pods.filter(|_| listed.is_some()),
            earlier,
            shown: BTreeSet::new(),
            cluster,
            listed: cluster.clock.now(),
        }
    }

    /// Prints the end of the log of each new container that has crashed since the last call.
    pub(super) async fn show_new(&mut self) {
        let now = self.cluster.clock.now();
        let Some(pods) = self.pods.as_ref().filter(|_| now.duration_since(self.listed) >= PACE) else { return };
        self.listed = now;
        let listed = pods.list(&ListParams::default()).await.map(|list| list.items).unwrap_or_default();
        let is_new = |pod: &&Pod| {
            let is_young = pod.uid().is_some_and(|uid| !self.earlier.contains(&uid));
            is_young && pod.metadata.deletion_timestamp.is_none() && self.stage.has_pod(&Object::new(json!(pod), ""))
        };
        for (pod, status) in listed.iter().filter(is_new).filter_map(|pod| Some((pod.name_any(), pod.status.as_ref()?)))
        {
            for container in
                [&status.init_container_statuses, &status.container_statuses].into_iter().flatten().flatten()
            {
                let key = (container.name.clone(), container.image.clone());
                let Some((code, previous)) = crash_of(container).filter(|_| !self.shown.contains(&key)) else {
                    continue;
                };
                let container = Some(container.name.clone());
                let limits =
                    LogParams { tail_lines: Some(MAX_LINES), limit_bytes: Some(MAX_BYTES), ..LogParams::default() };
                let log = match pods.logs(&pod, &LogParams { container, previous, ..limits }).await {
                    Ok(log) => log,
                    Err(kube::Error::Api(status)) if status.code == 403 => return self.pods = None,
                    // The container may have been restarted meanwhile.
                    Err(_) => continue,
                };
                let end = if log.trim().is_empty() { "is empty" } else { "ends with:" };
                complain(format!(
                    "{}: container {} of pod {pod} has exited with the code {code}, and its log {end}",
                    self.stage.name(),
                    key.0
                ));
                // The bar keeps a CI system from taking a line for a command.
                log.lines().for_each(|line| quote(format!("  | {}", line.replace('\t', "    "))));
                self.shown.insert(key);
            }
        }
    }
}

/// Returns the exit code of a container that has failed, and whether the log is that of its previous run.
fn crash_of(container: &ContainerStatus) -> Option<(i32, bool)> {
    let [present, last] = [&container.state, &container.last_state].map(|state| state.as_ref()?.terminated.as_ref());
    let (ended, previous) = present.map(|ended| (ended, false)).or(last.map(|ended| (ended, true)))?;
    (ended.exit_code != 0 && !container.ready).then_some((ended.exit_code, previous))
}
