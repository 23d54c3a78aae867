//! Patterns of files and keys: `*` is a part of one name, `**` is any folders, and `{app}` is a name that is the same each time.

pub(crate) const APP: &str = "{app}";

/// What the wildcards of a pattern stand for in one text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Match<'a> {
    pub(crate) app: Option<&'a str>,
    /// The text of each `*` and `**`, in their order.
    pub(crate) parts: Vec<&'a str>,
}

/// Maximum number of wildcards, each of which multiplies the time of a search.
pub(crate) const MAX_WILDCARDS: usize = 8;

pub(crate) fn find<'a>(pattern: &str, text: &'a str) -> Option<Match<'a>> {
    // The ending rules most files out without a search.
    let ending = pattern.bytes().rposition(|byte| matches!(byte, b'*' | b'}' | b'/')).map_or(0, |last| last + 1);
    if text.ends_with(&pattern[ending..]) { rest(pattern, text, None) } else { None }
}

/// Returns whether a key or a value fits. Its slashes are letters like any other.
pub(crate) fn fits(pattern: &str, text: &str) -> bool {
    if !pattern.contains('*') && !pattern.contains(APP) {
        return pattern == text;
    }
    pattern == "*" || find(&pattern.replace('/', "\u{0}"), &text.replace('/', "\u{0}")).is_some()
}

/// Replaces each `*` and `**` of `pattern` by the next of `parts`.
pub(crate) fn filled<'a>(pattern: &str, parts: &mut impl Iterator<Item = &'a str>) -> String {
    let pattern = pattern.replace("**/", "\0").replace("**", "*");
    let pieces = pattern.split(['*', '\0']).map(str::to_owned);
    pieces.reduce(|all, next| all + parts.next().unwrap_or_default() + &next).unwrap_or_default()
}

fn rest<'a>(pattern: &str, text: &'a str, app: Option<&'a str>) -> Option<Match<'a>> {
    let Some(start) = [pattern.find('*'), pattern.find(APP)].into_iter().flatten().min() else {
        return (pattern == text).then(|| Match { app, parts: Vec::new() });
    };
    let text = text.strip_prefix(&pattern[..start])?;
    let pattern = &pattern[start..];
    let wildcard = [APP, "**/", "**", "*"].into_iter().find(|wildcard| pattern.starts_with(wildcard))?;
    let longest = if wildcard.starts_with("**") { text.len() } else { text.find('/').unwrap_or(text.len()) };
    let pattern = &pattern[wildcard.len()..];
    // A wildcard can end only before the letter that follows it in the pattern.
    let next = pattern.bytes().next().filter(|next| !matches!(next, b'*' | b'{'));
    let ends = (0..=longest).filter(|end| next.is_none() || text.as_bytes().get(*end).copied() == next);
    ends.filter_map(|end| text.split_at_checked(end)).find_map(|(part, after)| match wildcard {
        APP if part.is_empty() || app.is_some_and(|app| app != part) => None,
        APP => rest(pattern, after, Some(part)),
        "**/" if !part.is_empty() && !part.ends_with('/') => None,
        _ => {
            let mut found = rest(pattern, after, app)?;
            found.parts.insert(0, part);
            Some(found)
        }
    })
}

/// Returns a path from the repository's root for `path`, which is relative to `folder`. `None`: it leaves the repository.
pub(crate) fn resolve(folder: &str, path: &str) -> Option<String> {
    let mut parts = Vec::new();
    for part in folder.split('/').filter(|_| !path.starts_with('/')).chain(path.split('/')) {
        match part {
            "" | "." => {}
            ".." => _ = parts.pop()?,
            name => parts.push(name),
        }
    }
    Some(parts.join("/"))
}

/// Returns whether `word` stands in `path` by itself, and not as a part of a longer word.
pub(crate) fn has_word(path: &str, word: &str) -> bool {
    format!("-{}-", path.replace(['/', '.', '_'], "-")).contains(&format!("-{word}-"))
}

/// Replaces `word` where no letter or digit stands beside it.
pub(crate) fn replace_word(text: &str, word: &str, by: &str) -> String {
    let mut replaced = text.to_owned();
    for (start, _) in text.rmatch_indices(word) {
        let end = start + word.len();
        let is_inside = |letter: char| letter.is_alphanumeric() || "{}".contains(letter);
        if !text[..start].ends_with(is_inside) && !text[end..].starts_with(is_inside) {
            replaced.replace_range(start..end, by);
        }
    }
    replaced
}
