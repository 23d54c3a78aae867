//! The row of a HelmRelease or a `Kustomization` (V13, V14).

use konfidence_types::git::GitField;

use super::State::{self, Applied, Failed, Failing, Old, Running, Unhealthy, Waiting};
use super::images::Component;
use super::{ReleaseCheck, Row};
use crate::fields::{self, Values};
use crate::observe::flux::waits_for_another;
use crate::observe::kinds::Body;
use crate::observe::{Name, Observed, Sight, cause, condition, text};
use crate::record::{Health, Release};

/// Returns the row of a HelmRelease that has not been upgraded to a component's new version.
pub(super) fn awaits_values(object: &Observed, component: &Component<'_>) -> Row {
    let helm_release = &object.name;
    let version = component.label();
    Row::applier(Old, format!("{helm_release} will get {version} when Flux next polls git and reconciles it"))
}

/// Returns the states that mean the same for both kinds.
fn common(flux_object: &Name, object: &Body) -> Option<(State, String)> {
    let ready = condition(object, "Ready");
    Some(match text(&ready["status"]) {
        _ if object.spec["suspend"] == true => {
            (Old, format!("{flux_object} is suspended until someone runs `flux resume`"))
        }
        _ if ready["observedGeneration"].as_i64() != object.metadata.generation => (
            Old,
            format!(
                "the spec of {flux_object} has changed; Flux picks up the change when its current reconciliation ends"
            ),
        ),
        "False" if waits_for_another(object) => {
            (Old, format!("{flux_object} is waiting for its Flux source or a dependency{}", cause(ready)))
        }
        _ => return None,
    })
}

/// Returns whether the spec of an object has the value that `values` has for `field`.
pub(super) fn has(release: &Body, field: &GitField, values: &Values) -> bool {
    fields::value_in_spec(field, &release.spec).is_some_and(|value| values.get(&fields::key(field)) == Some(&value))
}

/// Returns whether the spec of an object still has a value that the release replaces, and no new one.
pub(super) fn has_replaced_value(check: &ReleaseCheck<'_>, release: &Body) -> bool {
    let Release { replaced, values, .. } = check.release;
    let changed = fields::differing(&check.target.fields, replaced, values);
    changed.iter().any(|field| has(release, field, replaced))
        && !changed.iter().any(|field| has(release, field, values))
}

/// Returns whether the spec of a HelmRelease or one of its new pods has a new value.
fn shows_new_value(check: &ReleaseCheck<'_>, object: &Observed, release: &Body) -> bool {
    let mut changed = check.changed().flat_map(|component| &component.fields);
    // A workload that an earlier release has failed to change may have had that version all along.
    let pods = object.workloads.iter().flat_map(|workload| &workload.pods);
    let new_pods = pods.filter(|pod| !check.release.baseline.templates.contains(&pod.template));
    let mut images = new_pods.flat_map(|pod| &pod.images);
    changed.any(|field| has(release, field, &check.release.values)) || images.any(|image| check.is_new_image(image))
}

pub(super) fn helm_release(check: &ReleaseCheck<'_>, object: &Observed, release: &Body) -> (State, String) {
    let helm_release = &object.name;
    if let Some(state) = common(helm_release, release) {
        return state;
    }
    let ready = condition(release, "Ready");
    let is_ours = check.has_new_attempt(object) && !has_replaced_value(check, release);
    // Flux resets these counters when the values change, and keeps them while it retries.
    let has_failed = condition(release, "Stalled")["status"] == "True"
        || ["installFailures", "upgradeFailures"].iter().any(|counter| release.status[counter].as_i64() > Some(0));
    let released = Some(condition(release, "Released")).filter(|released| released["status"] == "False");
    let failure = cause(released.unwrap_or(ready));
    match text(&ready["status"]) {
        "True" => (Running, format!("{helm_release} is ready")),
        _ if is_ours && has_failed && condition(release, "Remediated")["status"] == "True" => {
            (Failed, format!("{helm_release} has failed, and Flux has rolled it back{failure}"))
        }
        _ if is_ours && has_failed && shows_new_value(check, object, release) => {
            (Failed, format!("{helm_release} has failed{failure}"))
        }
        // With `valuesFrom`, the upgrade may have had the values of the release before. Ours then follow, and end the failure.
        _ if is_ours && has_failed => (Failing(check.now), format!("{helm_release} has failed{failure}")),
        "False" if is_ours => (Failing(check.now), format!("{helm_release} is not ready{failure}")),
        _ if is_ours => (Applied, format!("{helm_release} is being upgraded{}", cause(ready))),
        // A stalled HelmRelease is no longer reconciled at its interval, and so does not see a change of its `valuesFrom`.
        "False" => {
            let command = format!("flux reconcile helmrelease {} -n {}", release.name(), release.namespace());
            (
                Unhealthy,
                format!(
                    "{helm_release} failed in an upgrade that was not part of this release, and stays \
                     failed until Flux reconciles it or you run `{command}`{failure}"
                ),
            )
        }
        _ => (Old, format!("{helm_release} is waiting for Flux to finish an earlier Helm upgrade")),
    }
}

pub(super) fn kustomization(check: &ReleaseCheck<'_>, object: &Observed, kustomization: &Body) -> (State, String) {
    let flux_kustomization = &object.name;
    if let Some(state) = common(flux_kustomization, kustomization) {
        return state;
    }
    if has_replaced_value(check, kustomization) && !check.has_run() {
        return (
            Old,
            format!("{flux_kustomization} has not received the new version from its parent Kustomization yet"),
        );
    }
    // One that has the version in its own spec may read any repository.
    let mut changed = check.changed().flat_map(|component| &component.fields);
    let has_value = changed.any(|field| has(kustomization, field, &check.release.values));
    let has_fetched = if has_value { Some(true) } else { check.has_fetched(object) };
    if has_fetched == Some(false) && !check.has_run() {
        return (
            Old,
            format!(
                "{flux_kustomization} has not fetched the commit yet; Flux polls git at the GitRepository's interval"
            ),
        );
    }
    let status = &kustomization.status;
    let ready = condition(kustomization, "Ready");
    let before = check.before(object).health;
    let is_ours = !check.has_run() && (has_fetched.is_some() || check.has_new_attempt(object));
    // The pods have their own rows, so a health check that fails beside healthy ones is about another resource.
    let pods_decide = object.sight == Sight::Pods && !object.workloads.is_empty();
    let is_about_others = pods_decide && ready["reason"] == "HealthCheckFailed";
    let says = format!("{flux_kustomization} is not ready{}", cause(ready));
    match text(&ready["status"]) {
        "True" if status["lastAppliedRevision"] == status["lastAttemptedRevision"] => {
            (Running, format!("{flux_kustomization} is ready"))
        }
        "False" if is_ours && before < Health::Degraded && !is_about_others => (Failing(check.now), says),
        "False" => (Unhealthy, says),
        _ if is_ours && before == Health::Healthy && !pods_decide => (Applied, says),
        _ => (Waiting, format!("Flux is still reconciling {flux_kustomization}{}", cause(ready))),
    }
}
