//! Paths such as `images[name=web].newTag` and `metadata.labels."app.kubernetes.io/version"`.

#[derive(PartialEq, Eq)]
pub(super) enum Segment<'a> {
    Key(&'a str),
    /// The element of a list in which this key has this value. A position would name another one after an edit.
    Element(&'a str, &'a str),
}

pub(super) fn parse(mut path: &str) -> Option<Vec<Segment<'_>>> {
    let mut segments = Vec::new();
    while !path.is_empty() {
        let rest = if let Some(inside) = path.strip_prefix('[') {
            let (selector, rest) = inside.split_once(']')?;
            let (key, value) = selector.split_once('=')?;
            segments.push(Segment::Element(key, value.trim_matches('"')));
            rest
        } else {
            let (key, rest) = match path.strip_prefix('"') {
                Some(inside) => inside.split_once('"')?,
                None => path.split_at(path.find(['.', '[']).unwrap_or(path.len())),
            };
            segments.extend((!key.is_empty()).then_some(Segment::Key(key)));
            rest
        };
        path = rest.strip_prefix('.').unwrap_or(rest);
    }
    Some(segments)
}

/// Returns the path of `key` in the map at `path`.
pub(super) fn join(path: &str, key: &str) -> String {
    let quote = if key.contains(['.', '[']) { "\"" } else { "" };
    [path, if path.is_empty() { "" } else { "." }, quote, key, quote].concat()
}
