//! A promotion that a user names by its app and its stage, and its review as text (V41, V43).

use std::path::Path;

use clap::Args;
use konfidence_sdk::project::versions::internal::with_version;
use konfidence_sdk::project::versions::{Configuration, Review};
use konfidence_sdk::project::{Place, ProjectError};
use konfidence_sdk_git::project::internal::{configuration_lines, lacking_lines};

use super::checkout::Checkout;
use super::local::LocalGit;
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::{quote, wrapped};
use crate::input::git::git;
use crate::name;

// No doc comment: clap would take it for the description of the command.
#[derive(Args)]
pub(crate) struct CandidateArgs {
    /// For promotion through git: the stage that the app's new version is waiting to enter. NAME is then the name of
    /// the app, as in `cart --to prod`
    #[arg(long, value_name = "STAGE", value_parser = name::object)]
    to: Option<String>,

    /// With --to: the waiting version, exactly as `konfidence status` prints it, including any approval code after the
    /// @. Without this option, `diff` and `reject` use the newest candidate, and `approve` only shows that candidate's
    /// review
    #[arg(id = "app_version", value_name = "VERSION", long = "version", requires = "to", value_parser = name::text)]
    version: Option<String>,
}

impl CandidateArgs {
    /// Returns the stage of a command about several apps.
    pub(crate) fn stage_of_several(&self) -> Result<&str, Failure> {
        let usage = |text: &str| Failure::Usage(text.into());
        if self.version.is_some() {
            return Err(usage("--version needs a single app, as in `cart --to prod --version 1.2.0`"));
        }
        self.to.as_deref().ok_or_else(|| usage("name the stage of the apps with --to, as in `cart web --to prod`"))
    }

    /// Returns the place that `app` and --to name, if nothing waits for it and the user has asked for no version.
    pub(crate) async fn at_rest<'a>(&'a self, cluster: &Cluster, app: &'a str) -> Result<Option<Place<'a>>, Failure> {
        let (Some(stage), None) = (&self.to, &self.version) else { return Ok(None) };
        let place = Place { landscape: stage, name: app };
        let is_at_rest = cluster.in_project(async |project| {
            Ok::<_, ProjectError>(
                project.candidates(place).await?.is_empty() && project.uncommitted(place).await?.is_none(),
            )
        });
        Ok(is_at_rest.await?.then_some(place))
    }

    /// Returns the candidate that the user may mean, which is the newest by default. `None`: `app` is the name of a promotion.
    pub(crate) async fn find(&self, cluster: &Cluster, app: &str) -> Result<Option<Review>, Failure> {
        Ok(self.fitting(cluster, app, false).await?.into_iter().next())
    }

    /// Like [`find`](Self::find), and a version that is promoted but not yet in git counts too, such as that of a pull request.
    pub(crate) async fn find_any(&self, cluster: &Cluster, app: &str) -> Result<Option<Review>, Failure> {
        Ok(self.fitting(cluster, app, true).await?.into_iter().next())
    }

    /// Like [`find`](Self::find), but fails with the review unless the version names all that it changes.
    pub(crate) async fn exactly(&self, cluster: &Cluster, app: &str) -> Result<Option<Review>, Failure> {
        if let (Some(stage), Some(version)) = (&self.to, &self.version) {
            match cluster
                .in_project(async |project| project.candidate(Place { landscape: stage, name: app }, version).await)
                .await
            {
                Ok(review) => return Ok(Some(review)),
                Err(error @ ProjectError::Store(_)) => return Err(error.into()),
                // The lines below say what waits instead.
                Err(_) => {}
            }
        }
        let Some(newest) = &self.find(cluster, app).await? else { return Ok(None) };
        lines(newest, false).iter().flat_map(|line| line.lines()).for_each(quote);
        Err(Failure::Refused(format!(
            "nothing was approved; to approve exactly the changes shown above, run `{}`",
            command(newest, &cluster.namespace)
        )))
    }

    /// Returns the candidates with the version, or else those with its tag.
    async fn fitting(&self, cluster: &Cluster, app: &str, takes_promoted: bool) -> Result<Vec<Review>, Failure> {
        let Some(stage) = &self.to else { return Ok(Vec::new()) };
        let place = Place { landscape: stage, name: app };
        let missing =
            |what: String| Failure::NotFound(format!("{what}; see `konfidence status -n {}`", cluster.namespace));
        let mut all = cluster.in_project(async |project| project.candidates(place).await).await?;
        let promoted = cluster.in_project(async |project| project.uncommitted(place).await).await?;
        match promoted {
            Some(promoted) if takes_promoted => all.push(promoted),
            Some(promoted) if all.is_empty() => {
                return Err(missing(format!(
                    "{title} has already been promoted to {stage}, and is only waiting for its commit or for its \
                     pull request to be merged",
                    title = promoted.title
                )));
            }
            _ => {}
        }
        let newest = all
            .first()
            .ok_or_else(|| missing(format!("no version of {app} is waiting to be promoted to {stage}")))?
            .title
            .clone();
        let Some(version) = &self.version else { return Ok(all) };
        let all = with_version(all, version);
        if all.is_empty() {
            return Err(missing(format!(
                "{app} {version} is not waiting to be promoted to {stage}; the newest candidate is {newest}"
            )));
        }
        Ok(all)
    }
}

pub(crate) fn command(review: &Review, project: &str) -> String {
    let Review { app, stage, version, .. } = review;
    format!("konfidence approve {app} --to {stage} --version {version} -n {project}")
}

/// Returns a review as escaped lines.
pub(crate) fn lines(review: &Review, shows_values: bool) -> Vec<String> {
    let mut lines = Vec::new();
    for change in review.changes.iter().flatten() {
        lines.push(format!("{}: {change}", review.stage));
        lines.extend(change.link.iter().map(|link| format!("  source: {link}")));
    }
    lines.extend(lines.is_empty().then(|| format!("{}: {}", review.stage, review.title)));
    lines.extend(review.rollback.iter().map(ToString::to_string));
    lines.extend(review.warnings.iter().map(|warning| format!("warning: {warning}")));
    lines.extend(
        review.runs.is_empty().then(|| "this version is not in the recorded history of any other stage".into()),
    );
    for run in &review.runs {
        lines.push(format!("in {}, this version {run}", run.stage));
        lines.extend(
            run.commits.iter().map(|commit| format!("  commit {} by {}: {}", commit.id, commit.author, commit.subject)),
        );
    }
    lines.extend(review.not_examined.iter().map(|text| format!("not examined: {text}")));
    let configuration = review
        .configuration
        .iter()
        .flat_map(|list| configuration_lines(list, &review.stage, &read_in_checkout, shows_values));
    lines.iter().map(|line| wrapped(line)).chain(configuration).collect()
}

/// Returns the configuration that `place` lacks by the checkout in the working folder, or why that cannot tell.
pub(crate) async fn lacking(cluster: &Cluster, place: Place<'_>) -> Result<Option<Configuration>, String> {
    let checkout = Checkout::here().map_err(|_| "this folder is no git checkout")?;
    let lacking = Box::pin(cluster.project().lacking_configuration(place, &LocalGit::new(&checkout))).await;
    lacking.map_err(|error| error.to_string())
}

/// Returns that configuration as escaped lines. After a `review`, they leave out what that has listed.
pub(crate) fn lines_of_lacking(
    lacking: &Configuration,
    review: Option<&Review>,
    stage: &str,
    shows_values: bool,
) -> Vec<String> {
    let reviewed = review.map(|review| review.configuration.clone().unwrap_or_default());
    lacking_lines(lacking, reviewed.as_ref(), stage, &read_in_checkout, shows_values)
}

/// Reads a file of a commit, if the working folder is a checkout that has that commit.
fn read_in_checkout(commit: &str, file: &str) -> Option<String> {
    // The commit comes from the cluster, and must not become an option.
    if !commit.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    let here = Path::new(".");
    git(here, &["cat-file", "-e", commit]).ok()?;
    Some(git(here, &["cat-file", "blob", &format!("{commit}:{file}")]).unwrap_or_default())
}
