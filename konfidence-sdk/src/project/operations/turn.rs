//! What a push does about the state of its first stage: it waits for its turn (D152), replaces a rollout (D108), or has a failed
//! hook run again (D286).

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use konfidence_sdk_application::services::{Move, Turn};
use konfidence_sdk_core::condition::{to_the_second, with};
use konfidence_sdk_core::marks::incidents::{RERUN_REQUESTED, hook_failure};
use konfidence_types::delivery::condition_type::HOOK_FAILED;
use konfidence_types::{Condition, Conditions, GoDuration, Stage, VectorTemplate};
use kube::ResourceExt;
use kube::core::ApiResource;

use super::candidate::Course;
use super::{PushHost, PushRequest};
use crate::application::RenderedStage;
use crate::kernel::Classified;
use crate::project::pushes::{Follower, PushesError, Snapshot, Standing};
use crate::store::{Key, Patch, StoreError};

/// Time between two looks of the next push, and of those behind it.
const PACE: Duration = Duration::from_millis(200);
const PACE_BEHIND: Duration = Duration::from_secs(1);
/// Time between two looks at what holds the latest vector up, which take several requests.
const PACE_OF_CAUSES: Duration = Duration::from_secs(2);
/// How long a push waits for one vector of another by default.
const PATIENCE: GoDuration = GoDuration::from_secs(600);
/// Minimum to which a fast clock shortens that, because requests take real time.
const MIN_PATIENCE: Duration = Duration::from_secs(2);
/// Number of looks within which the controllers take up the request to run a hook again.
const LOOKS_AT_RERUN: usize = 150;

/// The first stage of a push, and its place in the queue there.
pub(super) struct Place {
    pub(super) first: Key<Stage>,
    pub(super) turn: Turn,
    pub(super) may_be_queued: bool,
}

impl Place {
    pub(super) fn new(first: Key<Stage>, request: &PushRequest) -> Self {
        let turn = Turn::new(&format!("{:016x}", RandomState::new().hash_one(first.name())));
        Self { first, turn: if request.version.is_some() { turn.with_version() } else { turn }, may_be_queued: false }
    }
}

impl<H: PushHost> Course<'_, H> {
    /// Returns whether this is the push of a service, or services push to the project.
    pub(super) fn is_among_services(&self, snapshot: &Snapshot) -> bool {
        self.request.files.is_none() || snapshot.is_shared()
    }

    pub(super) fn takes_turns(&self, snapshot: &Snapshot) -> bool {
        !self.request.is_dry_run && !self.request.replaces && self.is_among_services(snapshot)
    }

    /// Waits until this push may compose. Its patience counts anew for each vector, so a long queue does not exceed it.
    pub(super) async fn await_turn(
        &self,
        place: &mut Place,
        mut snapshot: Snapshot,
        first: &RenderedStage,
    ) -> Result<Snapshot, PushesError> {
        if self.takes_turns(&snapshot) {
            place.may_be_queued = true;
            while !self.outlast(place, &mut snapshot, first).await? {}
        }
        Ok(snapshot)
    }

    /// Waits while the latest vector stays the same. Returns whether it is the turn of this push.
    async fn outlast(
        &self,
        place: &mut Place,
        snapshot: &mut Snapshot,
        first: &RenderedStage,
    ) -> Result<bool, PushesError> {
        let (latest, name, began) = (snapshot.status.latest().to_owned(), first.name(), self.host.now());
        let patience = self.request.patience.unwrap_or(PATIENCE);
        let limit = Duration::from_nanos(patience.as_nanos());
        let limit = self.pushes.policies.clock().real_time(limit).max(limit.min(MIN_PATIENCE));
        let (mut cause, mut waited, mut has_said) = (None, Duration::ZERO, false);
        while snapshot.status.latest() == latest {
            let (next, is_free) = self.pushes.take_turn(&mut place.turn, snapshot, self.host.now()).await?;
            let pause = match next {
                Move::Go => return Ok(true),
                Move::Queue(_) => Duration::ZERO,
                Move::Wait(2..) => PACE_BEHIND,
                _ => PACE,
            };
            if !is_free && !std::mem::replace(&mut has_said, true) {
                self.tell(format!("waiting for its turn: {name} has yet to serve or abort {latest}")).await?;
            }
            if self.host.now().duration_since(began).unsigned_abs() >= limit {
                return Err(PushesError::TimedOut(format!(
                    "{name} has not ended {latest} after {patience}: `konfidence status -n {}` shows why; nothing was pushed",
                    self.pushes.project
                )));
            }
            // The controllers pass through states that last a moment, so a cause counts when it is seen twice.
            if !is_free && waited >= PACE_OF_CAUSES {
                let before = std::mem::replace(&mut cause, self.hindrance(&latest, first).await);
                if let Some(why) = before.filter(|_| cause.is_some()) {
                    return Err(PushesError::Refused(format!(
                        "this push has to follow {latest}, which goes no further in {name}: {why}; push again after that; nothing was pushed"
                    )));
                }
                waited = Duration::ZERO;
            }
            waited += pause;
            self.host.pause(pause).await;
            match self.pushes.look(&place.first).await {
                Err(PushesError::Store(StoreError::Unavailable { message, .. })) => {
                    self.tell(format!("still trying: {message}")).await?;
                }
                next => *snapshot = next?,
            }
        }
        Ok(false)
    }

    /// Returns why `vector` goes no further in the first stage without a person, if that is so. Its failure is no such cause.
    async fn hindrance(&self, vector: &str, first: &RenderedStage) -> Option<String> {
        let mut follower = Follower::new(&self.pushes, vector, Vec::new());
        match follower.look(first, true).await {
            Ok(Standing::Rests(why)) => Some(why),
            Ok(Standing::Failed(why)) if follower.failure().is_none() => Some(why),
            _ => None,
        }
    }

    /// Refuses if there is a rollout that the user may not abort.
    pub(super) async fn require_right_to_replace(
        &self,
        stage: &RenderedStage,
        vector: &str,
    ) -> Result<(), PushesError> {
        let Some((other, _)) = self.pushes.rollout_before(stage, vector).await? else { return Ok(()) };
        let (name, namespace) = (stage.name(), stage.landscape_namespace());
        if self.host.may("patch", &ApiResource::erase::<Stage>(&()), namespace, Some(name)).await? {
            return Ok(());
        }
        Err(PushesError::Refused(format!(
            "--replace has to abort the rollout of {other} in {name}, which needs the permission patch on stages in {namespace}: have \
             an approver run `konfidence abort stage/{name} -n {}`, or push without --replace; nothing was pushed",
            self.pushes.project
        )))
    }

    /// Aborts the rollout that `vector` would wait for, and returns its vector.
    pub(super) async fn replace(&self, stage: &RenderedStage, vector: &str) -> Result<Option<String>, PushesError> {
        let Some((other, _)) = self.pushes.rollout_before(stage, vector).await? else { return Ok(None) };
        let (name, user) = (stage.name(), self.host.user().await?);
        let reason = format!("{vector} replaces it");
        match self.pushes.policies.abort(&self.pushes.stage_name(name), Some(&other), &user, &reason).await {
            Ok(done) => Ok(done.changed.then_some(other)),
            // It has ended in the meantime.
            Err(refusal) if refusal.code() == "NoRollout" => Ok(None),
            Err(refusal) => Err(PushesError::from(refusal)
                .within(format!("{vector} is published, and waits for the rollout of {other} in {name}: "), "")),
        }
    }

    /// Has the first stage try `vector` once more if a hook of that has failed. Returns the stage's name if it does.
    pub(super) async fn rerun_hook(&self, snapshot: &Snapshot, vector: &str) -> Result<Option<String>, PushesError> {
        if snapshot.stage.spec.vector != vector || !snapshot.stage.is(HOOK_FAILED) {
            return Ok(None);
        }
        let (name, stage) = (snapshot.stage.name_any(), self.pushes.stage_name(&snapshot.stage.name_any()));
        let Some(failure) = hook_failure(&*self.pushes.policies.stage(&stage).await?) else { return Ok(None) };
        self.request_rerun(&failure).await?;
        for _ in 0..LOOKS_AT_RERUN {
            self.host.pause(PACE).await;
            if hook_failure(&*self.pushes.policies.stage(&stage).await?).as_ref() != Some(&failure) {
                self.tell(format!("{name}: a hook had failed, so the release is tried once more")).await?;
                return Ok(Some(name));
            }
        }
        self.tell(format!("warning: {name} does not run its failed hook again: check that its flow is not suspended"))
            .await?;
        Ok(None)
    }

    async fn request_rerun(&self, failure: &str) -> Result<(), PushesError> {
        let store = self.pushes.promotions.store();
        let key = Key::<VectorTemplate>::new(self.pushes.project, &self.pushes.template);
        let request = Condition {
            type_: RERUN_REQUESTED.into(),
            status: "True".into(),
            reason: HOOK_FAILED.into(),
            message: failure.into(),
            last_transition_time: Time(to_the_second(self.pushes.promotions.clock().now())),
            observed_generation: None,
        };
        loop {
            let template = store.get_live(&key).await?.ok_or(PushesError::NoApplication)?;
            let patch = Patch::edit(&*template, |template| {
                let conditions = &mut template.status.get_or_insert_default().conditions;
                *conditions = with(conditions, request.clone());
            });
            match store.patch_status(&key, &patch).await {
                Err(StoreError::Conflict { .. }) => {}
                written => return Ok(written.map(drop)?),
            }
        }
    }
}
