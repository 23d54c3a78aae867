//! The copies of the next record: their addresses, their replicas (D60, D61), and their end (D62).

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_types::delivery::ActivationPhase::InProgress;
use kube::ResourceExt;

use super::Rules;
use crate::in_place::copy::{APPLIED_REPLICAS, Running, id_of};
use crate::in_place::record::{Attempt, Phase, Release};

/// How long a vector that has become active keeps the replicas with which it took over.
const FLOORS_LAST: SignedDuration = SignedDuration::from_mins(5);
/// How long the pods of an aborted vector stay for inspection and a quick retry, unless another vector needs the room.
const KEPT_AFTER_ABORT: SignedDuration = SignedDuration::from_mins(3);

impl Rules<'_> {
    pub(super) fn ask_for_copy(&mut self, vector: &str, release: &Release) {
        let Some(copy) = &release.plan.layout.copy else { return };
        let running = Running::for_attempt(self.next.copies.remove(&copy.id), release, vector, self.next.attempts);
        self.next.copies.insert(copy.id.clone(), running);
    }

    pub(super) fn tend_copies(&mut self) {
        let copy_id = |release: &Release| release.plan.layout.copy.as_ref().map(|copy| copy.id.clone());
        let active = self.next.active.clone().and_then(|id| Some((copy_id(self.next.releases.get(&id)?)?, id)));
        let candidate = self.next.candidate().and_then(|(attempt, release)| Some((copy_id(release)?, attempt.phase)));
        for (id, mut running) in self.next.copies.clone() {
            let phase = candidate.as_ref().filter(|(copy, _)| *copy == id).map(|(_, phase)| *phase);
            let has_served = !running.served.is_empty();
            running.served.retain(|vector| self.view.deployments.iter().any(|it| it.name_any() == *vector));
            if let Some((_, vector)) = active.as_ref().filter(|(copy, _)| *copy == id) {
                running.served.insert(vector.clone());
                if phase.is_none() {
                    running.vector.clone_from(vector);
                }
            }
            for name in running.copy().services.clone() {
                let address = self.view.addresses.get(&running.copy().name_of(&name)).cloned();
                running.addresses.extend(address.map(|address| (name, address)));
            }
            running.is_started |= phase >= Some(Phase::Start);
            running.was_selected |= phase >= Some(Phase::Switch);
            self.scale(&mut running, phase);
            if phase.is_some() || !running.served.is_empty() {
                running.idle_since = None;
            } else if self.has_ended(&mut running, has_served) {
                self.next.copies.remove(&id);
                self.next.retired.insert(id);
                continue;
            }
            self.next.copies.insert(id, running);
        }

        // Once a record is whole again, what it does not know is left from one that was lost.
        let stored = self.view.stored.objects.iter().filter_map(|(_, it)| id_of(it.metadata.name.as_deref()?));
        let is_whole = self.next.active.is_some() && self.next.attempt.is_none() && self.is_installed();
        let is_retired =
            |id: &&str| (is_whole || self.next.retired.contains(*id)) && !self.next.copies.contains_key(*id);
        self.next.retired = stored.filter(is_retired).map(str::to_owned).collect();
    }

    fn is_installed(&self) -> bool {
        self.next.installed.as_ref().is_some_and(|installed| installed.ready_at.is_some())
    }

    /// Returns whether a copy that no vector needs can be stopped. Delivery has drained one that `has_served` until now.
    fn has_ended(&mut self, running: &mut Running, has_served: bool) -> bool {
        let is_selected = self.next.installed.as_ref().is_some_and(|it| it.adjustments.selects(&running.copy().id))
            || (running.was_selected && !self.is_installed());
        let mut activations = self.view.activations.iter().filter(|it| it.name_any() == running.vector);
        if is_selected || activations.any(|it| it.phase().is_some_and(|(phase, _)| phase == InProgress)) {
            running.idle_since = None;
            return false;
        }
        let drain = self.drain_period();
        let time = if self.next.attempt.is_some() { drain } else { drain.max(KEPT_AFTER_ABORT) };
        has_served || !running.is_started || {
            let since = *running.idle_since.get_or_insert(self.draft.facts.now);
            self.has_come(after(since, time))
        }
    }

    /// `phase` is that of the attempt, if this is its copy.
    fn scale(&mut self, running: &mut Running, phase: Option<Phase>) {
        for (name, deployment) in running.copy().deployments.clone() {
            let is_autoscaled = running.release.plan.layout.autoscalers.contains_key(&name);
            let (replicas, need) = (running.replicas(&name), self.need(running, &name));
            if matches!(phase, Some(Phase::Start | Phase::Verify)) && need > replicas {
                // Where nothing says how many it should have, it keeps what it has taken over.
                let counts = if is_autoscaled || deployment.replicas.is_some() {
                    &mut running.floors
                } else {
                    &mut running.counts
                };
                counts.insert(name, need);
            } else if let Some(stored) = self.view.pods.get(&running.copy().name_of(&name)).filter(|_| phase.is_none())
                && stored.annotations().get(APPLIED_REPLICAS) == Some(&replicas.to_string())
                && stored.spec.replicas != replicas
            {
                running.floors.remove(&name);
                running.counts.insert(name, stored.spec.replicas);
            }
        }
        if phase.is_some() || running.floors.is_empty() {
            running.floors_end = None;
        } else if self.has_come(*running.floors_end.get_or_insert(after(self.draft.facts.now, FLOORS_LAST))) {
            (running.floors, running.floors_end) = Default::default();
        }
    }

    /// Returns how many replicas of a Deployment of `running` all traffic needs: as many as now have it.
    pub(super) fn need(&self, running: &Running, name: &str) -> i32 {
        let active = self.next.active.as_ref().and_then(|id| self.next.releases.get(id));
        let copy = active.map_or(Some(running.copy()), |release| release.plan.layout.copy.as_ref());
        let serving = match copy.filter(|copy| copy.deployments.contains_key(name)) {
            Some(copy) => self.view.ready_replicas(&copy.name_of(name)),
            None => 0,
        };
        // A Deployment that its files switch off is verified that way.
        let is_off = running.copy().deployments.get(name).is_some_and(|it| it.replicas == Some(0));
        let limit = running.release.plan.layout.autoscalers.get(name).map(|autoscaler| autoscaler.max);
        let limit = limit.unwrap_or(if is_off { 0 } else { i32::MAX });
        serving.max(self.view.ready_replicas(name)).min(limit)
    }

    /// Returns the percentage of the traffic that a copy can take, and why, unless that is all.
    pub(super) fn shortage(&self, running: &Running) -> Option<(i32, String)> {
        let shortages = running.copy().deployments.keys().filter_map(|name| {
            let (own, need) =
                (running.copy().name_of(name), self.need(running, name).max(running.replicas(name).min(1)));
            let ready = self.view.ready_replicas(&own);
            (ready < need).then(|| {
                (ready.saturating_mul(100) / need, format!("Deployment {own} has {ready} of {need} replicas ready"))
            })
        });
        shortages.min()
    }

    /// Gives a candidate a deadline while it lacks replicas. Otherwise only a policy limits its steps (D34).
    pub(super) fn with_limit_on_shortage(&self, attempt: &Attempt, release: &Release) -> Attempt {
        if attempt.phase != Phase::Verify {
            return attempt.clone();
        }
        let is_short = self.next.copy_of(release).is_some_and(|running| self.shortage(running).is_some());
        let end = after(self.draft.facts.now, release.plan.timeout.as_signed_duration());
        Attempt { deadline: is_short.then(|| attempt.deadline.unwrap_or(end)), ..attempt.clone() }
    }
}
