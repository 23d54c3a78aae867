//! How far back a query looks, so that a fix is not judged by the errors of the version that it replaces (G67).

/// Maximum number of seconds for which a check waits.
const MAX_WAIT: i64 = 15 * 60;

/// The units of a query in seconds. A number without one counts in seconds too.
const UNITS: [(&str, i64); 8] =
    [("ms", 0), ("s", 1), ("", 1), ("m", 60), ("h", 3600), ("d", 86_400), ("w", 604_800), ("y", 31_536_000)];

/// Returns the seconds of a duration such as `1h30m`.
fn seconds(duration: &str) -> Option<i64> {
    let (mut rest, mut sum) = (duration.trim(), 0_i64);
    while !rest.is_empty() {
        let (number, after) = rest.split_at(rest.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(rest.len()));
        let unit;
        (unit, rest) = after.split_at(after.find(|letter: char| letter.is_ascii_digit()).unwrap_or(after.len()));
        let (_, length) = UNITS.iter().find(|(name, _)| *name == unit)?;
        sum = sum.saturating_add(number.parse::<i64>().ok()?.saturating_mul(*length));
    }
    Some(sum)
}

/// Returns `query` without its strings, in which brackets belong to regular expressions.
fn without_strings(query: &str) -> String {
    let (mut quote, mut is_escaped) = (None, false);
    let outside = query.chars().filter(|&letter| {
        let was_inside = quote.is_some();
        match quote {
            None if "\"'`".contains(letter) => quote = Some(letter),
            Some(open) if open == letter && !is_escaped => quote = None,
            _ => {}
        }
        is_escaped = letter == '\\' && !is_escaped && quote != Some('`');
        !was_inside
    });
    outside.collect()
}

/// Returns the longest range of `query` in seconds, up to the limit. That of a subquery adds to the ranges within it.
pub(super) fn of(query: &str) -> i64 {
    let (mut range, mut subquery) = (0, 0);
    for (inside, _) in without_strings(query).split('[').skip(1).filter_map(|rest| rest.split_once(']')) {
        match inside.split_once(':') {
            Some((outer, _)) => subquery = subquery.max(seconds(outer).unwrap_or(0)),
            None => range = range.max(seconds(inside).unwrap_or(0)),
        }
    }
    range.saturating_add(subquery).min(MAX_WAIT)
}

#[cfg(test)]
mod tests {
    #[test]
    fn g67_a_query_looks_back_as_far_as_its_longest_range() {
        for (query, seconds) in [
            ("job:errors:ratio", 0),
            ("sum(rate(errors[1m])) / sum(rate(requests[ 2m30s ]))", 150),
            ("rate(errors[90])", 90),
            (r#"rate(errors{code=~"[45]0\"[9m]", a='[8m]'}[1m])"#, 60),
            ("max_over_time(rate(errors[1m])[5m:30s])", 360),
            ("increase(errors[99999999999999999y])", 900),
            ("rate(errors[$range])", 0),
        ] {
            assert_eq!(super::of(query), seconds, "{query}");
        }
    }
}
