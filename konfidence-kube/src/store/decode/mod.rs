//! Decoding of responses into entries.
//!
//! ```text
//!   text of one object --> its type, directly
//!        `- if that fails --> a JSON tree --> the fields that decisions read, or an unreadable object (P59)
//! ```

mod omit;
mod page;
mod untrusted;

use std::sync::Arc;

use konfidence_sdk::store::{ObjectRef, Unreadable};
use kube::core::WatchEvent;
use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use serde_json::de::StrRead;

use super::entry::{Entry, Text};
use super::kind::{AnyKey, Kind, Parsed};
use omit::{Gap, Omit};
pub(super) use page::Page;

/// A field that is decoded only where it is needed: half of a small object's bytes, and most of its maps.
const OWNERS: &[&str] = &["metadata", "managedFields"];

/// The text of one object, as its type reads it.
pub(crate) type Parser<'a, 'text> = Omit<'a, &'a mut serde_json::Deserializer<StrRead<'text>>>;

pub(super) fn object(kind: Kind, text: &str) -> serde_json::Result<Entry> {
    typed(kind, text).map_or_else(|| by_tree(kind, text), |object| Ok(Entry::of(object)))
}

/// Decodes an object for a cache: an item of its list, or the response to a write.
pub(super) fn item(kind: Kind, text: &str) -> serde_json::Result<Entry> {
    directly(kind, text.trim_end()).map_or_else(|| by_tree(kind, text), Ok)
}

/// Decodes an event of a watch. Its object is not parsed if `known` has the entry for its text.
pub(super) fn event(
    kind: Kind,
    text: &str,
    known: impl Fn(&str) -> Option<Entry>,
) -> serde_json::Result<WatchEvent<Entry>> {
    // As kube-apiserver writes it.
    let usual = || {
        let (verb, rest) = text.strip_prefix(r#"{"type":""#)?.split_once('"')?;
        let event = match verb {
            "ADDED" => WatchEvent::Added,
            "MODIFIED" => WatchEvent::Modified,
            "DELETED" => WatchEvent::Deleted,
            _ => return None,
        };
        let object = rest.strip_prefix(r#","object":"#)?.strip_suffix('}')?;
        known(object).or_else(|| directly(kind, object)).map(event)
    };
    match usual() {
        Some(event) => Ok(event),
        None if kind.read_owners().is_empty() => event_by_tree::<false>(kind, text),
        None => event_by_tree::<true>(kind, text),
    }
}

fn directly(kind: Kind, text: &str) -> Option<Entry> {
    let owners = Gap::default();
    let object = typed_around(kind, text, &owners)?;
    let text = Text { whole: text.into(), skipped: owners.within(text).unwrap_or_default() };
    Some(Entry { text: Some(text), ..Entry::of(object) })
}

/// Decodes an object whose text has the shape of its type.
pub(super) fn typed(kind: Kind, text: &str) -> Option<Parsed> {
    typed_around(kind, text, &Gap::default())
}

/// Decodes as [`typed`] does, and records in `owners` where it has skipped them.
fn typed_around(kind: Kind, text: &str, owners: &Gap) -> Option<Parsed> {
    if text.contains(untrusted::RESERVED_KEYS) {
        return None;
    }
    let needs_owners = kind.read_owners().iter().any(|field| text.contains(field));
    let mut parser = serde_json::Deserializer::from_str(text);
    let object = kind.parse(Omit::new(&mut parser, if needs_owners { &[] } else { OWNERS }, owners)).ok()?;
    (parser.end().is_ok() && object.metadata().name.is_some()).then_some(object)
}

fn by_tree(kind: Kind, text: &str) -> serde_json::Result<Entry> {
    if kind.read_owners().is_empty() {
        Ok(serde_json::from_str::<Tree<false>>(text)?.entry(kind))
    } else {
        Ok(serde_json::from_str::<Tree<true>>(text)?.entry(kind))
    }
}

fn event_by_tree<const WITH_OWNERS: bool>(kind: Kind, text: &str) -> serde_json::Result<WatchEvent<Entry>> {
    Ok(match serde_json::from_str::<WatchEvent<Tree<WITH_OWNERS>>>(text)? {
        WatchEvent::Added(tree) => WatchEvent::Added(tree.entry(kind)),
        WatchEvent::Modified(tree) => WatchEvent::Modified(tree.entry(kind)),
        WatchEvent::Deleted(tree) => WatchEvent::Deleted(tree.entry(kind)),
        WatchEvent::Bookmark(bookmark) => WatchEvent::Bookmark(bookmark),
        WatchEvent::Error(status) => WatchEvent::Error(status),
    })
}

/// Any object that has `metadata`, as JSON.
struct Tree<const WITH_OWNERS: bool> {
    raw: Value,
    /// Why a part of it was left out, if one was.
    skipped: Option<&'static str>,
}

impl<'de, const WITH_OWNERS: bool> Deserialize<'de> for Tree<WITH_OWNERS> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (raw, skipped) = untrusted::parse(deserializer, if WITH_OWNERS { &[] } else { OWNERS })?;
        if !raw["metadata"].is_object() {
            return Err(Error::custom("an object without metadata"));
        }
        Ok(Self { raw, skipped })
    }
}

impl<const WITH_OWNERS: bool> Tree<WITH_OWNERS> {
    fn entry(self, kind: Kind) -> Entry {
        let Self { raw, skipped } = self;
        let text = |field: &str| raw["metadata"][field].as_str().unwrap_or_default().to_owned();
        let (key, uid) = (AnyKey::new(text("namespace"), text("name")), text("uid"));
        let content = kind.parse_tolerantly(&raw, skipped).map_err(|error| {
            let object = ObjectRef { uid, ..kind.named(&key) };
            Arc::new(Unreadable { object, message: error.to_string(), raw: Arc::new(raw) })
        });
        Entry::new(key, content)
    }
}

#[cfg(test)]
mod tests {
    use konfidence_sdk::types::{SourceRef, TargetRef, VectorPromotionConfig, VectorPromotionConfigSpec};
    use serde_json::json;

    use super::*;
    use crate::store::kind;

    #[test]
    fn p57_owners_are_decoded_only_if_they_name_a_gate() {
        let spec = VectorPromotionConfigSpec::new(SourceRef::template("menu"), TargetRef::stage("eu", "dev"));
        for (owned, is_kept) in [("f:source", false), ("f:suspend", true), ("f:requireApproval", true)] {
            let owners = json!([{"fieldsV1": {"f:spec": {owned: {}}}}]);
            let metadata = json!({"labels": {"managedFields": "kept"}, "managedFields": owners, "name": "to-dev"});
            let text = json!({"metadata": metadata, "spec": spec}).to_string();
            let mut expected: VectorPromotionConfig = serde_json::from_str(&text).unwrap();
            expected.metadata.managed_fields.take_if(|_| !is_kept);
            let kind = kind::of::<VectorPromotionConfig>();
            let decoded = event(kind, &format!(r#"{{"type":"DELETED","object":{text}}}"#), |_| None).unwrap();
            let WatchEvent::Deleted(entry) = decoded else { panic!("not a deletion") };
            let kept: VectorPromotionConfig = serde_json::from_str(&entry.text.unwrap().parsed()).unwrap();
            assert_eq!(kept, expected, "{owned}");
            assert_eq!(entry.content.map(kind::typed), Ok(Arc::new(expected)), "{owned}");
        }
    }
}
