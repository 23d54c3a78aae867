//! The edges from pods to the RBAC permissions of their ServiceAccount.

use std::collections::{BTreeMap, BTreeSet};

use super::graph::Side;
use super::{Comparison, Effect, Report};
use crate::object::Type;
use crate::object::view::{Binding, RoleRule, RoleRules};
use crate::rules::{self, Names};

/// A verb, a group and a resource, or else a verb, no group and the name of a role that the files lack.
type Right<'a> = [&'a str; 3];

const WHOLE_ROLE: &str = "use the role";

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    let [before, after] = [&comparison.before, &comparison.after].map(rights_by_account);
    for (old, new) in comparison.runners() {
        let Some(had) = before.get(old.account()) else { continue };
        let has = after.get(new.account());
        let covers =
            |wide: &Right<'_>, right: &Right<'_>| wide.iter().zip(right).all(|(wide, own)| *wide == "*" || wide == own);
        let is_lost = |right: &&Right<'_>| {
            !has.is_some_and(|has| has.contains(*right) || has.iter().any(|wide| covers(wide, right)))
        };
        let lost: BTreeSet<_> =
            had.iter().filter(is_lost).map(|[verb, _, resource]| format!("{verb} {resource}")).collect();
        if !lost.is_empty() {
            let fact = rules::permissions_lost(new.account(), Names::of(lost));
            report.add(Effect::MayFail, new.object, "spec.template.spec.serviceAccountName", fact);
        }
    }
}

fn rights_by_account<'a>(side: &Side<'a>) -> BTreeMap<&'a str, BTreeSet<Right<'a>>> {
    let mut all = BTreeMap::<_, BTreeSet<_>>::new();
    for binding in side.all().filter(|object| matches!(object.type_(), Type::ROLE_BINDING | Type::CLUSTER_ROLE_BINDING))
    {
        let binding: Binding<'a> = binding.view();
        let rights = match side.get(binding.role()) {
            Some(role) => role.view::<RoleRules<'a>>().rules().flat_map(rights_of).collect(),
            None => vec![[WHOLE_ROLE, "", binding.role_name()]],
        };
        for subject in binding.subjects().filter(|subject| subject.kind() == Type::ACCOUNT.kind) {
            all.entry(subject.name()).or_default().extend(&rights);
        }
    }
    all
}

fn rights_of(rule: RoleRule<'_>) -> Vec<Right<'_>> {
    let mut rights = Vec::new();
    for verb in rule.verbs() {
        for group in rule.groups() {
            rights.extend(rule.resources().map(|resource| [verb, group, resource]));
        }
    }
    rights
}
