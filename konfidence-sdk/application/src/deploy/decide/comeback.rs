//! The return to the active vector, and whether that has succeeded (D35, D94).

use konfidence_sdk_core::clock::after;

use super::Rules;
use super::attempt::GRACE;
use super::phases::PATIENCE;
use crate::deploy::flux::Role;
use crate::deploy::precautions::StuckPods;
use crate::deploy::progress::{Progress, Slot};
use crate::deploy::record::{Comeback, Phase, Release, Way};

impl Rules<'_> {
    /// Installs the active vector again, unless it is installed. Without one, what is installed stays.
    pub(super) fn return_to_active(&mut self) {
        let Some((id, release)) = self.next.active.clone().zip(self.next.active_release().cloned()) else { return };
        if self.next.installed.as_ref().is_some_and(|installed| installed.id == id) {
            return self.hold_what_has_started(&release);
        }
        self.next.comeback.get_or_insert(Comeback::since(self.draft.facts.now));
        match self.clear_way(&release, Way::Return) {
            Ok(precautions) => self.install(&id, &release, Way::Return, precautions),
            Err(awaited) => self.awaited_by_return = Some(awaited),
        }
    }

    /// Flux may go on with the failed vector for minutes, in which a database can start with its new image.
    fn hold_what_has_started(&mut self, release: &Release) {
        let Some(installed) = self.next.installed.as_ref().filter(|it| it.way == Way::Return && !it.is_ready()) else {
            return;
        };
        if !self.next.is_tending {
            return;
        }
        let before = installed.precautions.clone();
        let mut precautions = self.precautions(release, Way::Return);
        if precautions.left_out.is_subset(&before.left_out) || self.spare(release, &precautions).is_err() {
            return;
        }
        precautions.left_out.extend(before.left_out);
        precautions.held.extend(before.held);
        precautions.operated = before.operated;
        precautions.stuck_pods = before.stuck_pods;
        if let Some(installed) = &mut self.next.installed {
            installed.precautions = precautions;
        }
    }

    /// Ends a return that has succeeded or was overtaken, and notes the failure of another.
    pub(super) fn judge_return(&mut self) {
        let now = self.draft.facts.now;
        let Some((installed, release)) = self.next.installation() else { return };
        let has_active = Some(&installed.id) == self.next.active.as_ref();
        let is_overtaken =
            self.next.attempt.as_ref().is_some_and(|attempt| attempt.is_clearing || attempt.has_installed());
        if is_overtaken
            || self.next.active.is_none()
            || (has_active && installed.is_ready() && self.leftover().is_none())
        {
            self.next.comeback = None;
            return;
        }
        let is_under_way = has_active && installed.way == Way::Return && !installed.is_ready();
        let Some(mut comeback) = self.next.comeback.clone().or(is_under_way.then(|| Comeback::since(now))) else {
            return;
        };

        // Flux may first finish its wait for the vector that has failed.
        let time = release.plan.timeout.as_signed_duration();
        let deadline = after(after(after(comeback.since, time), time), GRACE);
        let gets_retry = installed.precautions.stuck_pods == StuckPods::Found;
        let is_stored = self.view.stored.record.installed.as_ref() == Some(installed);
        let slot = self.view.slot(Role::Application);
        let failure = slot.filter(|_| has_active && is_stored && !gets_retry).and_then(Slot::failure);
        if let Some(suspension) = self.suspension() {
            comeback.failure = Some(suspension);
        } else if let Some(why) = failure {
            let failing_since = *comeback.failing_since.get_or_insert(now);
            if self.has_come(after(failing_since, PATIENCE)) {
                comeback.failure = Some(self.with_remedy(&why));
            }
        } else if comeback.failure.is_none() && self.has_come(deadline) {
            let of_flux =
                slot.map(Slot::progress).and_then(|it| if let Progress::Working(why) = it { Some(why) } else { None });
            let why = self.awaited_by_return.clone().or(of_flux).or(self.leftover()).unwrap_or_default();
            comeback.failure = Some(self.with_remedy(&format!("it has not ended in time: {why}")));
        }
        self.next.comeback = Some(comeback);
    }

    /// Returns a sentence with its remedy if a user has suspended the application's object of Flux.
    pub(super) fn suspension(&self) -> Option<String> {
        let suspended = self.view.slot(Role::Application).filter(|slot| slot.is_suspended())?;
        let kind = suspended.wanted.kind.to_string().to_lowercase();
        let command = format!("flux -n {} resume {kind} {}", self.draft.facts.key.namespace(), suspended.name());
        Some(format!("{} is suspended; run `{command}`", suspended.title()))
    }

    fn with_remedy(&self, why: &str) -> String {
        let kubectl = format!("kubectl -n {}", self.draft.facts.key.namespace());
        format!(
            "{why}; `{kubectl} get pods,events` shows more; remove the cause, and Flux tries again, or push a vector that works"
        )
    }

    /// Notes the vector that may answer in place of the active one, from before it is installed until the return has ended.
    pub(super) fn note_displacement(&mut self) {
        let record = &self.next;
        let attempt = record.attempt.as_ref().filter(|it| it.has_installed() || it.phase >= Phase::Switch);
        let attempted = attempt.and_then(|attempt| record.releases.get(&attempt.id));
        let active = record.active_release().map(|active| &active.vector);
        let other = attempted.into_iter().chain(record.installed_release()).find(|other| Some(&other.vector) != active);
        if let Some(other) = other.filter(|_| active.is_some()) {
            self.next.displaced_by = Some(other.vector.clone());
        } else if active.is_none() || (record.is_installation_ready() && record.comeback.is_none()) {
            self.next.displaced_by = None;
        }
    }
}
