//! The operations of a [`Project`] on its templates and flows: publish, suspend, resume and release.

use konfidence_sdk_core::promotion::split_vector;
use konfidence_types::{VectorPromotionConfig, VectorTemplate};

use super::{Project, ProjectError, Recorded, ReleaseStore, Request};
use crate::store::Key;

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Sets `vector` as the latest vector in the status of the VectorTemplate `template`, as a CI build would.
    ///
    /// `vector` is a full vector reference, or just a version in the template's upload target. The result has a warning
    /// if the vector is not in that upload target.
    ///
    /// # Errors
    /// [`ProjectError::Promotion`] if the template does not exist, if Konfidence assembles its vectors, or if `vector`
    /// is blank or too long.
    pub async fn publish(&self, template: &str, vector: &str) -> Result<Recorded<VectorTemplate>, ProjectError> {
        let promotions = self.entry(false).promotions();
        let mut recorded = Recorded::edited(promotions.publish(&Key::new(&self.name, template), vector).await?);
        let template = &recorded.object;
        let vector = template.status.as_ref().and_then(|status| status.latest_vector.as_deref()).unwrap_or_default();
        let target = &template.spec.upload_target;
        if split_vector(vector).is_none_or(|(component, _)| component != target) {
            let warning =
                format!("vector {vector} is not in the template's upload target {target}: check its spelling");
            recorded.warnings.push(warning);
        }
        Ok(recorded)
    }

    /// Suspends the config named `config`, so that none of its promotions is created or started until it is
    /// [resumed](Self::resume). A promotion that is already in progress finishes.
    ///
    /// # Errors
    /// [`ProjectError::Promotion`] if the config does not exist.
    pub async fn suspend(
        &self,
        config: &str,
        request: &Request,
    ) -> Result<Recorded<VectorPromotionConfig>, ProjectError> {
        request.require_user(config)?;
        let promotions = self.entry(request.is_dry_run).promotions();
        Ok(Recorded::edited(promotions.suspend(&Key::new(&self.name, config)).await?))
    }

    /// Resumes the [suspended](Self::suspend) config named `config`.
    ///
    /// # Errors
    /// [`ProjectError::Promotion`] if the config does not exist.
    pub async fn resume(
        &self,
        config: &str,
        request: &Request,
    ) -> Result<Recorded<VectorPromotionConfig>, ProjectError> {
        request.require_user(config)?;
        let promotions = self.entry(request.is_dry_run).promotions();
        Ok(Recorded::edited(promotions.resume(&Key::new(&self.name, config)).await?))
    }

    /// Ends the hold that a manual promotion or a rollback has put on the config named `config`, so that the vector of
    /// its source is promoted again.
    ///
    /// # Errors
    /// [`ProjectError::Promotion`] if the config does not exist or is not on hold, or if the precondition of
    /// [`Request::only_if`] is not met.
    pub async fn release(
        &self,
        config: &str,
        request: &Request,
    ) -> Result<Recorded<VectorPromotionConfig>, ProjectError> {
        let promotions = self.entry(request.is_dry_run).promotions();
        Ok(Recorded::written(Box::pin(promotions.release(&Key::new(&self.name, config), request.asked())).await?))
    }
}
