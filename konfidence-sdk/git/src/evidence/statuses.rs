//! The versions that no workload shows, and for which an applier's status has to do: charts, and images whose pods are not read.

use std::collections::BTreeSet;

use konfidence_types::git::GitField;

use super::images::Component;
use super::rendered::Applier;
use super::{ReleaseCheck, Row, State, flux};
use crate::fields;
use crate::observe::kinds::Body;
use crate::observe::{Kind, Observed, items, text};

pub(super) fn rows(check: &ReleaseCheck<'_>, component: &Component<'_>, observed: &[&Observed]) -> Vec<Row> {
    let of_kind =
        |kind| observed.iter().filter(move |it| it.name.kind == kind).filter_map(|it| Some((*it, it.body.as_ref()?)));
    let releases: Vec<_> = of_kind(Kind::HelmRelease).collect();
    let mut rows = helm_releases(check, component, &releases);
    let has_witness =
        |object: &Observed| observed.iter().any(|other| !std::ptr::eq(*other, object) && other.installers().is_empty());
    let applier = |object, body| Applier { check, component, object, body, has_witness: has_witness(object) };
    rows.extend(of_kind(Kind::Application).filter_map(|(object, body)| applier(object, body).application()));
    if releases.is_empty() && rows.is_empty() {
        rows.extend(of_kind(Kind::Kustomization).filter_map(|(object, body)| applier(object, body).kustomization()));
    }
    if rows.iter().any(|row| !row.is_unconfirmable) {
        rows.retain(|row| !row.is_unconfirmable);
    }
    rows.into_iter().map(|row| row.about(component)).collect()
}

/// Returns a row for a HelmRelease that still has the old value, although the workloads of another one show the new version.
pub(super) fn lagging_helm_releases(
    check: &ReleaseCheck<'_>,
    component: &Component<'_>,
    observed: &[&Observed],
) -> Vec<Row> {
    let releases = observed.iter().filter(|it| it.name.kind == Kind::HelmRelease);
    let releases: Vec<_> = releases.filter_map(|it| Some((*it, it.body.as_ref()?))).collect();
    let is_in_spec = |field: &&&GitField| {
        releases.iter().filter(|(_, it)| fields::value_in_spec(field, &it.spec).is_some()).count() > 1
    };
    let rows =
        component.fields.iter().filter(is_in_spec).flat_map(|field| of_field(check, component, field, &releases));
    rows.filter(|row| row.state == State::Old).map(|row| row.about(component)).collect()
}

/// Returns a row if a status has shown the version before, and is now about another one (V94). `shown` are its present rows.
///
/// An applier may get the next version before we have read that commit. Its health then says nothing about this release.
pub(super) fn moved_on(
    check: &ReleaseCheck<'_>,
    component: &Component<'_>,
    observed: &[&Observed],
    shown: &[Row],
) -> Option<Row> {
    let was_shown = check.release.seen_in.get(component.name).is_some_and(BTreeSet::is_empty);
    let has_other_commit = |object: &&&Observed| {
        let is_ours = |commit: &&str| !matches!(check.revisions.and_then(|all| all.get(*commit)), Some(None));
        check.release.fetched_by.contains(&object.name.to_string())
            && object.revision(check.target).filter(is_ours).is_some_and(|commit| !check.has_values(commit))
    };
    // The images of a hook disappear with it, so only a chart has to stay in sight.
    let is_gone = shown.is_empty() && component.image.is_none();
    let object = observed.iter().find(has_other_commit).or(observed.first().filter(|_| is_gone))?;
    let text = format!("{} is no longer known to have {}", object.name, component.label());
    was_shown.then(|| Row::applier(State::Old, text))
}

pub(super) fn applied(object: &Observed, component: &Component<'_>) -> Row {
    Row::applier(State::Running, format!("{} has applied {}", object.name, component.label()))
}

/// Returns a chart's version without a `v` and without the digest of its artifact. Helm stores a plus as an underscore.
fn chart_version(text: &str) -> String {
    text.trim_start_matches('v').split('@').next().unwrap_or_default().replace('_', "+")
}

pub(super) fn is_same_chart_version(one: &str, other: &str) -> bool {
    chart_version(one) == chart_version(other)
}

/// Returns whether a HelmRelease has installed the `wanted` version of its chart.
fn has_installed(release: &Body, wanted: &str, has_new_attempt: bool) -> bool {
    let wanted = chart_version(wanted);
    let whole = chart_version(text(&release.status["history"][0]["chartVersion"]));
    let mut installed = &*whole;
    // With `valuesFiles`, Flux appends the generation of its HelmChart.
    if !items(&release.spec["chart"]["spec"]["valuesFiles"]).is_empty() && installed.contains('+') {
        installed = installed.rsplit_once(['+', '.']).map_or(installed, |(version, _)| version);
    }
    let is_digest = |end: &str| end.len() == 12 && end.bytes().all(|byte| byte.is_ascii_hexdigit());
    let Some((version, _)) = installed.rsplit_once(['+', '.']).filter(|(_, end)| is_digest(end)) else {
        return [&*whole, installed].contains(&&*wanted);
    };
    // The digest may take the place of the version's own metadata. Only an upgrade then shows the new version.
    [&*whole, version].contains(&&*wanted) || (has_new_attempt && wanted.split('+').next() == Some(version))
}

/// Returns the rows of each of a component's fields, because each may be in another HelmRelease.
fn helm_releases(check: &ReleaseCheck<'_>, component: &Component<'_>, releases: &[(&Observed, &Body)]) -> Vec<Row> {
    let fields = component.fields.iter().filter(|_| !releases.is_empty());
    fields.flat_map(|field| of_field(check, component, field, releases)).collect()
}

fn of_field(
    check: &ReleaseCheck<'_>,
    component: &Component<'_>,
    field: &GitField,
    releases: &[(&Observed, &Body)],
) -> Vec<Row> {
    // A chart is known by the version that is installed, and an image by the value at its field's path.
    let has = |(object, body): &(&Observed, &Body), other: &GitField, values: &fields::Values| match component.image {
        None => fields::version_of(&check.target.fields, &other.component, values)
            .is_some_and(|version| has_installed(body, &version.tag, check.has_new_attempt(object))),
        Some(_) => values
            .get(&fields::key(other))
            .is_some_and(|it| fields::value_in_spec(field, &body.spec).as_ref() == Some(it)),
    };
    let shows_field = |(_, body): &&(&Observed, &Body)| {
        component.image.is_none() || fields::value_in_spec(field, &body.spec).is_some()
    };
    let showing: Vec<_> = releases.iter().filter(shows_field).collect();
    let Some((first, _)) = showing.first() else { return by_new_attempts(check, component, releases) };
    // Other fields may have the same place in other HelmReleases, and even the same version.
    let alike = check.components.iter().filter(|other| other.image.is_some() == component.image.is_some());
    let alike: Vec<_> = alike.flat_map(|other| &other.fields).filter(|other| other.path == field.path).collect();
    let wanted_by = |release| alike.iter().filter(|other| has(release, other, &check.release.values)).count();
    let (new, others): (Vec<&(_, _)>, Vec<_>) =
        showing.iter().copied().partition(|release| has(release, field, &check.release.values));
    let old = others.iter().find(|release| has(release, field, &check.release.replaced) && wanted_by(release) == 0);
    match (old, new.first()) {
        (None, Some(release)) if new.len() >= wanted_by(release) => vec![applied(release.0, component)],
        (Some((object, _)), _) => vec![flux::awaits_values(object, component)],
        _ => vec![flux::awaits_values(others.first().map_or(*first, |it| it.0), component)],
    }
}

/// Returns the ConfigMaps and Secrets from which a HelmRelease reads its values, each with its key if `with_keys`.
fn value_sources(release: &Body, with_keys: bool) -> BTreeSet<[&str; 4]> {
    let sources = items(&release.spec["valuesFrom"]).iter().map(|source| {
        let key = if with_keys { text(&source["valuesKey"]) } else { "" };
        [release.namespace(), text(&source["kind"]), text(&source["name"]), key]
    });
    sources.collect()
}

/// With `valuesFrom`, all that shows new values is another upgrade. Each changed document needs one.
fn by_new_attempts(check: &ReleaseCheck<'_>, component: &Component<'_>, releases: &[(&Observed, &Body)]) -> Vec<Row> {
    // Nothing is known about the attempts before an adoption.
    if !check.release.required.contains(component.name) || check.release.is_adopted {
        return Vec::new();
    }
    let (upgraded, others): (Vec<_>, Vec<_>) = releases.iter().partition(|(object, _)| check.has_new_attempt(object));
    let changed = check.changed().flat_map(|changed| &changed.fields);
    let documents: BTreeSet<_> = changed.map(|field| (&field.file, &field.document)).collect();
    // One that reads all that an upgraded one reads has got new values too. Two components may have a key each.
    let with_keys = check.changed().count() == 1;
    let reads_new_values = |(_, other): &&&(&Observed, &Body)| {
        let mut sources = upgraded.iter().map(|(_, body): &&(_, &Body)| value_sources(body, with_keys));
        sources.any(|sources| !sources.is_empty() && sources.is_subset(&value_sources(other, with_keys)))
    };
    let lagging = others.iter().find(reads_new_values).or(others.first().filter(|_| upgraded.len() < documents.len()));
    match lagging {
        Some((object, _)) => vec![flux::awaits_values(object, component)],
        None => upgraded.iter().map(|(object, _)| applied(object, component)).collect(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn v15_only_the_digest_of_a_charts_version_is_ignored() {
        for (installed, wanted, expected) in [
            ("1.2.0+41", "1.2.0+42", false),
            ("1.2.0+42", "1.2.0", false),
            ("1.2.0", "1.2.0+42", false),
            ("1.2.0+42", "1.2.0+42", true),
            ("1.2.0+42", "1.2.0_42", true),
            ("1.2.0_42", "v1.2.0+42", true),
            ("1.2.0+0123456789ab", "1.2.0", true),
            ("1.2.0+0123456789ab", "1.2.0+42", false),
            ("1.2.0+41.0123456789ab", "1.2.0+42", false),
            ("1.2.0+42.0123456789ab", "1.2.0+42", true),
        ] {
            let release = json!({"metadata": {}, "spec": {}, "status": {"history": [{"chartVersion": installed}]}});
            let release = serde_json::from_value(release).unwrap();
            assert_eq!(has_installed(&release, wanted, false), expected, "{installed} for {wanted}");
        }
    }
}
