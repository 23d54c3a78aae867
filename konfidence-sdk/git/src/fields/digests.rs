//! The keys that pin an image by its digest beside its tag, such as `digest`, `sha` and `imageDigest` (V113).

/// The endings of such keys, in lower case.
const ENDINGS: [&str; 5] = ["digest", "hash", "sha", "sha256", "shasum"];

fn without_ending<'a>(key: &'a str, endings: &[&str]) -> Option<&'a str> {
    let lower = key.to_ascii_lowercase();
    endings.iter().find(|ending| lower.ends_with(**ending)).map(|ending| &key[..key.len() - ending.len()])
}

/// Returns what a key or a path is about, which is the same for a tag and its digest: `web` for `web.imageTag` and `web.sha`.
pub(crate) fn subject(path: &str) -> &str {
    // A parameter of Helm has its key in its name.
    let key = path.strip_suffix("].value").unwrap_or(path);
    let Some(start) = without_ending(key, &ENDINGS).or_else(|| without_ending(key, &["tag"])) else { return path };
    let is_whole_key = |rest: &&str| rest.is_empty() || rest.ends_with('.');
    without_ending(start, &["new", "image", "image_"]).filter(is_whole_key).unwrap_or(start).trim_end_matches('.')
}

/// Returns whether `value` is a digest without `sha256:`. The id of a commit is shorter.
pub(super) fn is_bare(value: &str) -> bool {
    value.len() == 64 && value.bytes().all(|byte| byte.is_ascii_hexdigit())
}

pub(super) fn is_key(key: &str) -> bool {
    without_ending(key, &ENDINGS).is_some()
}

/// Returns whether an entry is a digest.
pub(super) fn is_digest(key: &str, value: &str) -> bool {
    is_key(key) && (value.starts_with("sha256:") || is_bare(value))
}

/// Returns whether the digest under `key` belongs to the version under its neighbour `other`.
pub(super) fn belongs_to(key: &str, other: &str) -> bool {
    subject(key).is_empty() || subject(key) == subject(other)
}
