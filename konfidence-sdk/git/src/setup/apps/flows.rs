//! The changes of a target by which a stage would wait for less, or would revert less (V62).

use std::collections::BTreeSet;

use konfidence_sdk_base::list;
use konfidence_sdk_core::release::eligibility::DEFAULT_WAIT;
use konfidence_sdk_core::release::recall::DEFAULT_WATCH;
use konfidence_types::git::GitTarget;

use super::moves::team_in;
use super::{Expansion, Recorded};
use crate::access::is_read_only;
use crate::load::source::named_by;
use crate::settings::stages::rules_of;

/// Returns a sentence about each way in which the flow to `stage` would wait for less, or would revert less.
pub(super) fn loosened_flow(stage: &str, old: &GitTarget, new: &GitTarget) -> Vec<String> {
    let waits = |target: &GitTarget| {
        let rules = rules_of(target);
        [
            ("an approval", rules.require_approval),
            ("a merge by a person", target.pull_request && !target.auto_merge),
            ("a pod to run the version in an earlier stage", rules.require_running_pod),
        ]
    };
    let dropped = waits(old).into_iter().zip(waits(new)).filter(|((_, held), (_, holds))| *held && !holds);
    let mut sentences: Vec<_> =
        dropped.map(|((rule, _), _)| format!("promotions into the stage {stage} no longer wait for {rule}")).collect();
    let (old, new) = (rules_of(old), rules_of(new));
    // The change of a soak into another one is a change of its policy.
    let is_shortened = new.soak.filter(|soak| old.soak.is_none() && soak.as_signed_duration() < DEFAULT_WAIT);
    sentences.extend(is_shortened.filter(|_| old.source.is_some()).map(|soak| {
        format!("promotions into the stage {stage} wait for {soak} in the source stage instead of two minutes")
    }));
    let [before, after] = [old.watch, new.watch].map(|watch| watch.unwrap_or(DEFAULT_WATCH));
    sentences.extend(
        (after < before).then(|| format!("the stage {stage} watches its releases for {after} instead of {before}")),
    );
    let stops_holding = old.holds_others != Some(false) && new.holds_others == Some(false);
    sentences.extend(stops_holding.then(|| no_longer_holds(stage)));
    sentences
}

fn no_longer_holds(stage: &str) -> String {
    format!("a failure in the stage {stage} no longer holds the version in all other stages")
}

/// Returns a sentence if a stage no longer follows its `old` source, directly or through the `earlier` stages.
pub(super) fn lost_source<'a>(
    stage: &str,
    old: &GitTarget,
    mut earlier: impl Iterator<Item = &'a str>,
) -> Option<String> {
    let source = named_by(old).filter(|source| earlier.all(|earlier| earlier != *source))?;
    Some(format!("promotions into the stage {stage} no longer wait until the version has run in {source}"))
}

/// Says how a stage would ask for fewer approvals of configuration than it has (V73).
pub(super) fn loosened_review(stage: &str, old: &GitTarget, new: &GitTarget) -> Option<String> {
    if !rules_of(old).approve_configuration {
        return None;
    }
    if !rules_of(new).approve_configuration {
        return Some(format!(
            "the stage {stage} no longer requires an approval for configuration changes (`approveConfiguration`)"
        ));
    }
    let known = &old.app.as_ref()?.stage_specific;
    let added: Vec<_> = new.app.as_ref()?.stage_specific.iter().filter(|key| !known.contains(key)).collect();
    (!added.is_empty()).then(|| {
        format!(
            "the stage {stage} no longer requires an approval for changes to {}, which `stageSpecific` now lists",
            list(&added, ", ")
        )
    })
}

impl Expansion<'_> {
    /// Returns a sentence about each stage that no longer waits for a person, or for its present source.
    pub(super) fn loosened_flows(&self, recorded: &Recorded) -> Vec<String> {
        let mut sentences = BTreeSet::new();
        for stages in self.stages.chunk_by(|one, other| one.app == other.app) {
            let source_of =
                |name: &&str| named_by(&stages.iter().find(|stage| stage.environment.name == *name)?.target);
            for stage in stages.iter().filter(|stage| !is_read_only(&stage.target)) {
                let Some(stored) = recorded.get(&stage.to_string()) else { continue };
                let name = &stage.environment.name;
                if named_by(stored).is_some() {
                    sentences.extend(lost_source(
                        name,
                        stored,
                        std::iter::successors(named_by(&stage.target), source_of),
                    ));
                    // What an app loses by a move is said with that move.
                    if team_in(stored) == team_in(&stage.target) {
                        sentences.extend(loosened_flow(&stage.environment.title(), stored, &stage.target));
                    }
                } else if rules_of(stored).holds_others != Some(false) && rules_of(&stage.target).holds_others.is_some()
                {
                    sentences.insert(no_longer_holds(name));
                }
            }
        }
        sentences.into_iter().collect()
    }
}
