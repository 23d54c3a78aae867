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
        ("@every 1h", "is none of @hourly, @daily"),
        ("TZ=UTC 0 0 * * *", "five fields"),
        ("0 0 L * *", "\"L\""),
        ("0 0 ? * 5#2", "\"5#2\""),
        ("0 24 * * *", "\"24\" as its hour; use 0 to 23"),
        ("0 0 * * FRY", "\"FRY\" as its day of week; use 0 to 7, or SUN to SAT"),
        ("*/0 * * * *", "the step \"0\" in its minute"),
        ("0 2 * * FRI-MON", "the range FRI-MON, which runs backwards; write FRI-SAT,SUN-MON"),
        ("0 22-2 * * FRI-SUN", "write 22-23,0-2"),
        ("0 2 * DEC-FEB *", "write DEC,JAN-FEB"),
        ("0 0 30 2 *", "never fires"),
    ] {
        let message = Schedule::new(expression, TimeZone::UTC).unwrap_err().to_string();
        assert!(message.contains(expression) && message.contains(problem), "{message}");
    }
}

/// U10. September 2 is a Wednesday.
#[test]
fn stars_and_macros_mean_what_they_do_in_a_cron_job() {
    for (expression, next) in [
        ("0 2 */1 * SAT", "09-05T02:00+02"),
        ("0 2 3,* * SAT", "09-05T02:00+02"),
        ("0 2 15 * */1", "09-15T02:00+02"),
        ("0 2 */2 * SAT", "09-03T02:00+02"),
        ("0 2 ? * SAT", "09-05T02:00+02"),
        ("? ? 15 ? ?", "09-15T00:00+02"),
        ("0 2 * * FRI-SAT,SUN-MON", "09-04T02:00+02"),
        ("@hourly", "09-02T13:00+02"),
        ("@daily", "09-03T00:00+02"),
        ("@weekly", "09-06T00:00+02"),
        ("@monthly", "10-01T00:00+02"),
        ("@yearly", "12-31T23:00Z"),
    ] {
        assert_eq!(schedule(expression).next_after(at("09-02T12:00+02")), Some(at(next)), "{expression}");
    }
}

#[test]
fn u51_a_freeze_made_of_minutes_has_an_end() {
    for (expression, now, opens) in [
        ("* * 1-20 3 *", "03-03T12:00Z", "03-21T00:00+01"),
        ("* * * 3 *", "03-03T12:00Z", "04-01T00:00+02"),
        ("0-57 * * 3 *", "03-03T12:00Z", "03-03T12:58Z"),
        // The hour that is repeated has no triggers.
        ("* * * 10 *", "10-03T12:00Z", "10-25T02:00+01"),
    ] {
        let freeze = Window { schedule: schedule(expression), duration: SignedDuration::from_mins(1) };
        let windows = Windows { allow: Vec::new(), deny: vec![freeze] };
        assert_eq!(windows.next_change(at(now)), Some(at(opens)), "{expression}");
    }
}

#[test]
fn u51_a_search_that_is_cut_short_says_so() {
    let blink = || vec![Window { schedule: schedule("* * * * *"), duration: SignedDuration::from_secs(30) }];
    let verdict = Windows { allow: blink(), deny: blink() }.verdict(at("09-01T12:00Z"));
    assert!(format!("{verdict:?}").contains("the next opening is unknown"), "{verdict:?}");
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
