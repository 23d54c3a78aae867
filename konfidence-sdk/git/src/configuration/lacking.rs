//! All configuration that a source stage has gained and the next stage lacks, whether or not a version waits (V173).
//!
//! It is read on request, in a checkout. Nothing stores it, so it reaches no gate and no review.

use std::collections::BTreeMap;
use std::time::Duration;

use konfidence_sdk_core::marks::configuration::Comparison;
use konfidence_sdk_core::release::versions::Versions;
use konfidence_types::git::GitTarget;

use super::changes::Timeline;
use super::text::Configuration;
use super::{Revisions, Sides, versions};
use crate::exchange::Branch;
use crate::load::source::named_by;
use crate::{Files, Git, GitError, HistoryRequest, HistoryStart, Remote};

/// Compares `app` in `stage` with its source. `targets` has the app's target for each of the project's stages, if it has one.
///
/// Returns `None` if the stage has no source, or if the project has no `apps`.
pub async fn lacking_configuration(
    git: &dyn Git,
    app: &str,
    stage: &str,
    targets: &BTreeMap<String, Option<GitTarget>>,
) -> Result<Option<Configuration>, GitError> {
    let Some(sides) = sides(app, stage, targets) else { return Ok(None) };
    Ok(Some(Configuration::of(&sides.gained(git).await?)))
}

fn sides(app: &str, stage: &str, targets: &BTreeMap<String, Option<GitTarget>>) -> Option<Sides> {
    let branch = |stage: &str| {
        let target = targets.get(stage)?.as_ref()?;
        let remote = Remote::new(&target.url, &target.branch);
        Some(Branch { stage: stage.into(), remote, fields: target.fields.clone() })
    };
    let target = targets.get(stage)?.as_ref()?;
    Some(Sides {
        app: app.into(),
        source: branch(named_by(target)?)?,
        target: branch(stage)?,
        compares_keys: true,
        stages: targets.keys().cloned().collect(),
        stage_specific: target.app.as_ref()?.stage_specific.clone(),
        source_takes_keys_first: false,
    })
}

impl Sides {
    /// Compares the stages from the oldest revision in which both have the app.
    pub(super) async fn gained(&self, git: &dyn Git) -> Result<Comparison, GitError> {
        let Self { source, target, .. } = self;
        let source_head = git.head(&source.remote, Duration::ZERO).await?;
        let target_head =
            if self.has_one_branch() { source_head.clone() } else { git.head(&target.remote, Duration::ZERO).await? };
        let heads = [source_head, target_head];
        let mut comparison = Comparison { source: source.stage.clone(), ..Comparison::default() };
        let pairs = self.pairs(git, &heads, &mut comparison).await?;
        let [source_paths, target_paths] = self.paths(&pairs);
        let (lacking, start) = if self.has_one_branch() {
            let paths = [source_paths, target_paths].concat();
            let both = self.lifetime(git, &[source, target], &heads[0], paths, &mut comparison).await?;
            (self.lacking(&pairs, &Timeline::of_one_branch(&both)), both[0].0.clone())
        } else {
            let of_source = self.lifetime(git, &[source], &heads[0], source_paths, &mut comparison).await?;
            let of_target = self.lifetime(git, &[target], &heads[1], target_paths, &mut comparison).await?;
            (self.lacking(&pairs, &Timeline::of_two_branches(&of_source, &of_target)), of_source[0].0.clone())
        };
        let [source_head, target_head] = heads;
        comparison.commits = Some([start, source_head, target_head]);
        comparison.total = lacking.len();
        comparison.keys = lacking.into_iter().map(|(key, _)| key).collect();
        Ok(comparison)
    }

    /// Returns the revisions of one branch from the first in which all of its `stages` have the app. There is at least one.
    async fn lifetime(
        &self,
        git: &dyn Git,
        stages: &[&Branch],
        head: &str,
        paths: Vec<String>,
        comparison: &mut Comparison,
    ) -> Result<Revisions, GitError> {
        let remote = &stages[0].remote;
        let request = HistoryRequest { head: head.into(), paths, is_deep: true, ..HistoryRequest::default() };
        let mut history = git.history(remote, &request).await?.unwrap_or_default();
        let has_app =
            |(_, files): &(String, Files)| stages.iter().all(|stage| versions(stage, files) != Versions::default());
        let Some(first) = history.revisions.iter().position(has_app) else {
            return Err(GitError::Refused(format!("the branch {} has no files of {}", remote.branch, self.app)));
        };
        if first == 0 && history.start == HistoryStart::Cut {
            comparison.gap.get_or_insert_with(|| {
                format!(
                    "changes before commit {:.7}, where the history that could be read begins",
                    history.revisions[0].0
                )
            });
        }
        Ok(history.revisions.split_off(first))
    }
}
