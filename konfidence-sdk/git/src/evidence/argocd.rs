//! The row of an Application: whether it has applied a release, and what its health says about that (V13, V14).

use serde_json::Value;

use super::State::{self, Applied, Failed, Failing, Old, Running, Unhealthy, Waiting};
use super::flux::has_replaced_value;
use super::rendered::has_old_chart;
use super::{ReleaseCheck, drift};
use crate::observe::argocd::{
    cannot_compare, failed_hydration, has_compared_its_spec, has_resource, health_word, is_dry_run, is_retrying,
    operation, out_of_sync, phase, result, sources, syncs_by_itself, title,
};
use crate::observe::kinds::Body;
use crate::observe::{Observed, Sight, cause, items, text};
use crate::record::Health;

pub(super) fn state(check: &ReleaseCheck<'_>, object: &Observed, application: &Body) -> (State, String) {
    let argo_application = &object.name;
    let health = health(check, object, application);
    match sync(check, object, application).filter(|_| !check.has_run()) {
        // While git is down, Argo CD still assesses what an earlier sync of this release has applied.
        Some(sync) if is_our_sync(check, object, application) && matches!(health.0, Failing(_)) => sync.max(health),
        Some(sync) => sync,
        None if check.has_run() && cannot_compare(application) && health.0 == Running => {
            let why = cause(&application.status["conditions"][0]);
            (Old, format!("Argo CD cannot compare {argo_application} with git{why}"))
        }
        None if check.has_run() && is_failing(application) && health.0 == Running => {
            (Old, format!("{argo_application} fails to sync{}", failure(application)))
        }
        None => health,
    }
}

/// Returns whether the Application tries a sync again, or has given it up and stays out of sync.
fn is_failing(application: &Body) -> bool {
    let has_given_up = ["Failed", "Error"].contains(&phase(application)) && out_of_sync(application).next().is_some();
    has_given_up || is_retrying(application)
}

/// Returns whether the Application's last sync began after the release's commit, and is known to have had its values.
pub(super) fn is_our_sync(check: &ReleaseCheck<'_>, object: &Observed, application: &Body) -> bool {
    let resources = items(&result(application)["resources"]);
    let mut images = resources.iter().flat_map(|synced| items(&synced["images"])).map(text);
    check.has_new_attempt(object)
        && !is_dry_run(application)
        && (has_synced_values(check, object, application) || images.any(|image| check.is_new_image(image)))
}

/// Returns whether the Application's last sync is known to have had the release's values, whenever it began.
fn has_synced_values(check: &ReleaseCheck<'_>, object: &Observed, application: &Body) -> bool {
    let is_in_sources = |wanted: &str| sources(result(application)).iter().any(|source| mentions(source, wanted));
    match object.synced_revision(check.target) {
        Some(commit) => check.has_values(commit),
        // A child gets its values in its spec.
        None => check.changed().any(|changed| is_in_sources(&changed.version.tag)),
    }
}

/// Returns whether the Application's last sync has had the release's values, or git has not been asked about its commit yet.
fn may_have_synced_values(check: &ReleaseCheck<'_>, object: &Observed, application: &Body) -> bool {
    let is_unasked = |commit: &str| check.revisions.is_none_or(|all| !all.contains_key(commit));
    has_synced_values(check, object, application) || object.synced_revision(check.target).is_some_and(is_unasked)
}

pub(super) fn mentions(value: &Value, tag: &str) -> bool {
    let is_gap = |letter: char| !letter.is_ascii_alphanumeric() && !"._-+".contains(letter);
    !tag.is_empty() && value.to_string().split(is_gap).any(|word| word == tag)
}

/// Returns whether a failed hydration names the Application or its folder. All that share a branch fail with any one of them.
fn is_about_own_manifests(hydration: &Value, application: &Body) -> bool {
    let message = text(&hydration["message"]);
    if let Some((_, rest)) = message.split_once("for app \"") {
        return rest.starts_with(&format!("{}/{}\"", application.namespace(), application.name()));
    }
    let folder = text(&application.spec["sourceHydrator"]["drySource"]["path"]).trim_matches(['.', '/']);
    let path = format!("<path to cached source>/{folder}");
    !folder.is_empty() && message.split(&path).skip(1).any(|rest| rest.starts_with([' ', '/', '`', ':']))
}

pub(super) fn awaits_parent(child: &Observed) -> String {
    format!("{} has not received the new version from its parent Application or ApplicationSet yet", child.name)
}

/// Returns what keeps the Application from having applied the release.
fn sync(check: &ReleaseCheck<'_>, object: &Observed, application: &Body) -> Option<(State, String)> {
    if has_replaced_value(check, application) || check.changed().any(|it| has_old_chart(check, it, application)) {
        return Some((Old, awaits_parent(object)));
    }
    let operation = operation(application);
    let argo_application = &object.name;
    let name = &object.name.object;
    let is_ours = is_our_sync(check, object, application);
    let is_unread = object.synced_revision(check.target).is_some_and(|commit| !check.has_read(commit));
    let is_running = ["Running", "Terminating"].contains(&phase(application));
    if let Some(hydration) =
        failed_hydration(application).filter(|_| !is_ours && check.has_fetched(object) != Some(true))
    {
        let is_suspect = check.has_values(text(&hydration["drySHA"])) && is_about_own_manifests(hydration, application);
        let message = format!("Argo CD cannot hydrate {argo_application}{}", cause(hydration));
        return Some((if is_suspect { Applied } else { Old }, message));
    }
    Some(match phase(application) {
        "Failed" | "Error" if is_ours => {
            (Failed, format!("{argo_application} has failed to sync{}", failure(application)))
        }
        // After a restart, git has yet to be read at that commit. The failure may well be this release's.
        "Failed" | "Error" if is_unread && check.has_new_attempt(object) => (
            Old,
            format!(
                "{argo_application} has failed to sync a commit that Konfidence has not read from git yet, so the \
                 failure may or may not belong to this release{why}",
                why = failure(application)
            ),
        ),
        // Argo CD has no field for this.
        _ if is_running && text(&operation["message"]).contains("blocked by sync window") => {
            (Waiting, format!("{argo_application} is waiting for its sync window to open"))
        }
        // Argo CD prunes before it applies, so the workloads may not have the release yet.
        _ if is_running && text(&operation["message"]).contains("pruning confirmation") => (
            Old,
            format!(
                "{argo_application} is waiting for someone to confirm pruning; \
                 run `argocd app confirm-deletion {name}`"
            ),
        ),
        _ if is_ours && is_retrying(application) => {
            (Failing(check.now), format!("{argo_application} keeps failing to sync{}", failure(application)))
        }
        _ if is_running && is_ours => {
            let state = if check.before(object).health == Health::Healthy { Applied } else { Waiting };
            (state, format!("{argo_application} is being synced{}", cause(operation)))
        }
        // A sync reports its revision only after its first step.
        _ if is_running && check.has_new_attempt(object) && result(application).is_null() => {
            (Old, format!("{argo_application} has begun a sync"))
        }
        _ if is_retrying(application) => {
            let remedy = format!("fix the error, then terminate the sync with `argocd app terminate-op {name}`");
            let why = failure(application);
            (Old, format!("{argo_application} is still retrying an earlier sync, which fails{why}; {remedy}"))
        }
        _ if is_running => (
            Old,
            format!(
                "{argo_application} is still running an earlier sync; if the sync is \
                 stuck, terminate it with `argocd app terminate-op {name}`"
            ),
        ),
        _ if !application.operation.is_null() => (Old, format!("{argo_application} is about to be synced")),
        _ if !has_compared_its_spec(application) => {
            (Old, format!("the spec of {argo_application} has changed, and Argo CD has not compared it with git yet"))
        }
        _ if cannot_compare(application) && !is_ours => {
            // The commit can be the cause only if git answers, and the comparison worked before.
            let is_suspect = check.revisions.is_some() && !check.before(object).had_comparison_error;
            let why = cause(&application.status["conditions"][0]);
            (if is_suspect { Applied } else { Old }, format!("Argo CD cannot compare {argo_application} with git{why}"))
        }
        _ if !is_ours && check.has_fetched(object) == Some(false) => (
            Old,
            format!(
                "{argo_application} has not fetched the commit yet; by default, Argo CD polls git every three minutes"
            ),
        ),
        _ if !is_ours
            && !check.release.changed.is_empty()
            && let Some(resource) = drift::unapplied(check, object, application) =>
        {
            (Old, awaits_sync(check, object, application, &resource))
        }
        // If a failed version returns before Argo CD has seen its revert, the Application is in sync, and no sync begins (V95).
        "Failed" | "Error"
            if !check.release.changed.is_empty() && may_have_synced_values(check, object, application) =>
        {
            let why = failure(application);
            (Unhealthy, format!("the last sync of {argo_application} has failed{why}; run `argocd app sync {name}`"))
        }
        _ if text(&application.status["reconciledAt"]) < text(&operation["finishedAt"]) => {
            (Waiting, format!("{argo_application} has synced, but Argo CD has not reassessed its health yet"))
        }
        _ => return None,
    })
}

/// Says why no sync has applied `resource`.
fn awaits_sync(check: &ReleaseCheck<'_>, object: &Observed, application: &Body, resource: &str) -> String {
    let argo_application = &object.name;
    let sync = format!("`argocd app sync {}`", object.name.object);
    // Argo CD does not begin a second sync of the same commit after a failed one.
    let has_tried = object.synced_revision(check.target).is_some_and(|it| object.revision(check.target) == Some(it));
    if !syncs_by_itself(application) {
        format!("{argo_application} is waiting for a manual sync; run {sync}")
    } else if has_tried && ["Failed", "Error"].contains(&phase(application)) {
        format!("the last sync of {argo_application} has failed{}; run {sync}", failure(application))
    } else if has_tried {
        format!("the last sync of {argo_application} has not applied {resource}; run {sync}")
    } else {
        format!("{argo_application} has not begun to sync {resource}; a sync window may be closed")
    }
}

/// Returns the cause of a failed sync. The operation's own message only says that a task has failed.
fn failure(application: &Body) -> String {
    let has_failed = |synced: &&Value| synced["hookPhase"] == "Failed" || synced["status"] == "SyncFailed";
    match items(&result(application)["resources"]).iter().find(has_failed) {
        Some(synced) => format!(" {}{}", title(synced), cause(synced)),
        None => cause(operation(application)),
    }
}

fn health(check: &ReleaseCheck<'_>, object: &Observed, application: &Body) -> (State, String) {
    let argo_application = &object.name;
    let word = health_word(application);
    let status = if word.is_empty() { "not assessed" } else { word };
    let health_report = format!("{argo_application} is {status}{}", cause(&application.status["health"]));
    let has_others = object.has_unseen_rollout() || check.has_unread_pods(object, application);
    let has_daemons = object.sight != Sight::Pods && has_resource(application, "DaemonSet");
    let workloads_decide = !object.workloads.is_empty() && !has_daemons && !object.has_unseen_rollout();
    let pods_decide = workloads_decide && object.sight == Sight::Pods && !has_others;
    let present = object.before().health;
    match word {
        "Healthy" if out_of_sync(application).next().is_some() => {
            (Running, format!("{argo_application} is healthy, but out of sync"))
        }
        "Healthy" => (Running, format!("{argo_application} is synced and healthy")),
        // A suspended CronJob gives the same word as a paused Rollout.
        "Suspended" if workloads_decide => (Running, health_report),
        "Suspended" => (Waiting, format!("{argo_application} is paused until a person resumes it")),
        _ if present <= check.before(object).health && workloads_decide => (Running, health_report),
        _ if present <= check.before(object).health => (
            Unhealthy,
            format!(
                "{health_report}; the Application was already unhealthy before the commit, and \
                 Konfidence can confirm the release only once it is healthy"
            ),
        ),
        // The pods have their own rows, so this is about another resource.
        "Degraded" if pods_decide => {
            (Unhealthy, format!("{health_report}; fix the resource that Argo CD reports as degraded"))
        }
        _ if pods_decide => {
            (Waiting, format!("{health_report}; Konfidence confirms the release once the Application is healthy"))
        }
        "Degraded" => (Failing(check.now), health_report),
        _ => (Applied, health_report),
    }
}
