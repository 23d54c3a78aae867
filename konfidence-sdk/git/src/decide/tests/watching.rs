use jiff::{SignedDuration, Timestamp};

use crate::decide::watching::{failure, measure};
use crate::evidence::{Row, Source, State};
use crate::record::Timers;

/// Returns the step in which a new release fails. Each letter is its state during half a minute.
fn fails_in(states: &str) -> Option<usize> {
    let mut timers = Timers::default();
    states.chars().zip(0..).position(|(letter, step)| {
        let now = Timestamp::from_second(step * 30).unwrap();
        let state = match letter {
            'w' => State::Waiting,
            'a' => State::Applied,
            'c' => State::Failing(now),
            _ => State::Failed,
        };
        let verdict = Row {
            state,
            source: Source::Workload,
            component: None,
            text: String::new(),
            slow_pod: None,
            is_unconfirmable: false,
        };
        timers = measure(timers.clone(), &verdict, false, false, now);
        failure(&verdict, &timers, SignedDuration::from_mins(4), now).is_some()
    })
}

#[test]
fn v14_v20_how_long_a_failure_has_to_last() {
    // It waits for its sync (w), is applied (a), crashes (c), or its sync has failed (f).
    for (states, expected) in [
        ("wwwwwwwwwwww", None),
        ("waf", Some(2)),
        ("accc", None),
        ("acccc", Some(4)),
        ("cacc", Some(3)),
        ("caaaccc", None),
        ("aaaaaaaaa", Some(8)),
        ("aaaawwwwaaaaa", Some(12)),
    ] {
        assert_eq!(fails_in(states), expected, "{states}");
    }
}
