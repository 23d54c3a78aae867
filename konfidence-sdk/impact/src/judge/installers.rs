//! What Argo CD and Flux uninstall when one of their own objects changes or goes.

use std::collections::BTreeSet;

use super::Effect::{EndangersData, MayFail};
use super::{Comparison, Report};
use crate::object::view::{ApplicationSet, Generator, HelmRelease, Kustomization, List, Map};
use crate::object::{Object, Type};
use crate::rules::{self, Names};

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    for (running, wanted) in comparison.pairs() {
        match wanted.type_() {
            Type::HELM_RELEASE => compare_releases(running, wanted, comparison.release.namespace, report),
            Type::APPLICATION_SET if takes_its_objects(running) => compare_sets(running, wanted, report),
            _ => {}
        }
    }
}

/// Returns whether Flux or Argo CD removes what it has deployed for this object, when that is deleted.
pub(super) fn takes_its_objects(object: &Object) -> bool {
    let cascades = |finalizer: &str| finalizer.starts_with("resources-finalizer.argocd.argoproj.io");
    match object.type_() {
        Type::HELM_RELEASE => !object.spec::<HelmRelease<'_>>().is_suspended(),
        Type::KUSTOMIZATION => {
            let spec: Kustomization<'_> = object.spec();
            let deletes = match spec.deletion_policy() {
                "Delete" | "WaitForTermination" => true,
                "Orphan" => false,
                _ => spec.prunes(),
            };
            deletes && !spec.is_suspended()
        }
        Type::APPLICATION => object.metadata().finalizers().any(cascades),
        Type::APPLICATION_SET => {
            let spec: ApplicationSet<'_> = object.spec();
            !spec.preserves() || spec.finalizers().any(cascades)
        }
        _ => false,
    }
}

/// Returns the fields by which Flux tells one Helm release from another, with their defaults. An empty value is not known.
fn identity_of(release: &Object, namespace: &str) -> [(&'static str, String); 4] {
    let spec: HelmRelease<'_> = release.spec();
    let default_name = || spec.target_namespace().into_iter().chain([release.name()]).collect::<Vec<_>>().join("-");
    // In a git repository the field is a path, and the chart has its name elsewhere.
    let chart = spec.chart().rsplit('/').next().filter(|_| spec.source_kind() == "HelmRepository");
    [
        ("targetNamespace", spec.target_namespace().unwrap_or(namespace).into()),
        ("storageNamespace", spec.storage_namespace().unwrap_or(namespace).into()),
        ("releaseName", spec.release_name().map_or_else(default_name, str::to_owned)),
        ("chart", chart.unwrap_or_default().into()),
    ]
}

fn compare_releases(running: &Object, wanted: &Object, namespace: &str, report: &mut Report) {
    let mut fields = identity_of(running, namespace).into_iter().zip(identity_of(wanted, namespace));
    if let Some(((field, from), (_, to))) =
        fields.find(|((_, from), (_, to))| from != to && !from.is_empty() && !to.is_empty())
    {
        // A variable of `postBuild` may stand for the same value.
        let is_certain = takes_its_objects(wanted) && !from.contains('$') && !to.contains('$');
        report.add(
            if is_certain { EndangersData } else { MayFail },
            wanted,
            &format!("spec.{field}"),
            rules::reinstalled(field, from, to),
        );
    }
}

fn compare_sets(running: &Object, wanted: &Object, report: &mut Report) {
    let [before, after] = [running, wanted].map(Object::spec::<ApplicationSet<'_>>);
    if matches!(after.policy(), "create-only" | "create-update") {
        return;
    }
    let [old, new] = [before, after].map(|set| {
        let elements = leaves(set.generators()).into_iter().flat_map(|list| {
            let is_selected =
                move |element: &Map<'_>| list.selector().is_none_or(|selector| selector.matches(&element.to_labels()));
            list.elements().unwrap_or_default().filter(is_selected)
        });
        elements.map(|element| name_for(set.name(), element)).collect::<BTreeSet<_>>()
    });
    let dropped = Names::of(old.difference(&new));
    if !dropped.is_empty() {
        // Another generator, or another expression for the name, may give the same Application.
        let earlier = leaves(before.generators());
        let has_no_other = leaves(after.generators())
            .iter()
            .all(|generator| generator.elements().is_some() || earlier.contains(generator));
        let is_resolved = before.name() == after.name() || old.union(&new).all(|name| !name.contains('*'));
        let effect = if has_no_other && is_resolved { EndangersData } else { MayFail };
        report.add(effect, wanted, "spec.generators", rules::applications_dropped(dropped));
    }
}

/// Returns the generators, with those of a matrix in its place.
fn leaves<'a>(generators: List<'a, Generator<'a>>) -> Vec<Generator<'a>> {
    generators
        .flat_map(|generator| if generator.matrix().is_empty() { vec![generator] } else { leaves(generator.matrix()) })
        .collect()
}

/// Fills an element into the template of a name. An expression that the element does not have becomes `*`.
fn name_for(template: &str, element: Map<'_>) -> String {
    let mut parts = template.split("{{");
    let mut name = parts.next().unwrap_or_default().to_owned();
    for (expression, rest) in parts.filter_map(|part| part.split_once("}}")) {
        let value = expression.split([' ', '|']).find_map(|word| element.get(word.trim_start_matches('.')));
        name.extend([value.as_deref().unwrap_or("*"), rest]);
    }
    name
}
