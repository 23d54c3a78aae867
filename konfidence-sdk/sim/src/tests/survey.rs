//! Surveys: independence of the number of threads, and coverage of faults and actions.

use std::num::NonZero;

use konfidence_sdk_core::store::Fault;

use crate::promotion::UserAction;
use crate::{Disturbance, Scenario, Survey, SurveyReport};

fn survey(steps: u64, seed: u64, threads: usize) -> Survey {
    Survey { threads: NonZero::new(threads).unwrap(), ..Survey::of(steps, seed) }
}

fn summary(report: &SurveyReport<UserAction>) -> (u64, String, usize, Option<String>) {
    let failure = report.counterexample.as_ref().map(ToString::to_string);
    (report.worlds, report.statistics.to_string(), report.states, failure)
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn a_survey_reports_the_same_on_any_number_of_threads() {
    let one = summary(&survey(6_000, 40, 1).run(Scenario::random));
    for threads in [2, 5] {
        assert_eq!(summary(&survey(6_000, 40, threads).run(Scenario::random)), one, "{threads} threads");
    }
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn random_worlds_meet_every_fault_and_every_action() {
    let report = survey(100_000, 0, 2).run(Scenario::random);
    assert!(report.counterexample.is_none(), "{}", report.counterexample.unwrap());
    for action in UserAction::ALL {
        assert!(report.statistics.actions.contains_key(action), "no user did {action:?}");
    }
    let errors = [
        (Fault::Conflict, false),
        (Fault::Conflict, true),
        (Fault::AlreadyExists, false),
        (Fault::AlreadyExists, true),
        (Fault::Unavailable, false),
        (Fault::Unavailable, true),
        (Fault::Forbidden, false),
        (Fault::Invalid, false),
        (Fault::Expired, false),
    ];
    for (fault, applied) in errors {
        let count = report.statistics.faults.iter().filter(|(it, _)| (it.fault, it.applied) == (fault, applied));
        assert!(count.map(|(_, count)| count).sum::<u64>() > 3, "{fault:?}, applied: {applied}");
    }
    for disturbance in [
        Disturbance::Crash,
        Disturbance::Pause,
        Disturbance::PauseInReconcile,
        Disturbance::StaleRead,
        Disturbance::DelayedEvent,
        Disturbance::OvertakenEvent,
        Disturbance::RepeatedEvent,
        Disturbance::LostEvent,
        Disturbance::Relist,
        Disturbance::Resync,
        Disturbance::ClockMove,
    ] {
        assert!(report.statistics.disturbances[&disturbance] > 20, "{disturbance:?}\n{}", report.statistics);
    }
    assert!(report.states > 10_000, "{}", report.states);
}
