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
fn v32_a_return_withdraws_the_versions_in_between() {
    for (log, expected) in [
        ("abbc", "c b a"),
        ("aba", "a b-"),
        ("abcad", "d a c- b-"),
        ("abcb", "b c- a"),
        ("abab", "b~ a~"),
        ("ababa", "a~ b--"),
        ("abacb", "b~ c~ a~"),
        ("abcba", "a b- c--"),
    ] {
        assert_eq!(shown(&of_log(log)), expected, "{log}");
    }
}
