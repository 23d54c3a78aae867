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

use konfidence_sdk::store::{Key, Object, ObjectRef, Unreadable, fields_with_read_owners, narrowed};
use kube::core::WatchEvent;
use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::entry::{Entry, Text};
use omit::{Gap, Omit};
pub(super) use page::Page;

/// A field that is decoded only where it is needed: half of a small object's bytes, and most of its maps.
const OWNERS: &[&str] = &["metadata", "managedFields"];

pub(super) fn object<K: Object>(text: &str) -> serde_json::Result<Entry<K>> {
    typed(text).map_or_else(|| serde_json::from_str(text), |object| Ok(Entry::of(object)))
}

/// Decodes an object for a cache: an item of its list, or the response to a write.
pub(super) fn item<K: Object>(text: &str) -> serde_json::Result<Entry<K>> {
    directly(text.trim_end()).map_or_else(|| serde_json::from_str(text), Ok)
}

/// Decodes an event of a watch. Its object is not parsed if `known` has the entry for its text.
pub(super) fn event<K: Object>(
    text: &str,
    known: impl Fn(&str) -> Option<Entry<K>>,
) -> serde_json::Result<WatchEvent<Entry<K>>> {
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
        known(object).or_else(|| directly(object)).map(event)
    };
    usual().map_or_else(|| serde_json::from_str(text), Ok)
}

fn directly<K: Object>(text: &str) -> Option<Entry<K>> {
    let owners = Gap::default();
    let object = typed_around(text, &owners)?;
    let text = Text { whole: text.into(), skipped: owners.within(text).unwrap_or_default() };
    Some(Entry { text: Some(text), ..Entry::of(object) })
}

/// Decodes an object whose text has the shape of its type.
pub(super) fn typed<K: Object>(text: &str) -> Option<K> {
    typed_around(text, &Gap::default())
}

/// Decodes as [`typed`] does, and records in `owners` where it has skipped them.
fn typed_around<K: Object>(text: &str, owners: &Gap) -> Option<K> {
    if text.contains(untrusted::RESERVED_KEYS) {
        return None;
    }
    let needs_owners = fields_with_read_owners::<K>().iter().any(|field| text.contains(field));
    let mut parser = serde_json::Deserializer::from_str(text);
    let object = K::deserialize(Omit::new(&mut parser, if needs_owners { &[] } else { OWNERS }, owners)).ok()?;
    (parser.end().is_ok() && object.meta().name.is_some()).then_some(object)
}

/// Accepts any object that has `metadata`.
impl<'de, K: Object> Deserialize<'de> for Entry<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let omit = if fields_with_read_owners::<K>().is_empty() { OWNERS } else { &[] };
        let (raw, skipped) = untrusted::parse(deserializer, omit)?;
        let Some(metadata) = raw.get("metadata").and_then(Value::as_object) else {
            return Err(Error::custom("an object without metadata"));
        };
        let text = |field: &str| metadata.get(field).and_then(Value::as_str).unwrap_or_default().to_owned();
        let (key, uid) = (Key::new(text("namespace"), text("name")), text("uid"));
        let whole = skipped.map_or_else(|| K::deserialize(&raw), |why| Err(Error::custom(why)));
        let content = whole.or_else(|error| narrowed(&raw).ok_or(error)).map(Arc::new).map_err(|error| {
            let object = ObjectRef { uid, ..ObjectRef::named(&key) };
            Arc::new(Unreadable { object, message: error.to_string(), raw: Arc::new(raw) })
        });
        Ok(Self::new(key, content))
    }
}

#[cfg(test)]
mod tests {
    use konfidence_sdk::types::{SourceRef, TargetRef, VectorPromotionConfig, VectorPromotionConfigSpec};
    use serde_json::json;

    use super::*;

    #[test]
    fn p57_owners_are_decoded_only_if_they_name_a_gate() {
        let spec = VectorPromotionConfigSpec::new(SourceRef::template("menu"), TargetRef::stage("eu", "dev"));
        for (owned, is_kept) in [("f:source", false), ("f:suspend", true), ("f:requireApproval", true)] {
            let owners = json!([{"fieldsV1": {"f:spec": {owned: {}}}}]);
            let metadata = json!({"labels": {"managedFields": "kept"}, "managedFields": owners, "name": "to-dev"});
            let text = json!({"metadata": metadata, "spec": spec}).to_string();
            let mut expected: VectorPromotionConfig = serde_json::from_str(&text).unwrap();
            expected.metadata.managed_fields.take_if(|_| !is_kept);
            let decoded = event(&format!(r#"{{"type":"DELETED","object":{text}}}"#), |_| None).unwrap();
            let WatchEvent::Deleted(entry) = decoded else { panic!("not a deletion") };
            let kept: VectorPromotionConfig = serde_json::from_str(&entry.text.unwrap().parsed()).unwrap();
            assert_eq!(kept, expected, "{owned}");
            assert_eq!(entry.content, Ok(Arc::new(expected)), "{owned}");
        }
    }
}
