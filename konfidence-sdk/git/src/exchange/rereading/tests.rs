use super::*;

/// Returns the history of a log in which each letter is a version.
fn of_log(log: &str) -> VersionHistory {
    let mut history = VersionHistory::default();
    log.chars().for_each(|version| history.record("c", &Versions::from_iter([("web", version)])));
    history
}

/// Marks a withdrawn version with `-`, one that was withdrawn before with `~`, and an unknown fate with `?`.
fn shown(history: &VersionHistory) -> String {
    let entries = history.entries("web").iter().map(|entry| {
        let mark = match entry.departure {
            None => "",
            Some(Departure::Withdrawn) => "-",
            Some(Departure::WithdrawnBefore) => "~",
            Some(Departure::Unknown) => "?",
        };
        entry.version.clone() + &mark.repeat(entry.departures as usize)
    });
    entries.collect::<Vec<_>>().join(" ")
}

#[test]
fn v45_a_force_push_erases_nothing() {
    // What was recorded, the log that git has now, whether that log is cut, and the result.
    for (recorded, log, is_cut, expected) in [
        ("abc", "ab", false, "b a c-"),
        ("abc", "abd", false, "d b a c-"),
        ("abc", "c", false, "c b a"),
        ("aba", "a", false, "a b-"),
        ("aba", "ab", false, "b~ a"),
        ("aba", "aba", false, "a b-"),
        ("bc", "abca", false, "a c- b-"),
        ("abc", "cb", true, "b c- a"),
        ("abc", "de", true, "e d c? b? a?"),
    ] {
        let mut history = VersionHistory { is_cut, ..of_log(log) };
        keep(&mut history, &of_log(recorded), Ancestry::Rewritten);
        assert_eq!(shown(&history), expected, "{recorded}, then {log}");
    }
}

#[test]
fn v45_only_a_force_push_withdraws_what_the_log_lacks() {
    use Ancestry::{Kept, Rewritten, Unknown};

    // What was recorded, whether a merge has hidden some of that, the log that git has now, its ancestry, and the result.
    for (recorded, has_merge, log, ancestry, expected) in [
        ("abc", false, "ac", Kept, "c b a"),
        ("abc", false, "ac", Unknown, "c b? a"),
        ("abc", false, "ac", Rewritten, "c a b-"),
        ("abcd", true, "ac", Rewritten, "c b a d-"),
        ("abc", false, "ab", Unknown, "b a c-"),
    ] {
        let mut history = of_log(log);
        keep(&mut history, &VersionHistory { has_merge, ..of_log(recorded) }, ancestry);
        assert_eq!(shown(&history), expected, "{recorded}, then {log}, {ancestry:?}");
    }
}

#[test]
fn v32_the_version_of_a_later_stage_is_a_return() {
    // The stage's log, what a later stage had at its set-up, what the stage gets next, and the result.
    for (log, later, next, expected) in
        [("5", '3', '3', "3 5-"), ("256", '3', '3', "3 6- 5- 2"), ("2", '3', '3', "3 2"), ("5", '3', '4', "4 5")]
    {
        let [later, next] = [later, next].map(|version| Versions::from_iter([("web", version)]));
        let mut history = of_log(log);
        expect_return(&mut history, &next, &[later]);
        history.record("c", &next);
        assert_eq!(shown(&history), expected, "{log}");
    }
}
