use super::*;

/// The tests of `konfidence-registry` compare the same table with the real Helm.
#[test]
fn a104_a_range_admits_what_helm_admits() {
    let mut lines = include_str!("ranges.txt").lines();
    let versions: Vec<_> = lines.next().unwrap().split(' ').collect();
    for (range, expected) in lines.map(|line| line.split_once(':').unwrap()) {
        let admits = |version: &&str| Range::parse(range).unwrap().admit(&Version::of_tag(version).unwrap()).is_ok();
        assert_eq!(versions.iter().copied().filter(admits).collect::<Vec<_>>().join(" "), expected.trim(), "{range}");
    }
}

#[test]
fn a113_a114_the_highest_tag_is_chosen_with_an_account() {
    for (selector, tags, account) in [
        ("*", "2025.12.1 2026.04.2 latest", "2026.04.2 is chosen before 2025.12.1"),
        ("^1", "1.2.0_9 1.2.0_10 1.2 1.2.0", "1.2.0_10 is chosen before 1.2.0_9, 1.2.0, 1.2"),
        ("^1 !=1.2.0_10", "1.2.0_9 1.2.0_10", "only 1.2.0_9 matches; 1.2.0_10 is excluded"),
        (
            ">=16",
            "16.4 4711",
            "only 16.4 matches; 4711 is no version of two or three numbers, and would need a pattern",
        ),
        (
            "^1",
            "0.9 1.0 1.1-rc.1 2.0 2.1",
            "only 1.0 matches; 1.1-rc.1 is a pre-release, and the range names none; 2.1 is outside the range",
        ),
        ("{number}-{number} !=7-12", "7-09 7-12", "only 7-09 matches; 7-12 is excluded"),
        (
            "^1 !=1.6.1",
            "1.5.0 1.6 1.6.1",
            "only 1.5.0 matches; 1.6.1 is excluded; 1.6 may stand for a version that does not match",
        ),
        ("=1.2.0+9", "1.2.0_9 1.2.0_10", "only 1.2.0_9 matches; 1.2.0_10 is outside the range"),
        ("^1.0-0", "1.0-rc.054", "only 1.0-rc.054 matches"),
        ("main-{number}-{any}", "main-9-f main-10-a-b pr-11-c", "main-10-a-b is chosen before main-9-f"),
        ("main-{any}-{number} !=10", "main-f-9 main-1-10", "only main-f-9 matches; main-1-10 is excluded"),
        (
            "{semver}-alpine",
            "1.9.0-alpine 1.10.0-alpine 1.11.0",
            "1.10.0-alpine is chosen before 1.9.0-alpine; 1.11.0 does not fit the pattern",
        ),
        (
            "{semver}-r{number} ~1.2 !=1.2.0+11",
            "1.2.0-r9 1.2.0-r10 1.2.0-r11",
            "1.2.0-r10 is chosen before 1.2.0-r9; 1.2.0-r11 is excluded",
        ),
    ] {
        let tags: Vec<_> = tags.split(' ').map(str::to_owned).collect();
        assert_eq!(Selector::parse(selector).unwrap().choose(&tags, |it| it.replace('_', "+")).to_string(), account);
    }
    for (selector, why) in
        [("main-{any}", "it needs"), ("{nr}", "\"{nr}\" is not"), ("main-*", "or a pattern"), ("^1 ||", "empty")]
    {
        assert!(Selector::parse(selector).err().unwrap().contains(why), "{selector}");
    }
}
