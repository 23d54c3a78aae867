//! Paths such as `images[name=web].newTag` and `metadata.labels."app.kubernetes.io/version"`.

pub(crate) use konfidence_sdk_base::path::Segment;

/// Returns `None` also for a position in a list, which would name another element after an edit.
pub(crate) fn parse(path: &str) -> Option<Vec<Segment>> {
    konfidence_sdk_base::path::parse(path).filter(|all| !all.iter().any(|it| matches!(it, Segment::Index(_))))
}

/// Returns the path of `key` in the map at `path`.
pub(super) fn join(path: &str, key: &str) -> String {
    let quote = if key.contains(['.', '[', ']']) { "\"" } else { "" };
    [path, if path.is_empty() { "" } else { "." }, quote, key, quote].concat()
}
