//! The set-up of a project from its settings: what `init` proposes, what `setup` applies, and what both check.

mod appliers;
pub(crate) mod apps;
mod host;
mod hotfixes;
mod naming;
mod objects;
mod predecessor;
mod proposal;
mod push_rules;
mod repetitions;
mod repository;

use std::collections::BTreeSet;
use std::time::Duration;

use appliers::Appliers;
pub use hotfixes::{ReplacedHotfix, replaced_hotfixes};
use jiff::Timestamp;
use konfidence_sdk_core::kernel::Reader;
use konfidence_sdk_core::marks::ledger::Ledger;
pub use konfidence_sdk_core::release::named::Choices;
use konfidence_sdk_core::store::StoreError;
use konfidence_types::Stage;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::{GitAccess, GitTarget};
pub use naming::named;
pub use objects::{TEMPLATE, flow_to};
pub use proposal::{StageFiles, propose};

pub use crate::access::credentials;
use crate::evidence::{self, ReleaseCheck, State};
use crate::observe::Name;
use crate::observe::read::Observer;
use crate::record::{Phase, Record, Release};
pub use crate::settings::Project;
use crate::versions::ExactVersions;
pub use crate::versions::{ExactVersions as Versions, Version, vector_of, versions_in_content, versions_in_name};
use crate::{Files, Git, GitStore, Remote, access, fields, load};

/// What the command, the console and the SDK's entry need. It is not promised to other programs.
pub mod internal {
    pub use konfidence_sdk_base::document::is_empty as is_empty_file;

    pub use super::appliers::Appliers;
    pub use super::apps::*;
    pub use super::host::{BranchRules, HostFinding, HostSetup};
    pub use super::predecessor::{OtherPullRequest, commit_of_konfidence, other_pull_requests};
    pub use super::push_rules::{PushRule, PushScope, PushSubject};
    pub use super::repetitions::said_once;
    pub use super::repository::{
        close_pull_request, examine_host, open_pull_request, prove, prove_access, remarks_on_host, secret_with,
    };
    pub use crate::configuration::lacking::lacking_configuration;
    pub use crate::configuration::text::{ChangedKey, Configuration, configuration_lines, lacking_lines};
    pub use crate::expiry::describe_grant_expiry;
    pub use crate::new_apps::APPS_JOINED;
    pub use crate::review::{Concerns, LandscapeStage, Review, RollbackReason, Run, review};
    pub use crate::signals::{OutageCause, Signals, failed_release};

    /// The commit that an image names in its labels.
    pub mod provenance {
        pub use crate::provenance::{Commit, commit};
    }
}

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
    pub fn versions(&self) -> Result<ExactVersions, String> {
        Ok(fields::versions(&self.target.fields, &fields::read_target(self.target, &self.files)?.0)?)
    }
}

/// Returns the fields that a release of `versions` would change, each with its recorded and its new value.
pub fn diff(deployment_target: &DeploymentTarget, versions: &ExactVersions) -> Result<Vec<String>, String> {
    let record = Record::of(deployment_target);
    let now = record.edit.map(|edit| edit.values).or(record.committed.map(|release| release.values));
    let (now, target) = now
        .zip(deployment_target.spec.git.as_ref())
        .ok_or("Konfidence has not read the stage's versions from git yet; run `konfidence status` to see why")?;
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
    let release = Release { phase: Phase::Running, ..Release::default() };
    let check = ReleaseCheck::new(target, &release, &BTreeSet::new(), None, Timestamp::MAX);
    let observed = load::observe(Observer::new(&Reader::cached(store), None, &|_| false), target, &[]).await?;
    let sentences = observed.into_iter().map(|object| {
        let rows = check.table(std::slice::from_ref(&object)).rows;
        let applier = rows.iter().find(|row| row.source == evidence::Source::Applier && row.state != State::Running);
        match applier.or(rows.iter().find(|row| row.state != State::Running)) {
            Some(row) => Err(row.text.clone()),
            None => Ok(rows.first().map_or(format!("{} exists", object.name), |row| row.text.clone())),
        }
    });
    Ok(sentences.collect())
}

impl Project {
    /// Returns the namespaces of this cluster in which the stages' own objects have their workloads.
    pub async fn workload_namespaces(&self, store: &(dyn GitStore + 'static)) -> Result<BTreeSet<String>, StoreError> {
        let read = Reader::cached(store);
        let mut observer = Observer::new(&read, None, &|_| false);
        let mut namespaces = BTreeSet::new();
        for name in
            self.stages.iter().flat_map(|stage| stage.own_objects(&self.stages)).flat_map(|name| Name::parse(name))
        {
            let object = observer.observe(name, None).await?;
            let found = object.workload_namespaces().unwrap_or_default();
            // What has not been applied yet lists no workloads.
            namespaces.extend(object.pod_namespace().filter(|_| object.inventory().is_empty()).map(str::to_owned));
            namespaces.extend(found);
        }
        Ok(namespaces)
    }
}

/// Returns whether the admin's list lets a project read the pods in `namespace`.
pub fn may_read_pods(allowed: &[GitAccess], namespace: &str) -> bool {
    allowed.iter().any(|access| access::may_read_pods(access, namespace))
}

/// Returns why nothing that `stage` observes can show whether its versions run, with the remedy (V79).
#[doc(hidden)]
pub fn why_unconfirmable(stage: &Stage) -> Option<String> {
    Ledger::of(stage).entries.into_iter().next()?.unconfirmable
}

/// Returns what a rollback of the Stage of `deployment_target` leaves undone, or what will undo it.
#[doc(hidden)]
pub fn rollback_warning(deployment_target: &DeploymentTarget) -> Option<String> {
    crate::decide::note_on_return(&Record::of(deployment_target))
}
