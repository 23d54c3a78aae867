//! The versions that a first stage has dropped, which assembly then leaves out of later vectors (V2).

use jiff::Timestamp;
use konfidence_sdk_core::kernel::{Step, Write};
use konfidence_sdk_core::release::named::{Choices, is_same_version};

use crate::decide::confirmed;
use crate::decide::guards::{has_harmless_chart, may_lose_data};
use crate::load::{StageVector, View};
use crate::record::Phase;
use crate::versions::versions_in_name;
use crate::{Action, GitReleases};

/// Maximum number of versions of one component that are left out.
const MAX_VERSIONS: usize = 8;

pub(super) fn tell_assembly(view: &View, now: Timestamp) -> Vec<Step<GitReleases>> {
    let (Some(template), Some(active)) = (&view.template, &view.active) else { return Vec::new() };
    let record = &view.record;
    let latest = view.source_vector.as_deref().unwrap_or_default();
    let mut choices = Choices::of(template);
    // Git may have a vector that was overtaken before it became active. Its versions stay unless it has failed.
    let newer = record.committed.as_ref().filter(|release| release.id != active.id && release.id != view.wanted.id);
    if let Some(failed) = newer.filter(|release| matches!(release.phase, Phase::Overtaken { .. })) {
        leave_out(view, &mut choices, &failed.vector, active, latest, true);
    }
    if let Some(abort) = view.abort() {
        let kept = newer.filter(|release| release.phase.is_watched());
        let kept = kept.map_or(active.clone(), |it| StageVector { id: it.id.clone(), vector: it.vector.clone() });
        leave_out(view, &mut choices, &view.wanted.vector, &kept, &view.wanted.vector, abort.by.is_empty());
    } else if view.is_active(&view.wanted.id) {
        // A newer version has succeeded, or a retry.
        for (name, version) in record.versions.get(&active.vector).into_iter().flatten() {
            choices
                .left_out
                .retain(|own, left_out| own != name || is_same_version(&left_out.instead, &version.to_string()));
        }
    } else if view.is_rollback() || versions_in_name(&view.wanted.vector).is_some() {
        leave_out(view, &mut choices, &active.vector, &view.wanted, latest, view.is_recall());
        // The template may have gone on to a version that never got here, and lacks the hotfix too.
        for (name, hotfix) in &record.hotfixes {
            let version = record.versions.get(latest).and_then(|versions| versions.get(name)).map(ToString::to_string);
            if let Some(version) = version.filter(|version| hotfix.replaces.contains(version) && !view.is_rollback()) {
                add(&mut choices, name, &version, &hotfix.version, latest);
            }
        }
        for left_out in choices.left_out.values_mut().filter(|left_out| left_out.after == latest) {
            left_out.is_rolled_back = true;
        }
    }
    if choices == Choices::of(template) {
        return Vec::new();
    }
    let write = Write::edit_status(&**template, |template| choices.put(template, now));
    confirmed(view, vec![Step::write(Action::LeaveOut, write)])
}

/// Notes the versions in which the vector `dropped` differs from `kept`.
fn leave_out(view: &View, choices: &mut Choices, dropped: &str, kept: &StageVector, after: &str, is_automatic: bool) {
    let record = &view.record;
    let (Some(dropped), Some(kept)) = (record.versions.get(dropped), record.versions.get(&kept.vector)) else { return };
    for (name, version) in dropped {
        let version = version.to_string();
        // The next vector would otherwise undo what is not reverted automatically (V18, V22).
        let mut fields = view.target.fields.iter().filter(|field| field.component == *name);
        let is_hotfix = record.hotfixes.get(name).is_some_and(|hotfix| is_same_version(&hotfix.version, &version));
        if is_automatic
            && (is_hotfix || fields.any(|field| may_lose_data(view, record, field, has_harmless_chart(record))))
        {
            continue;
        }
        if let Some(instead) = kept.get(name).or(record.unversioned.get(name)) {
            add(choices, name, &version, &instead.to_string(), after);
        }
    }
}

fn add(choices: &mut Choices, name: &str, version: &str, instead: &str, after: &str) {
    if is_same_version(instead, version) || choices.again.get(name).is_some_and(|dropped| dropped == after) {
        return;
    }
    let left_out = choices.left_out.entry(name.into()).or_default();
    left_out.versions.retain(|other| !is_same_version(other, instead));
    if !left_out.has(version) {
        // The first is the one that the template resolves, so a series of hotfixes must not push it out.
        let is_substitute = !left_out.versions.is_empty() && is_same_version(&left_out.instead, version);
        left_out.versions.insert(usize::from(is_substitute), version.into());
        left_out.versions.truncate(MAX_VERSIONS);
        left_out.after = after.into();
    }
    left_out.instead = instead.into();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn v2_many_hotfixes_leave_the_templates_version_out() {
        let mut choices = Choices::default();
        for minor in 0..12 {
            add(&mut choices, "web", &format!("1.{minor}.0"), &format!("1.{}.0", minor + 1), "vector");
        }
        assert!(choices.left_out["web"].has("1.0.0"));
        assert_eq!(choices.left_out["web"].instead, "1.12.0");
    }
}
