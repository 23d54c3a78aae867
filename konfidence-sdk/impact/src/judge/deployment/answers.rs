//! What the server refuses or warns of, and what an applier recreates for that (F15).

use std::collections::BTreeSet;

use super::Scope;
use crate::appliers::{Merge, Role};
use crate::judge::{Report, certain, fixed};
use crate::object::json::pointer_of;
use crate::object::{Id, Kind, Object, Type};
use crate::predict::{Cause, Change, Fate, Refusal, Warning};
use crate::rules::Effect::{EndangersData, MayFail, NoEffectYet, Refused};
use crate::rules::{self, Effect, Fact, Names, Rule};

pub(super) fn find(scope: &Scope<'_>, report: &mut Report) {
    // The server decides what is invalid or immutable. Where the rules agree with it, they have the better remedy.
    let mut confirmed = BTreeSet::new();
    report.findings.retain_mut(|finding| {
        let is_validation = matches!(finding.rule, Rule::Invalid | Rule::UnknownField);
        let is_guess = is_validation || finding.rule == Rule::ForceRecreates || finding.effect == Refused;
        let Some(change) = is_guess.then(|| scope.change_of(finding)).flatten() else { return true };
        let agrees = match change.fate {
            _ if is_validation && change.is_tried => {
                !matches!(change.fate, Fate::Forced(_))
                    && change.refusal.as_ref().is_some_and(|said| match said.cause {
                        Cause::Invalid => finding.rule == Rule::Invalid,
                        Cause::UnknownField => finding.rule == Rule::UnknownField,
                        _ => false,
                    })
            }
            _ if is_validation => return change.written().is_some(),
            Fate::Forced(_) => finding.rule == Rule::ForceRecreates && change.refusal.is_none(),
            Fate::Renewed { .. } | Fate::Pruned => false,
            _ => {
                !change.is_tried
                    || (finding.effect == Refused
                        && change.refusal.as_ref().is_some_and(|said| said.cause == Cause::Immutable))
            }
        };
        if is_validation {
            finding.effect = Refused;
        }
        confirmed.extend(agrees.then(|| finding.id.key().within(scope.comparison.release.namespace)));
        agrees
    });
    for (id, change) in scope.changes.iter().filter(|(id, _)| !confirmed.contains(*id)) {
        let Some(object) = change.written().or(change.entry.live.as_deref()) else { continue };
        match (change.fate, change.refusal.as_deref()) {
            (Fate::Forced(switch), Some(refusal)) => {
                report.add(Refused, object, &refusal.field, rules::deleted_in_vain(switch));
            }
            (Fate::Forced(switch), None) => match fixed::describe_recreation(object, switch) {
                (effect, fact) if change.before().is_none_or(|before| before.is_changed_by(object)) => {
                    report.add(effect, object, "", fact);
                }
                // Its Application may have nothing to sync.
                (EndangersData, fact) => report.add(MayFail, object, "", fact),
                _ => {}
            },
            (Fate::Left, Some(_)) => report.add(MayFail, object, "", rules::not_deleted()),
            (_, Some(Refusal { cause: Cause::NoNamespace, .. })) => {
                report.add(Refused, Type::NAMESPACE.named(&id.namespace), "", rules::no_namespace());
            }
            (_, Some(refusal)) => {
                let (effect, fact) = describe(scope, change, object, refusal);
                report.add(effect, object, &refusal.field, fact);
            }
            (_, None) => find_warnings(id, change, report),
        }
    }
}

fn describe(scope: &Scope<'_>, change: &Change, object: &Object, refusal: &Refusal) -> (Effect, Fact) {
    let is_replaced = scope.proposal.applier().write(object).merge == Merge::Replace;
    let fact = match &refusal.cause {
        Cause::Immutable if matches!(change.role, Role::Hook(_)) => rules::hook_exists(),
        Cause::Immutable if is_replaced && matches!(object.kind, Kind::Claim | Kind::Job) => rules::not_replaceable(),
        Cause::Immutable if object.is(Kind::Job) => rules::changed_job(),
        Cause::Immutable => fixed::describe(object, &refusal.field),
        Cause::Invalid => rules::invalid(),
        Cause::InvalidMerged => rules::invalid_merged(),
        Cause::UnknownField => rules::unknown_field(),
        Cause::DuplicateEntry => rules::duplicate_entry(),
        Cause::NoMergeKey => rules::without_merge_key(),
        Cause::StaleVersion => rules::stale_version(),
        Cause::TooLarge => rules::too_large(),
        Cause::AnnotationTooLong => rules::annotation_too_long(),
        Cause::Exists => rules::hook_exists(),
        Cause::Conflict(managers) => rules::conflict(Names::of(managers)),
        Cause::Forbidden { verb, resource } => rules::forbidden(verb, resource),
        Cause::Escalation => rules::escalates(),
        Cause::Denied(name) => rules::denied(name),
        Cause::PodSecurity(level) => rules::denied(format!("PodSecurity {level}")),
        Cause::Quota => rules::over_quota(),
        Cause::KindNotServed => rules::kind_not_served(object.api_version()),
        Cause::WebhookDown(name) => return (MayFail, rules::webhook_down(name)),
        Cause::NoNamespace | Cause::Untried(_) | Cause::Other => return (MayFail, rules::refused_with(refusal.code)),
    };
    (Refused, fact)
}

/// Reports only what is new, since the server repeats its warnings with every deployment.
fn find_warnings(id: &Id, change: &Change, report: &mut Report) {
    let is_new = |field: &str| {
        let earlier = change.entry.live.as_deref().map(|live| change.entry.applied.as_deref().unwrap_or(live));
        let [before, after] =
            [earlier, change.written()].map(|side| side.and_then(|object| object.json().pointer(&pointer_of(field))));
        if earlier.is_some() { before != after } else { !change.role.is_hook() }
    };
    for warning in &change.warnings {
        match warning {
            Warning::PodSecurity { level, is_enforced } => {
                let fact =
                    if *is_enforced { rules::pods_forbidden(level) } else { rules::pods_may_be_forbidden(level) };
                report.add(certain(*is_enforced), id.key(), "spec.template.spec", fact);
            }
            Warning::UnknownField(field) if is_new(field) => {
                report.add(NoEffectYet, id.key(), field, rules::field_dropped());
            }
            Warning::Other(field) if is_new(field) => report.add(MayFail, id.key(), field, rules::warned()),
            _ => {}
        }
    }
}
