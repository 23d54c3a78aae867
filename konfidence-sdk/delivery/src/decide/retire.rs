//! The retirement of vectors: after the drain (R56), because too many never became active (R58), or after an abort (G52).

use std::cmp::Reverse;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::store::{Key, Version};
use konfidence_types::annotation::FENCED;
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::condition_type::VECTOR_ACTIVATED;
use konfidence_types::delivery::{ActiveVector, StageVersion};
use konfidence_types::gateway::HttpRoute;
use konfidence_types::{Conditions, StageReason};
use kube::core::ResourceExt;
use serde_json::json;

use super::{Checked, Rules};
use crate::Action;
use crate::memory::{since, written_at};
use crate::route::{Verdict, names, standby};
use crate::snapshot::Standing;
use crate::steps::{self, Step, Write, confirm_route, confirm_stage};

/// Number of StageVersions that never became active and stay for inspection, besides the current one.
const KEPT_FOR_INSPECTION: usize = 3;
/// Number of formerly active StageVersions that stay while the active one is not ready.
const KEPT_AS_FALLBACK: usize = 3;
/// How long an aborted vector goes on running beside the active one, for inspection and a quick retry.
const KEPT_AFTER_ABORT: SignedDuration = SignedDuration::from_hours(1);

/// Why a StageVersion other than the current one stays, or that it does not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kept {
    Active,
    /// The route names it, or cannot be read.
    Routed,
    /// The route of its successor is not programmed, or still has backends of weight 0.
    Unsettled,
    Draining(Timestamp),
    /// It has been active, and the active vector is not ready.
    Fallback,
    ForInspection,
    /// The record keeps it for a rollback (G48).
    Previous,
    /// It is retired next, and has been drained.
    Drained,
    /// It is retired next, and never became active.
    Surplus,
}

impl<'a> Rules<'a> {
    /// Returns when the vector that the Stage asks for is retired because of its abort.
    fn end_of_aborted(&self) -> Option<Timestamp> {
        let ready = self.view.condition(READY).filter(|it| it.observed_generation == Some(self.view.generation()))?;
        let is_aborted = ready.reason == StageReason::ActivationFailed.as_str() && self.abort().is_some();
        (is_aborted && self.record.is_some() && !self.has_application())
            .then(|| self.draft.end_of(&since(ready), KEPT_AFTER_ABORT))
    }

    /// Returns whether that time has come.
    pub(super) fn is_discarded(&self) -> bool {
        self.end_of_aborted().is_some_and(|end| end <= self.draft.now())
    }

    /// Returns the StageVersions other than the current one, newest first. A discarded one is no longer current.
    pub(crate) fn other_versions(&self) -> Vec<(&'a StageVersion, Kept)> {
        let view = self.view;
        let (is_discarded, has_returned) = (self.is_discarded(), view.wanted_generation() != view.generation());
        let is_current = |version: &StageVersion| {
            !is_discarded && self.current.as_ref().is_some_and(|it| it.id == version.name_any())
        };
        let mut versions: Vec<_> = view.own_versions().filter(|version| !is_current(version)).collect();
        versions.sort_by_key(|it| Reverse((view.counted(it.spec.stage_generation), it.spec.stage_generation)));
        let is_down = self.outage.is_some()
            || self
                .record
                .is_some_and(|it| view.children(it.stage_generation, &it.vector).ready_deployment().is_none());
        // The formerly active versions that are newer than the one being judged, newest first.
        let mut successors: Vec<&StageVersion> = Vec::new();
        let judge = |(newer, version): (usize, &'a StageVersion)| {
            let (id, generation) = (version.name_any(), view.counted(version.spec.stage_generation));
            let is_routed =
                matches!(view.standing(), Standing::Unreadable) || view.route.found().is_some_and(|it| names(it, &id));
            let kept = match self.record {
                Some(record) if record.stage_version == id => Kept::Active,
                _ if is_routed => Kept::Routed,
                // Equal generations with different ids arise only from a restore.
                Some(record) if generation <= view.counted(record.stage_generation) => {
                    let was_active = version.is(VECTOR_ACTIVATED);
                    let kept = match successors.last() {
                        _ if self.is_kept(record, version) => Kept::Previous,
                        _ if is_down && was_active && successors.len() < KEPT_AS_FALLBACK => Kept::Fallback,
                        Some(successor) if generation > 0 => self.drain_since(successor),
                        _ => self.drain(record),
                    };
                    successors.extend(was_active.then_some(version));
                    kept
                }
                Some(record) if is_discarded || has_returned => match self.drain(record) {
                    Kept::Drained => Kept::Surplus,
                    draining => draining,
                },
                _ if newer < KEPT_FOR_INSPECTION || self.is_in_git(version) => Kept::ForInspection,
                _ => Kept::Surplus,
            };
            (version, kept)
        };
        versions.into_iter().enumerate().map(judge).collect()
    }

    /// R56
    fn drain(&self, record: &ActiveVector) -> Kept {
        let end = |stamp| self.draft.end_of(stamp, self.view.settings.drain_period);
        let end = match self.view.standing() {
            Standing::Ours(route) if self.verdict() == Verdict::Programmed && standby(route).is_empty() => {
                end(&record.activated_at).max(end(written_at(route)))
            }
            Standing::Absent | Standing::NotServed | Standing::Foreign if record.rules.is_empty() => {
                end(&record.activated_at)
            }
            _ => return Kept::Unsettled,
        };
        if self.draft.now() < end { Kept::Draining(end) } else { Kept::Drained }
    }

    /// Returns the drain of a vector that lost its traffic to `successor`, which has since lost it too. Later writes of the
    /// route do not concern it, so frequent releases do not keep it running.
    fn drain_since(&self, successor: &StageVersion) -> Kept {
        let settings = self.view.settings;
        // The time of a condition is rounded down to the second, and the clean write came a warm-up later.
        let wait = settings.drain_period.saturating_add(settings.warm_up).saturating_add(SignedDuration::from_secs(1));
        let end = self.draft.end_of(&successor.condition(VECTOR_ACTIVATED).map(since).unwrap_or_default(), wait);
        match self.verdict() {
            Verdict::Refused(_) | Verdict::Rejected { .. } => Kept::Unsettled,
            _ if self.draft.now() < end => Kept::Draining(end),
            _ => Kept::Drained,
        }
    }

    /// Reads the endpoints of the active vector live if a vector that it replaced is about to go.
    pub(super) fn confirm_health_before_retirement(&mut self) -> Checked<()> {
        let is_due = || self.other_versions().iter().any(|(_, kept)| *kept == Kept::Drained);
        if let Some(record) =
            self.record.filter(|_| self.view.settings.require_endpoints && self.outage.is_none() && is_due())
        {
            self.outage = self.exposed_outage(&record.rules)?;
        }
        Ok(())
    }

    /// Plans one retirement, or the fence before it.
    pub(super) fn retire(&mut self) -> bool {
        if let Some(end) = self.end_of_aborted() {
            self.draft.has_come(end);
        }
        if let Some((_, end)) = self.record.and_then(|record| self.draining_copy(record)) {
            self.draft.has_come(end);
        }
        self.other_versions().into_iter().any(|(version, kept)| match kept {
            Kept::Draining(end) => {
                self.draft.plan.wake_at(end);
                false
            }
            Kept::Surplus if let Some(route) = self.unfenced_route() => {
                let merge = json!({"metadata": {"annotations": {FENCED: self.view.generation().to_string()}}});
                let fence = steps::write(Action::Fence, Write::patch(&Key::of(route), Version::of(route), merge));
                self.draft.propose(self.guard_of_route_write(), fence)
            }
            Kept::Drained | Kept::Surplus => {
                let delete = steps::write(Action::Retire, Write::delete(&Key::of(version), Version::of(version)));
                self.draft.propose(self.guards_of_retirement(), delete)
            }
            _ => false,
        })
    }

    /// Returns the route while a paused process could still flip it to a vector of an earlier generation (R58).
    fn unfenced_route(&self) -> Option<&'a HttpRoute> {
        ablate!(NoRouteFence => return None);
        let generation = self.view.generation().to_string();
        self.view.own_route().filter(|route| route.annotations().get(FENCED) != Some(&generation))
    }

    /// R57: the route and then the Stage are still as the decision read them.
    fn guards_of_retirement(&self) -> Vec<Step> {
        ablate!(RetiresOnCachedRoute => return Vec::new());
        let route = (!matches!(self.view.standing(), Standing::NotServed)).then(|| confirm_route(self.view));
        route.into_iter().chain([confirm_stage(&self.view.stage)]).collect()
    }
}
