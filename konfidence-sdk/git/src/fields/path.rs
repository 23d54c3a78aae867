//! Paths such as `images[name=web].newTag` and `metadata.labels."app.kubernetes.io/version"`.

pub(crate) use konfidence_sdk_base::path::Segment;

/// Returns `None` also for a position in a list, which would name another element after an edit.
pub(crate) fn parse(path: &str) -> Option<Vec<Segment>> {
    konfidence_sdk_base::path::parse(path).filter(|all| !all.iter().any(|it| matches!(it, Segment::Index(_))))
}

/// Returns the keys of a path, and the values by which it selects elements of lists.
pub(crate) fn keys(path: &str) -> Vec<String> {
    let keys = parse(path).unwrap_or_default().into_iter().filter_map(|segment| match segment {
        Segment::Key(key) | Segment::Element(_, key) => Some(key),
        Segment::Index(_) => None,
    });
    keys.collect()
}

/// Returns the path of `key` in the map at `path`.
pub(crate) fn join(path: &str, key: &str) -> String {
    let quote = if key.contains(['.', '[', ']']) { "\"" } else { "" };
    [path, if path.is_empty() { "" } else { "." }, quote, key, quote].concat()
}
