//! The order of two tags. Tags of the same shape are compared number by number, and a change of shape needs a person (V33).

use std::cmp::Ordering;

use super::dates;

/// The words that mark a prerelease. Other words, such as `alpine`, name a variant.
const PRERELEASES: [&str; 10] = ["alpha", "beta", "canary", "dev", "nightly", "pr", "pre", "preview", "rc", "snapshot"];
/// Minimum number of digits of an abbreviated commit id.
const SHORTEST_HASH: usize = 6;

#[derive(Debug, PartialEq, Eq)]
enum Part<'a> {
    Word(String),
    /// One number, or several with dots between them.
    Numbers(Vec<&'a str>),
    /// A letter that counts on after a number, as in `1.1.1w`.
    Letter(char),
    /// A commit id or a digest, which says nothing about the order.
    Hash {
        length: usize,
    },
}

/// Returns the length of the hash that `piece` is. `git describe` puts a `g` before its hash.
fn hash_length(piece: &str) -> Option<usize> {
    let digits = piece.strip_prefix('g').unwrap_or(piece);
    let is_hex = digits.len() >= SHORTEST_HASH && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    (is_hex && piece.contains(char::is_alphabetic)).then_some(digits.len())
}

/// What a piece such as `b10450` or `20270105a` is taken for. One short hash in 22 looks like these.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OneLetter {
    Number,
    Hash,
}

/// Returns whether `piece` is a number with one letter at an end, or the end of a version such as `1.2.0b10450`.
fn is_number_with_letter(piece: &str, follows_dot: bool) -> bool {
    let [(index, letter)] = piece.match_indices(char::is_alphabetic).collect::<Vec<_>>()[..] else { return false };
    letter != "g" && (index == 0 || index + 1 == piece.len() || follows_dot)
}

fn parse(tag: &str, one_letter: OneLetter) -> Vec<Part<'_>> {
    let mut parts = Vec::new();
    let mut follows_dot = false;
    for piece in tag.split_inclusive(|letter: char| !letter.is_alphanumeric()) {
        let mut rest = piece.trim_end_matches(|letter: char| !letter.is_alphanumeric());
        let is_counter = one_letter == OneLetter::Number && is_number_with_letter(rest, follows_dot);
        let mut follows_digit = false;
        if let Some(length) = hash_length(rest).filter(|_| !is_counter) {
            parts.push(Part::Hash { length });
            rest = "";
        }
        while let Some(is_number) = rest.chars().next().map(|letter| letter.is_ascii_digit()) {
            let end = rest.find(|letter: char| letter.is_ascii_digit() != is_number).unwrap_or(rest.len());
            let run;
            (run, rest) = rest.split_at(end);
            match parts.last_mut() {
                // A long number may be a hash without a letter, so it stays a part of its own.
                Some(Part::Numbers(numbers)) if is_number && follows_dot && run.len() < SHORTEST_HASH => {
                    numbers.push(run);
                }
                _ if is_number => parts.push(Part::Numbers(vec![run])),
                _ if run.eq_ignore_ascii_case("v") && !rest.is_empty() => {}
                _ if follows_digit && run.len() == 1 && rest.is_empty() => parts.extend(run.chars().map(Part::Letter)),
                _ => parts.push(Part::Word(run.to_lowercase())),
            }
            follows_digit = is_number;
            follows_dot = false;
        }
        follows_dot = piece.ends_with('.');
    }
    parts
}

/// Compares numbers of any length. A missing one counts as zero, so `1.2` is `1.2.0`.
fn compare_numbers(one: &[&str], other: &[&str]) -> Ordering {
    let number = |numbers: &[&str], index: usize| {
        let digits = numbers.get(index).map_or("", |digits| digits.trim_start_matches('0'));
        (digits.len(), digits.to_owned())
    };
    let orders = (0..one.len().max(other.len())).map(|index| number(one, index).cmp(&number(other, index)));
    orders.fold(Ordering::Equal, Ordering::then)
}

/// Returns how `next` is ordered relative to `present`. `None`: their shapes differ.
fn compare(present: &[Part<'_>], next: &[Part<'_>]) -> Option<Ordering> {
    let mut order = Ordering::Equal;
    for pair in present.iter().zip(next) {
        match pair {
            (Part::Word(old), Part::Word(new)) if old == new => {}
            (Part::Letter(old), Part::Letter(new)) => order = order.then(new.cmp(old)),
            (Part::Hash { .. }, Part::Hash { .. }) => {}
            // One short hash in 27 has no letter.
            (Part::Hash { length }, Part::Numbers(digits)) | (Part::Numbers(digits), Part::Hash { length }) if matches!(digits[..], [only] if only.len() == *length) =>
                {}
            // A bare number after `1.2.0` is more likely a build number or a hash than a release.
            (Part::Numbers(old), Part::Numbers(new)) if new.len() > 1 || old.len() == 1 => {
                if matches!((&old[..], &new[..]), ([old], [new]) if old.len() + 2 < new.len() && new.len() >= SHORTEST_HASH)
                {
                    return None;
                }
                // `1.11` usually moves on to each `1.11.x`, so it is not what has run as `1.11.0`.
                if new.len() < old.len() && compare_numbers(new, old).is_eq() {
                    return None;
                }
                order = order.then(compare_numbers(new, old));
            }
            _ => return None,
        }
    }
    (present.len() == next.len()).then_some(order)
}

/// Returns the order of two tags. If they may be dates with the year last, all ways to read them have to agree.
fn order_of(present: &str, next: &str) -> Option<Ordering> {
    let as_dates = dates::with_year_first(present).into_iter().zip(dates::with_year_first(next));
    let mut orders: Vec<_> = as_dates.filter_map(|(present, next)| Some(order_as_written(&present?, &next?))).collect();
    if orders.is_empty() || !dates::is_padded(present) || !dates::is_padded(next) {
        orders.push(order_as_written(present, next));
    }
    // With the year first, as in `27.01.30`, the last number may fall by any amount. Only a fall by one may be a year.
    if let [Some(old), Some(new)] = [present, next].map(dates::with_short_year_last)
        && [old[0], old[0] - 1].contains(&new[0])
        && new < old
    {
        orders.push(Some(Ordering::Less));
    }
    orders.into_iter().reduce(|one, other| if one == other { one } else { None })?
}

fn order_as_written(present: &str, next: &str) -> Option<Ordering> {
    if let [Some(old), Some(new)] = [present, next].map(dates::release_of_day)
        && old.0 == new.0
    {
        return Some(new.cmp(&old));
    }
    order_of_parts(present, next, OneLetter::Number).or_else(|| order_of_parts(present, next, OneLetter::Hash))
}

fn order_of_parts(present: &str, next: &str, one_letter: OneLetter) -> Option<Ordering> {
    let [present, next] = [present, next].map(|tag| parse(tag, one_letter));
    let is_prerelease = |part: &Part<'_>| matches!(part, Part::Word(word) if PRERELEASES.contains(&&**word));
    // A release follows its own prereleases, so `1.3.0` is higher than `1.3.0-rc1`.
    let as_release = || {
        let end = present.iter().position(is_prerelease).filter(|end| *end > 0)?;
        let variant = present[end..].iter().position(|part| matches!(part, Part::Word(_)) && !is_prerelease(part));
        let (numbers, rest) = next.split_at_checked(end)?;
        compare(&present[variant.map_or(present.len(), |start| end + start)..], rest)?;
        Some(compare(&present[..end], numbers)?.then(Ordering::Greater))
    };
    compare(&present, &next).or_else(as_release)
}

fn drops_a_number(present: &[Part<'_>], next: &[Part<'_>]) -> bool {
    matches!((present, next), ([Part::Numbers(old), ..], [Part::Numbers(new), ..]) if new.len() < old.len() && old.starts_with(new))
}

/// Returns whether the two tags alone show that `next` is the later one.
pub fn is_higher(present: &str, next: &str) -> bool {
    order_of(present, next) == Some(Ordering::Greater)
}

/// Returns what the two tags alone say against changing the component `name` from `present` to `next`.
pub fn against_change(name: &str, present: &str, next: &str) -> Option<String> {
    let [old, new] = [present, next].map(|tag| parse(tag, OneLetter::Hash));
    let is_date =
        |tag| dates::with_year_first(tag).iter().any(Option::is_some) || dates::with_short_year_last(tag).is_some();
    match order_of(present, next) {
        Some(Ordering::Less) => Some(format!("{name} {next} is lower than the current version, {present}")),
        Some(_) => None,
        None if is_date(present) && is_date(next) => {
            Some(format!("{name} {next} may be an earlier date than the current version, {present}"))
        }
        None if drops_a_number(&old, &new) => Some(format!(
            "{name} {next} only drops a number of the current version, {present}, so it may be a tag that moves"
        )),
        None if matches!(old[..], [Part::Numbers(_)]) => {
            Some(format!("{name} {next} is not a plain release number like the current version, {present}"))
        }
        None => Some(format!(
            "{name} {next} has a different tag format than the current version, {present}, so it may be a downgrade"
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::against_change;
    use crate::release::named::is_same_version;

    #[test]
    fn v33_a_charts_tag_is_its_version() {
        assert!(is_same_version("9.0.1_up1", "9.0.1+up1") && !is_same_version("9.0.1-up1", "9.0.1+up1"));
    }

    #[test]
    fn v33_what_two_tags_say_against_a_change() {
        for (expected, changes) in [
            ("lower", "v174>v21 1.10.0>1.9.9 release-12>release-9 1.0.0-rc.10>1.0.0-rc.2 7.2-alpine>7.1-alpine"),
            ("lower", "2027-02-01>2027-01-29 1.4.0-12-g4f2a9c1>1.4.0-3-g9b1c2d3 1.3.0-rc1>1.2.9 1.2.0+42>1.2.0_41"),
            ("lower", "main-4f2a9c1-1798884000>main-9b1c2d3-1798880000 7.1-alpine3.18>7.1-alpine3.9"),
            ("lower", "123456789012345678901234567890>123456789012345678901234567889 20270201T0900>20270129T1015"),
            ("lower", "20270105a>20260301b 20270105b>20270105a 20270105a>20270105 b10450>b10020 b10000>b9999"),
            ("lower", "20270105a-alpine>20260301b-alpine 1.2.0b10450>1.2.0b10020 1.1.1w>1.1.1v 123456b>123456a"),
            (
                "lower",
                "05.01.2027>28.12.2026 01-05-2027>12-28-2026 05012027>28122026 main-05.01.2027-2>main-28.12.2026",
            ),
            ("lower", "v2027-01-30-2>v2027-01-30 2027-01-30-10>2027-01-30-9 2027-01-31>2027-01-30-2 1.3.2027>1.2.2027"),
            ("earlier date", "05.01.27>28.12.26 05.02.27>28.01.27 5.1.2027>28.12.2026 02.02.2027>05.01.2027"),
            ("nothing", "v2027-01-30>v2027-01-30-2 v2027-01-30-2>v2027-01-31 20270130.2>20270131 20270105>20270105a"),
            ("nothing", "20260301b>20270105a b9999>b10000 28.12.2026>05.01.2027 1.1.1v>1.1.1w 9.0.1_up1>9.0.1+up1"),
            ("nothing", "b104500>4f2a9c1 1234567>123456a b104500>a100200 1.2.2027>1.3.2027 1122027>2112026"),
            ("not a plain release", "1.2.0>1.2.0-2 1.2.0>1.2.0a"),
            ("not a plain release", "v174>4f2a9c1 v174>9472011 1.2.0>1.3.0-rc1 1.2.0>1.2.1-fix-cart 1.2.0>pr-45"),
            ("only drops a number", "1.11.0>1.11 v1.11.0>v1 1.0.0>1.0 7.1.0-alpine>7.1-alpine 1.3.0-rc1>1.3"),
            ("not a plain release", "1.2.0>latest 1.2.0>83 1.2.0>é"),
            (
                "different tag format",
                "4f2a9c1>latest latest>1.2.0 main-4f2a9c1>cart-9b1c2d3 7.1-alpine>7.2 pr-45>1.2.0",
            ),
            ("different tag format", "1.3.0-rc1>latest 1.3.0-rc1-alpine>1.3.0 4f2a9c1>83"),
            (
                "nothing",
                "v21>v174 1.2>v1.3.0 1.11>1.11.0 1.11.2>1.12 9f2a9c1>1a2b3c4 sha-9f2a9c1>sha-1a2b3c4 7.1-alpine>7.2-alpine",
            ),
            ("nothing", "1.3.0-rc1>1.3.0 1.3.0-rc1>1.3.0-rc2 1.3.0-rc.1-alpine>1.3.0-alpine 2027-01-29>2027-02-01"),
            ("nothing", "1.4.0-3-g9b1c2d3>1.4.0-12-g1234567 main-9f2a9c1-1798880000>main-1234567-1798884000"),
            (
                "nothing",
                "9472011>4f2a9c1 4f2a9c1>1234567 1.2.3.f2a9c1e>1.2.4.1234567 @9f2a9c19f2a9>@1a2b3c41a2b3 7>7.1",
            ),
        ] {
            for (present, next) in changes.split(' ').filter_map(|change| change.split_once('>')) {
                let reason = against_change("web", present, next).unwrap_or("nothing".into());
                assert!(reason.contains(expected), "{present} to {next}: {reason}");
            }
        }
    }
}
