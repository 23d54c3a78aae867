//! The versions that git has had for a stage, from the first-parent log of its branch (V45).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use konfidence_sdk_core::marks::version_history::{Departure, VersionHistory};
use konfidence_sdk_core::release::eligibility::{Histories, tags};
use konfidence_sdk_core::release::versions::{Versions, tag};
use konfidence_types::git::GitField;

use super::rereading::{self, Ancestry};
use super::{Exchange, Question};
use crate::record::Pending;
use crate::{FileHistory, Files, Git, GitError, HistoryRequest, HistoryStart, Remote, configuration, fields};

/// The place of one stage in git.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Branch {
    /// Its Landscape.
    pub(crate) stage: String,
    pub(crate) remote: Remote,
    pub(crate) fields: Vec<GitField>,
}

/// The history of one stage up to one commit.
#[derive(Debug, PartialEq)]
pub(crate) struct Reading {
    fields: Vec<GitField>,
    /// The recorded history that it continues.
    recorded: Arc<VersionHistory>,
    head: String,
    pub(crate) history: Arc<VersionHistory>,
}

impl Reading {
    /// Returns whether it has all that `recorded` has. Another process may have recorded more in the meantime.
    pub(crate) fn continues(&self, recorded: &VersionHistory) -> bool {
        *self.recorded == *recorded || *self.history == *recorded
    }
}

/// The histories of a stage and of the stages before it, up to the head of an answer.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Readings {
    pub(crate) own: Option<Arc<Reading>>,
    /// By Landscape.
    earlier: BTreeMap<String, Arc<Reading>>,
    /// Why one is missing.
    fault: Option<String>,
    pub(crate) configuration: Option<configuration::Reading>,
}

impl Readings {
    pub(crate) fn has_fault(&self) -> bool {
        self.fault.is_some()
    }

    /// Returns the `recorded` histories, continued as far as git was read.
    pub(crate) fn over(&self, mut recorded: Histories) -> Histories {
        if let Some(own) = &self.own {
            recorded.own.clone_from(&own.history);
        }
        for (stage, history) in &mut recorded.earlier {
            if let Some(reading) = self.earlier.get(stage) {
                let upstream = std::mem::take(&mut history.upstream);
                *history = VersionHistory { upstream, ..VersionHistory::clone(&reading.history) };
            }
        }
        // Without a comparison the stage lacks nothing, which ends what the recorded one has said about repositories.
        let fresh = self.configuration.as_ref().map(|reading| reading.comparison.clone().unwrap_or_default());
        recorded.configuration.extend(fresh.map(|fresh| fresh.after(recorded.configuration.first())));
        recorded.fault = recorded.fault.or(self.fault.clone());
        recorded
    }
}

fn versions_in(fields: &[GitField], files: &Files) -> Versions {
    Versions::from_iter(fields::versions_in(fields, files))
}

/// The reads for the history of one stage.
struct Reader<'a> {
    git: &'a dyn Git,
    remote: &'a Remote,
    fields: &'a [GitField],
    head: &'a str,
    /// The versions that later stages have. Their candidates need to find those in this history.
    needed: &'a [Versions],
    /// The versions that later stages had at their set-up. To get one of those is to go back.
    older: &'a [Versions],
}

/// A history up to the head.
struct Continued {
    history: VersionHistory,
    /// Whether it continues the known one without a gap, and was not read anew.
    is_seamless: bool,
}

impl Reader<'_> {
    /// Continues `recorded` up to the head. After a `last` reading, only the commits since that one are read.
    async fn read(&self, recorded: &VersionHistory, last: Option<&Arc<Reading>>) -> Result<Arc<Reading>, GitError> {
        let last = last.filter(|last| last.fields == self.fields && last.continues(recorded));
        let (known, since) = last.map_or((recorded, &*recorded.commit), |last| (&*last.history, &*last.head));
        if let Some(last) = last.filter(|last| last.head == self.head && !self.lacks_needed(known)) {
            return Ok(last.clone());
        }
        let present = self.git.read(self.remote, self.head, &fields::files(self.fields)).await?;
        let present = versions_in(self.fields, &present);
        let mut read = self.continued(known, since, false, &present).await?;
        // A force-push that has only changed later commits has removed no version.
        if !read.is_seamless && since != known.commit {
            read = self.continued(known, &known.commit, false, &present).await?;
        }
        if !read.is_seamless && self.needs_more(known, &read.history) {
            read = self.continued(known, &known.commit, true, &present).await?;
        }
        let Continued { mut history, is_seamless } = read;
        let is_deep = is_seamless && self.needs_more(known, &history);
        // Earlier releases have recorded each component alone.
        if is_deep || (is_seamless && known.vectors.is_empty() && !history.vectors.is_empty()) {
            history = self.with_older(history, is_deep, &present).await?;
        }
        let history = Arc::new(history);
        let recorded = if *history == *recorded { history.clone() } else { Arc::new(recorded.clone()) };
        Ok(Arc::new(Reading { fields: self.fields.into(), recorded, head: self.head.into(), history }))
    }

    async fn log(&self, since: &str, is_deep: bool) -> Result<Option<FileHistory>, GitError> {
        let (since, paths) = ((!since.is_empty()).then(|| since.into()), fields::files(self.fields));
        self.git.history(self.remote, &HistoryRequest { head: self.head.into(), since, paths, is_deep }).await
    }

    /// Returns the history that `log` shows by itself.
    fn anew(&self, log: &FileHistory, is_deep: bool, present: &Versions) -> VersionHistory {
        let mut history =
            VersionHistory { is_cut: log.start == HistoryStart::Cut, is_deep, ..VersionHistory::default() };
        for (commit, files) in &log.revisions {
            history.record(commit, &versions_in(self.fields, files));
        }
        history.record(self.head, present);
        history
    }

    async fn continued(
        &self,
        known: &VersionHistory,
        since: &str,
        is_deep: bool,
        present: &Versions,
    ) -> Result<Continued, GitError> {
        let mut history = known.clone();
        let Some(log) = self.log(since, is_deep).await? else {
            (history.is_cut, history.is_deep) = (true, true);
            history.record(self.head, present);
            rereading::trim(&mut history, present);
            return Ok(Continued { history, is_seamless: true });
        };
        // In a busy repository, the last change of a quiet app may be older than all that is read.
        let joins = log.start == HistoryStart::Cut
            && !since.is_empty()
            && log.revisions.first().is_some_and(|(_, oldest)| known.is_at(&versions_in(self.fields, oldest)));
        let is_seamless = log.start.is_after_since() || joins;
        ablate!(MergeIsForcePush => if let (HistoryStart::BehindMerge, Some(log)) = (log.start, self.log("", is_deep).await?) {
            let mut history = self.anew(&log, is_deep, present);
            rereading::keep(&mut history, known, Ancestry::Rewritten);
            return Ok(Continued { history, is_seamless: false });
        });
        if is_seamless {
            history.has_merge |= log.start == HistoryStart::BehindMerge;
            for (commit, files) in &log.revisions {
                let versions = versions_in(self.fields, files);
                rereading::expect_return(&mut history, &versions, self.older);
                history.record(commit, &versions);
            }
            history.record(self.head, present);
        } else {
            history = self.anew(&log, is_deep, present);
            rereading::keep(
                &mut history,
                known,
                if log.is_rewritten { Ancestry::Rewritten } else { Ancestry::Unknown },
            );
        }
        rereading::trim(&mut history, present);
        Ok(Continued { history, is_seamless })
    }

    /// Adds what the whole log shows to a history that is complete up to the head.
    async fn with_older(
        &self,
        recent: VersionHistory,
        is_deep: bool,
        present: &Versions,
    ) -> Result<VersionHistory, GitError> {
        let Some(log) = self.log("", is_deep).await? else { return Ok(recent) };
        let mut history = self.anew(&log, is_deep || recent.is_deep, present);
        history.is_cut &= recent.is_cut;
        rereading::keep(&mut history, &recent, Ancestry::Kept);
        rereading::trim(&mut history, present);
        Ok(history)
    }

    fn lacks_needed(&self, history: &VersionHistory) -> bool {
        let mut needed = self.needed.iter().flat_map(Versions::iter);
        history.is_cut
            && !history.is_deep
            && needed.any(|(component, version)| history.entry(component, version).is_none())
    }

    /// Returns whether older commits have to be read, now that `known` has become `history`.
    fn needs_more(&self, known: &VersionHistory, history: &VersionHistory) -> bool {
        let entries = || history.components.iter().flat_map(|(name, all)| all.iter().map(move |entry| (name, entry)));
        let has_gap = entries().any(|(component, entry)| {
            entry.departure == Some(Departure::Unknown) && known.entry(component, &entry.version) != Some(entry)
        });
        // A version that is not clearly higher may be one that the stage has had long ago.
        let may_be_return = entries().any(|(component, entry)| {
            let is_new = !known.commit.is_empty() && known.entry(component, &entry.version).is_none();
            is_new && known.present(component).is_some_and(|before| !tags::is_higher(tag(before), tag(&entry.version)))
        });
        has_gap || self.lacks_needed(history) || (history.is_cut && !history.is_deep && may_be_return)
    }
}

impl Exchange {
    /// Reads the histories up to `head`. A failure holds a candidate, and must not keep a revert from its commit.
    pub(super) async fn read_histories(&self, git: &dyn Git, head: &str) -> Readings {
        let Question { remote, target, earlier, .. } = &self.question;
        let last = self.last.as_ref().map(|last| &last.readings);
        let mut readings = Readings::default();
        let own = Reader { git, remote, fields: &target.fields, head, needed: &self.needed, older: &self.older };
        match own.read(&self.recorded.own, last.and_then(|last| last.own.as_ref())).await {
            Ok(reading) => readings.own = Some(reading),
            Err(why) => readings.fault = Some(why.to_string()),
        }
        for branch in earlier {
            match self.read_earlier(git, branch, head, last.and_then(|last| last.earlier.get(&branch.stage))).await {
                Ok(reading) => _ = readings.earlier.insert(branch.stage.clone(), reading),
                Err(why) => readings.fault = Some(why.to_string()),
            }
        }
        if let Some(sides) = &self.sides {
            let heads = self.head_of(git, &sides.source.remote, head).await.map(|source| [source, head.into()]);
            let last = last.and_then(|last| last.configuration.as_ref());
            let reading = readings.configuration.insert(Box::pin(sides.read(git, heads, last)).await);
            if reading.is_interrupted() {
                readings.fault.get_or_insert(format!("the files of {} could not be compared", sides.source.stage));
            }
        }
        readings
    }

    /// Returns the head of an earlier stage's branch, which may be our own.
    async fn head_of(&self, git: &dyn Git, remote: &Remote, own_head: &str) -> Result<String, GitError> {
        if *remote == self.question.remote { Ok(own_head.into()) } else { git.head(remote, self.max_age).await }
    }

    async fn read_earlier(
        &self,
        git: &dyn Git,
        branch: &Branch,
        own_head: &str,
        last: Option<&Arc<Reading>>,
    ) -> Result<Arc<Reading>, GitError> {
        let Branch { stage, remote, fields } = branch;
        let head = self.head_of(git, remote, own_head).await?;
        let recorded = self.recorded.earlier.iter().find(|(name, _)| name == stage).map(|(_, history)| history.clone());
        let recorded = VersionHistory { upstream: Vec::new(), ..recorded.unwrap_or_default() };
        Reader { git, remote, fields, head: &head, needed: &[], older: self.at_set_up.as_slice() }
            .read(&recorded, last)
            .await
    }

    /// Returns the histories as they are at this moment, before a status turns green or a pull request is merged.
    pub(super) async fn newest_histories(&self, git: &dyn Git, head: &str) -> Histories {
        let fresh = Self { max_age: Duration::ZERO, ..self.clone() };
        fresh.read_histories(git, head).await.over(self.recorded.clone())
    }

    /// Returns whether the branch has had the values of `pending`, although another writer has changed them since (V7).
    pub(super) async fn has_passed_through(&self, git: &dyn Git, pending: &Pending, head: &str) -> bool {
        let Question { remote, target, .. } = &self.question;
        let (since, paths) = (Some(pending.parent.clone()), fields::files(&target.fields));
        let request = HistoryRequest { head: head.into(), since, paths, is_deep: false };
        let Ok(Some(log)) = git.history(remote, &request).await else { return false };
        let released = fields::versions(&target.fields, &pending.release.values).unwrap_or_default();
        log.start.is_after_since()
            && log.revisions.iter().any(|(_, files)| fields::versions_in(&target.fields, files) == released)
    }
}
