//! The versions that wait for a stage whose rules a set-up is about to change (V48).

use std::collections::BTreeMap;

use konfidence_sdk_core::release::stages::is_of_app;
use konfidence_sdk_git::project::Project as ProjectFile;
use konfidence_types::VectorPromotionConfig;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::{GitFlow, GitTarget};
use kube::ResourceExt;

use crate::project::{Place, Project, ProjectError, ReleaseStore};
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
    /// The result has one message for each version, which says what becomes of it after the setup.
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
            let new = rules(target, None);
            let Some(old) = present.get(&(landscape.into(), stage.into())).filter(|old| **old != new) else {
                continue;
            };
            let keeps_consent = (old.1, old.2, &old.0.source, old.0.require_approval)
                == (new.1, new.2, &new.0.source, new.0.require_approval);
            let (old, new) = (&old.0, &new.0);
            let outcome = if target.app.is_some() && new.source.is_none() {
                format!("but after this setup {landscape} will have no source stage")
            } else if keeps_consent {
                "and is committed as soon as the stage's new rules allow, with any approval that it has".into()
            } else {
                "and will become a candidate again under the stage's new rules".into()
            };
            let drops_approval = old.require_approval && !new.require_approval && old.source == new.source;
            let of_candidate = if drops_approval {
                "and still needs an approval, because the stage's new rules apply only to later versions"
            } else {
                &outcome
            };
            let place = Place { landscape, name: stage };
            let newest = match self.candidates(place).await {
                // A target may have lost its Stage, which this set-up creates again.
                Err(ProjectError::UnknownApp { .. }) => continue,
                candidates => candidates?.into_iter().next(),
            };
            let uncommitted = self.uncommitted(place).await?.into_iter().map(|review| (review, &*outcome));
            for (review, outcome) in uncommitted.chain(newest.map(|review| (review, of_candidate))) {
                sentences.push(format!("{} is waiting for promotion to {landscape}, {outcome}", review.title));
            }
        }
        sentences.dedup();
        Ok(sentences)
    }
}
