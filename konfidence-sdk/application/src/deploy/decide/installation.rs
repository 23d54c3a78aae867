//! Which vector the part that exists once has, and with which adjustments (D30, D58).

use konfidence_sdk_core::event::Severity;
use konfidence_sdk_core::internal::list;
use konfidence_types::deployer::DeployerEvent::ObjectsKept;

use super::Rules;
use crate::deploy::adjustments::{Change, services};
use crate::deploy::flux::Role;
use crate::deploy::precautions::Precautions;
use crate::deploy::progress::Progress;
use crate::deploy::record::{Installed, Phase, Release, Way};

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

    /// Has Flux give the part that exists once this vector. The objects of its copy are left out, unless it goes in place first.
    pub(super) fn install(&mut self, id: &str, release: &Release, way: Way, precautions: Precautions) {
        self.note_left_behind(release);
        self.note_dropped(release);
        let goes_in_place =
            way != Way::Return && self.next.attempt.as_ref().is_some_and(|it| it.phase == Phase::Update);
        let is_split = release.copy().is_some() && !goes_in_place;
        let adjustments = Change { view: self.view, record: &self.next, release, is_split, is_same: false }.next();
        let attempt = self.next.attempts;
        self.next.installed = Some(Installed { id: id.into(), attempt, way, ready_at: None, adjustments, precautions });
    }

    /// Takes the objects of its copy out of a vector that was installed in place.
    pub(super) fn split_installation(&mut self, release: &Release) {
        let adjustments =
            Change { view: self.view, record: &self.next, release, is_split: true, is_same: false }.next();
        if let Some(installed) = &mut self.next.installed {
            installed.adjust(adjustments);
        }
    }

    /// Notes the stateless objects that `release` lacks. Flux leaves those that are spared, and Helm those of a failed upgrade.
    fn note_dropped(&mut self, release: &Release) {
        if self.next.is_tending && !release.contents.is_empty() {
            let had = self.next.installed_release().map(|installed| installed.contents.stateless.clone());
            self.next.dropped.extend(had.into_iter().flatten().chain(self.next.spared.clone()));
        }
        self.next.dropped.retain(|name| !release.contents.has(name.title()));
    }

    /// Notes what an attempt that is given up has created before its migrations. Only the stateless objects are deleted.
    pub(super) fn note_abandoned(&mut self, release: &Release) {
        let Some(installed) = self.next.installed_release().filter(|it| !it.contents.is_empty()).cloned() else {
            return;
        };
        let is_new =
            |title: &str| !installed.contents.has(title) && !installed.plan.kept.iter().any(|kept| kept == title);
        for name in release.contents.early.iter().filter(|name| is_new(name.title())) {
            if release.contents.stateless.contains(name) && release.contents.store(name.title()).is_none() {
                self.next.dropped.insert(name.clone());
                self.next.is_tending = true;
            } else if self.next.abandoned.len() < MAX_LEFT_BEHIND
                && !release.contents.other_hooks.contains(name.title())
            {
                self.next.abandoned.insert(name.title().into());
            }
        }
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
