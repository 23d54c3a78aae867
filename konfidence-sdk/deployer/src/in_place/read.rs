//! The read of a vector and its application from the registry.

use std::sync::Arc;

use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::internal::list;
use konfidence_sdk_core::registry::application::layout::ID_LENGTH;
use konfidence_sdk_core::registry::application::{self, MAX_PLAN_BYTES};
use konfidence_sdk_core::registry::{Failure, Reference, vector};
use konfidence_sdk_core::store::Key;
use konfidence_types::delivery::DeliveredStage;

use super::record::Release;
use crate::VectorSource;
use crate::components::open;

/// What a vector has for one Stage, or why it can never run there.
pub(super) type Found = Result<Release, String>;

/// The effect of this domain.
#[derive(Clone, Debug, PartialEq)]
pub struct ReadApplication {
    pub(super) vector: String,
    pub(super) stage: Key<DeliveredStage>,
    pub(super) project: String,
}

impl ReadApplication {
    /// Fails if another attempt may succeed.
    pub(super) async fn run(self, source: Option<VectorSource>) -> Result<Arc<Found>, String> {
        let invalid = |why: String| Ok(Arc::new(Err(foreign(&why))));
        let not_pushed =
            || invalid("the vector has no application, or several; make one with `konfidence push`".into());
        let (namespace, stage, failed) =
            (self.stage.namespace(), self.stage.name(), |it: Failure| foreign(&it.with_flag_remedy()));
        let Some(reference) = self.vector.parse::<Reference>().ok().filter(|it| it.component().is_none()) else {
            return not_pushed();
        };
        let (registry, keyring) = open(source.as_ref(), &reference, &self.project, namespace)?;
        let content = vector::read(registry, &keyring, &reference).await.map_err(failed)?.vector.content;
        let Some(reference) = application::find(&content, &reference) else { return not_pushed() };
        // A vector may name any repository, and must not read another project's with our login.
        let (registry, keyring) = open(source.as_ref(), &reference, &self.project, namespace)?;
        let (mut application, _) = application::read(registry, &keyring, &reference).await.map_err(failed)?;

        let Some(plan) = application.stages.remove(stage) else {
            let stages = list(&application.stages.keys().collect::<Vec<_>>(), ", ");
            return invalid(format!(
                "the vector has no stage {stage}, only {stages}; add it to konfidence.yaml and push"
            ));
        };
        if plan.namespace != namespace {
            let rendered = &plan.namespace;
            return invalid(format!(
                "the vector was rendered for the namespace {rendered}, and the Stage is in {namespace}; correct \
                 stages.{stage}.namespace in konfidence.yaml and push"
            ));
        }
        if serde_json::to_string(&plan).unwrap_or_default().len() > MAX_PLAN_BYTES {
            return invalid(format!(
                "its values and patches have more than {} KiB; shorten them",
                MAX_PLAN_BYTES >> 10
            ));
        }
        let is_id =
            |id: &str| id.len() == ID_LENGTH && id.bytes().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit());
        if plan.layout.copy.as_ref().is_some_and(|copy| !is_id(&copy.id)) {
            return not_pushed();
        }
        let repository = reference.repository().to_string();
        let (Some((parent, name)), Some(digest)) = (repository.rsplit_once('/'), reference.digest()) else {
            return not_pushed();
        };
        let (parent, name, is_http) = (parent.to_owned(), name.to_owned(), reference.is_http());
        Ok(Arc::new(Ok(Release { vector: self.vector, parent, name, digest, is_http, plan })))
    }
}
