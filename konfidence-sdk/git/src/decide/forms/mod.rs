//! The two forms of a project. [`of`] chooses between them, and the other rules ask its result. `load::forms` does the same for reads.
//!
//! | | `apps` | `components` |
//! |---|---|---|
//! | a Stage is | one app in one stage | a whole stage |
//! | new versions come from | commits to the first stage | assembly |
//! | another writer's commit is | adopted (`adoption`) | reported, until a person adopts or overwrites it |
//! | a failed version is kept out by | the history in git | later vectors, which leave it out (`dropping`) |

mod adoption;
mod apps;
mod components;
mod dropping;

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::deployers::Verdict;
use konfidence_sdk_core::kernel::Step;
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::release::versions::Versions;
use konfidence_types::git::GitField;

use super::Obstacle;
use super::goal::Goal;
use crate::GitReleases;
use crate::exchange::Answer;
use crate::fault::Fault;
use crate::load::View;
use crate::record::{Record, Release};

pub(super) type Steps = Vec<Step<GitReleases>>;

pub(super) fn of(view: &View) -> &dyn Form {
    match &view.app {
        Some(app) => app,
        None => &components::Components,
    }
}

/// What differs between the forms. A default is what a form does that has nothing to add.
pub(super) trait Form {
    /// Returns whether every version begins as a commit to the first stage, and people may add commits to pull requests.
    fn follows_git(&self) -> bool;

    /// Returns how a command names the Stage.
    fn argument(&self, view: &View) -> String;

    /// Returns how a message names the Stage.
    fn name(&self, view: &View) -> String;

    /// Returns the write of the Stage that follows the write of `record`, if one is needed.
    fn tell_stage(&self, _view: &View, _record: &Record, _now: Timestamp) -> Option<Step<GitReleases>> {
        None
    }

    /// Returns the steps that have to end before anything else is decided, if there are any.
    fn first_steps(&self, _view: &View, _now: Timestamp) -> Option<Steps> {
        None
    }

    /// Returns the steps that follow a record at rest, before the reports.
    fn last_steps(&self, _view: &View, _now: Timestamp) -> Steps {
        Vec::new()
    }

    /// Returns the steps that report `fault` while the Stage has no vector on which to report it.
    fn report_fault(&self, _view: &View, _fault: &Fault) -> Steps {
        Vec::new()
    }

    /// Records the values of another writer. `Break` means that no release begins in this decision.
    fn adopt(
        &self,
        _view: &View,
        _record: &mut Record,
        _answer: &Answer,
        _now: Timestamp,
    ) -> ControlFlow<Option<Obstacle>> {
        ControlFlow::Continue(())
    }

    /// Returns which adopted hotfix the commit of `goal` could lose.
    fn risk(&self, _view: &View, _record: &Record, _goal: &Goal<'_>) -> Option<Verdict> {
        None
    }

    /// Returns whether the image of `field` is not known, so that it may be a database (V27).
    fn has_unknown_image(&self, _field: &GitField) -> bool {
        false
    }

    /// Returns whether a newer vector leaves the open pull request of `release` as it is (V35).
    fn keeps_pull_request(&self, release: &Release) -> bool;

    /// Returns the time of the first poll after `time`, where the usual pace is `interval`.
    fn next_poll(&self, time: Timestamp, interval: SignedDuration) -> Timestamp;

    /// Returns how old a head may be that such a poll takes from another Stage's fetch.
    fn shared_head_age(&self, interval: SignedDuration, is_retry: bool) -> Duration;

    /// Returns the versions to which the Stage's history has to reach back.
    fn needed_versions(&self, _view: &View) -> Vec<Versions> {
        Vec::new()
    }

    /// Returns the versions that git had at the Stage's set-up.
    fn versions_at_set_up(&self) -> Option<Versions> {
        None
    }

    /// Returns the kubeconfig of another cluster.
    fn kubeconfig(&self, _cluster: &str) -> Option<&String> {
        None
    }

    /// Returns what the Stage says about the vector with this id while git has other values than the recorded ones.
    fn verdict_on_other_values(&self, _view: &View, _id: &str) -> Option<Verdict> {
        None
    }

    /// Describes the values of another writer that wait for a person, with the commands that go on from there.
    fn describe_edit(&self, _view: &View) -> Option<Verdict> {
        None
    }

    /// Returns what the Stage remarks about the release that git has.
    fn remark(&self, view: &View, release: &Release) -> Option<String>;

    /// Returns the components that have a person's version. The first entry of `ledger` is what git has.
    fn hotfixes(&self, view: &View, record: &Record, ledger: &mut Ledger) -> BTreeSet<String>;

    /// Returns the app to which a file belongs, if its path is that of one of `fields` with another app's name.
    fn owner_of(&self, _view: &View, _fields: &[&GitField], _file: &str) -> Option<String> {
        None
    }

    /// Returns whether `file` may configure this Stage. One that names no app counts only in the commit of the version.
    fn may_configure(&self, _view: &View, _file: &str, _is_in_same_commit: bool) -> bool {
        true
    }

    /// Returns whether a commit that changes `file` is about this Stage, and not about another app in the repository (V127).
    fn is_own_file(&self, view: &View, file: &str) -> bool {
        crate::exchange::is_read(&super::suspects::applied_paths(view), file)
    }
}
