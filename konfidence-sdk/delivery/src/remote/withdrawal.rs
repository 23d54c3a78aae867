//! The return of a route to its active vector, from the anchor alone (L18, L19).

use jiff::Timestamp;
use konfidence_sdk_core::kernel::{Reader, is_controlled_by};
use konfidence_sdk_core::store::{Key, ObjectStore, Patch, Query, StoreError, Version};
use konfidence_types::cluster::Anchor;
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::annotation;
use konfidence_types::gateway::HttpRoute;
use konfidence_types::{Conditions, Stage, StageReason, StageSpec};
use kube::ResourceExt;
use serde_json::{Value, json};

use crate::route::{Frame, Wanted, positions};
use crate::route_name;
use crate::steps::stamp;

/// Returns the merge patch that gives all traffic of `route` to the active vector, unless that has it or must not get it.
pub(super) fn merge(anchor: &Anchor, route: &HttpRoute, now: Timestamp) -> Option<Value> {
    let record = anchor.spec.active.as_ref().filter(|it| !it.rules.is_empty() && is_controlled_by(route, anchor))?;
    // After a rollback in this cluster, delivery writes the route with no need of the hub (L33).
    if !anchor.spec.rollbacks.is_empty() {
        return None;
    }
    let named = |name| route.annotations().get(name);
    // The hub may have made that vector the active one.
    let is_committed =
        anchor.spec.committing.as_ref().is_some_and(|id| Some(id) == named(annotation::ACTIVE_DEPLOYMENT));
    // A rollback has taken the users away from the active vector (G48).
    let is_rolled_back = record.kept.as_ref().is_some_and(|kept| Some(&kept.vector) == named(annotation::VECTOR));
    let stage = Stage::new(&anchor.spec.stage, StageSpec::default());
    let namespace = record.application_namespace.clone().or_else(|| anchor.namespace())?;
    let hosts = route.spec.hostnames.clone();
    let frame = Frame { stage: &anchor.spec.stage, namespace: &namespace, hosts, positions: positions(route) };
    let wanted = Wanted::of_record(&stage, frame, record);
    if is_committed || is_rolled_back || wanted.is_carried_by(route) {
        return None;
    }
    let mut new = wanted.route(None);
    new.annotations_mut().insert(annotation::ROUTE_WRITTEN_AT.into(), stamp(now));
    Some(json!({"metadata": {"annotations": new.annotations()}, "spec": {"rules": new.spec.rules}}))
}

/// Takes the share of every candidate back, and returns the routes that it has changed. It sends no request to the hub, and must
/// not run beside delivery, which could be recording a commit.
///
/// # Errors
/// The first error of the store, after it has tried all routes.
pub async fn withdraw<S: ObjectStore<Anchor> + ObjectStore<HttpRoute> + ?Sized>(
    store: &S,
    cluster: &str,
    now: Timestamp,
) -> Result<Vec<Key<HttpRoute>>, StoreError> {
    withdraw_within(store, cluster, |_| true, now).await
}

/// Does what [`withdraw`] does, in the namespaces that `is_cut_off` selects (L28).
///
/// # Errors
/// The first error of the store, after it has tried all routes.
#[doc(hidden)]
pub async fn withdraw_within<S: ObjectStore<Anchor> + ObjectStore<HttpRoute> + ?Sized>(
    store: &S,
    cluster: &str,
    is_cut_off: impl Fn(&str) -> bool,
    now: Timestamp,
) -> Result<Vec<Key<HttpRoute>>, StoreError> {
    let mut results = Vec::new();
    for (key, patch) in withdrawals(store, cluster, is_cut_off, now).await? {
        results.push(store.patch(&key, &patch).await.map(|_| key));
    }
    results.into_iter().collect()
}

/// Returns the writes that [`withdraw_within`] would make now. It may run beside delivery.
///
/// # Errors
/// If an anchor or a route cannot be read.
#[doc(hidden)]
pub async fn withdrawals<S: ObjectStore<Anchor> + ObjectStore<HttpRoute> + ?Sized>(
    store: &S,
    cluster: &str,
    is_cut_off: impl Fn(&str) -> bool,
    now: Timestamp,
) -> Result<Vec<(Key<HttpRoute>, Patch<HttpRoute>)>, StoreError> {
    let (read, mut patches) = (Reader::cached(store).live().optional(), Vec::new());
    for anchor in read.list(&Query::<Anchor>::all()).await?.items {
        let namespace = anchor.namespace().unwrap_or_default();
        if anchor.spec.cluster != cluster || anchor.spec.active.is_none() || !is_cut_off(&namespace) {
            continue;
        }
        let key = Key::<HttpRoute>::new(namespace, route_name(&anchor.spec.stage));
        if let Some(route) = read.get(&key).await?.present()
            && let Some(merge) = merge(&anchor, route, now)
        {
            patches.push((key, Patch::new(Version::of(&**route), merge)));
        }
    }
    Ok(patches)
}

/// Returns whether the agent has work to do for `stage`, so that a lost right on the hub has to be noticed at once (L28).
#[doc(hidden)]
pub fn is_under_way(stage: &Stage) -> bool {
    let ready = stage.condition(READY).filter(|ready| ready.observed_generation == stage.metadata.generation);
    let has_ended = ready.is_some_and(|ready| ready.reason == StageReason::ActivationFailed.as_str());
    let is_active = stage.active().is_some_and(|record| record.vector == stage.spec.vector);
    !stage.spec.vector.is_empty() && !is_active && !has_ended
}
