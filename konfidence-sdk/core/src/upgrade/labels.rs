//! The syntax of labels in selectors (U6). With `NotIn` or `DoesNotExist`, a mistake would select every binding.

use konfidence_types::upgrade::Selectors;

const NAME: &str = "at most 63 letters, digits, '-', '_' and '.', with a letter or digit at both ends";

/// Returns a message for each key or value that no label can have, beginning with its path below `selectors`.
pub(super) fn problems(selectors: &Selectors) -> Vec<String> {
    let mut problems = Vec::new();
    for (key, value) in &selectors.match_labels {
        problems.extend(key_problem(key).map(|problem| format!("matchLabels: {problem}")));
        problems.extend(value_problem(value).map(|problem| format!("matchLabels[{key}]: {problem}")));
    }
    for (at, requirement) in selectors.match_expressions.iter().enumerate() {
        let path = format!("matchExpressions[{at}]");
        problems.extend(key_problem(&requirement.key).map(|problem| format!("{path}.key: {problem}")));
        for (at, value) in requirement.values.iter().enumerate() {
            problems.extend(value_problem(value).map(|problem| format!("{path}.values[{at}]: {problem}")));
        }
    }
    problems
}

fn key_problem(key: &str) -> Option<String> {
    let is_part = |part: &str| is_word(part, "-") && !part.contains(char::is_uppercase);
    let is_key = match key.split_once('/') {
        Some((prefix, name)) => prefix.len() <= 253 && prefix.split('.').all(is_part) && is_name(name),
        None => is_name(key),
    };
    (!is_key).then(|| format!("no label has the key {key:?}; after an optional DNS name and '/', use {NAME}"))
}

fn value_problem(value: &str) -> Option<String> {
    (!value.is_empty() && !is_name(value)).then(|| format!("no label has the value {value:?}; use {NAME}"))
}

fn is_name(text: &str) -> bool {
    text.len() <= 63 && is_word(text, "-_.")
}

/// Returns whether `text` consists of letters and digits, with `punctuation` only between them.
fn is_word(text: &str, punctuation: &str) -> bool {
    let is_plain = |it: char| it.is_ascii_alphanumeric();
    text.starts_with(is_plain)
        && text.ends_with(is_plain)
        && text.chars().all(|it| is_plain(it) || punctuation.contains(it))
}
