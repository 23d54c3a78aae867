//! The reader of `konfidence.yaml`, for each way of deploying. A mistake has its field and its line (D1).

use std::fmt;
use std::marker::PhantomData;

use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{
    DeserializeOwned, DeserializeSeed, Error, IgnoredAny, IntoDeserializer, MapAccess, SeqAccess, Visitor,
};
use serde::{Deserialize, Deserializer};

use crate::located;
use crate::path::{self, Segment};
use crate::respelling::in_standard_yaml;
use crate::text::decode_lossy;

/// What YAML takes for the end of a line.
pub const LINE_ENDS: [char; 2] = ['\n', '\r'];

/// What is wrong in the file, and where.
#[derive(Debug)]
#[non_exhaustive]
pub struct Mistake {
    /// The path of the field. Empty: the whole file.
    pub field: String,
    /// What is wrong, with the remedy.
    pub why: String,
}

impl Mistake {
    /// Describes one in `field`.
    pub fn new(field: impl Into<String>, why: impl fmt::Display) -> Self {
        Self { field: field.into(), why: why.to_string() }
    }

    /// Returns its message with the line that its field has in `text`.
    pub fn in_text(&self, text: &str) -> String {
        with_line(text, self.to_string())
    }
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}{}", self.field, if self.field.is_empty() { "" } else { ": " }, self.why)
    }
}

impl std::error::Error for Mistake {}

/// Appends to a `mistake` that begins with the path of a field the line of that field, or of the nearest one above it.
pub fn with_line(text: &str, mistake: String) -> String {
    let field = mistake.split(' ').next().unwrap_or_default().trim_matches([':', '`']);
    let documents = located::parse(text).unwrap_or_default();
    let (mut node, mut line) = (documents.first(), None);
    for segment in path::parse(field).unwrap_or_default() {
        let found = node.and_then(|node| match &segment {
            Segment::Key(name) => {
                node.entries().iter().rfind(|[key, _]| key.text() == Some(name)).map(|[key, value]| (key, value))
            }
            Segment::Index(index) => node.items().get(*index).map(|item| (item, item)),
            Segment::Element(..) => None,
        });
        (node, line) = (found.map(|(_, value)| value), found.map(|(key, _)| key.line).or(line));
    }
    line.map(|line| format!("{mistake} (line {line})")).unwrap_or(mistake)
}

/// Returns whether the file has the key `git`, also if it has a mistake elsewhere.
pub fn is_through_git(text: &str) -> bool {
    match located::parse(text) {
        Ok(documents) => documents.first().is_some_and(|document| document.get("git").is_some()),
        Err(_) => decode_lossy(text.as_bytes()).split(LINE_ENDS).any(|line| line.starts_with("git:")),
    }
}

/// The entries of the file without those whose keys begin with `x-`. People keep YAML anchors under such keys.
struct WithoutExtensions<M>(M);

impl<'de, M: MapAccess<'de>> MapAccess<'de> for WithoutExtensions<M> {
    type Error = M::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, M::Error> {
        while let Some(key) = self.0.next_key::<String>()? {
            if !key.starts_with("x-") {
                return seed.deserialize(key.into_deserializer()).map(Some);
            }
            self.0.next_value::<IgnoredAny>()?;
        }
        Ok(None)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, M::Error> {
        self.0.next_value_seed(seed)
    }
}

struct TopLevel<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for TopLevel<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_map<M: MapAccess<'de>>(self, map: M) -> Result<T, M::Error> {
        T::deserialize(MapAccessDeserializer::new(WithoutExtensions(map)))
    }
}

/// Returns whether the file has nothing but comments and blank lines.
pub fn is_empty(text: &str) -> bool {
    decode_lossy(text.as_bytes())
        .split(LINE_ENDS)
        .map(str::trim)
        .all(|line| line.is_empty() || line == "---" || line.starts_with('#'))
}

/// Returns `text` without a final `---`, after which YAML would see a second, empty document.
fn without_empty_documents(text: &str) -> &str {
    let lines = text.rmatch_indices(LINE_ENDS).map(|(end, _)| text.split_at(end + 1));
    let empty_ends = lines.take_while(|(_, rest)| is_empty(rest.split(LINE_ENDS).next().unwrap_or_default()));
    empty_ends.filter(|(_, rest)| rest.starts_with("---")).last().map_or(text, |(before, _)| before)
}

/// Reads the file. The message of a mistake has its line.
pub fn parse<T: DeserializeOwned>(text: &str) -> Result<T, Mistake> {
    let options =
        serde_saphyr::options! { coerce_quoted_scalars: true, legacy_octal_numbers: true, with_snippet: false };
    let mut track = serde_path_to_error::Track::new();
    let text = in_standard_yaml(without_empty_documents(text));
    let parsed = serde_saphyr::with_deserializer_from_str_with_options(&text, options, |from| {
        serde_path_to_error::Deserializer::new(from, &mut track).deserialize_map(TopLevel(PhantomData))
    });
    parsed.map_err(|error| {
        let why = error.render_with_formatter(&serde_saphyr::UserMessageFormatter);
        let why = why.lines().next().unwrap_or_default();
        let why = why.replace("mapping start", "a map").replace("sequence start", "a list");
        let field = Some(track.path().to_string()).filter(|path| path != ".");
        Mistake::new(field.unwrap_or_default(), format!("{why}; correct it, `konfidence schema` describes the fields"))
    })
}

/// Reads a list of names, or one name.
pub fn read_names<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    struct Names;

    impl<'de> Visitor<'de> for Names {
        type Value = Vec<String>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a list of names")
        }

        fn visit_unit<E: Error>(self) -> Result<Self::Value, E> {
            Ok(Vec::new())
        }

        fn visit_str<E: Error>(self, name: &str) -> Result<Self::Value, E> {
            Ok(vec![name.to_owned()])
        }

        fn visit_seq<S: SeqAccess<'de>>(self, names: S) -> Result<Self::Value, S::Error> {
            Vec::deserialize(SeqAccessDeserializer::new(names))
        }
    }
    from.deserialize_any(Names)
}

/// Reads a map of stages and keeps its order, or a list of names and such maps.
pub fn read_stages<'de, D: Deserializer<'de>, Stage: Deserialize<'de> + Default>(
    from: D,
) -> Result<Vec<(String, Stage)>, D::Error> {
    #[derive(Deserialize)]
    #[serde(transparent, bound = "Stage: Deserialize<'de> + Default")]
    struct Entry<Stage>(#[serde(deserialize_with = "read_stages")] Vec<(String, Stage)>);

    struct InOrder<Stage>(PhantomData<Stage>);

    impl<'de, Stage: Deserialize<'de> + Default> Visitor<'de> for InOrder<Stage> {
        type Value = Vec<(String, Stage)>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("stages, such as [dev, prod] or {dev: {}, prod: {}}")
        }

        fn visit_str<E: Error>(self, name: &str) -> Result<Self::Value, E> {
            Ok(vec![(name.to_owned(), Stage::default())])
        }

        fn visit_seq<S: SeqAccess<'de>>(self, entries: S) -> Result<Self::Value, S::Error> {
            let entries = Vec::<Entry<Stage>>::deserialize(SeqAccessDeserializer::new(entries))?;
            Ok(entries.into_iter().flat_map(|entry| entry.0).collect())
        }

        fn visit_map<M: MapAccess<'de>>(self, mut map: M) -> Result<Self::Value, M::Error> {
            let mut stages = Vec::new();
            while let Some((name, stage)) = map.next_entry::<String, Option<Stage>>()? {
                stages.push((name, stage.unwrap_or_default()));
            }
            Ok(stages)
        }
    }
    from.deserialize_any(InOrder(PhantomData))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_ends_and_a_final_marker_change_nothing() {
        for end in ["\n", "\r\n", "\r"] {
            let read = |text: &str| parse::<serde_json::Value>(&text.replace('\n', end)).map_err(|it| it.why);
            assert!(!is_empty(&format!("# a{end}b: c{end}")));
            for text in ["# a\nb: c\n---", "---\nb: c\n---\n", "b: c\n\n---\n# d\n---\n\n"] {
                assert_eq!(read(text), Ok(serde_json::json!({"b": "c"})), "{text:?} {end:?}");
            }
            assert!(read("b: c\n---\nd: e\n").is_err());
        }
    }
}
