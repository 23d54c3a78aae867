//! The bytes of one field in its file.

use std::ops::Range;

use konfidence_sdk_base::located::{self, Content, Node, ScalarStyle};
use konfidence_types::git::GitField;

use super::form::{self, Form};
use super::parsed;
use super::path::{self, Segment};
use crate::fault::Fault;

/// The comments by which Flux's image automation and Renovate find the values that they change.
const OTHER_UPDATERS: [&str; 2] = ["$imagepolicy", "# renovate:"];

/// Returns `text` without the comments of other updaters, if it has any.
pub(crate) fn without_updaters(text: &str) -> Option<String> {
    let mut cleaned = String::new();
    for line in text.split_inclusive('\n') {
        let mark = OTHER_UPDATERS.iter().filter_map(|mark| line.find(mark)).min();
        match mark.and_then(|mark| line[..=mark].rfind('#')) {
            Some(comment) => cleaned.extend([line[..comment].trim_end(), &line[line.trim_end().len()..]]),
            None => cleaned.push_str(line),
        }
    }
    (cleaned != text).then_some(cleaned)
}

pub(super) struct Place {
    /// The value, without its quotes.
    pub(super) span: Range<usize>,
    pub(super) line: usize,
    /// Whether it is a whole scalar without quotes.
    pub(super) is_bare: bool,
    pub(super) has_digest_beside: bool,
    /// Whether a comment marks it for another updater.
    pub(super) is_marked: bool,
}

impl Place {
    fn new(text: &str, span: Range<usize>, is_bare: bool) -> Self {
        Self {
            line: text[..span.start].matches('\n').count() + 1,
            span,
            is_bare,
            has_digest_beside: false,
            is_marked: false,
        }
    }
}

pub(super) fn locate(field: &GitField, text: &str) -> Result<Place, Fault> {
    let file = &field.file;
    let marker = format!("# konfidence: {}", field.component);
    let mut found = match &field.path {
        Some(path) => by_path(field, path, text)?,
        None => by_marker(&marker, text),
    };
    let name = field.path.as_ref().unwrap_or(&marker);
    let mut place = found.pop().ok_or_else(|| Fault::NoValue { file: file.clone(), name: name.clone() })?;
    let refusal = |why: &str| Fault::at(file, place.line, why);
    if let Some(other) = found.first() {
        return Err(refusal(&format!(
            "`{name}` also occurs in line {}, so the field is ambiguous; \
             set the field's `document` to KIND/NAME, or remove one of the two values",
            other.line
        )));
    }
    let mut lines = text.lines().skip(place.line.saturating_sub(2));
    let above = if place.line > 1 { lines.next().filter(|line| line.trim_start().starts_with('#')) } else { None };
    place.is_marked =
        above.into_iter().chain(lines.next()).any(|line| OTHER_UPDATERS.iter().any(|mark| line.contains(mark)));
    let value = &text[place.span.clone()];
    if value.starts_with('*') && place.is_bare {
        return Err(refusal(
            "the field points to a YAML alias; change its `path` to the value that defines the anchor",
        ));
    }
    let mismatch = || {
        refusal(&format!(
            "the value at `{name}` should have the format {}, but is {:.120}; \
             fix that value, or change the field's `value` in konfidence.yaml and run `konfidence setup`",
            form::text(field),
            format!("{value:?}")
        ))
    };
    let part = Form::of(field)?.find(value).ok_or_else(mismatch)?;
    place.is_bare &= part.len() == value.len();
    place.has_digest_beside |= value[part.end..].starts_with('@');
    place.span = place.span.start + part.start..place.span.start + part.end;
    Ok(place)
}

/// Returns the only scalar at another `path` in the document of `field`.
pub(super) fn scalar<'a>(field: &GitField, path: &str, text: &'a str) -> Option<&'a str> {
    let [place] = &by_path(field, path, text).ok()?[..] else { return None };
    Some(&text[place.span.clone()])
}

/// Returns the last word before each `marker` that ends a line.
fn by_marker(marker: &str, text: &str) -> Vec<Place> {
    let ends_line = |(start, _): &(usize, &str)| {
        text[start + marker.len()..].lines().next().is_none_or(|rest| rest.trim().is_empty())
    };
    let places = text.match_indices(marker).filter(ends_line).map(|(start, _)| {
        let quoted = text[..start].trim_end_matches([' ', '\t']);
        let before = quoted.trim_end_matches(['"', '\'']);
        let start = before.rfind([' ', '\t', '\n', '"', '\'']).map_or(0, |gap| gap + 1);
        Place::new(text, start..before.len(), quoted == before)
    });
    places.collect()
}

fn by_path(field: &GitField, path: &str, text: &str) -> Result<Vec<Place>, Fault> {
    let file = &field.file;
    let segments = path::parse(path).ok_or_else(|| {
        Fault::Target(format!("`{path}` is not a valid field path; write a path such as images[name=web].newTag"))
    })?;
    let documents = parsed::documents(text).map_err(|line| {
        Fault::at(
            file,
            line,
            format!(
                "the file is not valid YAML; fix it, or remove the field's `path` and end the line that has the \
                 version with `# konfidence: {}`",
                field.component
            ),
        )
    })?;
    let wanted = field.document.as_ref().map(|name| name.split_once('/').unwrap_or((name, "")));
    let mut search = Search { text, form: Form::of(field)?, found: Vec::new() };
    for document in documents.iter().filter(|document| wanted.is_none_or(|(kind, name)| document.is_object(kind, name)))
    {
        let sops =
            document.get("sops").filter(|sops| sops.get("mac_only_encrypted").and_then(Node::text) != Some("true"));
        if let Some(checksum) = sops.and_then(|sops| sops.get("mac")) {
            return Err(Fault::at(
                file,
                checksum.line,
                format!(
                    "the file is encrypted with SOPS, and changing `{path}` would invalidate its MAC; \
                     move the version to an unencrypted file"
                ),
            ));
        }
        search.walk(document, 0, &segments, false);
    }
    Ok(search.found)
}

struct Search<'a> {
    text: &'a str,
    form: Form<'a>,
    found: Vec<Place>,
}

impl Search<'_> {
    /// Follows `segments` from `node`, whose span counts from `offset`.
    fn walk(&mut self, node: &Node, offset: usize, segments: &[Segment], has_digest_beside: bool) {
        let span = offset + node.span.start..offset + node.span.end;
        match (segments, &node.content) {
            (_, Content::Alias) => self.found.push(Place::new(self.text, span, true)),
            ([], Content::Scalar(value, style)) => {
                let start = self.text[span.clone()].find(value).map(|start| span.start + start);
                let span = start.map_or(span, |start| start..start + value.len());
                self.found.push(Place {
                    has_digest_beside,
                    ..Place::new(self.text, span, matches!(*style, ScalarStyle::Plain { .. }))
                });
            }
            // The texts in a list such as `resources` have no key, so the field's form tells them apart.
            ([], Content::List(items)) => {
                for item in items {
                    if item.text().is_some_and(|text| self.form.find(text).is_some()) {
                        self.walk(item, offset, &[], false);
                    }
                }
            }
            // The lines of a block scalar are YAML with a deeper indentation, so the spans in them are those of the file.
            (_, Content::Scalar(_, ScalarStyle::Literal { .. })) => {
                let start = self.text[..span.start].rfind('\n').map_or(0, |end| end + 1);
                for document in located::parse(&self.text[start..span.end]).unwrap_or_default() {
                    self.walk(&document, start, segments, false);
                }
            }
            ([Segment::Key(name), rest @ ..], _) => {
                let has_digest =
                    node.get("digest").and_then(Node::text).is_some_and(|digest| digest.starts_with("sha256:"));
                for [_, value] in node.entries().iter().filter(|[key, _]| key.text() == Some(name)) {
                    self.walk(value, offset, rest, has_digest);
                }
            }
            ([Segment::Element(key, value), rest @ ..], _) => {
                for element in
                    node.items().iter().filter(|element| element.get(key).and_then(Node::text) == Some(value))
                {
                    self.walk(element, offset, rest, false);
                }
            }
            _ => {}
        }
    }
}
