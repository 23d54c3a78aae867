//! Pushes take turns: each composes from what the first stage serves, once that has served or aborted the latest vector (D152).
//!
//! No update is lost, because a publication is conditional on the latest vector that its push saw. The queue only keeps the
//! order. A push that is killed leaves its entry there, so those behind it wait a few seconds by their own clocks, and drop it.

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::marks::Abort;
use konfidence_sdk_core::marks::incidents::is_rollback_stuck;
use konfidence_sdk_core::promotion::Phase;
use konfidence_types::delivery::ReturnReason;
use konfidence_types::delivery::condition_type::RETURNED;
use konfidence_types::pushes::{Origin, Waiter};
use konfidence_types::{
    Conditions, Stage, StageReason, VectorPromotion, VectorTemplateStatus, annotation, condition_type,
};
use kube::ResourceExt;

/// How long the others wait for a push whose turn it is, in seconds. That doubles whenever they have passed it.
const FIRST_PATIENCE: i32 = 3;
const PATIENCE_WITH_VERSION: i32 = 24;
const MAX_PATIENCE: i32 = 96;

/// Returns whether the first `stage` has served or aborted `latest`, or a person has taken that out of its way.
///
/// `newest` is the last promotion of the flow into that stage.
pub fn has_ended(latest: &str, stage: &Stage, newest: Option<&VectorPromotion>) -> bool {
    let asked = &stage.spec.vector;
    let active = stage.active();
    let ready = stage.condition(condition_type::READY).filter(|it| it.observed_generation == stage.metadata.generation);
    let has_failed = Abort::of(stage, asked).is_some()
        || is_rollback_stuck(stage, stage.conditions())
        || ready.is_some_and(|it| it.reason == StageReason::ActivationFailed.as_str());
    let is_returning = stage.condition(RETURNED).is_some_and(|it| it.reason == ReturnReason::Returning.as_str());
    let is_at_rest =
        asked.is_empty() || (!is_returning && (has_failed || active.is_some_and(|it| it.vector == *asked)));

    // A promotion by hand, as for a rollback, names the vector that it overrules.
    let is_about_latest = |promotion: &&VectorPromotion| {
        let overrule =
            promotion.annotations().get(annotation::OVERRULES).and_then(|text| text.parse::<serde_json::Value>().ok());
        let has_arrived = Phase::of_promotion(promotion) != Phase::Succeeded || promotion.spec.vector == *asked;
        has_arrived
            && (promotion.spec.vector == latest || overrule.is_some_and(|overrule| overrule["vector"] == latest))
    };
    let is_passed_over = newest.filter(is_about_latest).is_some_and(|it| Phase::of_promotion(it).is_terminal());
    is_at_rest && (latest.is_empty() || asked == latest || is_passed_over)
}

/// The place of one push among the others.
#[derive(Clone, Debug)]
pub struct Turn {
    own: Waiter,
    has_queued: bool,
    /// The latest vector when the stage was first seen free for another, and that time.
    free_since: Option<(String, Timestamp)>,
    /// The pushes that were ahead of it when it went.
    passed: Vec<String>,
}

/// What a push does next.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Move {
    /// It composes, stores and publishes.
    Go,
    /// It writes this queue, on the condition that the template is as it was read.
    Queue(Vec<Waiter>),
    /// It looks again later. This many pushes are ahead of it.
    Wait(usize),
}

impl Turn {
    /// Returns the turn of a push. No other may have the same `id`.
    pub fn new(id: &str) -> Self {
        let mut own = Waiter::default();
        own.id = id.into();
        own.seconds = FIRST_PATIENCE;
        Self { own, has_queued: false, free_since: None, passed: Vec::new() }
    }

    /// Has the others wait longer for it. A push that is passed after it has stored a version cannot use that version again.
    #[must_use]
    pub fn with_version(mut self) -> Self {
        self.own.seconds = PATIENCE_WITH_VERSION;
        self
    }

    /// Decides from the template's `status`, and from whether its latest vector [has ended](has_ended).
    pub fn next(&mut self, status: &VectorTemplateStatus, is_free: bool, now: Timestamp) -> Move {
        let place = status.waiting.iter().position(|waiter| waiter.id == self.own.id);
        self.has_queued |= place.is_some();
        // One that was passed while it composed keeps its rank, and asks for more time.
        let was_passed = self.has_queued && place.is_none();
        let ahead = &status.waiting[..place.unwrap_or(if was_passed { 0 } else { status.waiting.len() })];
        self.free_since.take_if(|(latest, _)| !is_free || *latest != status.latest());
        // It joins the queue also if that is empty, so that pushes which begin together do not all store a vector.
        if is_free && place.is_some() {
            let (_, since) = self.free_since.get_or_insert_with(|| (status.latest().to_owned(), now));
            let patience = ahead.iter().map(|waiter| i64::from(waiter.seconds.clamp(0, MAX_PATIENCE))).sum();
            if after(*since, SignedDuration::from_secs(patience)) <= now {
                self.passed = ahead.iter().map(|waiter| waiter.id.clone()).collect();
                return Move::Go;
            }
        }
        if place.is_some() {
            return Move::Wait(ahead.len());
        }
        if was_passed {
            self.own.seconds = (self.own.seconds * 2).min(MAX_PATIENCE);
        }
        let mut queue = status.waiting.clone();
        queue.insert(ahead.len(), self.own.clone());
        Move::Queue(queue)
    }

    /// Returns the queue without this push, and without those that it has passed.
    pub fn queue_without(&self, status: &VectorTemplateStatus) -> Vec<Waiter> {
        let stays = |waiter: &&Waiter| waiter.id != self.own.id && !self.passed.contains(&waiter.id);
        status.waiting.iter().filter(stays).cloned().collect()
    }

    /// Returns the status that publishes the vector of `origin`, or `None` if the latest vector is no longer the one `seen`.
    ///
    /// A vector that was published before keeps its first origin.
    pub fn publication(
        &self,
        status: &VectorTemplateStatus,
        seen: &str,
        origin: &Origin,
    ) -> Option<VectorTemplateStatus> {
        let mut next = Some(status.clone()).filter(|status| status.latest() == seen)?;
        next.latest_vector = Some(origin.vector.clone());
        next.waiting = self.queue_without(status);
        let earlier = next.origins.extract_if(.., |known| known.vector == origin.vector).next();
        next.origins.insert(0, earlier.unwrap_or_else(|| origin.clone()));
        Some(next)
    }
}
