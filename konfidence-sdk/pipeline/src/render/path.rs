//! Paths into objects and values, such as `spec.containers[0].image` or `metadata.labels["a.b/c"]` (K86).

use std::fmt;

use konfidence_sdk_core::path::{self, Segment};

use super::yaml::{MAX_DEPTH, Node, Scalar};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Element {
    Key(String),
    Index(usize),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Path(pub(super) Vec<Element>);

impl Path {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let wrong = || format!(r#"{text:?} is not a path: write it as spec.ports[0].name or metadata.labels["a.b/c"]"#);
        let segments = path::parse(text).filter(|segments| segments.len() <= MAX_DEPTH).ok_or_else(wrong)?;
        let elements = segments.into_iter().map(|segment| match segment {
            Segment::Key(key) => Ok(Element::Key(key)),
            Segment::Index(index) => Ok(Element::Index(index)),
            Segment::Element(..) => Err(wrong()),
        });
        elements.collect::<Result<_, _>>().map(Self)
    }

    /// Returns whether `other` is this path or lies below it.
    pub(super) fn covers(&self, other: &Self) -> bool {
        other.0.starts_with(&self.0)
    }

    /// Replaces the value at this path of `node`, creating the maps that are missing.
    pub(super) fn set(&self, mut node: &mut Node, value: Node) -> Result<(), String> {
        for (depth, element) in self.0.iter().enumerate() {
            let parent =
                || if depth == 0 { "the object".to_owned() } else { Self(self.0[..depth].to_vec()).to_string() };
            if node.is_null() {
                *node = if matches!(element, Element::Key(_)) { Node::Map(Vec::new()) } else { Node::List(Vec::new()) };
            }
            node = match (node, element) {
                (Node::Map(members), Element::Key(key)) => {
                    let at = members.iter().rposition(|(name, _)| name.text == *key).unwrap_or_else(|| {
                        members.push((Scalar::string(key), Node::null()));
                        members.len() - 1
                    });
                    &mut members[at].1
                }
                (Node::List(items), Element::Index(index)) => {
                    let count = items.len();
                    items.get_mut(*index).ok_or_else(|| format!("{} has {count} items", parent()))?
                }
                (_, Element::Key(_)) => return Err(format!("{} is not a map", parent())),
                (_, Element::Index(_)) => return Err(format!("{} is not a list", parent())),
            };
        }
        *node = value;
        Ok(())
    }
}

impl fmt::Display for Path {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().enumerate().try_for_each(|(depth, element)| match element {
            Element::Index(index) => write!(f, "[{index}]"),
            Element::Key(key) if key.is_empty() || key.contains(['.', '[', ']']) => write!(f, "[\"{key}\"]"),
            Element::Key(key) => write!(f, "{}{key}", if depth == 0 { "" } else { "." }),
        })
    }
}
