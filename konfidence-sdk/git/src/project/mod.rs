//! A team's project that is released through git, as the command line sets it up and examines it.

mod config;
mod naming;
mod objects;
mod proposal;

use std::time::Duration;

pub use config::Project;
pub use konfidence_sdk_core::internal::named::Choices;
use konfidence_sdk_core::kernel::Reader;
use konfidence_sdk_core::store::StoreError;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::{GitAccess, GitTarget};
pub use naming::named;
pub use objects::{TEMPLATE, flow_to};
pub use proposal::{StageFiles, propose};

pub use crate::access::credentials;
use crate::observe::State;
use crate::record::{Before, Record};
pub use crate::versions::{Version, Versions, vector_of, versions_in_content, versions_in_name};
use crate::{Files, Git, GitStore, Remote, access, fields, load};

/// The files of a stage at the head of its branch.
pub struct Checkout<'a> {
    target: &'a GitTarget,
    files: Files,
    /// The id of that head.
    pub head: String,
}

impl<'a> Checkout<'a> {
    /// Reads the files of `target`.
    pub async fn read(git: &dyn Git, remote: &Remote, target: &'a GitTarget) -> Result<Self, String> {
        access::validate(target)?;
        let head = git.head(remote, Duration::ZERO).await.map_err(|error| error.to_string())?;
        let files = git.read(remote, &head, &fields::paths(&target.fields)).await.map_err(|error| error.to_string())?;
        Ok(Self { target, files, head })
    }

    /// Returns the versions that git has, or why a field is not usable.
    pub fn versions(&self) -> Result<Versions, String> {
        fields::versions(&self.target.fields, &fields::read(&self.target.fields, &self.files)?)
    }
}

/// Returns the fields that a release of `versions` would change, each with its recorded and its new value.
pub fn diff(holder: &DeploymentTarget, versions: &Versions) -> Result<Vec<String>, String> {
    let record = Record::of(holder);
    let now = record.edit.map(|edit| edit.values).or(record.committed.map(|release| release.values));
    let (now, target) = now
        .zip(holder.spec.git.as_ref())
        .ok_or("the stage's fields have not been read yet; see `konfidence status`")?;
    let next = fields::render(&target.fields, versions)?;
    let keys = fields::differing(&target.fields, &now, &next).into_iter().map(fields::key);
    Ok(keys.flat_map(|key| [key.clone(), format!("- {}", now[&key]), format!("+ {}", next[&key])]).collect())
}

/// Returns the name of the Secret with which `project` may use `target`, if it needs one.
pub fn secret_for(target: &GitTarget, allowed: &[GitAccess], project: &str) -> Result<Option<String>, String> {
    Ok(access::admit(target, allowed, project)?.secret.clone())
}

/// Returns a sentence about each observed object, as an error unless that is ready.
pub async fn examine(
    store: &(dyn GitStore + 'static),
    target: &GitTarget,
) -> Result<Vec<Result<String, String>>, StoreError> {
    let sentences = load::observe(&Reader::cached(store), target).await?.into_iter().map(|object| {
        let (state, text) = object.report(&Before::default(), false);
        let sentence = format!("{} {text}", object.name);
        if state == State::Ready { Ok(sentence) } else { Err(sentence) }
    });
    Ok(sentences.collect())
}
