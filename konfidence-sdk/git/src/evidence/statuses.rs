//! The versions that no workload shows, and for which an applier's status has to do: charts, and images whose pods are not read.

use std::collections::BTreeSet;

use konfidence_types::git::GitField;
use serde_json::Value;

use super::images::Component;
use super::{Case, Row, State, argocd, flux};
use crate::fields;
use crate::observe::kinds::Body;
use crate::observe::{self, Kind, Observed, Sight, items, text};

pub(super) fn rows(case: &Case<'_>, component: &Component<'_>, observed: &[&Observed]) -> Vec<Row> {
    let of_kind =
        |kind| observed.iter().filter(move |it| it.name.kind == kind).filter_map(|it| Some((*it, it.body.as_ref()?)));
    let releases: Vec<_> = of_kind(Kind::HelmRelease).collect();
    let mut rows = helm_releases(case, component, &releases);
    rows.extend(of_kind(Kind::Application).filter_map(|(object, body)| application(case, component, object, body)));
    if releases.is_empty() && rows.is_empty() {
        rows.extend(
            of_kind(Kind::Kustomization).filter_map(|(object, body)| kustomization(case, component, object, body)),
        );
    }
    rows.into_iter().map(|row| row.about(component)).collect()
}

fn has(object: &Observed, component: &Component<'_>) -> Row {
    Row::applier(State::Running, &object.name, &format!("has applied {}", component.label()))
}

/// Helm stores the plus of a version as an underscore, and Flux appends a digest.
fn is_same_chart_version(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|version| version.trim_start_matches('v').split(['+', '_', '@']).next());
    one == other
}

fn application(case: &Case<'_>, component: &Component<'_>, object: &Observed, application: &Body) -> Option<Row> {
    let sources = observe::argocd::sources(&application.spec);
    // The Application renders the field's file itself, and does not get the value through a parent.
    let renders = |field: &&GitField| {
        let mut folders =
            sources.iter().filter_map(|source| source["path"].as_str()).map(|it| it.trim_matches(['.', '/']));
        object.revision(case.target).is_some()
            && !observe::argocd::has_resource(application, "Application")
            && folders.any(|folder| folder.is_empty() || field.file.starts_with(&format!("{folder}/")))
    };
    if component.image.is_some() {
        // Before 3.2, Argo CD reports no image of a hook or a CronJob. A sync with the new values has applied both.
        let synced = items(&observe::argocd::result(application)["resources"]);
        let is_old_argo_cd = !synced.is_empty() && synced.iter().all(|resource| resource["images"].is_null());
        let has_job = synced.iter().any(|resource| resource["kind"] == "CronJob" || resource["kind"] == "Job");
        let has_synced =
            argocd::is_our_sync(case, object, application) && observe::argocd::phase(application) == "Succeeded";
        return (is_old_argo_cd && has_job && has_synced).then(|| has(object, component));
    }
    let revision = |source: &Value| text(&source["targetRevision"]).to_owned();
    let version = &component.version.tag;
    if sources.iter().any(|source| is_same_chart_version(&revision(source), version))
        || component.fields.iter().any(renders)
    {
        return Some(has(object, component));
    }
    let replaced = fields::version_of(&case.target.fields, component.name, &case.release.replaced)?;
    let is_other_charts = case.components.iter().any(|other| other.image.is_none() && other.version == replaced);
    let is_old =
        !is_other_charts && sources.iter().any(|source| is_same_chart_version(&revision(source), &replaced.tag));
    is_old.then(|| {
        Row::applier(State::Old, &object.name, &format!("has yet to get {} from its parent", component.label()))
    })
}

fn helm_releases(case: &Case<'_>, component: &Component<'_>, releases: &[(&Observed, &Body)]) -> Vec<Row> {
    let Some((first, _)) = releases.first() else { return Vec::new() };
    let field = component.fields[0];
    // A chart is known by the version that is installed, and an image by the value at its field's path.
    let shown = |body: &Body| match component.image {
        None => Some(text(&body.status["history"][0]["chartVersion"]).to_owned()),
        Some(_) => fields::value_in_spec(field, &body.spec),
    };
    let is = |shown: &str, field: &GitField, values: &fields::Values| match component.image {
        None => fields::version_of(&case.target.fields, &field.component, values)
            .is_some_and(|version| is_same_chart_version(shown, &version.tag)),
        Some(_) => values.get(&fields::key(field)).is_some_and(|value| value == shown),
    };
    let shown: Vec<_> = releases.iter().filter_map(|(object, body)| Some((*object, shown(body)?))).collect();
    if shown.is_empty() {
        return by_new_attempts(case, component, releases);
    }
    // Other components may have the same place in other HelmReleases, and even the same version.
    let alike = case.components.iter().filter(|other| other.image.is_some() == component.image.is_some());
    let alike: Vec<_> = alike.flat_map(|other| &other.fields).filter(|other| other.path == field.path).collect();
    let is_wanted_by = |value: &str| alike.iter().filter(|other| is(value, other, &case.release.values)).count();
    let new: Vec<_> = shown.iter().filter(|(_, value)| is(value, field, &case.release.values)).collect();
    let old = shown.iter().find(|(_, value)| is(value, field, &case.release.replaced) && is_wanted_by(value) == 0);
    match (old, new.first()) {
        (None, Some((object, value))) if new.len() >= is_wanted_by(value) => vec![has(object, component)],
        (Some((object, _)), _) => vec![flux::awaits_values(object, component)],
        _ => vec![flux::awaits_values(first, component)],
    }
}

/// With `valuesFrom`, all that shows new values is another upgrade. Each changed file needs one.
fn by_new_attempts(case: &Case<'_>, component: &Component<'_>, releases: &[(&Observed, &Body)]) -> Vec<Row> {
    // Nothing is known about the attempts before an adoption.
    if !case.release.required.contains(component.name) || case.release.is_adopted {
        return Vec::new();
    }
    let (upgraded, others): (Vec<_>, Vec<_>) =
        releases.iter().map(|(object, _)| *object).partition(|object| case.has_new_attempt(object));
    let files: BTreeSet<_> = case.changed().map(|changed| &changed.fields[0].file).collect();
    match others.first().filter(|_| upgraded.len() < files.len()) {
        Some(object) => vec![flux::awaits_values(object, component)],
        None => upgraded.into_iter().map(|object| has(object, component)).collect(),
    }
}

fn kustomization(case: &Case<'_>, component: &Component<'_>, object: &Observed, body: &Body) -> Option<Row> {
    if component.fields.iter().any(|field| fields::is_git_ref(field)) {
        let has_applied = case.has_fetched(object) == Some(true)
            && object.synced_revision(case.target) == object.revision(case.target);
        return has_applied.then(|| has(object, component));
    }
    if component.image.is_none() {
        let applied = text(&body.status["lastAppliedRevision"]);
        return is_same_chart_version(applied, &component.version.tag).then(|| has(object, component));
    }
    if object.sight == Sight::Pods || case.has_fetched(object) != Some(true) {
        return None;
    }
    let checks_health = body.spec["wait"] == true || !items(&body.spec["healthChecks"]).is_empty();
    let has_helm_release = observe::flux::applied(body).any(|[_, kind, _, _]| kind == "HelmRelease");
    if checks_health && !has_helm_release {
        return Some(has(object, component));
    }
    let remedy = "have an admin run `konfidence setup`, which grants its pods, give it `wait: true`, or observe its workloads and HelmReleases";
    Some(Row::applier(
        State::Unknown,
        &object.name,
        &format!("does not show whether {} runs; {remedy}", component.label()),
    ))
}
