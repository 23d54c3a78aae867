//! YAML documents that can be edited without changing what Kubernetes reads from them.
//!
//! Kubernetes reads YAML 1.1, in which `0644` is octal and `yes` is true, and every library draws those lines a little
//! differently. So no scalar is interpreted here: one without quotes is written back as it was spelled, and one with
//! quotes is written back with quotes (K86).

use std::borrow::Cow;
use std::collections::HashMap;
use std::fmt::Write;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use konfidence_sdk_core::respelling::respell;
use serde_json::Value;
use serde_saphyr::granit_parser::{Event, Options, Parser, ScalarStyle, Tag};

use super::MAX_BYTES;

/// Maximum nesting. Functions that walk a node recurse as deep.
pub(super) const MAX_DEPTH: usize = 128;
/// What a node counts towards a [`Budget`], besides its text.
const NODE_BYTES: usize = 16;
/// Maximum length of a key that YAML allows without the indicator `?`.
const SIMPLE_KEY: usize = 1000;

/// A value of a document, with its aliases and merge keys expanded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Node {
    Scalar(Scalar),
    List(Vec<Node>),
    Map(Vec<(Scalar, Node)>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Scalar {
    pub(super) text: String,
    style: Style,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Style {
    /// Without quotes: the reader decides whether it is a number, a boolean, null or a string.
    Plain,
    /// Certainly a string.
    Quoted,
    /// With this standard tag, such as `binary`.
    Tagged(&'static str),
}

impl Scalar {
    pub(super) fn plain(text: &str) -> Self {
        Self { text: text.to_owned(), style: Style::Plain }
    }

    pub(super) fn string(text: &str) -> Self {
        Self { text: text.to_owned(), style: Style::Quoted }
    }

    fn read(text: String, style: ScalarStyle, tag: Option<&Tag>) -> Self {
        let suffix = tag.and_then(|tag| tag.suffix_in_namespace("tag:yaml.org,2002:"));
        let suffix = suffix.as_deref();
        // Kubernetes reads such a scalar as its decoded text, which may be a key, a kind or an image.
        let decoded = || String::from_utf8(STANDARD.decode(text.replace(char::is_whitespace, "")).ok()?).ok();
        if let Some(text) = (suffix == Some("binary")).then(decoded).flatten() {
            return Self { text, style: Style::Quoted };
        }
        let style = match ["binary", "bool", "float", "int", "null"].into_iter().find(|it| Some(*it) == suffix) {
            Some(tag) => Style::Tagged(tag),
            None if matches!(style, ScalarStyle::Plain { .. }) && (tag.is_none() || suffix == Some("merge")) => {
                Style::Plain
            }
            None => Style::Quoted,
        };
        Self { text, style }
    }

    fn write(&self, out: &mut String) {
        // Numbers, booleans and null consist of these characters alone, so any other plain scalar is a string.
        let is_word = self.text.chars().all(|it| it.is_ascii_alphanumeric() || "_.+-~/".contains(it));
        match self.style {
            Style::Plain if is_word && !["", "-", "---", "..."].contains(&&*self.text) => {
                return out.push_str(&self.text);
            }
            Style::Tagged(tag) => _ = write!(out, "!!{tag} "),
            Style::Plain | Style::Quoted => {}
        }
        out.push('"');
        for character in self.text.chars() {
            match character {
                '"' | '\\' => _ = write!(out, "\\{character}"),
                '\n' => out.push_str("\\n"),
                // YAML 1.1 takes some of these for line breaks, and refuses the others.
                '\0'..='\x1f' | '\x7f'..='\u{9f}' | '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}' => {
                    _ = write!(out, "\\u{:04x}", u32::from(character));
                }
                _ => out.push(character),
            }
        }
        out.push('"');
    }
}

impl Node {
    pub(super) fn null() -> Self {
        Self::Scalar(Scalar::plain("null"))
    }

    pub(super) fn is_null(&self) -> bool {
        matches!(self, Self::Scalar(it) if it.style == Style::Plain && ["~", "null", "Null", "NULL"].contains(&&*it.text))
    }

    /// Returns the member `key` of a map. Of two equal keys the later one counts, as for Kubernetes.
    pub(super) fn get(&self, key: &str) -> Option<&Self> {
        let Self::Map(members) = self else { return None };
        members.iter().rfind(|(name, _)| name.text == key).map(|(_, value)| value)
    }

    pub(super) fn get_mut(&mut self, key: &str) -> Option<&mut Self> {
        let Self::Map(members) = self else { return None };
        members.iter_mut().rfind(|(name, _)| name.text == key).map(|(_, value)| value)
    }

    /// Returns the text of the scalar below `keys`, unless it is null.
    pub(super) fn text(&self, keys: &[&str]) -> Option<&str> {
        match keys.iter().try_fold(self, |node, key| node.get(key))? {
            node @ Self::Scalar(scalar) if !node.is_null() => Some(&scalar.text),
            _ => None,
        }
    }

    /// Returns its depth, and what it counts towards a [`Budget`].
    fn measure(&self) -> (usize, usize) {
        let add = |(depth, bytes): (usize, usize), (below, more): (usize, usize)| (depth.max(below + 1), bytes + more);
        match self {
            Self::Scalar(scalar) => (0, NODE_BYTES + scalar.text.len()),
            Self::List(items) => items.iter().map(Self::measure).fold((1, NODE_BYTES), add),
            Self::Map(members) => members.iter().fold((1, NODE_BYTES), |sum, (key, value)| {
                add(add(sum, (0, NODE_BYTES + key.text.len())), value.measure())
            }),
        }
    }

    /// Appends the node in block style. The first line continues the current one, which is `indent` columns long.
    pub(super) fn write(&self, indent: usize, out: &mut String) {
        let pad = |out: &mut String, columns| out.extend(std::iter::repeat_n(' ', columns));
        match self {
            Self::List(items) if !items.is_empty() => {
                for (number, item) in items.iter().enumerate() {
                    pad(out, if number == 0 { 0 } else { indent });
                    out.push_str("- ");
                    item.write(indent + 2, out);
                }
                return;
            }
            Self::Map(members) if !members.is_empty() => {
                for (number, (key, value)) in members.iter().enumerate() {
                    pad(out, if number == 0 { 0 } else { indent });
                    let start = out.len();
                    key.write(out);
                    if out.len() - start > SIMPLE_KEY {
                        out.insert_str(start, "? ");
                        out.push('\n');
                        pad(out, indent);
                    }
                    out.push(':');
                    if value.has_children() {
                        out.push('\n');
                        pad(out, indent + 1);
                    }
                    out.push(' ');
                    value.write(indent + 2, out);
                }
                return;
            }
            Self::List(_) => out.push_str("[]"),
            Self::Map(_) => out.push_str("{}"),
            Self::Scalar(scalar) => scalar.write(out),
        }
        out.push('\n');
    }

    fn has_children(&self) -> bool {
        matches!(self, Self::List(it) if !it.is_empty()) || matches!(self, Self::Map(it) if !it.is_empty())
    }
}

/// The bytes that the nodes of one render may still take. A few lines of aliases could otherwise fill the memory.
pub(super) struct Budget(usize);

impl Default for Budget {
    fn default() -> Self {
        Self(2 * MAX_BYTES)
    }
}

impl Budget {
    fn spend(&mut self, bytes: usize) -> Result<(), String> {
        let too_large =
            || format!("the manifests expand to more than {} MiB: split the Product", (2 * MAX_BYTES) >> 20);
        self.0 = self.0.checked_sub(bytes).ok_or_else(too_large)?;
        Ok(())
    }
}

/// Splits a file as Kubernetes does, at every line that begins with `---`. Returns each document with the number of its
/// first line.
pub(super) fn split(text: &str) -> Result<Vec<(usize, String)>, String> {
    let mut documents = Vec::new();
    let (mut first, mut document) = (1, String::new());
    for (line, number) in text.lines().zip(1..) {
        match line.strip_prefix("---").map(str::trim) {
            Some(rest) if rest.is_empty() || rest.starts_with('#') => {
                documents.extend((!document.is_empty()).then(|| (first, std::mem::take(&mut document))));
                first = number + 1;
            }
            Some(_) => return Err(format!("line {number}: Kubernetes allows only a comment after `---`")),
            None => document.extend([line, "\n"]),
        }
    }
    documents.push((first, document));
    Ok(documents)
}

/// Parses one document that begins in `first_line` of its file. Returns `None` if it is empty.
pub(super) fn parse(text: &str, first_line: usize, budget: &mut Budget) -> Result<Option<Node>, String> {
    let at = |line: usize, message: String| format!("line {}: {message}", (first_line + line).saturating_sub(1));
    let (mut text, mut options) = (Cow::from(text), Options::default());
    options.emit_comments = false;
    loop {
        let (mut builder, mut failure) =
            (Builder { open: Vec::new(), anchors: HashMap::new(), root: None, budget }, None);
        let events = Parser::new_from_str_with_options(&text, options.clone());
        for (event, span) in events.map_while(|event| event.map_err(|error| failure = Some(error)).ok()) {
            builder.accept(event).map_err(|message| at(span.start.line(), message))?;
        }
        let Some(error) = failure else { return Ok(builder.root.filter(|root| !root.is_null())) };
        // Each repetition counts, so that a large document with many such places cannot take hours.
        let respelled = respell(&text, &error).filter(|text| budget.spend(text.len()).is_ok());
        text = respelled.ok_or_else(|| at(error.marker().line(), error.info()))?.into();
    }
}

/// Returns the objects of a JSON file as YAML documents. Other JSON, such as a dashboard, gives none, as for Argo CD.
pub(super) fn from_json(text: &str) -> Result<String, String> {
    fn node(value: &Value) -> Node {
        match value {
            Value::String(text) => Node::Scalar(Scalar::string(text)),
            Value::Array(items) => Node::List(items.iter().map(node).collect()),
            Value::Object(members) => {
                Node::Map(members.iter().map(|(key, it)| (Scalar::string(key), node(it))).collect())
            }
            other => Node::Scalar(Scalar::plain(&other.to_string())),
        }
    }
    let mut documents = String::new();
    // Two of the three suffice, so that a manifest with a misspelt member is refused and not dropped.
    if ["\"apiVersion\"", "\"kind\"", "\"metadata\""].iter().filter(|member| text.contains(**member)).count() > 1 {
        for value in serde_json::Deserializer::from_str(text).into_iter::<Value>() {
            let value = value.map_err(|error| error.to_string())?;
            let values = value.as_array().map_or(std::slice::from_ref(&value), Vec::as_slice);
            for object in values.iter().filter(|it| it.get("apiVersion").or(it.get("kind")).is_some()) {
                documents.push_str("---\n");
                node(object).write(0, &mut documents);
            }
        }
    }
    Ok(documents)
}

struct Builder<'a> {
    /// The collections that have begun: the node, its anchor, and the key that waits for its value.
    open: Vec<(Node, usize, Option<Scalar>)>,
    anchors: HashMap<usize, Node>,
    root: Option<Node>,
    budget: &'a mut Budget,
}

impl Builder<'_> {
    fn accept(&mut self, event: Event<'_>) -> Result<(), String> {
        match event {
            Event::Scalar { value: text, style, anchor_id: anchor, tag, .. } => {
                self.reserve((0, NODE_BYTES + text.len()))?;
                self.add(Node::Scalar(Scalar::read(text.into_owned(), style, tag.as_deref())), anchor)?;
            }
            Event::SequenceStart { anchor_id: anchor, .. } => self.begin(Node::List(Vec::new()), anchor)?,
            Event::MappingStart { anchor_id: anchor, .. } => self.begin(Node::Map(Vec::new()), anchor)?,
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => {
                if let Some((node, anchor, _)) = self.open.pop() {
                    self.add(node, anchor)?;
                }
            }
            Event::Alias { anchor_id: anchor, .. } => {
                let node = self.anchors.get(&anchor).cloned().ok_or("an alias refers to a value that contains it")?;
                self.reserve(node.measure())?;
                self.add(node, 0)?;
            }
            _ => {}
        }
        Ok(())
    }

    fn reserve(&mut self, (depth, bytes): (usize, usize)) -> Result<(), String> {
        if self.open.len() + depth > MAX_DEPTH {
            return Err(format!("a value is nested more than {MAX_DEPTH} levels deep"));
        }
        self.budget.spend(bytes)
    }

    fn begin(&mut self, node: Node, anchor: usize) -> Result<(), String> {
        self.reserve(node.measure())?;
        self.open.push((node, anchor, None));
        Ok(())
    }

    fn add(&mut self, node: Node, anchor: usize) -> Result<(), String> {
        if anchor != 0 {
            self.budget.spend(node.measure().1)?;
            self.anchors.insert(anchor, node.clone());
        }
        match self.open.last_mut() {
            Some((Node::List(items), ..)) => items.push(node),
            Some((Node::Map(members), _, pending)) => match (pending.take(), node) {
                (Some(key), node) if key.style == Style::Plain && key.text == "<<" => merge(members, node)?,
                (Some(key), node) => members.push((key, node)),
                (None, Node::Scalar(key)) => *pending = Some(key),
                (None, _) => return Err("a key is a list or a map; put text with braces in quotes".into()),
            },
            _ if self.root.is_some() => return Err("a second document begins without `---`".into()),
            _ => self.root = Some(node),
        }
        Ok(())
    }
}

/// Expands a merge key. Later members replace earlier ones, and of several merged maps the first counts most.
fn merge(members: &mut Vec<(Scalar, Node)>, merged: Node) -> Result<(), String> {
    let maps = if let Node::List(maps) = merged { maps } else { vec![merged] };
    for map in maps.into_iter().rev() {
        let Node::Map(more) = map else { return Err("`<<` merges something other than a map".into()) };
        members.extend(more);
    }
    Ok(())
}
