//! What changes a copy that runs, apart from its vector: restarts, rotated secrets, and its first autoscaler (D80, D81).

use konfidence_sdk_core::registry::Digest;
use serde_json::json;

use super::pass::Pass;
use crate::deploy::flux::Role;
use crate::deploy::live::{Change, DEPLOYMENTS, ObjectName};
use crate::deploy::progress::Progress;
use crate::deploy::record::{RESTARTED_AT, Release, RunningCopy};

/// Takes over the annotation of `kubectl rollout restart`. Flux would remove it, and so restart the pods again.
pub(super) fn note_restarts(pass: &Pass<'_>, running: &mut RunningCopy) {
    for name in running.copy().deployments.clone().into_keys() {
        let template = pass.view.pods.get(&running.copy().name_of(&name)).and_then(|it| it.spec.template.as_ref());
        if let Some(time) = template.and_then(|template| template.metadata.annotations.as_ref()?.get(RESTARTED_AT)) {
            running.restarts.insert(name, time.clone());
        }
    }
}

/// Restarts the pods whose checksum of a Secret would have changed in place. It looks once after each upgrade of Helm.
pub(super) fn note_rotation(pass: &Pass<'_>, running: &mut RunningCopy) {
    let checksummed = running.release.contents.checksummed.clone();
    let slot = pass.view.slot(Role::Application).filter(|slot| slot.progress() == Progress::Ready);
    let Some(slot) = slot.filter(|_| running.is_started && !checksummed.is_empty()) else { return };
    let upgrade = format!("{}/{}", slot.stamp().unwrap_or_default(), slot.values_digest());
    if running.rotation.upgrade == upgrade {
        return;
    }
    running.rotation.upgrade = upgrade;
    if !pass.has_access() {
        return;
    }
    for (deployment, config) in checksummed {
        // The uid keeps the hash from revealing a weak password.
        let live = config.iter().filter_map(|name| pass.live_object(name));
        let contents: Vec<_> = live.map(|it| json!([it.json()["metadata"]["uid"], it.json()["data"]])).collect();
        let hash = format!("{:.16}", Digest::of(json!(contents).to_string().as_bytes()).hex());
        if running.rotation.hashes.insert(deployment.clone(), hash.clone()).is_some_and(|before| before != hash) {
            *running.rotation.counts.entry(deployment).or_default() += 1;
        }
    }
}

/// Leaves out the autoscalers of a new copy whose Deployments run in place with one.
///
/// The selector in place also covers the copy's pods, and Kubernetes stops both autoscalers if two cover one pod.
pub(super) fn defer_autoscalers(pass: &Pass<'_>, running: &mut RunningCopy, release: &Release, is_in_place: bool) {
    let present = if is_in_place { Some(release) } else { pass.next.installed_release() };
    let Some(present) = present.filter(|_| !running.is_started) else { return };
    let is_split = !is_in_place && pass.next.installed.as_ref().is_some_and(|it| it.adjustments.is_split);
    for name in running.copy().deployments.clone().into_keys() {
        let runs_in_place = !(is_split && present.plan.copies(DEPLOYMENTS.1, &name));
        let has_both = running.autoscaler(&name).is_some() && present.plan.layout.autoscalers.contains_key(&name);
        if runs_in_place && has_both && pass.has_access() {
            running.unscaled.insert(name);
        }
    }
}

/// Scales those Deployments, until the ones in place are gone with their autoscalers.
pub(super) fn stand_in_for_autoscalers(pass: &mut Pass<'_>, running: &mut RunningCopy) {
    let installation = pass.next.installation().filter(|(it, _)| it.adjustments.is_split && it.is_ready());
    running.unscaled.retain(|name| installation.is_none_or(|(_, it)| !it.plan.copies(DEPLOYMENTS.1, name)));
    for name in &running.unscaled {
        let own = running.copy().name_of(name);
        let replicas = running.replicas(name);
        if pass.view.pods.get(&own).is_some_and(|deployment| deployment.spec.replicas < replicas) {
            let live = pass.live_object(&ObjectName::new(DEPLOYMENTS, &own));
            if let Some(deployment) = live.filter(|live| live.pods.replicas < Some(replicas)) {
                _ = pass.change(Change::scale(deployment, replicas), None);
            }
        }
    }
}
