//! The reads and writes that bring a hotfix to its stage, and that keep it there (D237 to D239).

use std::sync::Arc;

use konfidence_sdk_application::config::is_template_of_pushes;
use konfidence_sdk_application::services::{Origins, hotfix_version};
use konfidence_sdk_core::marks::{Marked, ROLLBACK};
use konfidence_sdk_core::policy::{self, StageName};
use konfidence_sdk_core::promotion::{Asked, Phase, split_vector};
use konfidence_sdk_core::release::eligibility::consent::version_of;
use konfidence_types::pushes::Origin;
use konfidence_types::{SourceKind, Stage, VectorPromotion, VectorTemplate};
use kube::ResourceExt;
use serde_json::json;

use super::{Pushes, PushesError};
use crate::project::ProjectError;
use crate::project::guards::Risk;
use crate::store::{Key, Query, StoreError, Strict};

impl Pushes<'_> {
    /// Finds the VectorTemplate whose vectors reach the stage `name`, directly or through earlier stages. Returns a
    /// client that publishes to this template, and the key of the stage.
    ///
    /// # Errors
    /// Fails if no chain of flows leads to the stage from a template that `konfidence push` publishes to.
    pub async fn reaching(self, name: &str) -> Result<(Self, Key<Stage>), PushesError> {
        let flows = self.flows().await?;
        let flow_into = |stage: &str| flows.iter().find(|flow| flow.spec.target.name == stage);
        let upstream = std::iter::successors(flow_into(name), |flow| flow_into(&flow.spec.source.name));
        let mut sources = upstream.take(flows.len()).map(|flow| &flow.spec.source);
        let template = sources.find(|source| source.kind != SourceKind::Stage);
        let Some(template) = template.filter(|template| is_template_of_pushes(&template.name)) else {
            let stages: Vec<_> = flows.iter().map(|flow| flow.spec.target.name.as_str()).collect();
            return Err(match stages.join(", ") {
                stages if stages.is_empty() => PushesError::NoApplication,
                stages => PushesError::Refused(format!("no push reaches a stage {name}: name one of {stages}")),
            });
        };
        let stage = self.policies.stage(&self.stage_name(name)).await?;
        Ok((self.to_template(&template.name), Key::new(stage.namespace().unwrap_or_default(), name)))
    }

    /// Returns the recorded provenance (commit, user and CI run) of the project's pushed vectors, from all templates
    /// that `konfidence push` publishes to.
    pub async fn all_origins(&self) -> Result<Vec<Origin>, StoreError> {
        let templates = self.store.list(&Query::<Strict<VectorTemplate>>::within(self.project)).await?.items;
        let of_pushes = templates.iter().filter(|template| is_template_of_pushes(&template.name_any()));
        Ok(of_pushes.flat_map(|template| template.status.clone().unwrap_or_default().origins).collect())
    }

    /// Records the provenance of a hotfix vector, `origin`, in the status of the VectorTemplate.
    ///
    /// The template's latest vector is not changed, so no flow promotes the hotfix automatically.
    pub async fn note_hotfix(&self, origin: &Origin) -> Result<(), PushesError> {
        loop {
            let template = self.template().await?;
            let mut origins = template.status.clone().unwrap_or_default().origins;
            // The same content may have been composed from another base before.
            origins.retain(|known| known.vector != origin.vector);
            origins.insert(0, origin.clone());
            if self.write(&template, json!({"origins": self.pruned(origins).await})).await? {
                return Ok(());
            }
        }
    }

    /// Returns the name of the flow whose target is the stage `name`.
    pub async fn flow_into(&self, name: &str) -> Result<String, PushesError> {
        let flow = self.flows().await?.into_iter().find(|flow| flow.spec.target.name == name);
        Ok(flow.ok_or(PushesError::NoApplication)?.name_any())
    }

    /// Creates a promotion of the hotfix vector in `origin` to the stage `name`, on behalf of the user `by`.
    ///
    /// If an unfinished promotion of that vector already exists, the method returns the existing promotion instead.
    /// Unlike [`Project::hotfix`](crate::project::Project::hotfix), this method does not check that the stage requires
    /// approvals, so the next automatic promotion could undo the hotfix.
    pub async fn promote_hotfix(
        &self,
        name: &str,
        origin: &Origin,
        by: &str,
    ) -> Result<Arc<VectorPromotion>, PushesError> {
        let live = self.live_promotions(&self.stage_name(name)).await?;
        if let Some(promotion) = live.into_iter().find(|promotion| promotion.spec.vector == origin.vector) {
            return Ok(promotion);
        }
        let flow = Key::new(self.project, self.flow_into(name).await?);
        let reason = format!("hotfix of {}", origin.base);
        Ok(self.promotions.promote(&flow, &origin.vector, Asked::by(by).comment(&reason)).await?)
    }

    async fn live_promotions(&self, stage: &StageName) -> Result<Vec<Arc<VectorPromotion>>, StoreError> {
        let mut all = self.store.list(&Query::<VectorPromotion>::within(self.project)).await?.items;
        all.retain(|it| StageName::target_of(it) == *stage && !Phase::of_promotion(it).is_terminal());
        Ok(all)
    }

    /// Returns the hotfixes that the vector of `promotion` is not known to have, and what it brings again after a rollback.
    pub(in crate::project) async fn at_stake(&self, promotion: &VectorPromotion) -> Result<Vec<Risk>, ProjectError> {
        let name = promotion.name_any();
        let vector = &promotion.spec.vector;
        let is_pushed = split_vector(vector).is_some_and(|(repository, _)| repository.ends_with("/vector"));
        if !is_pushed || promotion.has(&ROLLBACK) || Phase::of_promotion(promotion).is_terminal() {
            return Ok(Vec::new());
        }
        let target = StageName::target_of(promotion);
        let origins = self.all_origins().await?;
        let has_had_hotfix = origins.iter().any(|origin| origin.vector.ends_with(&hotfix_version("", &target.name)));
        let stage = match self.policies.stage(&target).await {
            Err(policy::Refusal::Rule { .. }) => return Ok(Vec::new()),
            // An approver may be bound in the project's namespace alone.
            Err(policy::Refusal::Store(StoreError::Forbidden { .. })) if !has_had_hotfix => return Ok(Vec::new()),
            stage => stage?,
        };
        let origins = Origins::new(origins);
        let stage_name = &target.name;
        if let Some(base) = origins.outdated_base(&stage, vector) {
            return Err(ProjectError::OutdatedHotfix(format!(
                "promotion {name} is a hotfix of {base}, and would undo what {stage_name} has got since: reject it, and run \
                 `konfidence push --hotfix {stage_name}` again"
            )));
        }
        let live = match self.live_promotions(&target).await {
            Err(StoreError::Forbidden { .. }) if !has_had_hotfix => Vec::new(),
            live => live?,
        };
        let earlier = live.iter().filter(|other| other.spec.sequence < promotion.spec.sequence);
        let waiting: Vec<_> = earlier.map(|other| other.spec.vector.as_str()).collect();
        let lost = origins.lost_hotfixes(&stage, &waiting, vector);
        let names: Vec<_> = lost.iter().map(ToString::to_string).collect();
        let lost = names.join(" and ");
        let statement =
            format!("promotion {name} is not known to have the hotfix {lost}, and would take it out of {stage_name}");
        let of_hotfix = (!names.is_empty()).then_some(Risk { statement, names, is_hotfix: true, needs_code: false });
        let image = origins.changes_in(&stage, vector).into_iter().find(|change| change.was_rolled_back);
        let files =
            origins.files_rolled_back(&stage, vector).map(|push| format!("files that it has rolled back from, {push}"));
        let of_rollback = image.map(|change| change.to_string()).or(files).map(|change| Risk {
            statement: format!("promotion {name} would bring to {stage_name} the {change}"),
            names: vec![version_of(vector).into()],
            is_hotfix: false,
            needs_code: false,
        });
        Ok(of_hotfix.into_iter().chain(of_rollback).collect())
    }
}
