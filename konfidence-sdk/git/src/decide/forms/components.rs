//! The rules that only a project with `components` has.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::deployers::Verdict;
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::release::eligibility::consent::names;
use konfidence_sdk_core::release::named::is_same_version;
use konfidence_sdk_core::release::versions::alias;
use konfidence_types::deployer::DeployerReason::{ChangedInGit, ReturnFailed};
use kube::ResourceExt;

use super::{Form, Steps, dropping};
use crate::decide::goal::{Cause, Goal};
use crate::fields;
use crate::load::View;
use crate::record::{Record, Release};
use crate::versions::{name_of_hotfix, vector_of};

/// Maximum length of a vector that a command names in full.
const MAX_TYPED: usize = 48;

pub(super) struct Components;

impl Form for Components {
    fn follows_git(&self) -> bool {
        false
    }

    fn argument(&self, view: &View) -> String {
        format!("stage/{}", view.stage.name_any())
    }

    fn name(&self, view: &View) -> String {
        view.stage.name_any()
    }

    fn last_steps(&self, view: &View, now: Timestamp) -> Steps {
        dropping::tell_assembly(view, now)
    }

    /// Keeps a flow and an automatic revert from undoing an adopted hotfix (V22).
    fn risk(&self, view: &View, record: &Record, goal: &Goal<'_>) -> Option<Verdict> {
        let all = &view.target.fields;
        let present = record.present_values().filter(|_| goal.cause != Cause::Person)?;
        fields::differing_components(all, present, &goal.values).into_iter().find_map(|name| {
            let hotfix = record.hotfixes.get(&name)?;
            let next = fields::version_of(all, &name, &goal.values)?.to_string();
            let is_in_git = is_same_version(&fields::version_of(all, &name, present)?.to_string(), &hotfix.version);
            let is_revert = goal.cause == Cause::Failure;
            let undoes = is_revert || hotfix.replaces.iter().any(|version| is_same_version(version, &next));
            let is_accepted = !is_revert && names(view.comment(), &name_of_hotfix(&name, &hotfix.version));
            let remedy = format!(
                "release a version that includes the fix, or overwrite the hotfix with `konfidence resume stage/{}`",
                self.name(view)
            );
            let message = format!("committing {name} {next} would undo the hotfix {}; {remedy}", hotfix.version);
            (is_in_git && undoes && !is_accepted)
                .then_some((if is_revert { ReturnFailed } else { ChangedInGit }, message))
        })
    }

    fn keeps_pull_request(&self, release: &Release) -> bool {
        release.is_draft || release.goes_back
    }

    fn next_poll(&self, time: Timestamp, interval: SignedDuration) -> Timestamp {
        after(time, interval)
    }

    fn shared_head_age(&self, interval: SignedDuration, is_retry: bool) -> Duration {
        if is_retry { Duration::ZERO } else { interval.unsigned_abs() }
    }

    fn describe_edit(&self, view: &View) -> Option<Verdict> {
        let edit = view.record.edit.as_ref().filter(|_| view.record.pending.is_none())?;
        let stage = view.stage.name_any();
        let flow =
            view.promotion.as_ref().map_or(format!("to-{stage}"), |it| it.spec.vector_promotion_config_name.clone());
        let keep = fields::versions(&view.target.fields, &edit.values).map_or_else(String::from, |versions| {
            let vector = vector_of(&versions);
            let typed = if vector.len() > MAX_TYPED { alias(&vector) } else { vector };
            format!("keep their change with `konfidence promote {flow} {typed}`")
        });
        let overwrite = format!("overwrite it with `konfidence resume stage/{stage}`");
        Some((
            ChangedInGit,
            format!(
                "someone other than Konfidence has changed one of this \
                 stage's versions in git; {keep}, or {overwrite}"
            ),
        ))
    }

    fn remark(&self, _: &View, release: &Release) -> Option<String> {
        release.link.as_ref().map(|link| format!("committed as {link}"))
    }

    fn hotfixes(&self, view: &View, record: &Record, _: &mut Ledger) -> BTreeSet<String> {
        let edit = record.committed.as_ref().zip(record.edit.as_ref());
        let edited = edit
            .map(|(release, edit)| fields::differing_components(&view.target.fields, &release.values, &edit.values));
        edited.into_iter().flatten().chain(record.hotfixes.keys().cloned()).collect()
    }
}
