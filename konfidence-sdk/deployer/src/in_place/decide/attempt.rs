//! The next record: an attempt goes through its phases, or is given up, and the application returns (D23 to D35).

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::event::Severity;
use konfidence_sdk_core::internal::list;
use konfidence_sdk_core::internal::marks::{ALLOWANCE, MARK, Marked};
use konfidence_sdk_core::internal::retried;
use konfidence_types::deployer::APPLICATION_OBJECT;
use konfidence_types::deployer::DeployerEvent::{MigrationSucceeded, ObjectsKept};
use konfidence_types::deployer::DeployerReason::{Deploying, InvalidVector, VectorUnreadable, WaitingForPolicy};
use konfidence_types::extension::ADOPTED;

use super::Rules;
use crate::components::RETRIES;
use crate::in_place::flux::{Role, suffix};
use crate::in_place::progress::{Progress, Slot};
use crate::in_place::read::ReadApplication;
use crate::in_place::record::{Attempt, Installed, Phase, Release, Way};
use crate::in_place::steps::{Action, Step};

/// How much longer than Flux a phase waits, so that Flux's own message with the cause usually arrives first.
const GRACE: SignedDuration = SignedDuration::from_secs(30);
/// How long Flux may fail to apply the objects. A webhook may be down, but a missing right stays missing.
const PATIENCE: SignedDuration = SignedDuration::from_secs(30);
/// Maximum number of objects that are remembered as left behind.
const MAX_LEFT_BEHIND: usize = 100;

impl Rules<'_> {
    pub(super) fn advance(&mut self) {
        let (view, stored) = (self.view, &self.view.stored.record);
        if view.stored.map.is_some() {
            (self.next.stage, self.next.is_left) = (self.draft.facts.key.name().into(), false);
        }
        self.follow_stage();
        let wanted = view.current().filter(|id| view.abort().is_none() && self.next.active.as_ref() != Some(id));
        let is_imminent = match (self.next.attempt.clone(), wanted) {
            (Some(attempt), wanted) => self.follow(&attempt, wanted.as_ref() == Some(&attempt.id)),
            (None, Some(id)) => self.begin(id),
            (None, None) => false,
        };
        if !is_imminent {
            self.return_to_active();
        }
        if let (Some(installed), Some(slot)) = (&mut self.next.installed, view.slot(Role::Application))
            && stored.installed.as_ref() == Some(installed)
            && slot.progress() == Progress::Ready
        {
            installed.ready_at = slot.stamp();
        }
        self.next.tidy();
    }

    /// Takes over which vector delivery has made active. A Stage without one, as after a restore, keeps the recorded one.
    fn follow_stage(&mut self) {
        let Some(active) = self.view.active().filter(|id| self.next.active.as_deref() != Some(id)) else { return };
        let has_run = self.next.attempt.take_if(|it| it.id == active && it.phase == Phase::Done).is_some();
        self.next.active = has_run.then(|| active.to_owned());
    }

    /// Reads the vector, and begins its attempt. Returns whether its update may follow at once.
    fn begin(&mut self, id: String) -> bool {
        let (view, now) = (self.view, self.draft.facts.now);
        let reading = view.reading.as_ref();
        let due = reading.map_or(Some(now), |it| it.retry_at(RETRIES, now));
        match due {
            Some(due) if now < due => self.draft.plan.wake_at(due),
            Some(_) => {
                let (vector, stage) = (view.stage.spec.vector.clone(), self.draft.facts.key.clone());
                let read = ReadApplication { vector, stage, project: view.project.clone() };
                self.draft.plan.push(Step::effect(Action::ReadVector, read));
            }
            None => {}
        }
        let found = match reading.and_then(retried::Attempt::latest) {
            None => Err((Deploying, "the vector is being read".into())),
            Some(Err(why)) => Err((VectorUnreadable, why.clone())),
            Some(Ok(found)) => (**found).clone().and_then(|it| self.fitting(it)).map_err(|why| (InvalidVector, why)),
        };
        match found {
            Ok(release) => {
                (self.next.stage, self.next.attempts) = (self.draft.facts.key.name().into(), self.next.attempts + 1);
                self.enter(&id, Phase::Fetch, &release);
                self.next.releases.insert(id, release);
                true
            }
            Err(holdup) => self.holdup.insert(holdup).0 == Deploying,
        }
    }

    /// D25: Flux would uninstall the release of the old name, and neither tool takes over the other's inventory.
    fn fitting(&self, release: Release) -> Result<Release, String> {
        let name_of = |release: &Release| release.plan.chart.as_ref().map(|chart| chart.release.clone());
        let objects = self.view.stored.objects.iter();
        let running = objects.filter(|(_, it)| it.metadata.name.as_deref() == Some(APPLICATION_OBJECT));
        let running = running.map(|(_, it)| it.spec["releaseName"].as_str().map(str::to_owned));
        let describe =
            |name: Option<String>| name.map_or("manifests".into(), |name| format!("the Helm release {name}"));
        match running.chain(self.next.installed_release().map(name_of)).find(|name| *name != name_of(&release)) {
            Some(other) => Err(format!(
                "the application runs as {}, and the vector has {}, which would replace its objects; restore that in \
                 konfidence.yaml, or use another namespace",
                describe(other),
                describe(name_of(&release))
            )),
            None => Ok(release),
        }
    }

    /// Moves an attempt on, or ends it. Returns whether its vector is installed, or is about to be.
    fn follow(&mut self, attempt: &Attempt, is_wanted: bool) -> bool {
        let Some(release) = self.next.releases.get(&attempt.id).cloned() else { return false };
        let progress = self.progress_of(attempt, &release);
        if let (Phase::Migration(index), Progress::Ready) = (attempt.phase, &progress) {
            self.next.remember(&release.vector, |done| done.migrations = index + 1);
            let note = format!("the migration {} of {} has succeeded", migration(&release, index), release.vector);
            self.events.push(self.event(Severity::Normal, MigrationSucceeded, note));
        }
        if !is_wanted {
            // A migration that runs is neither cut off nor joined by another one, and its success is recorded.
            let is_running = matches!(progress, Progress::Working(_) | Progress::Retrying(_));
            if matches!(attempt.phase, Phase::Migration(_)) && is_running {
                return false;
            }
            self.next.attempt = None;
            return self.view.abort().is_none() && self.view.current().is_some_and(|id| self.next.active != Some(id));
        }
        match progress {
            Progress::Ready => self.leave(attempt, &release),
            // An active vector cannot be aborted. Its attempt only rebuilds a record that was lost.
            Progress::Failed(why) if self.view.active() != Some(&attempt.id) => {
                self.failure = Some(self.describe_failure(attempt, &release, &why));
            }
            Progress::Retrying(_) if attempt.phase == Phase::Fetch => return false,
            _ => {}
        }
        self.holdup.is_none()
            && self
                .next
                .attempt
                .as_ref()
                .is_some_and(|it| matches!(it.phase, Phase::Fetch | Phase::Update | Phase::Done))
    }

    /// Returns how far the present phase is. One that has reached its deadline has failed.
    pub(super) fn progress_of(&mut self, attempt: &Attempt, release: &Release) -> Progress {
        let (view, now) = (self.view, self.draft.facts.now);
        let is_awaited = |slot: &&Slot| match (attempt.phase, slot.wanted.role) {
            (Phase::Fetch, Role::Source) => release.artifacts().contains(&slot.wanted.digest),
            (Phase::Stores | Phase::Migration(_), Role::Preparation) | (Phase::Update, Role::Application) => true,
            _ => false,
        };
        let mut awaited = view.slots.iter().filter(is_awaited).map(|slot| (slot, slot.progress()));
        let Some((slot, progress)) = awaited.find(|(_, progress)| *progress != Progress::Ready) else {
            return Progress::Ready;
        };
        let mut has_come = |time: Timestamp| {
            if now < time {
                self.draft.plan.wake_at(time);
            }
            time <= now
        };
        match progress {
            Progress::Retrying(why) if slot.has_tried() && has_come(after(attempt.since, PATIENCE)) => {
                Progress::Failed(why)
            }
            Progress::Working(why) | Progress::Retrying(why) if attempt.deadline.is_some_and(&mut has_come) => {
                Progress::Failed(format!("it has reached its timeout of {}: {why}", release.plan.timeout))
            }
            progress => progress,
        }
    }

    /// Goes on from a phase that has succeeded.
    fn leave(&mut self, attempt: &Attempt, release: &Release) {
        let done = self.next.done(&release.vector).cloned().unwrap_or_default();
        let history = self.view.stage.status.iter().flat_map(|status| &status.vector_history);
        let has_run = done.has_run || history.into_iter().any(|vector| *vector == release.vector);
        let way = match (has_run, &self.next.active) {
            (true, _) => Way::Again,
            (false, Some(_)) => Way::Forward,
            (false, None) => Way::First,
        };
        let is_migrating = done.migrations < release.plan.migrations.len()
            && (way == Way::Forward || (way == Way::First && release.plan.chart.is_none()));
        let phase = match attempt.phase {
            Phase::Fetch if !self.may_begin(&attempt.id) => {
                let message = "the vector is fetched, and waits for the policies of the Stage; `konfidence status` shows their gates";
                self.holdup = Some((WaitingForPolicy, message.into()));
                self.next.attempt = Some(Attempt { deadline: None, ..attempt.clone() });
                return;
            }
            Phase::Fetch if is_migrating => Phase::Stores,
            Phase::Stores | Phase::Migration(_) if is_migrating => Phase::Migration(done.migrations),
            Phase::Fetch | Phase::Stores | Phase::Migration(_) => Phase::Update,
            Phase::Update => Phase::Done,
            Phase::Done => return,
        };
        if attempt.phase == Phase::Fetch
            && self.next.installed.is_none()
            && self.view.stage.value(&ADOPTED) == Some(true)
        {
            self.next.adopted = release.plan.images.iter().filter(|pin| pin.only_pins_store).cloned().collect();
        }
        self.enter(&attempt.id, phase, release);
        match phase {
            Phase::Update => self.install(&attempt.id, release, way),
            Phase::Done => self.next.remember(&release.vector, |done| done.has_run = true),
            _ => {}
        }
    }

    /// D41
    fn may_begin(&self, id: &str) -> bool {
        let stage = &*self.view.stage;
        let is_allowed = stage.value(&MARK).zip(stage.value(&ALLOWANCE)).is_some_and(|(mark, allowance)| {
            allowance.activation == id
                && allowance.digest == mark.digest
                && allowance.until.is_none_or(|until| self.draft.facts.now < until)
        });
        !stage.has(&MARK) || is_allowed || self.view.active() == Some(id)
    }

    fn enter(&mut self, id: &str, phase: Phase, release: &Release) {
        let since = self.draft.facts.now;
        // Flux may first finish its wait for the vector that it is still working on.
        let is_busy = phase == Phase::Update && self.next.installed.as_ref().is_some_and(|it| it.ready_at.is_none());
        let before = self.next.installed_release().filter(|_| is_busy).map(|it| it.plan.timeout.as_signed_duration());
        let time = release.plan.timeout.as_signed_duration().saturating_add(before.unwrap_or_default());
        let deadline = (phase != Phase::Done).then(|| after(after(since, time), GRACE));
        self.next.attempt = Some(Attempt { id: id.into(), phase, since, deadline });
    }

    /// Installs the active vector again, unless it is installed. Without one, what is installed stays.
    fn return_to_active(&mut self) {
        let installed = self.next.installed.as_ref().map(|installed| &installed.id);
        let Some(id) = self.next.active.clone().filter(|active| installed != Some(active)) else { return };
        if let Some(release) = self.next.releases.get(&id).cloned() {
            self.install(&id, &release, Way::Return);
        }
    }

    fn install(&mut self, id: &str, release: &Release, way: Way) {
        let had = self.next.installed_release().into_iter().flat_map(|installed| &installed.plan.kept);
        let dropped: Vec<_> = had.filter(|object| !release.plan.kept.contains(object)).cloned().collect();
        if !dropped.is_empty() {
            let note = format!("the application no longer has {}; delete what you do not need", list(&dropped, ", "));
            self.events.push(self.event(Severity::Warning, ObjectsKept, note));
        }
        self.next.left_behind.extend(dropped);
        self.next.left_behind.retain(|object| !release.plan.kept.contains(object));
        // Generated names would let the list grow with every release.
        while self.next.left_behind.len() > MAX_LEFT_BEHIND {
            self.next.left_behind.pop_last();
        }
        self.next.installed = Some(Installed { id: id.into(), attempt: self.next.attempts, way, ready_at: None });
    }

    fn describe_failure(&self, attempt: &Attempt, release: &Release, why: &str) -> String {
        let kubectl = format!("kubectl -n {}", self.draft.facts.key.namespace());
        match attempt.phase {
            Phase::Fetch => format!(
                "Flux cannot fetch the vector, and nothing has changed: {why}; `konfidence doctor` checks its login"
            ),
            Phase::Stores => format!("the stores for the migrations are not ready: {why}; see `{kubectl} get pods`"),
            Phase::Migration(index) => {
                let job = migration(release, index);
                let suffix = suffix(&attempt.id, self.next.attempts);
                format!(
                    "the migration {job} has failed, and no workload has changed: {why}; see `{kubectl} logs job/{job}{suffix}`"
                )
            }
            Phase::Update | Phase::Done if release.plan.chart.is_some() => {
                format!(
                    "the update has failed: {why}; see `{kubectl} get events`, and for a hook `{kubectl} logs job/NAME`"
                )
            }
            Phase::Update | Phase::Done => format!("the update has failed: {why}; see `{kubectl} get events`"),
        }
    }
}

pub(super) fn migration(release: &Release, index: usize) -> &str {
    release.plan.migrations.get(index).map_or("", String::as_str)
}
