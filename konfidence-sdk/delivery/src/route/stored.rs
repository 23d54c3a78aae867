//! What a stored route says: which vector it names, which backends stand by, and who else writes it.

use std::collections::BTreeMap;

use konfidence_types::delivery::{STAGE_HEADER, VECTOR_HEADER, annotation};
use konfidence_types::gateway::{Filter, HttpRoute, HttpRouteSpec, Rule};
use kube::core::ResourceExt;

use super::Backend;
use crate::MANAGER;
use crate::content::rule_name;

/// Returns the rules of `route`, with the namespace of each backend spelled out.
pub(super) fn rules_with_defaults(route: &HttpRoute) -> Vec<Rule> {
    let mut rules = route.spec.rules.clone();
    for backend in rules.iter_mut().flat_map(|rule| &mut rule.backend_refs) {
        backend.namespace = backend.namespace.take().or_else(|| route.namespace());
    }
    rules
}

/// Returns the values that `rule` sets `x-vector-id` to.
pub(super) fn ids(rule: &Rule) -> impl Iterator<Item = &str> {
    ids_of(&rule.filters)
}

pub(super) fn ids_of(filters: &[Filter]) -> impl Iterator<Item = &str> {
    let headers = filters.iter().flat_map(|filter| &filter.request_header_modifier).flat_map(|it| &it.set);
    headers.filter(|header| header.name == VECTOR_HEADER).map(|header| &*header.value)
}

/// Returns the vector id that the rules of `route` give to requests; during a rollout, that of the active vector.
pub(crate) fn served_id(route: &HttpRoute) -> Option<&str> {
    let annotated = route.annotations().get(annotation::ACTIVE_DEPLOYMENT).map(String::as_str);
    // In the core split, the active vector may have no rule of its own.
    let drawn = annotated.filter(|_| route.spec.rules.iter().any(is_drawn));
    drawn.or_else(|| route.spec.rules.iter().flat_map(ids).min_by_key(|id| Some(*id) != annotated))
}

/// Returns whether `rule` takes requests that have neither a preview header nor a cookie.
pub(super) fn is_default(rule: &Rule) -> bool {
    rule.matches.iter().any(|it| it.headers.iter().all(|header| header.name == STAGE_HEADER))
}

fn is_drawn(rule: &Rule) -> bool {
    ids(rule).next().is_none() && rule.backend_refs.iter().filter(|backend| backend.weight > 0).count() > 1
}

/// Returns whether `route` sends requests without a preview header or a cookie to the vector `id`.
pub(crate) fn has_users(route: &HttpRoute, id: &str) -> bool {
    let mut defaults = route.spec.rules.iter().filter(|rule| is_default(rule));
    defaults.any(|rule| ids(rule).any(|named| named == id) || (is_drawn(rule) && names(route, id)))
}

/// Returns the name of the path of `rule`.
pub(super) fn name_of(rule: &Rule) -> &str {
    rule.matches.first().map_or("", |it| rule_name(&it.path.value))
}

/// Returns the names of the paths of the first rules, up to one that repeats a path (R105).
pub(crate) fn positions(route: &HttpRoute) -> Vec<&str> {
    let mut seen = Vec::new();
    for name in route.spec.rules.iter().map(name_of) {
        if seen.contains(&name) {
            break;
        }
        seen.push(name);
    }
    seen
}

/// Returns whether `route` has a step of the vector `id` in which the rules of each path stand together.
pub(crate) fn is_by_path(route: &HttpRoute, id: &str) -> bool {
    matches!(&route.spec.rules[..], [first, second, ..]
        if !is_default(first) && ids(first).eq([id]) && name_of(first) == name_of(second))
}

/// Returns whether the annotation or a rule of `route` has the vector id `id`.
pub(crate) fn names(route: &HttpRoute, id: &str) -> bool {
    route.annotations().get(annotation::ACTIVE_DEPLOYMENT).is_some_and(|named| named == id)
        || route.spec.rules.iter().flat_map(ids).any(|named| named == id)
}

/// Returns the paths that `route` answers for.
pub(crate) fn paths(route: &HttpRoute) -> Vec<&str> {
    let mut paths: Vec<_> = route.spec.rules.iter().flat_map(|rule| &rule.matches).map(|it| &*it.path.value).collect();
    paths.sort_unstable();
    paths.dedup();
    paths
}

/// Returns the backends of weight 0, by the name of their rule.
pub(crate) fn standby(route: &HttpRoute) -> BTreeMap<&str, Backend<'_>> {
    let rules = route.spec.rules.iter().filter_map(|rule| {
        let backend = rule.backend_refs.iter().find(|backend| backend.weight == 0)?;
        Some((name_of(rule), (&*backend.name, backend.port.unwrap_or_default())))
    });
    rules.collect()
}

/// Returns the field that a write has `sent` and the server has not `stored`, if its loss widens the route (R75).
pub(crate) fn lost_field(sent: &HttpRouteSpec, stored: &HttpRouteSpec) -> Option<&'static str> {
    let listener = |spec: &HttpRouteSpec| spec.parent_refs.first().map(|parent| parent.section_name.clone());
    if sent.rules.iter().map(|rule| &rule.matches).ne(stored.rules.iter().map(|rule| &rule.matches)) {
        Some("spec.rules.matches")
    } else if !sent.hostnames.is_empty() && sent.hostnames != stored.hostnames {
        Some("spec.hostnames")
    } else if listener(sent).flatten().is_some() && listener(stored) != listener(sent) {
        Some("spec.parentRefs.sectionName")
    } else {
        None
    }
}

/// Reduces `managedFields` to the names of the other writers of the main object, so that a cache holds no more.
pub(crate) fn keep_other_writers(route: &mut HttpRoute) {
    if let Some(entries) = &mut route.metadata.managed_fields {
        entries.retain(|entry| is_other_writer(entry.manager.as_deref(), entry.subresource.as_deref()));
        for entry in &mut *entries {
            entry.fields_v1 = None;
        }
        entries.shrink_to_fit();
    }
}

/// Returns the field manager, other than ours, that changed `route` last (R77).
pub(crate) fn other_writer(route: &HttpRoute) -> Option<&str> {
    let others = route.managed_fields().iter();
    let others = others.filter(|entry| is_other_writer(entry.manager.as_deref(), entry.subresource.as_deref()));
    others.max_by_key(|entry| entry.time.clone())?.manager.as_deref()
}

fn is_other_writer(manager: Option<&str>, subresource: Option<&str>) -> bool {
    subresource.is_none_or(str::is_empty) && manager.is_some_and(|manager| !manager.ends_with(MANAGER))
}
