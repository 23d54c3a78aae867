//! Tests of schedules and windows. In 2026 the zone skips 02:00 to 03:00 on March 29 and repeats it on October 25.

use jiff::SignedDuration;

use super::*;

fn schedule(expression: &str) -> Schedule {
    Schedule::new(expression, TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap()).unwrap()
}

fn at(time: &str) -> Timestamp {
    format!("2026-{time}").parse().unwrap()
}

fn window(expression: &str, hours: i64) -> Window {
    Window { schedule: schedule(expression), duration: SignedDuration::from_hours(hours) }
}

#[test]
fn no_trigger_is_lost_or_doubled() {
    for (expression, now, latest, next) in [
        ("30 2 * * *", "03-29T01:00+01", "03-28T02:30+01", "03-29T03:00+02"),
        ("*/20 * * * *", "03-29T03:00+02", "03-29T03:00+02", "03-29T03:20+02"),
        ("30 2 * * *", "10-25T02:10+02", "10-24T02:30+02", "10-25T02:30+02"),
        ("30 2 * * *", "10-25T02:10+01", "10-25T02:30+02", "10-26T02:30+01"),
        ("*/20 * * * *", "10-25T02:30+01", "10-25T02:40+02", "10-25T03:00+01"),
        ("0 0 15 * 7", "09-14T12:00+02", "09-13T00:00+02", "09-15T00:00+02"),
        ("0 9 * jul WED", "07-01T09:00:00.5+02", "07-01T09:00+02", "07-08T09:00+02"),
    ] {
        let found = (schedule(expression).latest_until(at(now)), schedule(expression).next_after(at(now)));
        assert_eq!(found, (Some(at(latest)), Some(at(next))), "{expression} at {now}");
    }
}

#[test]
fn extensions_and_impossible_dates_are_refused() {
    for (expression, problem) in [
        ("@daily", "five fields"),
        ("TZ=UTC 0 0 * * *", "five fields"),
        ("0 0 L * *", "\"L\""),
        ("0 0 ? * 5#2", "\"?\""),
        ("0 24 * * *", "is invalid"),
        ("*/0 * * * *", "is invalid"),
        ("0 0 30 2 *", "never fires"),
    ] {
        let message = Schedule::new(expression, TimeZone::UTC).unwrap_err().to_string();
        assert!(message.contains(expression) && message.contains(problem), "{message}");
    }
}

#[test]
fn the_ends_of_time_have_no_trigger() {
    assert_eq!(schedule("* * * * *").next_after(Timestamp::MAX), None);
    assert_eq!(schedule("* * * * *").latest_until(Timestamp::MIN), None);
}

#[test]
fn deny_windows_override_allow_windows() {
    let windows = Windows { allow: vec![window("0 22 * * *", 6)], deny: vec![window("0 0 * * FRI", 24)] };
    for (now, is_open, change) in [
        ("09-02T22:00+02", true, "09-03T04:00+02"),
        ("09-03T04:00+02", false, "09-03T22:00+02"),
        ("09-03T23:00+02", true, "09-04T00:00+02"),
        ("09-04T01:00+02", false, "09-05T00:00+02"),
        ("03-28T23:00+01", true, "03-29T05:00+02"),
    ] {
        assert_eq!((windows.is_open(at(now)), windows.next_change(at(now))), (is_open, Some(at(change))), "{now}");
        assert_eq!(windows.verdict(at(now)).until(), (!is_open).then(|| at(change)));
    }
}

#[test]
fn the_search_ends_if_no_window_opens() {
    let now = at("09-01T12:00Z");
    let verdict = Windows { allow: Vec::new(), deny: vec![window("* * * * *", 2)] }.verdict(now);
    assert_eq!((verdict.is_open(), verdict.until()), (false, None));
    assert!(Windows::default().verdict(now).is_open());
}

#[test]
fn frequent_windows_do_not_hide_a_distant_opening() {
    let each_minute = Window { schedule: schedule("* * * * *"), duration: SignedDuration::from_secs(30) };
    let windows = Windows { allow: vec![each_minute; 31], deny: vec![window("0 0 1 12 *", 30 * 24)] };
    assert_eq!(windows.next_change(at("12-01T12:00Z")), Some(at("12-31T00:00+01")));
}

proptest::proptest! {
    #[test]
    fn the_next_change_is_the_first_hour_that_differs(
        shapes in proptest::collection::vec((proptest::bool::ANY, 0..24, 1..12_i64), 0..5),
    ) {
        let mut windows = Windows::default();
        for (allows, hour, hours) in shapes {
            let list = if allows { &mut windows.allow } else { &mut windows.deny };
            list.push(window(&format!("0 {hour} * 8,9 *"), hours));
        }
        let now = at("09-01T12:00Z");
        let mut hours = (1..=24).map(|hours| now + SignedDuration::from_hours(hours));
        if let Some(change) = hours.find(|time| windows.is_open(*time) != windows.is_open(now)) {
            proptest::prop_assert_eq!(windows.next_change(now), Some(change));
        }
    }
}
