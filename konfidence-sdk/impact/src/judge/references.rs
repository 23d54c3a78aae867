//! New references to objects that the files do not have (F26). Any of those may exist in the cluster, so each finding is in doubt.

use std::collections::BTreeSet;

use super::Effect::MayFail;
use super::graph::{Side, references};
use super::{Comparison, Report};
use crate::object::guess::nearest;
use crate::object::{Id, Object, Type};
use crate::rules::{self, Doubt, Place};

/// Maximum number of names among which a similar one is looked for.
const MAX_COMPARED: usize = 500;

/// One edge that leaves the files.
struct Edge<'s> {
    from: &'s Object,
    to: Id,
    field: String,
    way: Way<'s>,
}

enum Way<'s> {
    Field,
    /// A pod needs it.
    Need,
    /// It is the host of an address, and so a part of a value that must not be shown.
    Address(&'s Place),
}

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    let Comparison { before, after, surroundings, release, .. } = comparison;
    let mut edges = leaving(comparison, after);
    // Other rules report what the files drop, and an edge that has led to a Service of the files.
    edges.retain(|edge| {
        edge.to.namespace != release.namespace
            || !has(before, &edge.to)
            || (matches!(edge.way, Way::Field) && edge.to.key().type_ != Type::SERVICE && edge.from.scaling.is_none())
    });
    if edges.is_empty() {
        return;
    }
    let outside: BTreeSet<_> = leaving(comparison, before).into_iter().map(|edge| edge.to).collect();
    let reported: BTreeSet<_> = report
        .findings
        .iter()
        .filter(|found| matches!(found.rule, super::Rule::Address | super::Rule::RouteBackend))
        .map(|found| found.id.clone())
        .collect();
    for Edge { from, to, field, way } in edges.into_iter().filter(|edge| !outside.contains(&edge.to)) {
        let target = to.key();
        if target.type_ == Type::SERVICE && reported.contains(&from.key().within("")) {
            continue;
        }
        let mut in_use =
            outside.iter().filter(|other| other.kind == to.kind).map(|other| other.name.as_str()).peekable();
        let has_none_outside = in_use.peek().is_none();
        let defined = surroundings.names(target.type_.kind, &to.namespace);
        let near = nearest(&to.name, defined.iter().map(|name| &**name).chain(in_use).take(MAX_COMPARED));
        // Helm creates the Services of a HelmRelease, and most teams create some Secrets by hand.
        let may_be_installed = target.type_.group.len() < "apps.".len() && surroundings.has_installer(&to.namespace);
        let is_own_kind = !defined.is_empty()
            || matches!(target.type_, Type::CONFIG_MAP | Type::CLAIM | Type::ACCOUNT if to.namespace == release.namespace);
        let is_of_other_kind =
            target.type_ == Type::CONFIG_MAP && has(after, &Type::SECRET.named(&to.name).within(&to.namespace));
        let is_likely = near.is_some()
            || is_of_other_kind
            || (has_none_outside && is_own_kind && !may_be_installed)
            || (comparison.is_protected() && matches!(way, Way::Need));
        let fact = match (way, near) {
            (Way::Need, None) => rules::needs_outside(target),
            (Way::Need, Some(known)) => rules::needs_near(target, known),
            (Way::Field, None) => rules::refers_to(target),
            (Way::Field, Some(known)) => rules::refers_to_near(target, known),
            (Way::Address(place), None) => rules::calls_nothing(place),
            (Way::Address(place), Some(known)) => rules::calls_near(place, known),
        };
        report.add_in_doubt(Doubt::Object { id: to, is_likely }, MayFail, from, &field, fact);
    }
}

fn has(side: &Side<'_>, id: &Id) -> bool {
    let may_be_made = matches!(id.key().type_, Type::SECRET | Type::SERVICE | Type::CONFIG_MAP | Type::ACCOUNT);
    side.get(id.key()).is_some() || (may_be_made && side.maker_of(id.key()).is_some())
}

/// Returns the edges of one side that lead to no object of it.
fn leaving<'s>(comparison: &Comparison<'_>, side: &'s Side<'_>) -> Vec<Edge<'s>> {
    let namespace = comparison.release.namespace;
    let mut edges = Vec::new();
    let mut add = |from, to: Id, field: &str, way| {
        let is_here = to.namespace == namespace || to.namespace.is_empty() || namespace.is_empty();
        if !(to.name.contains(['$', '{', '<']) || (is_here && has(side, &to)) || comparison.surroundings.has(&to)) {
            edges.push(Edge { from, to, field: field.into(), way });
        }
    };
    for object in side.all() {
        for (to, field) in references::of(object, namespace) {
            add(object, to, field, Way::Field);
        }
    }
    for route in side
        .routes
        .iter()
        .filter(|route| !route.service.is_empty() && !route.service.contains('@') && !route.object.is_cluster_wide())
    {
        add(route.object, Type::SERVICE.named(route.service).within(namespace), "spec", Way::Field);
    }
    for runner in &side.runners {
        for need in runner.needs.iter().filter(|need| {
            !need.is_optional && side.get(need.object).is_none() && need.object.name != "kube-root-ca.crt"
        }) {
            add(runner.object, need.object.within(namespace), &format!("spec.template.spec.{}", need.field), Way::Need);
        }
        for (place, home, service) in runner.urls.iter().filter(|(.., service)| service != "kubernetes") {
            add(
                runner.object,
                Type::SERVICE.named(service).within(home),
                "spec.template.spec.containers.env",
                Way::Address(place),
            );
        }
    }
    edges
}
