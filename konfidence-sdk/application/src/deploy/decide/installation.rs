//! Which vector the part that exists once has, and with which adjustments (D30, D35, D58).

use konfidence_sdk_core::event::Severity;
use konfidence_sdk_core::internal::list;
use konfidence_types::deployer::DeployerEvent::ObjectsKept;

use super::Rules;
use crate::deploy::adjustments::{Change, services};
use crate::deploy::flux::Role;
use crate::deploy::progress::Progress;
use crate::deploy::record::{Installed, Release, Way};

/// Maximum number of objects that are remembered as left behind.
const MAX_LEFT_BEHIND: usize = 100;

impl Rules<'_> {
    pub(super) fn note_readiness(&mut self) {
        if let (Some(installed), Some(slot)) = (&mut self.next.installed, self.view.slot(Role::Application))
            && slot.progress() == Progress::Ready
        {
            installed.ready_at = slot.stamp();
        }
    }

    /// Installs the active vector again, unless it is installed. Without one, what is installed stays.
    pub(super) fn return_to_active(&mut self) {
        let installed = self.next.installed.as_ref().map(|installed| &installed.id);
        let Some(id) = self.next.active.clone().filter(|active| installed != Some(active)) else { return };
        if let Some(release) = self.next.releases.get(&id).cloned() {
            self.install(&id, &release, Way::Return, release.copy().is_some());
        }
    }

    /// Has Flux give the part that exists once this vector. With `is_split`, the objects of its copy are left out there.
    pub(super) fn install(&mut self, id: &str, release: &Release, way: Way, is_split: bool) {
        self.note_left_behind(release);
        let adjustments = Change { view: self.view, record: &self.next, release, is_split, is_same: false }.next();
        self.next.installed =
            Some(Installed { id: id.into(), attempt: self.next.attempts, way, ready_at: None, adjustments });
    }

    /// Reports the objects that may hold data, and that `release` no longer has.
    fn note_left_behind(&mut self, release: &Release) {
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
    }

    fn change_of_installed(&self) -> Option<(&Installed, Change<'_>)> {
        let (installed, release) = self.next.installation()?;
        let is_split = installed.adjustments.is_split;
        Some((installed, Change { view: self.view, record: &self.next, release, is_split, is_same: true }))
    }

    /// Takes the next step towards the last adjustments. An update that runs is left alone, because it may have hooks.
    pub(super) fn adjust(&mut self) {
        let Some((installed, change)) = self.change_of_installed() else { return };
        let is_idle = installed.is_ready() || matches!(installed.way, Way::Return | Way::Adjust);
        let next = change.next();
        if let Some(installed) = self.next.installed.as_mut().filter(|it| is_idle && it.adjustments != next) {
            installed.adjust(next);
        }
    }

    pub(super) fn has_last_adjustments(&self) -> bool {
        self.change_of_installed().is_none_or(|(installed, change)| installed.adjustments == change.last())
    }

    /// Returns whether a Service of the installed vector leads to pods in place, and would select those of `release`'s copy.
    pub(super) fn has_pods_in_place_of(&self, release: &Release) -> bool {
        let Some(((installed, present), copy)) = self.next.installation().zip(release.copy()) else { return false };
        let layout = &present.plan.layout;
        services(&self.next, layout).iter().any(|(name, service)| {
            let leads_to_copy = installed.adjustments.is_split && layout.selector_of_copy(name).is_some();
            copy.is_selected_by(service) && !leads_to_copy
        })
    }
}
