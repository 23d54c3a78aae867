//! The requests to the repository that a record calls for. They run in the background, and are safe to repeat.

mod default_branch;
pub(crate) mod description;
mod history;
mod inputs;
pub(crate) mod leftovers;
mod merging;
mod origin;
mod proposal;
mod rereading;
mod turns;
mod way_back;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

pub(crate) use default_branch::follows_head;
pub(crate) use history::{Branch, Readings};
pub(crate) use inputs::is_read;
use jiff::Timestamp;
use konfidence_sdk_core::kernel::retried::Interrupted;
use konfidence_sdk_core::release::eligibility::{Candidate, Histories};
use konfidence_sdk_core::release::versions::Versions;
use konfidence_types::git::GitTarget;
pub(crate) use origin::Origin;
pub(crate) use proposal::{Proposal, is_open};
pub(crate) use turns::Turns;
pub(crate) use way_back::WayBack;

use crate::configuration::Sides;
use crate::fault::Fault;
use crate::fields::{self, OwnKeys, Values};
use crate::record::{Baseline, Leftover, Pending, Phase};
use crate::{Commit, Files, Git, GitError, LoggedCommit, Remote};

pub(crate) const AUTHOR: &str = "Konfidence <noreply@konfidence.cloud>";

/// The values at the commits that appliers report. `None`: the repository has no such commit, so its applier reads another one.
pub(crate) type Revisions = BTreeMap<String, Option<Values>>;

/// What an [`Answer`] is valid for.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Question {
    pub(crate) remote: Remote,
    pub(crate) target: GitTarget,
    pub(crate) serial: u64,
    pub(crate) pending: Option<Pending>,
    /// The vector that the Stage asks for meanwhile. A newer one has the pull request read again before it is replaced.
    pub(crate) wanted: Option<String>,
    /// The facts about the version of an open pull request. Its status and its merge follow from them, and from the histories.
    pub(crate) candidate: Option<Candidate>,
    /// The earlier stages, whose histories are read too while a version is about to be committed or merged.
    pub(crate) earlier: Vec<Branch>,
    /// The release that is pushed next, unless the answer speaks against it.
    pub(crate) next_push: Option<NextPush>,
    /// While the files are refused: the revert or rollback that they may still allow. The answer then allows nothing else.
    pub(crate) way_back: Option<WayBack>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct NextPush {
    pub(crate) id: String,
    pub(crate) goes_back: bool,
}

/// One run of a question.
#[derive(Clone, Debug, PartialEq)]
pub struct Exchange {
    pub(crate) question: Question,
    /// The commits that Argo CD or Flux report, at which the fields are read too.
    pub(crate) revisions: BTreeSet<String>,
    /// While a release fails: the commit after which the history is read.
    pub(crate) history_since: Option<String>,
    /// With that: the files and folders that the appliers name.
    pub(crate) applied_paths: BTreeSet<String>,
    /// What the cluster shows as this run begins, while a release is pending.
    pub(crate) baseline: Option<Baseline>,
    /// A commit with the recorded values, and those. The commit that has changed them is looked for.
    pub(crate) known: Option<(Option<String>, Values)>,
    /// The histories as the Stages have recorded them.
    pub(crate) recorded: Histories,
    /// The versions that the next stages have, and that the stage's own history should reach back to.
    pub(crate) needed: Vec<Versions>,
    /// The versions that the later stages had at their set-up, and those that this one had.
    pub(crate) older: Vec<Versions>,
    pub(crate) at_set_up: Option<Versions>,
    /// Whether people commit versions to this project themselves, and may add commits to its pull requests.
    pub(crate) follows_git: bool,
    /// The stages whose configuration is compared. `None`: there is no source, or a revert must not wait for that.
    pub(crate) sides: Option<Arc<Sides>>,
    /// The answer of the last run, from which this one takes what cannot have changed.
    pub(crate) last: Option<Arc<Answer>>,
    /// What the last run has learnt about the pull request, even if that run has failed afterwards.
    pub(crate) last_proposal: Option<Proposal>,
    /// Whether the head is read for the next push. A repeated question only waits for an obstacle to end.
    pub(crate) joins_round: bool,
    /// The files of the earlier stages, whose versions have allowed the pending commit.
    pub(crate) depends_on: Vec<String>,
    /// Which keys of its files a commit may change through YAML aliases.
    pub(crate) own_keys: OwnKeys,
    /// While a release is under way: an Application that reads the stage's files at `HEAD`.
    pub(crate) follower_of_head: Option<String>,
    /// What marks the branches of the Stage's pull requests.
    pub(crate) identity: String,
    /// Zero for a new question. A repetition may use the head that another stage has fetched.
    pub(crate) max_age: Duration,
    /// When it was decided on.
    pub(crate) now: Timestamp,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Answer {
    pub(crate) head: String,
    pub(crate) values: Values,
    /// The values at those of the revisions that could be read.
    pub(crate) earlier: Revisions,
    /// The commits up to the head, if they were asked for. It is empty if they cannot be read.
    pub(crate) history: Option<Vec<LoggedCommit>>,
    /// With those: the applied paths, and the bases and charts to which they refer.
    pub(crate) inputs: BTreeSet<String>,
    /// The exchange's baseline, if the branch is known not to have had the pending values when that was taken (V14).
    pub(crate) baseline: Option<Baseline>,
    pub(crate) proposal: Option<Proposal>,
    /// Why the pending pull request could not be read, opened or closed. The branch has been read all the same (V52).
    pub(crate) host_fault: Option<GitError>,
    /// The reverts and rollbacks that the record with this serial does not have. `None`: that is not known.
    pub(crate) leftovers: Option<(u64, Vec<Leftover>)>,
    /// When the token expires, if the host has told that.
    pub(crate) token_expiry: Option<Timestamp>,
    /// The commit of another writer that has set the values, if that was found.
    pub(crate) origin: Option<Origin>,
    pub(crate) readings: Readings,
    /// Whether the branch has had the pending values, and has lost them again.
    pub(crate) has_passed_through: bool,
    /// Whether the head is the commit that this run has pushed.
    pub(crate) is_pushed: bool,
    /// Whether a comment marks a field for another updater.
    pub(crate) has_updater: bool,
    /// How often the same question has been answered in a row with the same values.
    repetitions: u32,
}

impl Answer {
    /// Returns whether the stage has other versions than its source, or is not known to have the same.
    pub(crate) fn compares_configuration(&self) -> bool {
        self.readings.configuration.as_ref().is_some_and(|reading| reading.comparison.is_some())
    }
}

/// A run that has failed.
#[derive(Clone, Debug)]
pub(crate) struct FailedRun {
    pub(crate) fault: Fault,
    /// What is known about the pull request. Without it, each retry would post the same status again (V129).
    pub(crate) proposal: Option<Box<Proposal>>,
}

impl Interrupted for FailedRun {
    fn interrupted() -> Self {
        Self { fault: Fault::Interrupted, proposal: None }
    }
}

impl Exchange {
    pub(crate) async fn run(
        self,
        git: Arc<dyn Git>,
        turns: Arc<Turns>,
        lists: Arc<leftovers::Lists>,
    ) -> Result<Arc<Answer>, FailedRun> {
        let mut answer = Answer::default();
        match self.act_and_read(&*git, &turns, &lists, &mut answer).await {
            Ok(()) => Ok(Arc::new(answer)),
            Err(fault) => {
                let known = if answer.host_fault.is_none() { self.last_proposal } else { None };
                Err(FailedRun { fault, proposal: answer.proposal.or(known).map(Box::new) })
            }
        }
    }

    /// Acts first and reads afterwards, because a push or a merge may have won against a withdrawal.
    async fn act_and_read(
        &self,
        git: &dyn Git,
        turns: &Turns,
        lists: &leftovers::Lists,
        answer: &mut Answer,
    ) -> Result<(), Fault> {
        self.require_default_branch(git).await?;
        let Question { remote, target, pending, .. } = &self.question;
        let mut pushed = None;
        answer.proposal = self.resting_proposal().cloned();
        let acting = pending.as_ref().filter(|_| answer.proposal.is_none());
        if let Some(pending) = acting {
            match self.act(git, turns, pending).await {
                Ok(acted) => (pushed, answer.proposal) = acted,
                Err(why) if matches!(pending.release.phase, Phase::Pushing | Phase::Fencing) => return Err(why.into()),
                Err(why) => answer.host_fault = Some(why),
            }
        }
        let max_age = match acting.map(|pending| &pending.release.phase) {
            // The push has lost its race, and so has just shown the head.
            Some(Phase::Pushing) => Duration::from_secs(5),
            // Each fetch counts against the host's rate limit, so the pull requests that wait share one (V120).
            Some(Phase::Proposing) if answer.proposal.as_ref().is_none_or(Proposal::is_waiting) => self.max_age,
            Some(_) => Duration::ZERO,
            None => self.max_age,
        };
        answer.is_pushed = pushed.is_some();
        answer.head = match (&pushed, self.question.next_push.as_ref().filter(|_| self.joins_round)) {
            (Some(head), _) => head.clone(),
            (None, Some(next)) => git.head_for_push(remote, max_age, next.goes_back).await?,
            (None, None) => git.head(remote, max_age).await?,
        };
        (answer.values, answer.has_updater) = self.writable_values(git, &answer.head).await?;
        match self.last.as_ref().filter(|last| last.values == answer.values) {
            Some(last) => {
                // It is large, so it is kept only until the record has these values.
                let is_recorded = self.known.as_ref().is_some_and(|(_, values)| *values == answer.values);
                answer.origin = last.origin.as_ref().filter(|_| !is_recorded).cloned();
                answer.repetitions = if self.max_age.is_zero() { 0 } else { last.repetitions.saturating_add(1) };
            }
            None if pushed.is_none() => answer.origin = self.origin(git, answer).await,
            None => {}
        }
        if let Some(pending) = pending {
            let has_arrived = fields::differing(&target.fields, &answer.values, &pending.release.values).is_empty();
            answer.baseline = self.baseline.clone().filter(|_| pushed.is_some() || !has_arrived);
            let may_have_arrived = pending.release.phase != Phase::Proposing && answer.head != pending.parent;
            answer.has_passed_through =
                !has_arrived && may_have_arrived && self.has_passed_through(git, pending, &answer.head).await;
        }
        answer.readings = self.read_histories(git, &answer.head).await;
        self.describe(git, answer).await;
        if let Some(origin) = answer.origin.as_mut().filter(|origin| origin.merged_by.is_none()) {
            origin.merged_by = self.merged_by(git, &answer.readings).await;
        }
        for revision in &self.revisions {
            match self.values(git, revision).await {
                Ok(values) => _ = answer.earlier.insert(revision.clone(), Some(values)),
                Err(Fault::Git(GitError::Refused(_))) => _ = answer.earlier.insert(revision.clone(), None),
                Err(_) => {}
            }
        }
        if let Some(since) = &self.history_since {
            let last = self.last.as_ref().filter(|last| last.head == answer.head && last.history.is_some());
            (answer.history, answer.inputs) = match last {
                Some(last) => (last.history.clone(), last.inputs.clone()),
                None => (
                    Some(git.log(remote, since, &answer.head).await.unwrap_or_default()),
                    inputs::follow(git, remote, &answer.head, &self.applied_paths).await,
                ),
            };
        }
        answer.leftovers = self.sweep(git, lists, answer).await.map(|kept| (self.question.serial, kept));
        answer.token_expiry = git.token_expiry(remote).await;
        Ok(())
    }

    async fn files(&self, git: &dyn Git, commit: &str) -> Result<Files, GitError> {
        git.read(&self.question.remote, commit, &fields::paths(&self.question.target.fields)).await
    }

    async fn values(&self, git: &dyn Git, commit: &str) -> Result<Values, Fault> {
        Ok(fields::read_despite_pins(&self.question.target, &self.files(git, commit).await?)?.0)
    }

    /// Returns the values at a commit that may become the parent of ours, and whether one is marked for another updater.
    async fn writable_values(&self, git: &dyn Git, commit: &str) -> Result<(Values, bool), Fault> {
        let target = &self.question.target;
        let files = self.files(git, commit).await?;
        let read = fields::read_despite_pins(target, &files)?;
        self.check_files(git, commit, &files, &read.0).await?;
        Ok(read)
    }

    /// Returns the commit that it has pushed to the branch, or the pull request.
    async fn act(
        &self,
        git: &dyn Git,
        turns: &Turns,
        pending: &Pending,
    ) -> Result<(Option<String>, Option<Proposal>), GitError> {
        Ok(match pending.release.phase {
            Phase::Pushing => (self.push(git, pending).await?, None),
            Phase::Fencing => match self.push(git, pending).await {
                // A branch that is protected from this commit is protected from the one that it is to prevent as well.
                Err(GitError::Rejected(_)) => (None, None),
                pushed => (pushed?, None),
            },
            Phase::Proposing => (None, Some(self.propose(git, turns, pending).await?)),
            _ => (None, self.withdraw(git, pending).await?),
        })
    }

    async fn push(&self, git: &dyn Git, pending: &Pending) -> Result<Option<String>, GitError> {
        let Question { remote, target, .. } = &self.question;
        let release = &pending.release;
        let mut commit = Commit {
            parent: pending.parent.clone(),
            files: Files::new(),
            author: target.author.as_deref().unwrap_or(AUTHOR).into(),
            message: pending.message.clone(),
            new_branch: (release.phase == Phase::Proposing).then(|| pending.branch.clone()),
            depends_on: self.depends_on.clone(),
            is_urgent: release.goes_back,
        };
        if release.phase != Phase::Fencing {
            let files = self.files(git, &pending.parent).await?;
            commit.files = fields::write(&target.fields, &files, &release.values)
                .map_err(|fault| GitError::Refused(fault.into()))?;
        }
        git.push(remote, &commit).await
    }
}
