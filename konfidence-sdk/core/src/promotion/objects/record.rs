//! Annotations on a Stage: one record per config of its last promotion there (R8), and the fence (R7).
//!
//! ```json
//! {"menu-to-dev": {"owner": "<config uid>", "sequence": 4, "promotion": "<promotion uid>", "vector": "<vector>"}}
//! ```
//!
//! An annotation survives any schema, but every writer of the Stage can edit it. Each entry is therefore parsed
//! separately, and other configs' entries and unknown fields are written back byte for byte. If a config's own entry
//! does not parse, the config waits until an operator corrects or removes it (P54). Removing it resets the order (S3).

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::OnceLock;

use konfidence_types::{Stage, VectorPromotion, annotation};
use kube::core::ResourceExt;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::overrule::Overrule;

/// The last promotion that one config made to a Stage, as stored in the Stage's annotation
/// `konfidence.cloud/promotions`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The UID of the promotion's config. It is empty if the config did not exist when the promotion wrote the Stage.
    #[serde(default)]
    pub owner: String,
    /// The sequence number of the promotion.
    pub sequence: i64,
    /// The UID of the promotion.
    pub promotion: String,
    /// The vector that the promotion wrote. If the Stage has a different vector now, someone else has changed the
    /// Stage.
    #[serde(default)]
    pub vector: String,
    /// The hold that the promotion put on its flow, if it deliberately promoted a vector other than the source's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<RecordedHold>,
}

/// A hold on a flow, copied to an annotation of the target Stage so that it stays in force even if the promotion that
/// created it is deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RecordedHold {
    /// The name of the promotion that put the flow on hold.
    pub name: String,
    /// Which source vector is held back, and by whom. This is a copy of the promotion's annotation
    /// `konfidence.cloud/overrules`.
    pub overrules: Overrule,
}

impl RecordedHold {
    pub(crate) fn of(promotion: &VectorPromotion) -> Option<Self> {
        Overrule::of(promotion).map(|overrules| Self { name: promotion.name_any(), overrules })
    }
}

/// The content of a Stage's annotation `konfidence.cloud/promotions`, which maps the name of each config to its last
/// promotion to that Stage.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Records {
    /// The raw JSON of each entry.
    entries: BTreeMap<String, String>,
    /// Whether the annotation is not a JSON object, so that any entry may be lost.
    is_broken: bool,
}

impl Records {
    /// Reads the annotation `konfidence.cloud/promotions` of `stage`. The result is empty if the Stage has no such
    /// annotation.
    pub fn of(stage: &Stage) -> Self {
        match Some(text_of(stage)).filter(|text| !text.is_empty()).map(raw_fields) {
            None => Self::default(),
            Some(Some(entries)) => Self { entries, is_broken: false },
            Some(None) => Self { is_broken: true, ..Self::default() },
        }
    }

    /// Returns the last promotion of the config called `name`, even if an earlier config of that name made it. Returns
    /// `None` if the entry is missing or does not parse.
    pub fn named(&self, name: &str) -> Option<Record> {
        self.entries.get(name).and_then(|entry| serde_json::from_str(entry).ok())
    }

    /// Returns whether the entry for the config called `name`, or the whole annotation, does not parse.
    pub fn is_unreadable(&self, name: &str) -> bool {
        self.is_broken || (self.entries.contains_key(name) && self.named(name).is_none())
    }

    /// Returns the annotation's JSON text with `record` as the entry for the config called `name`. Other entries and
    /// unknown fields are preserved.
    pub fn text_with(&self, name: &str, record: &Record) -> String {
        let mut all = self.entries.clone();
        all.insert(name.to_owned(), entry(self.entries.get(name), record));
        map(all.iter())
    }
}

fn text_of(stage: &Stage) -> &str {
    stage.metadata.annotations.as_ref().and_then(|all| all.get(annotation::PROMOTIONS)).map_or("", |text| text.trim())
}

/// What the annotation of a Stage says about one config.
#[derive(Clone, Debug)]
pub(crate) struct OwnRecord {
    pub(crate) record: Option<Record>,
    pub(crate) is_unreadable: bool,
}

/// Keeps the first result of [`get`](Self::get): a decision reads the record of its target many times.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecordMemo(OnceLock<([String; 2], OwnRecord)>);

impl RecordMemo {
    pub(crate) fn get(&self, stage: &Stage, name: &str) -> Cow<'_, OwnRecord> {
        let parse = || {
            let records = Records::of(stage);
            let record = records.named(name);
            OwnRecord { is_unreadable: record.is_none() && records.is_unreadable(name), record }
        };
        let input = [text_of(stage), name];
        let (known, own) = self.0.get_or_init(|| (input.map(str::to_owned), parse()));
        if *known == input { Cow::Borrowed(own) } else { Cow::Owned(parse()) }
    }
}

/// Serializes `record`, followed by the unknown fields of the entry `before`.
fn entry(before: Option<&String>, record: &Record) -> String {
    let fields = |text: &str| raw_fields(text).unwrap_or_default();
    let text = serde_json::to_string(record).unwrap_or_default();
    let (known, mut unknown) = (fields(&text), before.map(|before| fields(before)).unwrap_or_default());
    // `hold` is known even where it is left out: the next promotion must not inherit it.
    unknown.retain(|name, _| !known.contains_key(name) && name != "hold");
    if unknown.is_empty() {
        return text;
    }
    map(known.iter().chain(&unknown))
}

/// Serializes an object whose values are raw JSON.
fn map<'a>(entries: impl Iterator<Item = (&'a String, &'a String)>) -> String {
    let fields: Vec<_> = entries.map(|(name, value)| format!("{}:{value}", Value::from(name.as_str()))).collect();
    format!("{{{}}}", fields.join(","))
}

/// Splits a JSON object into the raw text of its fields; `None` if `text` is not one.
///
/// `RawValue` would do that, but its cargo feature makes every `Value` of the program parse the string under a reserved
/// key as JSON, without a limit on the nesting. An object with such a key could then overflow the stack.
fn raw_fields(text: &str) -> Option<BTreeMap<String, String>> {
    serde_json::from_str::<IgnoredAny>(text).ok()?;
    let mut rest = text.trim().strip_prefix('{')?.trim_start();
    let mut fields = BTreeMap::new();
    while rest != "}" {
        let (name, _) = next_value::<String>(&mut rest)?;
        fields.insert(name, next_value::<IgnoredAny>(&mut rest)?.1.to_owned());
    }
    Some(fields)
}

/// Takes one value and the separator after it from valid JSON. Returns the value and its text.
fn next_value<'a, T: DeserializeOwned>(rest: &mut &'a str) -> Option<(T, &'a str)> {
    let mut values = serde_json::Deserializer::from_str(rest).into_iter();
    let value = values.next()?.ok()?;
    let (text, after) = rest.split_at_checked(values.byte_offset())?;
    *rest = after.trim_start().trim_start_matches([':', ',']).trim_start();
    Some((value, text))
}

/// Returns the value of the fence. It includes the promotion's version, on which the retirement is conditional, so that
/// each new fence changes the Stage's version (R7).
pub(crate) fn fence(promotion_uid: &str, promotion_version: &str) -> String {
    ablate!(FenceNamesNoVersion => return promotion_uid.to_owned());
    format!("{promotion_uid}@{promotion_version}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn p54_fields_are_split_byte_for_byte() {
        let fields = raw_fields(r#" { "a\"" : 1e400,"b":"},:" , "c":{"d": [ ]},"e":null} "#).unwrap();
        assert_eq!(map(fields.iter()), r#"{"a\"":1e400,"b":"},:","c":{"d": [ ]},"e":null}"#);
        assert_eq!(raw_fields("{ }"), Some(BTreeMap::new()));
        for broken in ["[]", "null", "{", r#"{"a":1,}"#, "{}{}"] {
            assert_eq!(raw_fields(broken), None, "{broken}");
        }
    }
}
