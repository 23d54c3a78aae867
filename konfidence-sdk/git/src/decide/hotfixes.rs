//! The versions that a person has committed to a stage with `components`, and that its Stage has adopted (V22).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::release::named::is_same_version;

use super::release::keep_only_troubles_of;
use super::{forms, writing};
use crate::PullRequestState::Merged;
use crate::exchange::Answer;
use crate::fields::{self, Values};
use crate::load::View;
use crate::record::{Hotfix, Phase, Record, Release};
use crate::versions::versions_in_name;

/// Maximum number of versions that a hotfix takes over from the hotfix before it.
const MAX_REPLACED: usize = 32;

/// Returns whether the pending release is an adoption that began before the person's commit was read.
///
/// It then ends without a result, so that the next pass finds that commit, and records its hotfixes.
pub(super) fn was_committed_first(view: &View, answer: &Answer) -> bool {
    let (Some(pending), Some(origin)) = (&view.record.pending, &answer.origin) else { return false };
    let release = &pending.release;
    let is_ours = match &answer.proposal {
        Some(proposal) => proposal.request.state == Merged,
        None => pending.number.is_some() || origin.commit.message.lines().next() == pending.message.lines().next(),
    };
    !is_ours
        && writing::agree(view, &answer.values, &release.values)
        && !forms::of(view).follows_git()
        && !release.goes_back
        && release.phase != Phase::Fencing
        && versions_in_name(&release.vector).is_some()
}

/// Makes `release` the adoption of another writer's values, and returns its hotfixes. `expected` is what git had before those.
pub(super) fn adopt(
    view: &View,
    record: &Record,
    release: &mut Release,
    expected: &Values,
) -> BTreeMap<String, Hotfix> {
    release.replaced.clone_from(expected);
    // The cluster may have got the values long ago, so any attempt counts, and no trouble from since then is an excuse.
    release.baseline.objects.values_mut().for_each(|before| before.attempt.clear());
    if let Some(last) = &record.committed {
        keep_only_troubles_of(&mut release.baseline, &last.baseline);
    }
    let all = &view.target.fields;
    let vectors = view.active.iter().map(|active| &active.vector).chain(&view.source_vector);
    let earlier: Vec<_> = vectors.filter_map(|vector| record.versions.get(vector)).collect();
    let names = fields::differing_components(all, expected, &release.values).into_iter();
    let hotfixes = names.filter(|_| !view.is_active(&release.id)).filter_map(|name| {
        let version = fields::version_of(all, &name, &release.values)?.to_string();
        let first = record.hotfixes.get(&name).map(|first| &first.replaces);
        let mut replaces: BTreeSet<_> = first.into_iter().flatten().take(MAX_REPLACED).cloned().collect();
        replaces.extend(fields::version_of(all, &name, expected).map(|version| version.to_string()));
        replaces.extend(earlier.iter().filter_map(|versions| Some(versions.get(&name)?.to_string())));
        replaces.retain(|other| !is_same_version(other, &version));
        Some((name, Hotfix { version, replaces }))
    });
    hotfixes.collect()
}

/// Forgets each hotfix that the active vector has replaced.
pub(super) fn forget_replaced(view: &View, record: &mut Record) {
    let Some(active) = record.committed.as_ref().filter(|release| view.is_active(&release.id)) else { return };
    record.hotfixes.retain(|name, hotfix| {
        let version = fields::version_of(&view.target.fields, name, &active.values);
        version.is_some_and(|version| is_same_version(&version.to_string(), &hotfix.version))
    });
}
