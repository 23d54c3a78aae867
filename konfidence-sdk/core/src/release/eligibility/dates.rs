//! Dates in tags, such as `v2027-01-30-2` and `05.01.2027` (V33).

use std::ops::{Range, RangeInclusive};

/// The numbers that are taken for a year.
const YEARS: RangeInclusive<u32> = 2010..=2099;

fn is_date([year, month, day]: [u32; 3]) -> bool {
    YEARS.contains(&year) && (1..=12).contains(&month) && (1..=31).contains(&day)
}

/// Returns each place in `tag` that has three numbers with these counts of digits, and the numbers.
///
/// They are written as one number, or with one character between them.
fn triples(tag: &str, digits: [usize; 3]) -> impl Iterator<Item = (Range<usize>, [u32; 3])> {
    let is_digit = |index: usize| tag.as_bytes().get(index).is_some_and(u8::is_ascii_digit);
    let starts = (0..tag.len()).filter(move |start| is_digit(*start) && (*start == 0 || !is_digit(start - 1)));
    starts.filter_map(move |start| {
        let mut rest = &tag[start..];
        let mut numbers = [0; 3];
        for (number, count) in numbers.iter_mut().zip(digits) {
            let text;
            (text, rest) = rest.strip_prefix(['.', '-', '_']).unwrap_or(rest).split_at_checked(count)?;
            *number = text.parse().ok()?;
        }
        let end = tag.len() - rest.len();
        let separators = end - start - digits.iter().sum::<usize>();
        (!is_digit(end) && separators != 1).then_some((start..end, numbers))
    })
}

/// Returns `tag` with the year of its date first: once if the day precedes the month, and once if it follows.
///
/// Each is `None` unless that gives a date.
pub(super) fn with_year_first(tag: &str) -> [Option<String>; 2] {
    let spellings = [[2, 2, 4], [1, 2, 4], [2, 1, 4], [1, 1, 4]];
    [false, true].map(|is_month_first| {
        spellings.into_iter().flat_map(|digits| triples(tag, digits)).find_map(|(place, [first, second, year])| {
            // Shorter numbers than `05012027` are counters.
            let is_counter = place.len() < 8 && tag[place.clone()].bytes().all(|byte| byte.is_ascii_digit());
            let [month, day] = if is_month_first { [first, second] } else { [second, first] };
            (is_date([year, month, day]) && !is_counter)
                .then(|| format!("{}{year}-{month:02}-{day:02}{}", &tag[..place.start], &tag[place.end..]))
        })
    })
}

/// Returns the year, the month and the day of a tag such as `28.12.26`, if that may end with a year of two digits.
pub(super) fn with_short_year_last(tag: &str) -> Option<[u32; 3]> {
    let (_, [day, month, year]) = triples(tag, [2, 2, 2]).find(|(place, _)| place.len() == 8)?;
    Some([2000 + year, month, day]).filter(|date| is_date(*date))
}

/// Returns whether `tag` has two digits for both the day and the month, which a version such as `1.2.2027` has not.
pub(super) fn is_padded(tag: &str) -> bool {
    triples(tag, [2, 2, 4]).any(|(_, [_, _, year])| YEARS.contains(&year))
}

/// Returns the text before the date of `tag`, that date, and which further release of that day it is.
///
/// `None`: more follows the date than a letter or a short number, as in `20270130a` and `2027-01-30-2`.
pub(super) fn release_of_day(tag: &str) -> Option<(&str, [u32; 3], u32)> {
    let (place, date) = triples(tag, [4, 2, 2]).find(|(_, date)| is_date(*date))?;
    let count = match &tag.as_bytes()[place.end..] {
        [] => 0,
        [letter @ b'a'..=b'z'] => u32::from(letter - b'a') + 1,
        [b'.' | b'-' | b'_', digits @ ..] if digits.len() <= 4 => tag[place.end + 1..].parse().ok()?,
        _ => return None,
    };
    Some((tag[..place.start].trim_end_matches('v'), date, count))
}
