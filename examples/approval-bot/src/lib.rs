//! A third party's bot, which needs none of the SDK's default features. Its tests need no cluster.

#[cfg(test)]
mod tests;

use konfidence_sdk::Timestamp;
use konfidence_sdk::jiff::tz::TimeZone;
use konfidence_sdk::project::{Project, ProjectError, ReleaseStore, Request};

/// Approves the newest promotion to `stage`, from 9:00 to 17:00 UTC, and returns its vector. One with a warning is left to a person.
///
/// # Errors
/// Those of [`Project::status`] and [`Project::approve`].
pub async fn approve_in_office_hours(
    project: &Project<impl ReleaseStore + Clone + 'static>,
    stage: &str,
    now: Timestamp,
) -> Result<Option<String>, ProjectError> {
    let status = project.status().await?;
    let newest = status.awaiting_approval().find(|(target, _)| target.name == stage);
    let Some((_, promotion)) = newest.filter(|_| (9..17).contains(&now.to_zoned(TimeZone::UTC).hour())) else {
        return Ok(None);
    };
    let request = Request::by("bot").reviewed(&promotion.vector);
    match project.approve(&promotion.name, &request.clone().dry_run(true)).await {
        Ok(rehearsed) if rehearsed.warnings.is_empty() => {}
        Ok(_) | Err(ProjectError::ConsentRequired { .. }) => return Ok(None),
        Err(error) => return Err(error),
    }
    Ok(Some(project.approve(&promotion.name, &request).await?.promotion.spec.vector.clone()))
}
