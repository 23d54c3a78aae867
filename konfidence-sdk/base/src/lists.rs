//! Lists in messages.

use std::fmt;

/// Maximum number of items that a text lists, so that it stays readable with hundreds.
const MAX_LISTED: usize = 10;

/// Joins `items`, replacing the end of a long list by a count.
pub fn list<T: fmt::Display>(items: &[T], separator: &str) -> String {
    first_of(items, if items.len() > MAX_LISTED { MAX_LISTED - 1 } else { MAX_LISTED }, separator)
}

/// Lists the first `shown` items and counts the others.
pub fn first_of(items: impl IntoIterator<Item = impl fmt::Display>, shown: usize, separator: &str) -> String {
    let mut items = items.into_iter();
    let first = items.by_ref().take(shown).map(|item| item.to_string()).collect::<Vec<_>>().join(separator);
    match items.count() {
        0 => first,
        more => format!("{first}{separator}and {more} more"),
    }
}
