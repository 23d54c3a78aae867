//! The bytes of one field in its file.

use std::ops::Range;

use konfidence_sdk_base::located::{self, Content, Node, ScalarStyle};
use konfidence_types::git::GitField;

use super::form::{self, Form};
use super::path::{self, Segment};
use super::{digests, marks, parsed};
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
    /// Where the digests begin that pin the same image.
    pub(super) digests: Vec<usize>,
    /// Whether a comment marks it for another updater.
    pub(super) is_marked: bool,
}

impl Place {
    fn new(text: &str, span: Range<usize>, is_bare: bool) -> Self {
        Self {
            line: text[..span.start].matches('\n').count() + 1,
            span,
            is_bare,
            digests: Vec::new(),
            is_marked: false,
        }
    }
}

pub(super) fn locate(field: &GitField, text: &str) -> Result<Place, Fault> {
    let file = &field.file;
    let marker = format!("# konfidence: {}", field.component);
    let mut found = match &field.path {
        Some(path) => by_path(field, path, text)?,
        None => by_mark(field, text)?,
    };
    // Several patches may have the same path, each with another image.
    let form = Form::of(field)?;
    let is_named = |place: &Place| form.find(&text[place.span.clone()]).is_some();
    if field.path.is_some() && !form::prefix(form::text(field)).is_empty() && found.iter().any(is_named) {
        found.retain(is_named);
    }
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
            "the field points to a YAML alias; write the version itself there, or, if the anchor is in the same stage, \
             change the field's `path` to that",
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
    let part = form.find(value).ok_or_else(mismatch)?;
    place.is_bare &= part.len() == value.len();
    place.digests.extend(value[part.end..].starts_with('@').then_some(place.span.start + part.end + 1));
    place.span = place.span.start + part.start..place.span.start + part.end;
    Ok(place)
}

/// Returns the only scalar at another `path` in the document of `field`.
pub(super) fn scalar<'a>(field: &GitField, path: &str, text: &'a str) -> Option<&'a str> {
    let [place] = &by_path(field, path, text).ok()?[..] else { return None };
    Some(&text[place.span.clone()])
}

/// Returns the value on each line that is marked with the field's component.
fn by_mark(field: &GitField, text: &str) -> Result<Vec<Place>, Fault> {
    let mut places = Vec::new();
    for mark in marks::all(text).into_iter().filter(|mark| mark.component == field.component) {
        let Some(word) = mark.words.last().cloned() else { continue };
        let mut place = Place::new(text, word.clone(), !text[word.end..].starts_with(['"', '\'', '`']));
        if mark.words.len() > 1 {
            let why = "this line has several values in quotes; put the version on a line of its own";
            return Err(Fault::at(&field.file, place.line, why));
        }
        if form::prefix(form::text(field)).is_empty() {
            place.span.start += marks::split(&text[word.clone()]).0.len();
            place.is_bare &= place.span == word;
        }
        place.digests = marks::digests_beside(text, word.start);
        places.push(place);
    }
    // A tag and its digest have the same mark.
    if places.len() > 1 {
        places.retain(|place| marks::is_digest(text, place.span.start) == form::is_only_digest(field));
    }
    Ok(places)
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
        search.walk(document, 0, &segments, &[]);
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
    fn walk(&mut self, node: &Node, offset: usize, segments: &[Segment], digests: &[usize]) {
        let span = offset + node.span.start..offset + node.span.end;
        match (segments, &node.content) {
            (_, Content::Alias) => self.found.push(Place::new(self.text, span, true)),
            ([], Content::Scalar(value, style)) => {
                let start = self.text[span.clone()].find(value).map(|start| span.start + start);
                let span = start.map_or(span, |start| start..start + value.len());
                self.found.push(Place {
                    digests: digests.into(),
                    ..Place::new(self.text, span, matches!(*style, ScalarStyle::Plain { .. }))
                });
            }
            // The texts in a list such as `resources` have no key, so the field's form tells them apart.
            ([], Content::List(items)) => {
                for item in items {
                    if item.text().is_some_and(|text| self.form.find(text).is_some()) {
                        self.walk(item, offset, &[], &[]);
                    }
                }
            }
            // The lines of a block scalar are YAML with a deeper indentation, so the spans in them are those of the file.
            (_, Content::Scalar(_, ScalarStyle::Literal { .. })) => {
                let start = self.text[..span.start].rfind('\n').map_or(0, |end| end + 1);
                for document in located::parse(&self.text[start..span.end]).unwrap_or_default() {
                    self.walk(&document, start, segments, &[]);
                }
            }
            // The elements of a list such as `postRenderers` have nothing to select them by.
            ([Segment::Key(_), ..], Content::List(items)) => {
                for item in items {
                    self.walk(item, offset, segments, &[]);
                }
            }
            ([Segment::Key(name), rest @ ..], _) => {
                let entries = node.entries().iter().filter_map(|[key, value]| Some((key.text()?, value)));
                let mut beside = self.digests(entries, name, offset);
                beside.extend(digests.iter().filter(|_| name == "value"));
                for [_, value] in node.entries().iter().filter(|[key, _]| key.text() == Some(name)) {
                    self.walk(value, offset, rest, if rest.is_empty() { &beside } else { &[] });
                }
            }
            ([Segment::Element(key, value), rest @ ..], _) => {
                let parameters = node.items().iter().filter_map(|it| Some((it.get(key)?.text()?, it.get("value")?)));
                let beside = self.digests(parameters, value, offset);
                for element in node.items().iter().filter(|element| selected(element, key).as_ref() == Some(value)) {
                    self.walk(element, offset, rest, &beside);
                }
            }
            _ => {}
        }
    }

    /// Returns where those of `entries` begin that pin the image whose version has the key `own`.
    fn digests<'n>(&self, entries: impl Iterator<Item = (&'n str, &'n Node)>, own: &str, offset: usize) -> Vec<usize> {
        let beside = entries.filter(|(key, _)| digests::is_key(key) && digests::belongs_to(key, own));
        let starts = beside.filter_map(|(key, node)| {
            let start = offset + node.span.start;
            match &node.content {
                Content::Scalar(value, _) if digests::is_digest(key, value) => {
                    Some(start + self.text[start..].find(value)?)
                }
                Content::Alias => Some(start),
                _ => None,
            }
        });
        starts.collect()
    }
}

/// Returns the value by which `key` selects an element of a list. A key with dots leads into the element, and into its patch.
pub(super) fn selected(element: &Node, key: &str) -> Option<String> {
    if let Content::Scalar(text, ScalarStyle::Literal { .. }) = &element.content {
        return selected(parsed::documents(text).ok()?.first().filter(|inner| inner.text().is_none())?, key);
    }
    if let Some(value) = element.get(key) {
        return value.text().map(str::to_owned);
    }
    let (first, rest) = key.split_once('.')?;
    selected(element.get(first)?, rest)
}
