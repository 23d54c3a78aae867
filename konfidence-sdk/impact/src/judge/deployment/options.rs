//! What hooks and the options of a command do (F11, F12).

use super::Scope;
use crate::appliers::{Applier, Applies, Merge, Role};
use crate::judge::Report;
use crate::object::{Kind, Object, Owner, Type};
use crate::predict::{Cause, Change, Fate, Prediction};
use crate::read::Proposal;
use crate::rules::Effect::{EndangersData, MayFail, NoEffectYet, Refused};
use crate::rules::{self, Finding, Prose};

/// Maximum size of a Secret or a ConfigMap, in bytes.
const MAX_RECORD: usize = 1 << 20;
/// By how many bytes the size of a record may be off, since Helm compresses it with another library.
const TOLERANCE: usize = MAX_RECORD / 50;

/// Returns the findings about a Helm release as a whole.
pub(super) fn of_release(proposal: &Proposal, prediction: &Prediction) -> Vec<Finding> {
    let Some(helm) = &proposal.helm else { return Vec::new() };
    let mut found = Vec::new();
    // An installation that adopts nothing only creates objects, and ignores the option.
    let updates = !helm.is_first
        || prediction.changes.values().any(|change| change.entry.live.is_some() && change.role == Role::Ordinary);
    if updates && helm.is_forced && matches!(helm.merge, Merge::OnServer { .. }) {
        found.push((Refused, rules::forced_on_server()));
    }
    if let Some(size) = helm.record_size.filter(|size| size + TOLERANCE > MAX_RECORD && helm.records().is_some()) {
        found.push((
            if size > MAX_RECORD + TOLERANCE { Refused } else { MayFail },
            rules::release_too_large(Prose(size >> 10, ())),
        ));
    }
    if let Some(Cause::Forbidden { verb, resource }) = prediction.of_record.as_ref().map(|refusal| &refusal.cause) {
        found.push((Refused, rules::forbidden(verb, resource)));
    }
    for (key, meant) in &proposal.unused_values {
        let shown = if proposal.doubtful_keys.contains(key) { "--set …,KEY=" } else { key };
        found.push((
            NoEffectYet,
            meant.as_ref().map_or_else(|| rules::unused(shown), |meant| rules::unused_near(key, meant)),
        ));
    }
    let release = Type::RELEASE.named(&helm.release);
    found
        .into_iter()
        .map(|(effect, fact)| Finding { id: release.within(&helm.namespace), ..fact.about(effect, release, "") })
        .collect()
}

pub(super) fn find(scope: &Scope<'_>, report: &mut Report) {
    for (_, change) in scope.changes {
        let Some(wanted) = change.entry.wanted.as_deref() else { continue };
        match change.role {
            Role::Ordinary => judge_ordinary(scope, change, wanted, report),
            Role::IdleHook { is_skipped: true } if wanted.is(Kind::Job) => {
                report.add(MayFail, wanted, "", rules::hook_skipped());
            }
            // A server-side apply has left the earlier one as it is.
            Role::Hook(_) if change.result.is_some() && wanted.is(Kind::Job) => match change.entry.live.as_deref() {
                Some(earlier) if earlier.holds("Failed") => report.add(Refused, wanted, "", rules::hook_exists()),
                Some(_) => report.add(MayFail, wanted, "", rules::hook_not_run()),
                None => {}
            },
            _ => {}
        }
    }
}

fn judge_ordinary(scope: &Scope<'_>, change: &Change, wanted: &Object, report: &mut Report) {
    let proposal = scope.proposal;
    let applier = proposal.applier();
    let live = change.entry.live.as_deref();
    match &change.entry.twin {
        Some(_) if applier.refuses_twice(live.is_some()) => {
            report.add(Refused, wanted, "", rules::twice_refused(applier.name()));
        }
        Some(twin) if live.is_none() || twin.clone().normalized().json() != wanted.json() => {
            report.add(MayFail, wanted, "", rules::twice());
        }
        _ => {}
    }
    if proposal
        .helm
        .as_ref()
        .is_some_and(|helm| helm.uninstalls_on_failure && wanted.is(Kind::Claim) && helm.prunes(wanted))
    {
        report.add(if live.is_some() { EndangersData } else { MayFail }, wanted, "", rules::deleted_on_failure());
    }
    let Some(live) = live else { return };
    // Only a cluster shows whether the earlier Job still exists, and there the dry run decides.
    if scope.is_between_files && wanted.is(Kind::Job) && live.template() != wanted.template() {
        // Released commands name Helm or kubectl for what Argo CD applies.
        let is_recreated = applier.force(wanted, live).is_some()
            || (applier.name() != Applier::Flux && wanted.annotation("argocd.argoproj.io/hook").is_some());
        if !is_recreated {
            report.add(MayFail, wanted, "spec.template", rules::changed_job());
        }
    }
    let release = proposal.helm.as_ref().map(|helm| helm.release.as_str());
    let is_touched = if release.is_some() { !change.entry.is_in_inventory } else { change.fate != Fate::Unchanged };
    if proposal.is_command
        && is_touched
        && let Owner::Foreign(owner) = live.owner(proposal.namespace.as_deref().unwrap_or_default(), release)
    {
        report.add(MayFail, wanted, "", rules::foreign(Prose(owner, ())));
    }
}
