//! The nodes of a YAML text, each with its place in that text.

use std::ops::Range;

pub use serde_saphyr::granit_parser::ScalarStyle;
use serde_saphyr::granit_parser::{Event, Parser};

/// Maximum nesting. Functions that walk the nodes recurse as deep.
const MAX_DEPTH: usize = 128;

/// A scalar, a list, a map or an alias.
#[derive(Debug)]
pub struct Node {
    /// Where it begins, from 1 on.
    pub line: usize,
    /// The bytes of a scalar, with its quotes.
    pub span: Range<usize>,
    /// What it holds.
    pub content: Content,
    /// The number of its anchor or, for an alias, of the anchor that it refers to. Zero: it has none.
    pub anchor: usize,
}

/// What a [`Node`] holds.
#[derive(Debug)]
pub enum Content {
    /// Its text, and how that is written.
    Scalar(String, ScalarStyle),
    /// Its items.
    List(Vec<Node>),
    /// Its keys and values in turn.
    Map(Vec<Node>),
    /// It stands for another node.
    Alias,
}

/// Returns the documents of a text.
///
/// # Errors
/// The line of the first mistake in its syntax.
pub fn parse(text: &str) -> Result<Vec<Node>, usize> {
    let mut documents = Vec::new();
    let mut open = Vec::new();
    for event in Parser::new_from_str(text) {
        let (event, span) = event.map_err(|error| error.marker().line())?;
        let line = span.start.line();
        let anchor = match event {
            Event::Scalar { anchor_id, .. }
            | Event::Alias { anchor_id, .. }
            | Event::SequenceStart { anchor_id, .. }
            | Event::MappingStart { anchor_id, .. } => anchor_id,
            _ => 0,
        };
        let node = |content| Node { line, span: span.byte_range().unwrap_or_default(), content, anchor };
        let complete = match event {
            Event::Scalar { value: text, style, .. } => node(Content::Scalar(text.into_owned(), style)),
            Event::Alias { .. } | Event::UnresolvedAlias { .. } => node(Content::Alias),
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => open.pop().ok_or(line)?,
            Event::SequenceStart { .. } | Event::MappingStart { .. } if open.len() == MAX_DEPTH => return Err(line),
            Event::SequenceStart { .. } | Event::MappingStart { .. } => {
                open.push(node(if matches!(event, Event::MappingStart { .. }) {
                    Content::Map(Vec::new())
                } else {
                    Content::List(Vec::new())
                }));
                continue;
            }
            _ => continue,
        };
        match open.last_mut() {
            Some(Node { content: Content::List(children) | Content::Map(children), .. }) => children.push(complete),
            _ => documents.push(complete),
        }
    }
    Ok(documents)
}

impl Node {
    /// Returns the text of a scalar.
    pub fn text(&self) -> Option<&str> {
        if let Content::Scalar(text, _) = &self.content { Some(text) } else { None }
    }

    /// Returns the items of a list.
    pub fn items(&self) -> &[Self] {
        if let Content::List(items) = &self.content { items } else { &[] }
    }

    /// Returns the keys and the values of a map.
    pub fn entries(&self) -> &[[Self; 2]] {
        if let Content::Map(children) = &self.content { children.as_chunks().0 } else { &[] }
    }

    /// Returns the value of a key. Of two, the later one counts.
    pub fn get(&self, name: &str) -> Option<&Self> {
        self.entries().iter().rfind(|[key, _]| key.text() == Some(name)).map(|[_, value]| value)
    }

    /// Returns whether it is the object of Kubernetes with this kind and name.
    pub fn is_object(&self, kind: &str, name: &str) -> bool {
        self.get("kind").and_then(Self::text) == Some(kind)
            && self.get("metadata").and_then(|metadata| metadata.get("name")?.text()) == Some(name)
    }
}
