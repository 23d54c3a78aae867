//! The next record: an attempt goes through its phases, or is given up, and the application returns (D23 to D35).

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::event::Severity;
use konfidence_sdk_core::internal::marks::{ALLOWANCE, MARK, Marked};
use konfidence_sdk_core::internal::retried;
use konfidence_types::deployer::APPLICATION_OBJECT;
use konfidence_types::deployer::DeployerEvent::MigrationSucceeded;
use konfidence_types::deployer::DeployerReason::{Deploying, InvalidVector, VectorUnreadable, WaitingForPolicy};
use konfidence_types::extension::ADOPTED;

use super::Rules;
use super::phases::{FETCHING, migration};
use crate::components::RETRIES;
use crate::in_place::progress::Progress;
use crate::in_place::read::ReadApplication;
use crate::in_place::record::{Attempt, Phase, Release, Way};
use crate::in_place::steps::{Action, Step};

/// How much longer than Flux a phase waits, so that Flux's own message with the cause usually arrives first.
const GRACE: SignedDuration = SignedDuration::from_secs(30);

impl Rules<'_> {
    pub(super) fn advance(&mut self) {
        let view = self.view;
        if view.stored.map.is_some() {
            (self.next.stage, self.next.is_left) = (self.draft.facts.key.name().into(), false);
        }
        self.follow_stage();
        self.note_readiness();
        let wanted = view.current().filter(|id| view.abort().is_none() && self.next.active.as_ref() != Some(id));
        let is_imminent = match (self.next.attempt.clone(), wanted) {
            (Some(attempt), wanted) => self.follow(&attempt, wanted.as_ref() == Some(&attempt.id)),
            (None, Some(id)) => self.begin(id),
            (None, None) => false,
        };
        if !is_imminent {
            self.return_to_active();
        }
        self.tend_copies();
        self.adjust();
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
        let found = match reading.and_then(retried::JobAttempt::latest) {
            None => Err((Deploying, FETCHING.into())),
            Some(Err(why)) => Err((VectorUnreadable, why.clone())),
            Some(Ok(found)) => (**found).clone().and_then(|it| self.fitting(it)).map_err(|why| (InvalidVector, why)),
        };
        match found {
            Ok(release) => {
                (self.next.stage, self.next.attempts) = (self.draft.facts.key.name().into(), self.next.attempts + 1);
                self.enter(&id, Phase::Fetch, &release, false);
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
        let attempt = &self.with_limit_on_shortage(attempt, &release);
        self.next.attempt = Some(attempt.clone());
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
        let is_installed = |it: &Attempt| it.phase >= if it.is_in_place { Phase::Update } else { Phase::Settle };
        self.holdup.is_none()
            && self.next.attempt.as_ref().is_some_and(|it| it.phase == Phase::Fetch || is_installed(it))
    }

    /// Goes on from a phase that has succeeded.
    fn leave(&mut self, attempt: &Attempt, release: &Release) {
        let (id, has_copy) = (&attempt.id, release.plan.layout.copy.is_some());
        let is_in_place =
            if attempt.phase == Phase::Fetch { self.goes_in_place(id, release) } else { attempt.is_in_place };
        if attempt.phase == Phase::Fetch && !self.pass_gates(attempt, release, is_in_place) {
            return;
        }
        let done = self.next.done(&release.vector).cloned().unwrap_or_default();
        let history = self.view.stage.status.iter().flat_map(|status| &status.vector_history);
        let has_run = done.has_run || history.into_iter().any(|vector| *vector == release.vector);
        let way = match (has_run, &self.next.active) {
            (true, _) => Way::Again,
            (false, Some(_)) => Way::Forward,
            (false, None) => Way::First,
        };
        // In place, Helm runs its hooks itself.
        let jobs = if is_in_place { release.plan.migrations.len() } else { release.plan.jobs().count() };
        let is_migrating =
            done.migrations < jobs && (way == Way::Forward || (way == Way::First && release.plan.chart.is_none()));
        let phase = match attempt.phase {
            Phase::Fetch if is_migrating || (!is_in_place && self.view.active() != Some(id)) => Phase::Stores,
            Phase::Stores | Phase::Migration(_) if is_migrating => Phase::Migration(done.migrations),
            Phase::Fetch | Phase::Stores | Phase::Migration(_) if is_in_place => Phase::Update,
            Phase::Update if !has_copy => Phase::Done,
            Phase::Fetch | Phase::Stores | Phase::Migration(_) | Phase::Update => Phase::Prepare,
            Phase::Prepare => Phase::Start,
            Phase::Start => Phase::Verify,
            Phase::Verify if self.has_pods_in_place_of(release) => Phase::Switch,
            Phase::Switch => Phase::Drain,
            Phase::Verify | Phase::Drain => Phase::Settle,
            Phase::Settle => Phase::Done,
            Phase::Done => return,
        };
        if attempt.phase == Phase::Fetch {
            if self.next.installed.is_none() && self.view.stage.value(&ADOPTED) == Some(true) {
                self.next.adopted = release.plan.images.iter().filter(|pin| pin.only_pins_store).cloned().collect();
            }
            self.ask_for_copy(id, release);
        }
        self.enter(id, phase, release, is_in_place);
        match phase {
            Phase::Update => self.install(id, release, way, false),
            Phase::Settle => self.install(id, release, if is_in_place { Way::Adjust } else { way }, true),
            Phase::Done => self.next.remember(&release.vector, |done| done.has_run = true),
            _ => {}
        }
    }

    /// D59. The active vector of a record that was lost runs side by side already.
    fn goes_in_place(&self, id: &str, release: &Release) -> bool {
        let active = self.next.active.as_ref().and_then(|active| self.next.releases.get(active));
        release.plan.layout.copy.is_none()
            || self.view.active() != Some(id) && active.is_none_or(|it| release.plan.needs_helm_for(&it.plan).is_some())
    }

    /// Returns whether an attempt may make its first change, and otherwise holds it or has it aborted (D41, D42).
    fn pass_gates(&mut self, attempt: &Attempt, release: &Release, is_in_place: bool) -> bool {
        if !self.may_begin(&attempt.id) {
            let message =
                "the vector is fetched, and waits for the policies of the Stage; `konfidence status` shows their gates";
            self.holdup = Some((WaitingForPolicy, message.into()));
            self.next.attempt = Some(Attempt { deadline: None, ..attempt.clone() });
            return false;
        }
        let stage = &*self.view.stage;
        let withholds =
            stage.has(&MARK) && stage.value(&ALLOWANCE).is_some_and(|it| it.withholds && it.activation == attempt.id);
        if !is_in_place || !withholds {
            return true;
        }
        let active = self.next.active.as_ref().and_then(|active| self.next.releases.get(active));
        let (why, remedy) = match active.and_then(|active| release.plan.needs_helm_for(&active.plan)) {
            Some(object) => (format!("only Helm can create the new {object}"), ""),
            None if release.plan.layout.copy.is_none() => {
                ("it has no `sideBySide`".into(), "add that to konfidence.yaml, or ")
            }
            // A first release has no other vector to keep the users on.
            None => return true,
        };
        self.failure = Some(format!(
            "the vector would be updated in place, because {why}, and a step of the policy has less than all traffic; \
             nothing has changed, so {remedy}have a gatekeeper override `steps`"
        ));
        false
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

    fn enter(&mut self, id: &str, phase: Phase, release: &Release, is_in_place: bool) {
        let since = self.draft.facts.now;
        // Flux may first finish its wait for the vector that it is still working on.
        let is_busy = matches!(phase, Phase::Update | Phase::Prepare | Phase::Settle)
            && self.next.installed.as_ref().is_some_and(|it| it.ready_at.is_none());
        let before = self.next.installed_release().filter(|_| is_busy).map(|it| it.plan.timeout.as_signed_duration());
        let time = release.plan.timeout.as_signed_duration().saturating_add(before.unwrap_or_default());
        let deadline =
            (!matches!(phase, Phase::Verify | Phase::Drain | Phase::Done)).then(|| after(after(since, time), GRACE));
        self.next.attempt = Some(Attempt { id: id.into(), phase, since, deadline, is_in_place });
    }
}
