//! The further places that get a field's value through YAML anchors, aliases and merge keys (V112).
//!
//! One stage may share a version among its own keys. Any other place would get a release past its own stage's gates.

use std::collections::BTreeMap;

use konfidence_sdk_base::located::{self, Content, Node, ScalarStyle};
use konfidence_types::git::{GitField, GitTarget};

use super::locate::locate;
use super::path::{self, Segment};
use super::{parsed, text_of};
use crate::Files;
use crate::access::is_same_branch;
use crate::fault::Fault;
use crate::glob::has_word;

/// Maximum number of nodes that are visited. Each level of aliases can multiply the size of a document.
const MAX_NODES: usize = 1_000_000;
/// Maximum nesting after aliases are resolved. An alias may refer to a map that contains it.
const MAX_DEPTH: usize = 128;

/// What tells the keys of a stage from those of the others.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct OwnKeys {
    stage: String,
    other_stages: Vec<String>,
    /// The fields that those have in the same files.
    other_fields: Vec<GitField>,
}

impl OwnKeys {
    /// `others` has the name of each other stage, and its target if it has the app.
    pub(crate) fn new(stage: &str, target: &GitTarget, others: &[(&str, Option<&GitTarget>)]) -> Self {
        let targets = others.iter().filter_map(|(_, other)| other.filter(|other| is_same_branch(target, other)));
        let fields = targets.flat_map(|other| &other.fields);
        Self {
            stage: stage.into(),
            other_stages: others.iter().map(|(name, _)| (*name).to_owned()).collect(),
            other_fields: fields
                .filter(|other| target.fields.iter().any(|own| own.file == other.file))
                .cloned()
                .collect(),
        }
    }

    /// Refuses a field whose value is also found outside of the stage's keys, once aliases are resolved.
    pub(crate) fn check(&self, fields: &[GitField], files: &Files) -> Result<(), Fault> {
        for field in fields {
            let text = text_of(field, files)?;
            if !text.contains('&') || !text.contains('*') {
                continue;
            }
            let value = locate(field, text)?;
            let refusal = |why: String| Err(Fault::at(&field.file, value.line, why));
            let Some(places) = places(text, value.span.start) else {
                return refusal("the YAML aliases of this file expand too far; write the values out".into());
            };
            if let Some(other) = self.foreign_place(field, &places) {
                return refusal(format!(
                    "`{path}` gets this version too, through a YAML alias, so a release to {stage} would also change it; \
                     give `{path}` a value of its own, after any merge key (`<<`)",
                    path = other.path,
                    stage = self.stage
                ));
            }
        }
        Ok(())
    }

    /// Returns one of the `places` of a field's value that lacks a key of this stage, or has those of another stage.
    fn foreign_place<'a>(&self, field: &GitField, places: &'a [Place]) -> Option<&'a Place> {
        // An anchor precedes its aliases, so the first place is that of a marked line.
        let [first, _, ..] = places else { return None };
        let parse = |field: &GitField| path::parse(field.path.as_ref()?);
        let own = parse(field).unwrap_or_else(|| first.segments.clone());
        let has_name = |text: &String| has_word(text, &self.stage);
        let in_file: Vec<_> = self.other_fields.iter().filter(|other| other.file == field.file).collect();
        // A file or a document with the stage's name is all the stage's, unless it has a key for each stage.
        let is_all_own = (has_name(&field.file) && in_file.is_empty()) || field.document.as_ref().is_some_and(has_name);
        if is_all_own && !own.contains(&Segment::Key(self.stage.clone())) {
            return None;
        }
        let in_document =
            in_file.into_iter().filter(|other| other.document == field.document || other.document.is_none());
        let other_paths: Vec<_> = in_document.filter_map(parse).collect();
        let is_named = |key: &&Segment| matches!(key, Segment::Key(name) | Segment::Element(_, name) if has_name(name));
        let differing = other_paths.iter().filter_map(|other| own.iter().find(|key| !other.contains(key)));
        let own_keys: Vec<_> = own.iter().filter(is_named).chain(differing).cloned().collect();
        let other_names = self.other_stages.iter().map(|name| vec![Segment::Key(name.clone())]);
        let has_all = |segments: &[Segment], keys: &[Segment]| keys.iter().all(|key| segments.contains(key));
        let foreign_keys: Vec<_> =
            other_paths.into_iter().chain(other_names).filter(|keys| !has_all(&own, keys)).collect();
        places.iter().find(|place| {
            !has_all(&place.segments, &own_keys) || foreign_keys.iter().any(|keys| has_all(&place.segments, keys))
        })
    }
}

/// A place in a resolved document.
#[derive(Clone, Default)]
struct Place {
    path: String,
    /// The keys above it, and all that could select the elements of lists above it.
    segments: Vec<Segment>,
}

/// Returns each place that has the scalar at `offset`. `None`: the aliases expand too far.
fn places(text: &str, offset: usize) -> Option<Vec<Place>> {
    let mut found = Vec::new();
    for document in parsed::documents(text).unwrap_or_default().iter() {
        found.extend(Search::run(text, offset, document, &Place::default())?);
    }
    Some(found)
}

struct Search<'a> {
    text: &'a str,
    offset: usize,
    anchors: BTreeMap<usize, &'a Node>,
    visited: usize,
    found: Vec<Place>,
}

impl<'a> Search<'a> {
    fn run(text: &'a str, offset: usize, document: &'a Node, place: &Place) -> Option<Vec<Place>> {
        let mut search = Self { text, offset, anchors: BTreeMap::new(), visited: 0, found: Vec::new() };
        search.note_anchors(document);
        search.walk(document, place, 0)?;
        Some(search.found)
    }

    fn note_anchors(&mut self, node: &'a Node) {
        if node.anchor != 0 && !matches!(node.content, Content::Alias) {
            self.anchors.insert(node.anchor, node);
        }
        if let Content::List(children) | Content::Map(children) = &node.content {
            for child in children {
                self.note_anchors(child);
            }
        }
    }

    /// Returns the node that `node` stands for, unless a limit is reached.
    fn resolve(&mut self, node: &'a Node, depth: usize) -> Option<&'a Node> {
        self.visited += 1;
        (self.visited <= MAX_NODES && depth <= MAX_DEPTH).then(|| *self.anchors.get(&node.anchor).unwrap_or(&node))
    }

    /// Returns the entries of a map with those that it merges.
    ///
    /// A key before the merge key gets both values: its own by the specification, and the merged one in go-yaml v2, which Helm uses.
    fn entries(&mut self, map: &'a Node, depth: usize) -> Option<Vec<(&'a str, &'a Node)>> {
        let mut entries = Vec::new();
        for [key, value] in map.entries() {
            let key = self.resolve(key, depth)?.text().unwrap_or_default();
            let value = self.resolve(value, depth)?;
            if key != "<<" {
                entries.retain(|(other, _)| *other != key);
                entries.push((key, value));
                continue;
            }
            let mut merged = Vec::<(&str, &Node)>::new();
            for source in value.items().iter().chain([value]) {
                let source = self.resolve(source, depth)?;
                let mut further = self.entries(source, depth + 1)?;
                further.retain(|(key, _)| merged.iter().all(|(earlier, _)| earlier != key));
                merged.extend(further);
            }
            entries.extend(merged);
        }
        Some(entries)
    }

    fn walk(&mut self, node: &'a Node, place: &Place, depth: usize) -> Option<()> {
        match &node.content {
            Content::Scalar(_, style) if node.span.contains(&self.offset) => {
                let mut inner = Vec::new();
                if matches!(style, ScalarStyle::Literal { .. }) {
                    let start = self.text[..node.span.start].rfind('\n').map_or(0, |end| end + 1);
                    let block = &self.text[start..node.span.end];
                    let documents = located::parse(block).unwrap_or_default();
                    for document in documents.iter().filter(|document| document.text().is_none()) {
                        inner.extend(Search::run(block, self.offset - start, document, place)?);
                    }
                }
                self.found.extend(if inner.is_empty() { vec![place.clone()] } else { inner });
            }
            Content::Map(_) => {
                for (key, value) in self.entries(node, depth)? {
                    let segments = [&place.segments[..], &[Segment::Key(key.into())]].concat();
                    self.walk(value, &Place { path: path::join(&place.path, key), segments }, depth + 1)?;
                }
            }
            Content::List(items) => {
                for (index, item) in items.iter().enumerate() {
                    let item = self.resolve(item, depth)?;
                    // Of two values, the first is the element's own.
                    let entries: BTreeMap<_, _> = self.entries(item, depth)?.into_iter().rev().collect();
                    let selectors = entries
                        .into_iter()
                        .filter_map(|(key, value)| Some(Segment::Element(key.into(), value.text()?.into())));
                    let segments = place.segments.iter().cloned().chain(selectors).collect();
                    self.walk(item, &Place { path: format!("{}[{index}]", place.path), segments }, depth + 1)?;
                }
            }
            _ => {}
        }
        Some(())
    }
}
