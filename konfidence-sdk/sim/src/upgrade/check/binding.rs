//! Checks of the writes of bindings: starts, retries and fences.

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::store::Key;
use konfidence_sdk_core::store::engine::ChangeType;
use konfidence_types::kratix::{HEALTH_CHECKS_SUCCEEDED, MANUAL_RECONCILIATION, ResourceBinding, UPGRADE_SUCCEEDED};
use konfidence_types::upgrade::annotation::{ACTED, FENCED, RETRIED_BY, STARTED_BY};
use konfidence_types::upgrade::{RunState, UpgradeRun};
use kube::core::ResourceExt;

use super::snapshot::{Entry, is_open};
use super::{Checked, Life, UpgradeChecker, current, groups, is_stopped};
use crate::upgrade::PROMISE;
use crate::{Observed, Pass, kratix, violates};

/// Maximum time from a load to the sending of its last start (U99).
const START_WITHIN: SignedDuration = SignedDuration::from_secs(30);
/// Time after which a retry that Kratix has not taken up frees its slot (E8a).
const RETRY_TIMEOUT: SignedDuration = SignedDuration::from_mins(10);

impl UpgradeChecker {
    pub(super) fn binding_changed(
        &mut self,
        write: &Observed<'_>,
        old: &ResourceBinding,
        new: &ResourceBinding,
    ) -> Checked {
        let (key, name) = (Key::of(new), write.event.object.name());
        let (moves, is_patch) = (old.spec.version != new.spec.version, write.event.change == ChangeType::Modified);
        let has_result = if new.applied_version() == new.spec.version {
            health(new) != "WaitingForRecords"
        } else {
            has_failed(new) && !has_failed(old) || new.applied_version() != old.applied_version()
        };
        let acted = first_part(old, ACTED).and_then(|time| time.parse::<Timestamp>().ok());
        let was_given_up = !is_at_work(old) && acted.is_some_and(|at| at + RETRY_TIMEOUT <= write.now + self.skew);
        if moves || has_result || was_given_up || !is_patch {
            self.runs.values_mut().for_each(|life| _ = life.started.remove(&key));
        }
        let Some(pass) = write.pass else { return Ok(()) };
        self.require(
            "I11",
            is_patch && foreign_part(old) == foreign_part(new),
            name,
            "is changed in a field of others",
        )?;

        let retries = is_requested(new) && !is_requested(old);
        let mark = if moves {
            STARTED_BY
        } else if retries {
            RETRIED_BY
        } else {
            FENCED
        };
        let uid = first_part(new, mark).unwrap_or_default();
        let Some(life) = self.runs.get(uid) else { return violates("I5", format!("{name} is patched for no run")) };
        if mark == FENCED {
            let runs = self.states(&Key::of(&*life.run), pass.cached_since);
            return self.require(
                "I5",
                runs.iter().flatten().any(|run| lists(run, new)),
                name,
                "is fenced but not listed",
            );
        }
        // U100: a fence that fails counts as written, so it cannot stop a patch that the server admits afterwards.
        let is_fenceable = old.resource_version().is_none_or(|version| !self.failed.contains(&version));
        if is_fenceable {
            self.require("I3", !life.run.is_terminal(), name, "is started after the end of its run")?;
            self.require("I5", lists(&life.run, new), name, "is started while its run does not list it")?;
        }
        self.require(
            "U70",
            !is_fenceable || !self.has_rival(&life.run),
            name,
            "is started in the turn of another run",
        )?;
        self.check_start(pass, life, old, new)?;
        let is_repeated = self.runs.get_mut(uid).is_some_and(|life| {
            life.started.extend((is_fenceable && life.run.spec.skip.is_empty()).then_some(key));
            retries && !life.retried.insert(write.event.object.uid().to_owned())
        });
        self.require("I9", !is_repeated, name, "is retried twice by one run")
    }

    /// Checks a start against the status write that preceded it (U99), which shows the run as the pass saw it.
    fn check_start(&self, pass: &Pass, life: &Life, old: &ResourceBinding, new: &ResourceBinding) -> Checked {
        let name = &new.name_any();
        let written = life.written.get(&pass.controller).filter(|(it, run)| it.since == pass.since && lists(run, new));
        let Some(((listing, run), snapshot)) = written.zip(self.snapshot(&life.run)) else {
            return self.require("U99", false, name, "is started by a pass that has not listed it");
        };
        let (at, to) = (current(run), &*snapshot.to);
        let Some(entry) = snapshot.entries[at].iter().find(|entry| entry.key() == Key::of(new)) else {
            return violates("I5", format!("{name} is no entry of the current group"));
        };
        self.require("I1", !is_stopped(run), name, "is started for a run that is stopped")?;
        self.require("I11", new.spec.version == to, name, "is set to another version than the target")?;

        let require = |holds, violation| self.require("I8", holds, name, violation);
        require(old.applied_version() != to, "is started although it is at the target")?;
        require(!has_drifted(old, entry, to, run), "is started although another writer has changed it")?;
        require(!run.spec.skip.iter().any(|it| it.name == entry.name), "is started although it is to be skipped")?;
        require(pass.sent_at <= listing.sent_at + START_WITHIN, "is started more than 30 s after the load")?;
        let groups = self.live_groups(pass, run, &snapshot.groups[at]);
        require(groups.iter().any(|group| is_open(group, pass.sent_at)), "is started outside of its window")?;
        let revisions = self.states(&Key::of(&kratix::revision(PROMISE, to)), pass.since);
        require(
            revisions.iter().flatten().any(|it| it.metadata.deletion_timestamp.is_none()),
            "is started without a revision",
        )
    }
}

/// Returns whether `run` is in progress, and its current group lists `binding`.
fn lists(run: &UpgradeRun, binding: &ResourceBinding) -> bool {
    let mut listed = groups(run).get(current(run)).into_iter().flat_map(|group| &group.starting);
    run.state() == Some(RunState::InProgress)
        && listed.any(|it| Key::new(&*it.namespace, &*it.name) == Key::of(binding))
}

/// Returns the binding without what a run may write.
fn foreign_part(binding: &ResourceBinding) -> ResourceBinding {
    let mut binding = binding.clone();
    binding.spec.version.clear();
    binding.labels_mut().remove(MANUAL_RECONCILIATION);
    binding.annotations_mut().retain(|name, _| ![STARTED_BY, RETRIED_BY, ACTED, FENCED].contains(&&**name));
    (binding.metadata.resource_version, binding.metadata.generation) = (None, None);
    binding
}

/// Returns an annotation up to its slash: the uid of a run, or the time of `acted`.
fn first_part<'a>(binding: &'a ResourceBinding, annotation: &str) -> Option<&'a str> {
    binding.annotations().get(annotation)?.split('/').next()
}

/// E2, E6, E9a.
pub(super) fn has_drifted(binding: &ResourceBinding, entry: &Entry, to: &str, run: &UpgradeRun) -> bool {
    let was_started = [STARTED_BY, RETRIED_BY].iter().any(|it| first_part(binding, it) == run.metadata.uid.as_deref());
    !["", &entry.last_applied_version, &entry.spec_version, to].contains(&binding.applied_version())
        || binding.spec.version != to && (was_started || binding.spec.version != entry.spec_version)
}

fn is_requested(binding: &ResourceBinding) -> bool {
    binding.labels().contains_key(MANUAL_RECONCILIATION)
}

pub(super) fn has_failed(binding: &ResourceBinding) -> bool {
    binding.condition(UPGRADE_SUCCEEDED).is_some_and(|it| it.status == "False")
}

pub(super) fn is_at_work(binding: &ResourceBinding) -> bool {
    is_requested(binding) || !has_failed(binding)
}

/// Returns the reason of the health condition.
pub(super) fn health(binding: &ResourceBinding) -> &str {
    binding.condition(HEALTH_CHECKS_SUCCEEDED).map_or("", |it| &it.reason)
}
