//! The configuration that a stage lacks, whether or not a version waits for it (V173).

use std::collections::BTreeMap;

use konfidence_sdk_git::Git;
use konfidence_sdk_git::project::internal::lacking_configuration;
use konfidence_types::delivery::DeploymentTarget;

use super::{Configuration, unless_forbidden};
use crate::project::unknown::Sought;
use crate::project::{Place, Project, ProjectError, ReleaseStore};
use crate::store::Key;

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Returns the configuration that the source of the app at `place` has gained and `place` lacks, since both have had
    /// the app. Returns `None` for a stage without a source, and in a project without `apps`.
    ///
    /// This is information: no review, gate or approval code depends on it. `git` gets no credentials, so it has to read a
    /// local clone or bring its own.
    ///
    /// # Errors
    /// - [`ProjectError::UnknownLandscape`] or [`ProjectError::UnknownApp`] if the project has no such place.
    /// - [`ProjectError::Invalid`] if `git` cannot be read, or lacks the app's files.
    /// - [`ProjectError::Store`] if a read fails.
    pub async fn lacking_configuration(
        &self,
        place: Place<'_>,
        git: &dyn Git,
    ) -> Result<Option<Configuration>, ProjectError> {
        let entry = self.entry(false);
        let stages = Box::pin(entry.stages_around(place.name, place.landscape)).await?;
        if stages.iter().all(|stage| stage.landscape != place.landscape) {
            return Err(Sought::at(&self.name, place).unknown_app(&*entry.store).await);
        }
        let mut targets = BTreeMap::new();
        for (landscape, namespace) in entry.promotions().stage_namespaces(&self.name).await?.by_landscape {
            let read = self.store.get(&Key::<DeploymentTarget>::new(namespace, place.name)).await;
            let target = if landscape == place.landscape { read? } else { unless_forbidden(read)? };
            targets.insert(landscape, target.and_then(|target| target.spec.git.clone()));
        }
        let lacking = Box::pin(lacking_configuration(git, place.name, place.landscape, &targets)).await;
        lacking.map_err(|error| ProjectError::Invalid(error.to_string()))
    }
}
