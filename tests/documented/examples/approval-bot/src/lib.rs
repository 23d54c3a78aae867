//! A bot that approves the releases against which nothing speaks. Its tests need neither a cluster nor a git server.

#[cfg(test)]
mod tests;

use konfidence_sdk::project::versions::Review;
use konfidence_sdk::project::{Place, Project, ProjectError, ReleaseStore, Request};

/// Approves each version that waits for `stage` and has no warning, and returns their titles. The others are left to a person.
///
/// # Errors
/// Those of [`Project::versions`] and [`Project::approve_version`].
pub async fn approve_harmless(
    project: &Project<impl ReleaseStore + Clone + 'static>,
    stage: &str,
) -> Result<Vec<String>, ProjectError> {
    let request = Request::by("bot").comment("The review has no warnings.");
    let table = project.versions().await?.unwrap_or_default();
    let mut approved = Vec::new();
    for review in table.decisions.into_iter().filter(|review| review.stage == stage && is_harmless(review)) {
        let place = Place { landscape: stage, name: &review.app };
        match project.approve_version(place, &review.version, &request).await {
            Ok(_) => approved.push(review.title),
            // Something has changed since the review was read, or needs a person's consent. The next run looks again.
            Err(
                ProjectError::ReviewChanged { .. }
                | ProjectError::NoCandidate { .. }
                | ProjectError::ConsentRequired { .. },
            ) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(approved)
}

/// Missing configuration is a warning too, but only once it has been compared, so the bot waits for that.
fn is_harmless(review: &Review) -> bool {
    let is_compared = review.configuration.as_ref().is_some_and(|configuration| configuration.is_complete);
    is_compared && review.warnings.is_empty()
}
