//! The vector that a version of an app in git stands for.

use std::collections::BTreeSet;

use konfidence_sdk_core::marks::apps::InGit;
use konfidence_sdk_core::release::versions::{Versions, tag};

use super::unknown::lacks;
use super::{Project, ProjectError, ReleaseStore};

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Returns the vector in which `app` has had `version`, in the Landscape `within` or else in any. An app with one
    /// component takes any version. Needs the features `git` and `policy`.
    ///
    /// # Errors
    /// [`ProjectError::UnknownApp`] if no stage has the app, and [`ProjectError::Invalid`] if the app has several
    /// components and `version` does not stand for exactly one of its vectors.
    pub async fn app_vector(&self, app: &str, within: Option<&str>, version: &str) -> Result<String, ProjectError> {
        let all = self.listing_entry_for(&[app.into()]).await?.policies().stages(&self.name).await?;
        let (stages, others): (Vec<_>, Vec<_>) = all.into_iter().partition(|(name, _)| name.name == app);
        let searched = stages.iter().filter(|(name, _)| within.is_none_or(|landscape| landscape == name.landscape));
        let history = searched.flat_map(|(_, stage)| InGit::of(&**stage).vectors).map(|entry| entry.vector);
        let mut vectors: BTreeSet<_> = history.filter(|vector| has_version(vector, version)).collect();
        if vectors.len() > 1 {
            let choices = Vec::from_iter(vectors).join(" or ");
            return Err(ProjectError::Invalid(format!(
                "version {version} of app {app} is ambiguous, because it was combined with different versions of the \
                 app's other components: name the whole vector, which is {choices}"
            )));
        }
        if let Some(vector) = vectors.pop_first() {
            return Ok(vector);
        }
        let present = stages.iter().find_map(|(_, stage)| Versions::in_name(&stage.spec.vector));
        let present = present.ok_or_else(|| {
            let known: BTreeSet<_> = others.iter().map(|(name, _)| name.name.clone()).collect();
            let message = lacks(&format!("project {}", self.name), "app", app, &Vec::from_iter(known));
            ProjectError::UnknownApp { app: app.into(), stage: within.unwrap_or_default().into(), message }
        })?;
        match present.iter().collect::<Vec<_>>()[..] {
            _ if version.contains('=') || version.starts_with("git-0") => Ok(version.into()),
            [(component, _)] => Ok(format!("git//versions:{component}={version}")),
            _ => Err(ProjectError::Invalid(format!(
                "version {version} is not in the history of app {app}, and the app has several components: give the \
                 version of each component, as in git//versions:NAME=TAG,NAME=TAG"
            ))),
        }
    }
}

fn has_version(vector: &str, version: &str) -> bool {
    Versions::in_name(vector).is_some_and(|all| all.iter().any(|(_, own)| own == version || tag(own) == version))
}
