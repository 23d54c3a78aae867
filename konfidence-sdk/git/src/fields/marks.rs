//! The values on lines that end with the comment `konfidence: COMPONENT`, in files that need not be YAML (V114).

use std::ops::Range;
use std::sync::LazyLock;

use regex::Regex;

use super::digests;

/// The comment in YAML, Jsonnet, CUE, HCL, Go templates and Jinja.
static COMMENT: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(
        r"(?m)(?:\{\{-? ?/\*|\{#-?|/\*|//|#) konfidence: ([^ \t\r\n]+)[ \t]*(?:\*/(?: ?-?\}\})?|-?#\})?[ \t\r]*$",
    )
    .ok()
});
const QUOTES: [char; 3] = ['"', '\'', '`'];

pub(super) struct Mark<'a> {
    pub(super) component: &'a str,
    /// The word that has the version, without its quotes. There are several if the line is ambiguous.
    pub(super) words: Vec<Range<usize>>,
}

pub(super) fn all(text: &str) -> Vec<Mark<'_>> {
    let comments = COMMENT.iter().flat_map(|comment| comment.captures_iter(text));
    let marks = comments.filter_map(|comment| {
        let (component, end) = (comment.get(1)?.as_str(), comment.get(0)?.start());
        let start = text[..end].rfind('\n').map_or(0, |end| end + 1);
        // A line that is commented out marks nothing.
        let code = Some(without_comments(&text[start..end])).filter(|code| !code.is_empty())?;
        let words = words(code, component).into_iter();
        Some(Mark { component, words: words.map(|word| start + word.start..start + word.end).collect() })
    });
    marks.collect()
}

/// Returns a line without the comments at its end. They often name other versions, as in `# was 0.9.0`.
fn without_comments(line: &str) -> &str {
    let mut open_quote = None;
    for (index, letter) in line.char_indices() {
        let (before, rest) = line.split_at(index);
        let is_last_block =
            rest.starts_with("/*") && rest.split_once("*/").is_none_or(|(_, end)| end.trim().is_empty());
        let follows_gap = before.is_empty() || before.ends_with([' ', '\t', ';', ',']);
        match open_quote {
            Some(quote) if letter == quote => open_quote = None,
            None if QUOTES.contains(&letter) => open_quote = Some(letter),
            None if follows_gap && (letter == '#' || rest.starts_with("//") || is_last_block) => {
                return before.trim_end();
            }
            _ => {}
        }
    }
    line.trim_end()
}

/// Returns the words of a line that may be its version.
///
/// In `tag: *"v1" | string` and `image: 'web:v1',` that is not the last word, so one in quotes comes first.
fn words(code: &str, component: &str) -> Vec<Range<usize>> {
    let is_gap = |letter: char| letter.is_ascii_whitespace() || QUOTES.contains(&letter);
    let word_before = |end: usize| code[..end].rfind(is_gap).map_or(0, |gap| gap + 1)..end;
    let is_value = |word: &Range<usize>| {
        let after = &code[word.end + 1..];
        code[word.clone()].ends_with(char::is_alphanumeric)
            && !after.starts_with(char::is_alphanumeric)
            && !after.trim_start().starts_with([':', '='])
    };
    let mut quoted: Vec<_> = code.match_indices(QUOTES).map(|(end, _)| word_before(end)).filter(is_value).collect();
    let last = word_before(code.trim_end_matches(QUOTES).len());
    let ends_with_version = code.ends_with(char::is_alphanumeric) && code[last.clone()].contains(char::is_numeric);
    if quoted.is_empty() || ends_with_version || code.ends_with(QUOTES) {
        return vec![last];
    }
    let is_image = |word: &Range<usize>| split(&code[word.clone()]).0.ends_with([':', '@']);
    if quoted.iter().any(is_image) {
        quoted.retain(is_image);
    } else if quoted.len() > 1 {
        // What names the image is no version, as in `app('web', 'v1')`.
        quoted.retain(|word| code[word.clone()] != *component && !code[word.clone()].contains('/'));
    }
    quoted
}

/// Splits a word such as `ghcr.io/acme/web:v1` or `TAG=v1` before its version.
pub(super) fn split(word: &str) -> (&str, &str) {
    let name = word.rfind(['/', '=']).map_or(0, |gap| gap + 1);
    let start = match word[name..].find([':', '@']) {
        Some(end) if !word[name..].starts_with("sha256:") => {
            // In `v1@sha256:…`, the digest follows a tag.
            let is_tag = name == 0 && word[end..].starts_with('@');
            if is_tag { 0 } else { name + end + 1 }
        }
        _ if word[..name].ends_with('=') => name,
        _ => 0,
    };
    word.split_at(start)
}

/// Returns the image that `word` names. If an expression computes its beginning, only its last part is known.
pub(super) fn image(word: &str) -> Option<&str> {
    let image = split(word).0.strip_suffix([':', '@'])?.rsplit('=').next()?;
    let is_plain = |text: &&str| {
        text.starts_with(char::is_alphanumeric) && text.chars().all(|it| it.is_alphanumeric() || "./:_-".contains(it))
    };
    [image, image.rsplit('/').next()?].into_iter().find(is_plain)
}

/// Returns where the digests begin that belong to the value at `offset`: on the lines around it with the same indentation.
pub(super) fn digests_beside(text: &str, offset: usize) -> Vec<usize> {
    let mut end = 0;
    let lines = text.split_inclusive('\n').map(|line| {
        end += line.len();
        (end - line.len(), line)
    });
    let lines: Vec<_> = lines.collect();
    let indentation = |line: &str| line.len() - line.trim_start().len();
    let mut blocks = lines.chunk_by(|(_, one), (_, other)| indentation(one) == indentation(other));
    let is_own = |(start, line): &&(usize, &str)| (*start..start + line.len()).contains(&offset);
    let Some((block, (_, own))) = blocks.find_map(|block| Some((block, block.iter().find(is_own)?))) else {
        return Vec::new();
    };
    let found = block.iter().filter_map(|(start, line)| {
        let (key, value) = entry(line)?;
        let is_beside = digests::is_digest(key, value) && digests::belongs_to(key, entry(own)?.0);
        line.find(value).filter(|_| is_beside).map(|column| start + column)
    });
    found.collect()
}

/// Returns the key and the first word of a line such as `sha: 'ab12',`.
fn entry(line: &str) -> Option<(&str, &str)> {
    let (key, rest) = line.split_once([':', '='])?;
    let mut words = rest.trim_start_matches(':').split([' ', '\t', '\r', '\n', '"', '\'', ',']);
    Some((key.trim().trim_matches(QUOTES), words.find(|word| !word.is_empty())?))
}

/// Returns whether the line of the value at `offset` gives a digest its key.
pub(super) fn is_digest(text: &str, offset: usize) -> bool {
    let line = text[text[..offset].rfind('\n').map_or(0, |end| end + 1)..].lines().next();
    line.and_then(entry).is_some_and(|(key, value)| digests::is_digest(key, value))
}
