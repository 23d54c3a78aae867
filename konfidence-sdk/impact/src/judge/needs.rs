//! The edges from pods to ConfigMaps, Secrets, their keys, claims and accounts (D180).

use std::collections::BTreeSet;

use super::Effect::{Breaks, MayFail};
use super::graph::{Need, Runner, Side};
use super::{Comparison, Effect, Report, certain};
use crate::object::operators::Operator;
use crate::object::view::{Ingress, IngressTls};
use crate::object::{HOOK_DELETION, Kind, Object, Type, guess};
use crate::rules::{self, Fact, Names};

/// Whether a side has what a pod needs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Supply {
    Present,
    LacksKey,
    /// It may exist outside of the files.
    Absent,
}

fn supply(side: &Side<'_>, need: &Need<'_>) -> Supply {
    if side.get(need.object).is_none() {
        let is_made = side
            .maker_of(need.object)
            .is_some_and(|maker| need.object.type_ == Type::SECRET || Operator::of(maker).is_some());
        return if is_made { Supply::Present } else { Supply::Absent };
    }
    // An object without any entry is there to be filled by a Job or a controller.
    let entries = side.entries.get(&need.object).filter(|entries| !entries.is_empty());
    match entries.zip(need.key) {
        Some((entries, key)) if !entries.contains_key(key) => Supply::LacksKey,
        _ => Supply::Present,
    }
}

/// Helm runs the hook, and then deletes the object of that name, because the release no longer has it.
fn find_new_hooks(comparison: &Comparison<'_>, report: &mut Report) {
    for (running, wanted) in comparison
        .pairs()
        .filter(|(running, wanted)| comparison.hook(wanted).is_some() && comparison.hook(running).is_none())
    {
        let is_used = comparison.after.users(wanted.key()).any(|user| comparison.hook(user.object).is_none());
        let is_needed = is_used && matches!(running.kind, Kind::ConfigMap | Kind::ServiceAccount);
        let serves = is_needed || running.is_workload() || running.is(Kind::Service);
        if serves && comparison.hook(wanted).is_some_and(|phases| !phases.contains("post-upgrade")) {
            report.add(Breaks, wanted, "metadata.annotations", rules::becomes_hook());
        }
    }
}

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    find_new_hooks(comparison, report);
    let earlier: BTreeSet<_> = comparison.before.runners.iter().flat_map(|runner| &runner.needs).collect();
    for new in &comparison.after.runners {
        for need in new.needs.iter().filter(|need| !need.is_optional) {
            let verdict =
                judge(comparison, new, need, earlier.contains(need)).or_else(|| judge_order(comparison, new, need));
            if let Some((effect, fact)) = verdict {
                report.add(effect, new.object, &format!("spec.template.spec.{}", need.field), fact);
            }
        }
    }
    for (old, new) in comparison.runners() {
        find_lost_variables(old, new, report);
    }
    find_lost_certificates(comparison, report);
}

/// `is_old` says whether any running pod has the same need.
fn judge(comparison: &Comparison<'_>, new: &Runner<'_>, need: &Need<'_>, is_old: bool) -> Option<(Effect, Fact)> {
    let before = supply(&comparison.before, need);
    // A workload that is new has served nobody yet.
    let effect = certain(is_old || !comparison.is_new(new.object));
    match supply(&comparison.after, need) {
        Supply::LacksKey if before != Supply::LacksKey || !is_old => {
            // A key without a value may be the tail of a secret with a comma.
            let entries = comparison.after.entries.get(&need.object)?.iter().filter(|(_, value)| !value.is_empty());
            let fact = rules::lacks_key(need.key?, need.object, Names::of(entries.map(|(key, _)| key)));
            // An apply leaves the keys that others have written into an object which is new to the files.
            Some((if before == Supply::Absent && is_old { MayFail } else { effect }, fact))
        }
        Supply::Absent if before == Supply::Present && comparison.is_forward() => {
            let running = comparison.before.get(need.object);
            let stays = need.object.type_ == Type::CLAIM
                || running.is_some_and(|it| comparison.is_kept(it) || comparison.hook(it).is_some());
            if stays && comparison.is_protected() {
                None
            } else if need.object.type_ == Type::SECRET || running.is_none() {
                Some((effect_of_dropped_secret(comparison), rules::needs_secret(need.object)))
            } else {
                Some((effect.max(comparison.effect_of_absence()), rules::needs_dropped(need.object)))
            }
        }
        _ => None,
    }
}

/// Konfidence deletes no Secret.
fn effect_of_dropped_secret(comparison: &Comparison<'_>) -> Effect {
    if comparison.is_protected() { MayFail } else { comparison.effect_of_absence() }
}

/// Finds an object that the files have, but that does not exist at the moment at which the pods need it.
fn judge_order(comparison: &Comparison<'_>, new: &Runner<'_>, need: &Need<'_>) -> Option<(Effect, Fact)> {
    let needed = comparison.after.get(need.object).filter(|_| comparison.is_forward())?;
    let before = supply(&comparison.before, need);
    let is_missing = before != Supply::Present && comparison.before.users(need.object).next().is_none();
    let runs_first = comparison.hook(new.object).is_some_and(|phases| phases.contains("pre-upgrade"));
    let is_temporary = |hook: &Object| hook.lists(HOOK_DELETION, "hook-succeeded") && !comparison.is_protected();
    match comparison.hook(needed) {
        Some(phases) if !phases.contains("upgrade") => {
            is_missing.then(|| (Breaks, rules::hook_never_created(need.object)))
        }
        Some(_) if !new.is_lasting => None,
        Some(_) if is_temporary(needed) && (is_missing || before == Supply::Present) => {
            Some((Breaks, rules::hook_is_temporary(need.object)))
        }
        Some(_) if need.object.type_ == Type::ACCOUNT && !needed.lists(HOOK_DELETION, "never") => {
            Some((MayFail, rules::account_is_hook(need.object)))
        }
        None if runs_first
            && !comparison.release.plan.creates_config_first()
            && (is_missing || before == Supply::LacksKey) =>
        {
            Some((Breaks, rules::hook_too_early(need.object)))
        }
        _ => None,
    }
}

/// Finds secrets and addresses that `envFrom` no longer brings to the same program, and references to variables that are gone.
fn find_lost_variables(old: &Runner<'_>, new: &Runner<'_>, report: &mut Report) {
    let mut lost = BTreeSet::new();
    for earlier in &old.containers {
        let Some(later) = new.successor(earlier, old).filter(|later| !later.has_hidden_variables) else { continue };
        for (name, variable) in earlier.variables.iter().filter(|(name, _)| !later.variables.contains_key(*name)) {
            let reference = format!("$({name})");
            let mut values = later.variables.values().filter_map(|variable| variable.value.as_deref());
            let is_named = later.command_line().contains(&reference) || values.any(|value| value.contains(&reference));
            let was_listed = earlier.spec.env().any(|entry| entry.name() == name);
            let is_vital =
                variable.source.is_some_and(|(from, _)| from.type_ == Type::SECRET) || guess::is_key_of_address(name);
            lost.extend(
                (is_named
                    || (is_vital
                        && variable.value.as_deref() != Some("")
                        && !was_listed
                        && earlier.image() == later.image()))
                .then_some(name),
            );
        }
    }
    if !lost.is_empty() {
        report.add(
            MayFail,
            new.object,
            "spec.template.spec.containers.envFrom",
            rules::variables_lost(Names::of(lost)),
        );
    }
}

fn find_lost_certificates(comparison: &Comparison<'_>, report: &mut Report) {
    for ingress in comparison.after.of_kind(Kind::Ingress).filter(|_| comparison.is_forward()) {
        let is_issued = ["cert-manager.io/cluster-issuer", "cert-manager.io/issuer"]
            .iter()
            .any(|it| ingress.annotation(it).is_some());
        for name in ingress.spec::<Ingress<'_>>().tls().filter_map(IngressTls::secret) {
            let need = Need { object: Type::SECRET.named(name), key: None, is_optional: false, field: "" };
            let [before, after] = [&comparison.before, &comparison.after].map(|side| supply(side, &need));
            if before == Supply::Present
                && after == Supply::Absent
                && !is_issued
                && comparison.before.get(ingress.key()).is_some()
            {
                report.add(effect_of_dropped_secret(comparison), ingress, "spec.tls", rules::needs_secret(need.object));
            }
        }
    }
}
