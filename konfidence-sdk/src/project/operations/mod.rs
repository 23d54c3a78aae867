//! The implementation of [`Project::push`] and [`Project::hotfix`], with their request and result types.
//!
//! | source file | contents |
//! |---|---|
//! | `request` | the options and results of a push, and the trait that the calling program implements |
//! | `push` `hotfix` | the steps of a push and the steps of a hotfix |
//! | `candidate` | building the vector, pinning its images to digests, and uploading it to the registry |
//! | `turn` | waiting for concurrent pushes, aborting a rollout for `--replace`, and rerunning a failed hook |

mod candidate;
mod hotfix;
mod push;
mod request;
mod turn;

#[doc(hidden)]
pub use self::candidate::digests_of;
pub use self::request::{Candidate, Notice, PushHost, PushOutcome, PushReport, PushRequest, Pushed};
#[cfg(doc)]
use super::pushes::PushesError;
use super::{Project, ProjectError, ReleaseStore};

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Publishes a new vector as the project's latest vector, as `konfidence push` does.
    ///
    /// For a pushed application, this method uploads the vector to the registry. If the CI jobs of individual services
    /// also push images to the project, the method queues behind their pushes and keeps the images that they have
    /// pushed. If the same vector was pushed before and one of its hooks failed in the first stage, the hook runs once
    /// more.
    ///
    /// For a project that is released through git, `request.images` lists component names with their new tags, and the
    /// controllers assemble the vector. Pushing a tag whose rollout was aborted in the first stage retries that tag.
    ///
    /// # Errors
    /// [`ProjectError::Push`] with [`PushesError::Refused`] if the push would release something again that a stage has
    /// rolled back, or if the push is queued behind a vector that is stuck in the first stage. All checks that can
    /// refuse the push run before the first write.
    pub async fn push(&self, request: &PushRequest, host: &impl PushHost) -> Result<PushReport, ProjectError> {
        let entry = self.entry(false);
        if request.files.is_none() && entry.is_through_git().await? {
            #[cfg(feature = "git")]
            return Ok(Box::pin(entry.name_versions(request, host)).await?);
            #[cfg(not(feature = "git"))]
            return Err(ProjectError::FeatureMissing { stage: format!("{}/*", self.name), feature: "git" });
        }
        Ok(Box::pin(entry.pushes().push(request, host)).await?.into())
    }

    /// Releases a hotfix of a pushed application directly to `stage`, as `konfidence push --hotfix` does.
    ///
    /// The method uploads a vector that is meant for this stage only, and creates a promotion that must pass the
    /// stage's gates. In a project that is released through git, commit the hotfix to the repository yourself instead.
    ///
    /// # Errors
    /// [`ProjectError::Push`] with [`PushesError::Refused`] if the stage has no active vector or is rolling out another
    /// vector. The same error is returned if the stage does not require approvals, because the next automatic promotion
    /// would then undo the hotfix unnoticed.
    pub async fn hotfix(
        &self,
        stage: &str,
        request: &PushRequest,
        host: &impl PushHost,
    ) -> Result<PushReport, ProjectError> {
        Ok(Box::pin(self.entry(false).pushes().hotfix(stage, request, host)).await?.into())
    }
}
