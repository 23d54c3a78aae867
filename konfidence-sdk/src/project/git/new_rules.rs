//! The versions that wait for a stage whose rules a set-up is about to change (V48).

use std::collections::BTreeMap;

use konfidence_sdk_core::internal::stages::is_of_app;
use konfidence_types::VectorPromotionConfig;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::{GitFlow, GitTarget};
use kube::ResourceExt;

use crate::git::project::Project as ProjectFile;
use crate::project::{Project, ProjectError, ReleaseStore};
use crate::store::Query;

/// The Landscape and the name of a Stage, and the target that the set-up gives it.
pub(super) type NewTarget<'a> = (&'a str, &'a str, &'a GitTarget);

/// Returns what decides how a version enters a stage. The flow of a target from before `flow` existed is only in its config.
fn rules(target: &GitTarget, config: Option<&VectorPromotionConfig>) -> (GitFlow, bool, bool) {
    let mut flow = target.flow.clone().unwrap_or_default();
    if let Some(config) = config.filter(|_| target.flow.is_none()) {
        flow.source.clone_from(&config.spec.source.landscape);
        flow.require_approval = config.spec.require_approval == Some(true);
    }
    (flow, target.pull_request, target.auto_merge)
}

#[doc(hidden)]
impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Lists the waiting versions that are affected because `file` changes their target stage's source, approval or
    /// pull request settings.
    ///
    /// After the setup, each such version becomes a candidate again under the new settings. The result has one message
    /// for each version.
    ///
    /// # Errors
    /// [`ProjectError::Store`] if a read fails.
    pub async fn offered_again(&self, file: &ProjectFile) -> Result<Vec<String>, ProjectError> {
        self.waiting_under(file.stages.iter().map(|stage| (&*stage.name, &*stage.name, &stage.target)).collect()).await
    }

    pub(super) async fn waiting_under(&self, targets: Vec<NewTarget<'_>>) -> Result<Vec<String>, ProjectError> {
        let entry = self.entry(false);
        let configs = entry.store.list_live(&Query::<VectorPromotionConfig>::within(entry.project)).await?.items;
        let configs: BTreeMap<_, _> = configs
            .iter()
            .map(|config| ((&*config.spec.target.landscape, &*config.spec.target.name), &**config))
            .collect();
        let mut present = BTreeMap::new();
        for (namespace, landscape) in entry.landscapes().await? {
            for stored in entry.store.list_live(&Query::<DeploymentTarget>::within(&namespace)).await?.items {
                let stage = if is_of_app(&stored) { stored.name_any() } else { landscape.clone() };
                let config = configs.get(&(&*landscape, &*stage)).copied();
                present
                    .extend(stored.spec.git.as_ref().map(|target| ((landscape.clone(), stage), rules(target, config))));
            }
        }
        let mut sentences = Vec::new();
        for (landscape, stage, target) in targets {
            if present.get(&(landscape.into(), stage.into())).is_none_or(|old| *old == rules(target, None)) {
                continue;
            }
            let newest = self.candidates(stage, landscape).await?.into_iter().next();
            let waiting = self.uncommitted(stage, landscape).await?.into_iter().chain(newest);
            let is_first = target.app.is_some() && rules(target, None).0.source.is_none();
            sentences.extend(waiting.map(|review| {
                let version = review.title;
                if is_first {
                    format!(
                        "{version} is waiting for promotion to {landscape}, but after this setup {landscape} will have \
                         no source stage"
                    )
                } else {
                    format!(
                        "{version} is waiting for promotion to {landscape}, and will become a candidate again under \
                         the stage's new rules"
                    )
                }
            }));
        }
        sentences.dedup();
        Ok(sentences)
    }
}
