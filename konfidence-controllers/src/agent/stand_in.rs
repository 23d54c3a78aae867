//! The session for the Stages that an admin has rolled back in this cluster (L33).
//!
//! Its hub is the embedded API server, in this process and without a socket. It has only what the SDK makes from the anchors.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use futures::TryStreamExt;
use konfidence_apiserver::ApiServer;
use konfidence_sdk::ResourceExt;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::types::cluster::Anchor;
use konfidence_sdk::types::{GROUP, crds};
use konfidence_sdk_core::store::engine::{Engine, Options, ResourceType, Saved, seeded};
use konfidence_sdk_delivery::remote::stand_in;
use kube::api::{ListParams, WatchEvent, WatchParams};
use kube::{Api, Client};
use serde_json::{Value, json};
use tokio::time::sleep;
use tracing::{info, warn};

use super::session::Session;
use super::{RETRY, Setup};
use crate::metrics::Metrics;

/// The kinds that an agent works with on its hub.
const KINDS: [&str; 5] = ["DeploymentTarget", "Stage", "StageVersion", "VectorActivation", "VectorDeployment"];

pub(super) struct StandIn {
    session: Session,
    server: ApiServer,
    /// The generation that each anchor had at the start, by its uid. A further rollback raises it.
    generations: BTreeMap<String, i64>,
}

/// Keeps a session for the anchors that have a rollback, for ever.
pub(super) async fn follow_anchors(setup: &Setup, running: &mut Option<StandIn>) {
    let mut said = None;
    loop {
        if let Err(error) = until_they_change(setup, running).await {
            if said.as_ref() != Some(&error) {
                warn!(error, "a rollback in this cluster would not be carried out; it will be tried again");
            }
            said = Some(error);
            sleep(RETRY).await;
        }
    }
}

pub(super) async fn end(running: &mut Option<StandIn>) {
    if let Some(StandIn { session, server, .. }) = running.take() {
        session.stop().await;
        server.end();
    }
}

fn rolled_back_generation(setup: &Setup, anchor: &Anchor) -> Option<i64> {
    let is_own = anchor.spec.cluster == setup.hub.cluster && setup.hub.namespaces.contains(&anchor.namespace()?);
    anchor.spec.generation.filter(|_| is_own && !anchor.spec.rollbacks.is_empty())
}

/// Starts, replaces or ends the session, and returns when the anchors may ask for another.
async fn until_they_change(setup: &Setup, running: &mut Option<StandIn>) -> Result<(), String> {
    let api = Api::<Anchor>::all(setup.own.clone());
    let mut anchors = api.list(&ListParams::default()).await.map_err(|error| error.to_string())?;
    let wanted = anchors.iter().filter_map(|anchor| Some((anchor.uid()?, rolled_back_generation(setup, anchor)?)));
    let generations: BTreeMap<_, _> = wanted.collect();
    if running.as_ref().is_some_and(|running| running.generations != generations) {
        // Its last writes are in the anchors only after its end.
        end(running).await;
        return Ok(());
    }
    if running.is_none() && !generations.is_empty() {
        anchors.items.retain(|anchor| rolled_back_generation(setup, anchor).is_some());
        *running = Some(start(setup, &anchors.items, generations.clone())?);
    }
    let version = anchors.metadata.resource_version.unwrap_or_default();
    let events = api.watch(&WatchParams::default(), &version).await.map_err(|error| error.to_string())?;
    let mut events = std::pin::pin!(events);
    while let Some(event) = events.try_next().await.map_err(|error| error.to_string())? {
        let (uid, generation) = match &event {
            WatchEvent::Added(anchor) | WatchEvent::Modified(anchor) => {
                (anchor.uid(), rolled_back_generation(setup, anchor))
            }
            WatchEvent::Deleted(anchor) => (anchor.uid(), None),
            WatchEvent::Bookmark(_) => continue,
            WatchEvent::Error(_) => break,
        };
        if generations.get(&uid.unwrap_or_default()).copied() != generation {
            break;
        }
    }
    Ok(())
}

fn start(setup: &Setup, anchors: &[Anchor], generations: BTreeMap<String, i64>) -> Result<StandIn, String> {
    let namespaces = Vec::from_iter(anchors.iter().filter_map(ResourceExt::namespace).collect::<BTreeSet<_>>());
    let server = serve(anchors.iter().flat_map(stand_in), &namespaces, setup.context.clock.clone())?;
    let session = Session::over(setup, Client::new(server.service(), "default"), &namespaces, true, Metrics::default());
    for (anchor, rollback) in anchors.iter().filter_map(|anchor| Some((anchor, anchor.spec.rollbacks.first()?))) {
        let (namespace, stage) = (anchor.namespace(), &anchor.spec.stage);
        info!(namespace, stage, vector = rollback.vector, by = rollback.by, "the Stage is rolled back without the hub");
    }
    Ok(StandIn { session, server, generations })
}

/// Returns a server that has `objects` with their uids and generations, which no request could give them.
fn serve(
    objects: impl Iterator<Item = Value>,
    namespaces: &[String],
    clock: Arc<dyn Clock>,
) -> Result<ApiServer, String> {
    // Two Stages of a landscape bring the same targets.
    let by_uid: BTreeMap<_, _> = objects.map(|object| (object["metadata"]["uid"].to_string(), object)).collect();
    let of_kind = |kind: &'static str| by_uid.values().filter(|object| object["kind"] == kind).cloned().collect();
    let namespace = |name| {
        let metadata = json!({"name": name, "uid": format!("namespace-{name}")});
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata, "spec": {}, "status": {"phase": "Active"}})
    };
    let mut resources: Vec<(_, Vec<Value>)> =
        KINDS.map(|kind| (resource(GROUP, "v1alpha1", kind), of_kind(kind))).into();
    resources.push((resource("", "v1", "Namespace"), namespaces.iter().map(namespace).collect()));
    for object in resources.iter_mut().flat_map(|(_, objects)| objects) {
        object["metadata"]["resourceVersion"] = "1".into();
    }
    // The uids of new children must differ from those of an earlier session.
    let options = Options { entropy: seeded(RandomState::new().hash_one(0)), ..Options::new(clock) };
    let engine = Engine::holding(options, Saved { revision: 1, resources });
    let definitions =
        crds::all().into_iter().filter(|it| it.spec.group == GROUP && KINDS.contains(&&*it.spec.names.kind));
    let builder = ApiServer::builder().engine(engine.map_err(|error| error.to_string())?).crds(definitions);
    builder.build().map_err(|error| error.to_string())
}

fn resource(group: &'static str, version: &'static str, kind: &'static str) -> ResourceType {
    ResourceType {
        group: group.into(),
        version: version.into(),
        kind: kind.into(),
        plural: format!("{}s", kind.to_lowercase()).into(),
        namespaced: !group.is_empty(),
        status_subresource: true,
        counts_generations: !group.is_empty(),
    }
}
