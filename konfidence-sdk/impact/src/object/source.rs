//! Where an object and its fields stand in a file. A document is parsed for that only when a finding asks.

use std::fmt;
use std::ops::{Range, RangeInclusive};
use std::sync::{Arc, OnceLock};

use konfidence_sdk_base::located::{self, Node};

use super::Key;

/// One document of a file.
pub(crate) struct Source {
    text: Arc<str>,
    range: Range<usize>,
    lines_before: usize,
    /// Whether the whole file has no key twice.
    is_strict: bool,
    nodes: OnceLock<Vec<Node>>,
}

impl Source {
    /// Returns one for each of the `count` documents of a text that are not empty.
    pub(crate) fn of_each(text: &str, count: usize, is_strict: bool) -> Vec<Arc<Self>> {
        let shared: Arc<str> = text.into();
        let source = |range, lines_before| {
            Arc::new(Self { text: shared.clone(), range, lines_before, is_strict, nodes: OnceLock::new() })
        };
        let (mut sources, mut start, mut lines) = (Vec::new(), 0, 0);
        for end in text.match_indices("\n---").map(|(at, _)| at + 1).chain([text.len()]) {
            let document = &text[start..end];
            let mut content = document.strip_prefix("---").unwrap_or(document).lines().map(str::trim);
            sources.extend(
                content.any(|line| !line.is_empty() && !line.starts_with('#')).then(|| source(start..end, lines)),
            );
            lines += document.matches('\n').count();
            start = end;
        }
        if sources.len() == count { sources } else { std::iter::repeat_n(source(0..text.len(), 0), count).collect() }
    }

    /// Returns the numbers of its lines, from the first that is no comment on. `None`: it stands for several documents.
    pub(crate) fn lines(&self) -> Option<RangeInclusive<usize>> {
        let [document] = self.documents() else { return None };
        Some(self.lines_before + document.line..=self.lines_before + self.text[self.range.clone()].lines().count())
    }

    /// Returns the template that Helm names above the document.
    pub(crate) fn template(&self) -> Option<&str> {
        let document = &self.text[self.range.clone()];
        document
            .lines()
            .take(3)
            .find_map(|line| line.strip_prefix("# Source: "))
            .filter(|_| !document.contains("\n---"))
    }

    fn documents(&self) -> &[Node] {
        self.nodes.get_or_init(|| located::parse(&self.text[self.range.clone()]).unwrap_or_default())
    }

    /// Returns the path of the first key that `object` has twice in one map.
    pub(crate) fn repeated_key(&self, object: Key<'_>) -> Option<String> {
        fn find(node: &Node) -> Option<String> {
            let mut seen = std::collections::BTreeSet::new();
            let own =
                node.entries().iter().filter_map(|[key, _]| key.text()).find(|key| *key != "<<" && !seen.insert(*key));
            let below =
                || node.entries().iter().find_map(|[key, value]| Some(format!("{}.{}", key.text()?, find(value)?)));
            own.map(str::to_owned).or_else(below).or_else(|| node.items().iter().find_map(find))
        }
        let documents = if self.is_strict { &[] } else { self.documents() };
        find(documents.iter().find(|node| node.is_object(object.type_.kind, object.name))?)
    }

    /// Returns the line of a field, or of the nearest one above it that the text has.
    pub(crate) fn line_of(&self, object: Key<'_>, mut path: &str) -> Option<usize> {
        let documents = self.documents();
        let listed = documents.iter().flat_map(|document| document.get("items").unwrap_or(document).items());
        let mut node = documents.iter().chain(listed).find(|node| node.is_object(object.type_.kind, object.name))?;
        let mut line = node.line;
        // The rules name the fields of any pod as those of a Deployment.
        if object.type_.kind == "CronJob" && path.starts_with("spec.template") {
            node = node.get("spec")?.get("jobTemplate")?;
        } else if object.type_.kind == "Pod" {
            path = path.strip_prefix("spec.template.").unwrap_or(path);
        }
        while let Some((at, below, rest)) = step(node, path.trim_start_matches(['.', '[', ']'])) {
            (line, node, path) = (at, below, rest);
        }
        Some(self.lines_before + line)
    }
}

/// Returns the line and the node of the first step of a path, and the further steps.
fn step<'n, 'p>(node: &'n Node, path: &'p str) -> Option<(usize, &'n Node, &'p str)> {
    if let Some((item, rest)) =
        path.split_once(']').and_then(|(index, rest)| Some((node.items().get(index.parse::<usize>().ok()?)?, rest)))
    {
        return Some((item.line, item, rest));
    }
    let fitting = node.entries().iter().filter_map(|[key, value]| {
        let rest = path.strip_prefix(key.text().filter(|name| !name.is_empty())?)?;
        (rest.is_empty() || rest.starts_with(['.', '[', ']'])).then_some((key.line, value, rest))
    });
    // A path may leave out the index of a list in which only one item has the field.
    let mut in_items = node.items().iter().filter_map(|item| step(item, path));
    fitting.min_by_key(|(.., rest)| rest.len()).or_else(|| in_items.next().filter(|_| in_items.next().is_none()))
}

/// Shows no text, because that may have secrets.
impl fmt::Debug for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Source").finish_non_exhaustive()
    }
}
