//! The time of a decision, the bounds of a pass, and stored times in the future (P55).

use jiff::{SignedDuration, Timestamp};
use konfidence_types::annotation;

use super::fixture::{AUTO, Fixture, GATED, at, noon, promotion};
use crate::clock::{Clock, ManualClock};
use crate::promotion::{Action, Phase, conditions_of};

/// A clock that advances by some seconds at each reading, to simulate a slow API server.
struct Slow(ManualClock, i64);

impl Clock for Slow {
    fn now(&self) -> Timestamp {
        self.0.advance(SignedDuration::from_secs(self.1));
        self.0.now()
    }
}

#[test]
fn p55_a_start_is_dated_by_its_own_decision() {
    let fixture = Fixture::initialised();
    fixture.publish("menu:1");
    fixture.reconcile_by(&Slow(fixture.clock.clone(), 1), AUTO).unwrap();
    let done = fixture.promotion("menu-to-dev-1");
    let created = done.metadata.creation_timestamp.clone().unwrap().0;
    let ended = conditions_of(&done).last().unwrap().last_transition_time.0;
    assert!(ended > created, "created at {created}, ended at {ended}");
}

#[test]
fn p55_a_pass_ends_after_32_decisions_and_is_requeued() {
    let fixture = Fixture::initialised_gated();
    for number in 1..=40 {
        fixture.set_vector("dev", &format!("menu:{number}"));
    }
    fixture.done();
    let outcome = fixture.reconcile(GATED).unwrap();
    let created = fixture.done().into_iter().filter(|action| *action == Action::Create).count();
    assert_eq!((outcome.wake_up, created), (Some(noon()), 32));
    fixture.settle(GATED);
    assert_eq!(fixture.overview().len(), 40, "later passes create the rest");
}

#[test]
fn p55_a_pass_ends_after_ten_seconds_even_within_a_plan() {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 1000);
    fixture.settle(AUTO);
    fixture.wait(60);
    for sequence in 1..=50 {
        promotion(AUTO, sequence).into(&fixture);
    }
    fixture.done();
    let outcome = fixture.reconcile_by(&Slow(fixture.clock.clone(), 1), AUTO).unwrap();
    assert!(outcome.wake_up.is_some_and(|at| at <= fixture.now()), "{:?}", outcome.wake_up);
    assert!((1..=10).contains(&outcome.steps), "{outcome:?}");
    assert!(fixture.done().iter().all(|action| *action == Action::Supersede));
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:50");
}

#[test]
fn p55_the_time_limit_does_not_interrupt_an_execution() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).into(&fixture);
    fixture.reconcile_by(&Slow(fixture.clock.clone(), 6), AUTO).unwrap();
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::Succeeded);
}

#[test]
fn p55_a_failure_of_the_far_future_is_retried_in_time() {
    let fixture = Fixture::initialised();
    fixture.publish("menu:1");
    let future = "2031-01-01T00:00:00Z".parse().unwrap();
    // Its creation time is ahead too, so the failure counts as long past.
    fixture.clock.set(future);
    promotion(AUTO, 1).ended("False", "PromotionFailed", future).into(&fixture);
    fixture.clock.set(noon());
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:1");
}

#[test]
fn p55_a_time_that_is_ahead_counts_as_the_creation_time() {
    let fixture = Fixture::initialised();
    fixture.publish("menu:1");
    let future = "2031-01-01T00:00:00Z".parse().unwrap();
    promotion(AUTO, 1).ended("False", "PromotionFailed", future).into(&fixture);
    assert_eq!(fixture.settle(AUTO).wake_up, Some(at("12:01:00")));
    let explanation = fixture.explain(AUTO).to_string();
    assert!(explanation.contains("the next one is created at 2026-03-01T12:01:00Z"), "{explanation}");
}

#[test]
fn p55_a_time_five_minutes_ahead_is_trusted() {
    let fixture = Fixture::initialised();
    fixture.publish("menu:1");
    promotion(AUTO, 1).ended("False", "PromotionFailed", at("12:05:00")).into(&fixture);
    assert_eq!(fixture.settle(AUTO).wake_up, Some(at("12:06:00")));
}

#[test]
fn p55_an_execution_from_the_far_future_times_out() {
    let fixture = Fixture::initialised();
    let future: Timestamp = "2031-01-01T00:00:00Z".parse().unwrap();
    promotion(AUTO, 1).in_progress().ended("False", "PromotionRunning", future).into(&fixture);
    fixture.delete::<konfidence_types::Stage>(super::fixture::MANAGED, "dev");
    assert_eq!(fixture.settle(AUTO).wake_up, Some(at("12:05:00")));
    fixture.wait(300);
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::TimedOut);
}

#[test]
fn p55_an_attempt_of_the_far_future_delays_no_fence() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).in_progress().annotated(annotation::ATTEMPT, "1@2031-01-01T00:00:00Z").into(&fixture);
    fixture.wait(400);
    fixture.store.fail_next::<konfidence_types::Stage>(crate::store::Verb::Patch, crate::store::Fault::Forbidden);
    let next = fixture.settle(AUTO).wake_up.unwrap();
    assert!(next <= at("12:07:10"), "{next}");
}

#[test]
fn p55_a_ttl_does_not_count_from_the_far_future() {
    let fixture = Fixture::initialised();
    let future = "2031-01-01T00:00:00Z".parse().unwrap();
    let ended = |sequence| promotion(AUTO, sequence).ended("False", "PromotionSuperseded", future);
    ended(1).expiring_after("1h").into(&fixture);
    promotion(AUTO, 2).succeeded().into(&fixture);
    assert_eq!(fixture.settle(AUTO).wake_up, Some(at("13:00:00")));
    fixture.wait(3600);
    fixture.settle(AUTO);
    assert_eq!(fixture.overview().len(), 1);
}

#[test]
fn p55_p44_a_slow_clock_deletes_nothing_before_its_ttl() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).ended("False", "PromotionSuperseded", at("12:00:00")).expiring_after("1h").into(&fixture);
    promotion(AUTO, 2).succeeded().into(&fixture);
    fixture.wait(-600);
    assert_eq!(fixture.settle(AUTO).wake_up, Some(at("13:00:00")));
    assert_eq!(fixture.overview().len(), 2);
}

#[test]
fn p55_heavily_skewed_controllers_record_a_failed_fence_once() {
    let fixture = Fixture::initialised();
    fixture.wait(301);
    // The other controller, 400 seconds ahead, has recorded a failed fence.
    promotion(AUTO, 1).in_progress().annotated(annotation::ATTEMPT, "1@2026-03-01T12:11:41Z").into(&fixture);
    fixture.store.fail_next::<konfidence_types::Stage>(crate::store::Verb::Patch, crate::store::Fault::Unavailable);
    assert_eq!(fixture.settle(AUTO).wake_up, Some(at("12:05:09")));
    assert_eq!(fixture.annotation("menu-to-dev-1", annotation::ATTEMPT).as_deref(), Some("1@2026-03-01T12:11:41Z"));
}

#[test]
fn p37_a_failed_fence_is_one_attempt_while_the_clock_runs() {
    let fixture = Fixture::executing();
    fixture.wait(300);
    fixture.store.fail_next::<konfidence_types::Stage>(crate::store::Verb::Patch, crate::store::Fault::Forbidden);
    fixture.reconcile_by(&Slow(fixture.clock.clone(), 1), AUTO).unwrap();
    assert_eq!(super::fixture::attempt(&fixture, "menu-to-dev-1"), Some(1));
}
