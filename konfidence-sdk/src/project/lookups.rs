//! What a [`Project`] reads about single Stages, flows and vectors.

use std::sync::Arc;

#[cfg(feature = "policy")]
use konfidence_sdk_core::policy::{StageGates, StageName};
use konfidence_sdk_core::promotion::{ResolvedVector, StageNamespaces};
use konfidence_sdk_core::release::stages::namespace_of;
use konfidence_types::{Stage, TargetRef};

use super::unknown::Sought;
use super::{Place, Project, ProjectError, ProjectStore, ReleaseStore, Request};
use crate::kernel::{Fact, Reader, RefusalClass};
use crate::store::Key;

impl<S: ProjectStore> Project<S> {
    /// Reads the Stage at `place`.
    ///
    /// # Errors
    /// [`ProjectError::UnknownLandscape`] if the Landscape does not exist or has no namespace yet,
    /// [`ProjectError::UnknownStage`] if the Stage does not exist, and [`ProjectError::Store`] if a read fails.
    pub async fn stage(&self, place: Place<'_>) -> Result<Arc<Stage>, ProjectError> {
        let namespace = namespace_of(&Reader::cached(&self.store), &self.name, place.landscape).await?;
        let sought = Sought::at(&self.name, place);
        let Some(namespace) = namespace else { return Err(Box::pin(sought.unknown_landscape(&self.store)).await) };
        if let Some(stage) = self.store.get_live(&Key::<Stage>::new(namespace, place.name)).await? {
            return Ok(stage);
        }
        Err(sought.unknown_stage(Box::pin(sought.message(&self.store)).await, RefusalClass::NotFound, "NotFound"))
    }

    /// Returns the vector that a Stage should run (its `spec.vector`), or `None` before the Stage's first promotion.
    ///
    /// # Errors
    /// Fails in the same cases as [`stage`](Self::stage).
    pub async fn vector(&self, place: Place<'_>) -> Result<Option<String>, ProjectError> {
        let stage = self.stage(place).await?;
        Ok(Some(stage.spec.vector.clone()).filter(|vector| !vector.is_empty()))
    }
}

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Returns the project's Stages, in the Landscapes that the user may read. Needs the feature `policy`.
    ///
    /// # Errors
    /// [`ProjectError::Store`] if a read fails.
    #[cfg(feature = "policy")]
    pub async fn stages(&self) -> Result<Vec<(StageName, Arc<Stage>)>, ProjectError> {
        Ok(self.entry(false).policies().stages(&self.name).await?)
    }

    /// Returns the gates and the rollout of a Stage. Needs the feature `policy`.
    ///
    /// # Errors
    /// [`ProjectError::UnknownStage`] if the Stage does not exist, and [`ProjectError::Store`] if a read fails.
    #[cfg(feature = "policy")]
    pub async fn gates(&self, place: Place<'_>) -> Result<StageGates, ProjectError> {
        self.read_at(place, async {
            let policies = self.entry(false).policies();
            Ok(Box::pin(policies.gates(&place.in_project(&self.name))).await?)
        })
        .await
    }

    /// Returns whether changes by hand stay in the Stage of a pushed application until its next release. Needs the
    /// feature `policy`.
    ///
    /// # Errors
    /// Fails in the same cases as [`gates`](Self::gates).
    #[cfg(feature = "policy")]
    pub async fn keeps_changes(&self, place: Place<'_>) -> Result<bool, ProjectError> {
        self.read_at(place, async {
            Ok(self.entry(false).policies().keeps_changes(&place.in_project(&self.name)).await?)
        })
        .await
    }

    /// Returns the namespace that contains the Stages of each Landscape.
    ///
    /// # Errors
    /// [`ProjectError::Store`] if a read fails. A namespace that the user may not read is not an error: the result
    /// lists it as a problem.
    pub async fn stage_namespaces(&self) -> Result<StageNamespaces, ProjectError> {
        Ok(self.entry(false).promotions().stage_namespaces(&self.name).await?)
    }

    /// Explains the state of the config named `config` and of its promotions, and what they wait for.
    ///
    /// # Errors
    /// [`ProjectError::Store`] if a read fails.
    pub async fn explain(&self, config: &str) -> Result<Fact, ProjectError> {
        let promotions = self.entry(false).promotions();
        Ok(Box::pin(promotions.explain(&Key::new(&self.name, config))).await?)
    }

    /// Returns the full vector that [`promote`](Self::promote) would take `vector` for, and whether the project has
    /// had that vector.
    ///
    /// # Errors
    /// [`ProjectError::Promotion`] if the config does not exist, or if `vector` is a version that does not stand for
    /// exactly one vector.
    pub async fn resolve_vector(&self, config: &str, vector: &str) -> Result<ResolvedVector, ProjectError> {
        self.entry(false).resolve_vector(config, vector).await
    }

    /// Returns the vector to which [`roll_back`](Self::roll_back) would return a Stage.
    ///
    /// # Errors
    /// [`ProjectError::Promotion`] if there is no vector to return to, or if the Stage no longer has the reviewed one.
    pub async fn rollback_target(
        &self,
        place: Place<'_>,
        to: Option<&str>,
        request: &Request,
    ) -> Result<String, ProjectError> {
        self.read_at(place, async {
            let promotions = self.entry(false).promotions();
            let target = TargetRef::stage(place.landscape, place.name);
            Ok(Box::pin(promotions.rollback_target(&self.name, &target, &request.rollback_to(to))).await?)
        })
        .await
    }
}
