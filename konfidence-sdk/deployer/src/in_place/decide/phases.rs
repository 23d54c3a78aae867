//! How far the present phase of an attempt is, and what its failure means for a user (D34, D55 to D57).

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::internal::marks::{ALLOWANCE, MARK, Marked};
use konfidence_types::GoDuration;
use konfidence_types::delivery::ActivationReason::Settling;
use konfidence_types::extension::DRAIN_PERIOD;
use kube::ResourceExt;

use super::Rules;
use crate::in_place::copy::{Running, object_name};
use crate::in_place::flux::{Role, suffix};
use crate::in_place::progress::{Progress, Slot};
use crate::in_place::record::{Attempt, Phase, Release};

/// How long Flux may fail to apply the objects. A webhook may be down, but a missing right stays missing.
const PATIENCE: SignedDuration = SignedDuration::from_secs(30);
/// How long a Deployment may fail to create pods. The previous vector may still hold a part of the quota.
const PATIENCE_WITH_PODS: SignedDuration = SignedDuration::from_secs(75);
/// How long pods that have lost their users go on running, unless the Stage names a time.
const DRAIN: SignedDuration = SignedDuration::from_secs(30);

/// The report both while we read a vector and while Flux does. A restart forgets our read, and must not undo a report.
pub(super) const FETCHING: &str = "the vector is being fetched";

/// What a phase waits for, and for how long after its start failures of that are tolerated.
type Awaited = (Progress, Option<SignedDuration>);

fn unready<'a>(mut slots: impl Iterator<Item = &'a Slot>) -> Option<Awaited> {
    slots.find_map(|slot| {
        Some((Some(slot.progress()).filter(|it| *it != Progress::Ready)?, slot.has_tried().then_some(PATIENCE)))
    })
}

fn working(text: &str) -> Awaited {
    (Progress::Working(text.into()), None)
}

impl Rules<'_> {
    /// Returns how far the present phase is. One that has reached its deadline has failed.
    pub(super) fn progress_of(&mut self, attempt: &Attempt, release: &Release) -> Progress {
        let Some((progress, patience)) = self.awaited(attempt, release) else { return Progress::Ready };
        match progress {
            Progress::Retrying(why) if patience.is_some_and(|time| self.has_come(after(attempt.since, time))) => {
                Progress::Failed(why)
            }
            Progress::Working(why) | Progress::Retrying(why)
                if attempt.deadline.is_some_and(|it| self.has_come(it)) =>
            {
                Progress::Failed(format!("it has reached its timeout of {}: {why}", release.plan.timeout))
            }
            progress => progress,
        }
    }

    /// Returns whether `time` has come, and otherwise asks for a pass then.
    pub(super) fn has_come(&mut self, time: Timestamp) -> bool {
        if self.draft.facts.now < time {
            self.draft.plan.wake_at(time);
        }
        time <= self.draft.facts.now
    }

    pub(super) fn drain_period(&self) -> SignedDuration {
        self.view.stage.value(&DRAIN_PERIOD).map_or(DRAIN, GoDuration::as_signed_duration)
    }

    fn awaited(&mut self, attempt: &Attempt, release: &Release) -> Option<Awaited> {
        let view = self.view;
        let with_role = |role| view.slots.iter().filter(move |slot| slot.wanted.role == role);
        // The objects of Flux follow the stored record, so only that can be judged by them.
        let running = view.stored.record.copy_of(release);
        let of_copy = || {
            unready(
                with_role(Role::Copy)
                    .filter(|slot| running.is_some_and(|it| slot.name() == object_name(&it.copy().id))),
            )
        };
        match attempt.phase {
            Phase::Fetch => {
                unready(with_role(Role::Source).filter(|it| release.artifacts().contains(&it.wanted.digest)))
            }
            Phase::Stores | Phase::Migration(_) => unready(with_role(Role::Preparation)),
            Phase::Update | Phase::Switch | Phase::Settle => self.awaited_of_installation(),
            Phase::Prepare if running.is_none_or(|it| it.addresses.len() < it.copy().services.len()) => {
                of_copy().or(Some(working("the Services of the vector have no addresses yet")))
            }
            Phase::Prepare => self.awaited_of_installation().filter(|_| self.has_pods_in_place_of(release)),
            Phase::Start => of_copy().or_else(|| self.awaited_of_pods(running?)),
            Phase::Verify => match running.and_then(|running| self.shortage(running)) {
                Some((_, why)) => Some(working(&why)),
                None if self.may_settle(&attempt.id) => None,
                None => Some(working("it goes through the steps of the policy")),
            },
            Phase::Drain => {
                let has_ended = self.has_come(after(attempt.since, self.drain_period()));
                (!has_ended).then(|| working("the pods that ran in place finish their requests"))
            }
            Phase::Done => None,
        }
    }

    fn awaited_of_installation(&self) -> Option<Awaited> {
        let adjusting =
            || (!self.has_last_adjustments()).then(|| working("the Services have yet to move to their pods"));
        unready(self.view.slot(Role::Application).into_iter()).or_else(adjusting)
    }

    fn awaited_of_pods(&self, running: &Running) -> Option<Awaited> {
        let copy = running.copy();
        let unready = copy.deployments.keys().filter_map(|name| {
            let (own, wanted) = (copy.name_of(name), running.replicas(name).max(self.need(running, name)));
            let ready = self.view.ready_replicas(&own);
            let mut conditions = self.view.pods.get(&own).into_iter().flat_map(|it| &it.status.conditions);
            match conditions.find(|it| it.type_ == "ReplicaFailure" && it.status == "True") {
                _ if ready >= wanted => None,
                Some(failure) => {
                    let why = konfidence_sdk_core::condition::foreign(&failure.message);
                    let remedy =
                        "a quota has to hold the workloads of `sideBySide` twice, or three times with `keepPrevious`";
                    Some((
                        Progress::Retrying(format!("Deployment {own} cannot create its pods ({why}); {remedy}")),
                        Some(PATIENCE_WITH_PODS),
                    ))
                }
                None => Some(working(&format!("Deployment {own} has {ready} of {wanted} replicas ready"))),
            }
        });
        unready.min_by_key(|(_, patience)| patience.is_none())
    }

    /// Returns whether delivery has let the vector pass. The allowance tells this activation from one before a retry.
    fn may_settle(&self, id: &str) -> bool {
        let stage = &*self.view.stage;
        let has_passed = |uid: Option<String>| {
            stage.value(&MARK).map_or(!stage.has(&MARK), |mark| !mark.rollout)
                || stage.value(&ALLOWANCE).is_some_and(|it| it.step.is_none() && Some(it.activation) == uid)
        };
        let mut activations = self.view.activations.iter().filter(|it| it.name_any() == id);
        self.view.active() == Some(id)
            || activations
                .any(|it| it.phase().is_some_and(|(_, it)| it.reason == Settling.as_str()) && has_passed(it.uid()))
    }

    pub(super) fn describe_failure(&self, attempt: &Attempt, release: &Release, why: &str) -> String {
        let kubectl = format!("kubectl -n {}", self.draft.facts.key.namespace());
        let hook = if release.plan.chart.is_some() {
            format!(", and for a hook `{kubectl} logs job/NAME`")
        } else {
            String::new()
        };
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
            Phase::Prepare => {
                format!("the vector cannot be put beside the active one: {why}; see `{kubectl} get events`")
            }
            Phase::Start | Phase::Verify => {
                let id = release.plan.layout.copy.as_ref().map_or("", |copy| &copy.id);
                let label = konfidence_types::deployer::COPY_LABEL;
                let objects = format!("deployments,pods -l {label}={id}");
                format!("the pods of the vector are not ready: {why}; see `{kubectl} describe {objects}`")
            }
            Phase::Switch | Phase::Drain | Phase::Settle => format!(
                "the vector has passed its steps, but the rest of the application cannot follow it, so users go back to \
                 the active vector: {why}; see `{kubectl} get events`{hook}"
            ),
            Phase::Update | Phase::Done => format!("the update has failed: {why}; see `{kubectl} get events`{hook}"),
        }
    }
}

pub(super) fn migration(release: &Release, index: usize) -> &str {
    release.plan.jobs().nth(index).map_or("", String::as_str)
}
