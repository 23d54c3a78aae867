//! Paths into YAML, such as `images[name=web].newTag` and `spec.containers[0].image`.
//!
//! A key with a dot has three spellings, which all mean the same: `a."b.c"`, `a["b.c"]`, and Helm's `a.b\.c`.

/// One step of a path.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(clippy::exhaustive_enums, reason = "each reader has to decide on each")]
pub enum Segment {
    /// The value of this key in a map.
    Key(String),
    /// The element of a list at this position, from 0 on.
    Index(usize),
    /// The element of a list in which this key has this value.
    Element(String, String),
}

/// Returns the segments of `text`, or `None` if it is no path. It may begin with a dot.
pub fn parse(text: &str) -> Option<Vec<Segment>> {
    let (mut segments, mut rest) = (Vec::new(), text.strip_prefix('.').unwrap_or(text));
    loop {
        let (segment, after) = segment(rest)?;
        segments.push(segment);
        rest = match after.chars().next() {
            None => return Some(segments),
            Some('.') => &after[1..],
            Some('[') => after,
            Some(_) => return None,
        };
    }
}

/// Returns the first segment of `text`, and what follows it.
fn segment(text: &str) -> Option<(Segment, &str)> {
    for (opening, closing) in [("[\"", "\"]"), ("\"", "\"")] {
        if let Some(quoted) = text.strip_prefix(opening) {
            return quoted.split_once(closing).map(|(key, after)| (Segment::Key(key.into()), after));
        }
    }
    if let Some(bracketed) = text.strip_prefix('[') {
        let (selector, after) = bracketed.split_once(']')?;
        let segment = match selector.split_once('=') {
            Some((key, value)) => Segment::Element(key.into(), value.trim_matches('"').into()),
            None => Segment::Index(selector.parse().ok()?),
        };
        return Some((segment, after));
    }
    let mut ends = text.match_indices(['.', '[', ']']).filter(|(at, end)| *end != "." || !text[..*at].ends_with('\\'));
    let (key, after) = text.split_at(ends.next().map_or(text.len(), |(at, _)| at));
    (!key.is_empty()).then(|| (Segment::Key(key.replace("\\.", ".")), after))
}

/// Returns the path as Helm's `--set` takes it.
pub fn for_helm(segments: &[Segment]) -> String {
    let parts = segments.iter().enumerate().map(|(depth, segment)| match segment {
        Segment::Key(key) => format!("{}{}", if depth == 0 { "" } else { "." }, key.replace('.', "\\.")),
        Segment::Index(index) => format!("[{index}]"),
        Segment::Element(key, value) => format!("[{key}={value}]"),
    });
    parts.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_three_spellings_are_one_path() {
        for text in [r#"a[0]."b.c"[name=x.y].d"#, r#".a[0]["b.c"][name="x.y"].d"#, r"a[0].b\.c[name=x.y].d"] {
            assert_eq!(for_helm(&parse(text).unwrap()), r"a[0].b\.c[name=x.y].d");
        }
        for text in ["", "a..b", "a.", "a[x]", "a[0", "a]", r#"a."b"#, r#"a["b"]c"#] {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}
