//! The edges from pods to ConfigMaps, Secrets, their keys, claims and accounts (D180).

use std::collections::BTreeSet;

use super::Effect::{Breaks, MayFail};
use super::finding::enumerate;
use super::graph::{ACCOUNT, CLAIM, Need, Runner, SECRET, Side, is_kept, key};
use super::{Comparison, Effect, Report, Rule};
use crate::object::json::items;
use crate::object::stores::Operator;
use crate::object::{HOOK_DELETION, Kind, guess};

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
        let is_made =
            side.maker(need.object.1).is_some_and(|maker| need.object.0 == SECRET || Operator::of(maker).is_some());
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
    for (running, wanted) in comparison.pairs().filter(|(running, _)| comparison.hook(running).is_none()) {
        let is_used = comparison.after.users(key(wanted)).iter().any(|user| comparison.hook(user.object).is_none());
        let is_needed = is_used && matches!(running.kind, Kind::ConfigMap | Kind::ServiceAccount);
        let serves = is_needed || running.is_workload() || running.is(Kind::Service);
        if serves && comparison.hook(wanted).is_some_and(|phases| !phases.contains("post-upgrade")) {
            let text = "leaves the release by becoming a hook, so the upgrade removes it";
            report.add(Rule::HookOrder, Breaks, wanted, "metadata.annotations", text, "give the hook another name");
        }
    }
}

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    find_new_hooks(comparison, report);
    let earlier: BTreeSet<_> = comparison.before.runners.iter().flat_map(|runner| &runner.needs).collect();
    let known: BTreeSet<_> = earlier.iter().map(|need| need.object).collect();
    for new in &comparison.after.runners {
        let mut outside = BTreeSet::new();
        for need in new.needs.iter().filter(|need| !need.is_optional) {
            let verdict =
                judge(comparison, new, need, earlier.contains(need)).or_else(|| judge_order(comparison, new, need));
            if let Some((rule, effect, text, remedy)) = verdict {
                report.add(rule, effect, new.object, &format!("spec.template.spec.{}", need.field), &text, remedy);
            } else if supply(&comparison.after, need) == Supply::Absent
                && supply(&comparison.before, need) == Supply::Absent
                && !known.contains(&need.object)
            {
                outside.insert(format!("{} {}", need.object.0, need.object.1));
            }
        }
        if !outside.is_empty() && comparison.is_forward() {
            let text = format!("now needs {}, which the files do not have", enumerate(&Vec::from_iter(outside)));
            let remedy = "make sure that the namespace has that before the release";
            report.add(Rule::MissingConfig, MayFail, new.object, "spec.template.spec", &text, remedy);
        }
    }
    for (old, new) in comparison.runners() {
        find_lost_variables(old, new, report);
    }
    find_lost_certificates(comparison, report);
}

type Verdict = (Rule, Effect, String, &'static str);

/// `is_old` says whether any running pod has the same need.
fn judge(comparison: &Comparison<'_>, new: &Runner<'_>, need: &Need<'_>, is_old: bool) -> Option<Verdict> {
    let (kind, name) = need.object;
    let before = supply(&comparison.before, need);
    // A workload that is new has served nobody yet.
    let certain = if comparison.is_new(new.object) && !is_old { MayFail } else { Breaks };
    match supply(&comparison.after, need) {
        Supply::LacksKey if before != Supply::LacksKey || !is_old => {
            let keys: Vec<_> = comparison.after.entries.get(&need.object)?.keys().collect();
            let text = format!("reads the key {} of {kind} {name}, which has only {}", need.key?, enumerate(&keys));
            // An apply leaves the keys that others have written into an object which is new to the files.
            let effect = if before == Supply::Absent && is_old { MayFail } else { certain };
            Some((Rule::MissingConfig, effect, text, "make the reference and the key agree"))
        }
        Supply::Absent if before == Supply::Present && kind != CLAIM && comparison.is_forward() => {
            let running = comparison.before.get(need.object);
            if running.is_some_and(|it| is_kept(it) || comparison.hook(it).is_some()) {
                return None;
            }
            let text = format!("needs {kind} {name}, which the files no longer have");
            Some(if kind == SECRET || running.is_none() {
                (Rule::SecretDropped, MayFail, text, "it stays in this stage, but a new one lacks it, so put it back")
            } else {
                (Rule::MissingConfig, certain, text, "put it back, or remove the reference")
            })
        }
        _ => None,
    }
}

/// Finds an object that the files have, but that does not exist at the moment at which the pods need it.
fn judge_order(comparison: &Comparison<'_>, new: &Runner<'_>, need: &Need<'_>) -> Option<Verdict> {
    let needed = comparison.after.get(need.object).filter(|_| comparison.is_forward())?;
    let title = needed.title();
    let is_missing =
        supply(&comparison.before, need) != Supply::Present && comparison.before.users(need.object).is_empty();
    let plan = comparison.release.plan;
    // Konfidence creates new config and accounts before the Jobs that it runs itself.
    let comes_early = plan.jobs().next().is_some() || plan.layout.copy.is_some();
    let runs_first = comparison.hook(new.object).is_some_and(|phases| phases.contains("pre-upgrade"));
    let is_recreated = needed.annotation(HOOK_DELETION).is_none_or(|policy| policy != "never");
    let (effect, text, remedy) = match comparison.hook(needed) {
        Some(phases) if is_missing && !phases.contains("upgrade") => {
            (Breaks, format!("needs {title}, a hook that no upgrade creates"), "add the phase pre-upgrade to that hook")
        }
        Some(phases) if need.object.0 == ACCOUNT && new.is_lasting && phases.contains("upgrade") && is_recreated => {
            let text =
                format!("runs as {title}, a hook that each upgrade creates anew, which voids the tokens of its pods");
            (MayFail, text, "make the account an ordinary object")
        }
        None if runs_first && !comes_early && (is_missing || supply(&comparison.before, need) == Supply::LacksKey) => {
            let what = need.key.map_or(title.clone(), |key| format!("the key {key} of {title}"));
            let text = format!("runs before the upgrade, and needs {what}, which only the upgrade creates");
            (Breaks, text, "add that one release earlier, or make it a hook with a lower weight")
        }
        _ => return None,
    };
    Some((Rule::HookOrder, effect, text, remedy))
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
            let was_listed = items(&earlier.json["env"]).iter().any(|entry| entry["name"] == **name);
            let is_vital =
                variable.source.is_some_and(|((kind, _), _)| kind == SECRET) || guess::is_key_of_address(name);
            lost.extend((is_named || (is_vital && !was_listed && earlier.image() == later.image())).then_some(name));
        }
    }
    if !lost.is_empty() {
        let text = format!("no longer gets the variable {}, which it may still read", enumerate(&Vec::from_iter(lost)));
        let remedy = "keep the key until the program no longer needs it";
        report.add(Rule::MissingConfig, MayFail, new.object, "spec.template.spec.containers.envFrom", &text, remedy);
    }
}

fn find_lost_certificates(comparison: &Comparison<'_>, report: &mut Report) {
    for ingress in comparison.after.of_kind(Kind::Ingress).filter(|_| comparison.is_forward()) {
        let is_issued = ["cert-manager.io/cluster-issuer", "cert-manager.io/issuer"]
            .iter()
            .any(|it| ingress.annotation(it).is_some());
        for name in items(&ingress.json()["spec"]["tls"]).iter().filter_map(|tls| tls["secretName"].as_str()) {
            let need = Need { object: (SECRET, name), key: None, is_optional: false, field: "" };
            let [before, after] = [&comparison.before, &comparison.after].map(|side| supply(side, &need));
            if before == Supply::Present
                && after == Supply::Absent
                && !is_issued
                && comparison.before.get(key(ingress)).is_some()
            {
                let text = format!("needs Secret {name}, which the files no longer have");
                let remedy = "it stays in this stage, but nothing renews it, so put it back";
                report.add(Rule::SecretDropped, MayFail, ingress, "spec.tls", &text, remedy);
            }
        }
    }
}
