//! A page of a list, split into the texts of its objects.
//!
//! Parsed, a tenant's JSON can take a hundred times its size. So a cache decodes and trims one object at a time. The
//! feature `raw_value` of `serde_json` would do the splitting, but it lets a reserved key overflow the stack.

use kube::core::ListMeta;
use serde::de::{DeserializeOwned, Error, IgnoredAny};
use serde_json::{Deserializer, Result};

/// One page of a list.
#[derive(Debug, PartialEq)]
pub(crate) struct Page<'a> {
    pub(crate) items: Vec<&'a str>,
    /// The version of the whole list.
    pub(crate) version: String,
    /// The token of the next page, unless this is the last.
    pub(crate) next: Option<String>,
}

impl<'a> Page<'a> {
    pub(crate) fn split(text: &'a str) -> Result<Self> {
        let (mut items, mut metadata) = (None, ListMeta::default());
        Cursor(text).each("{", "}", |cursor| {
            let (field, _) = cursor.value::<String>()?;
            cursor.require(":")?;
            match field.as_str() {
                "metadata" => (metadata, _) = cursor.value()?,
                "items" if cursor.skip("null") => items = Some(Vec::new()),
                "items" => items = Some(cursor.each("[", "]", |cursor| Ok(cursor.value::<IgnoredAny>()?.1))?),
                _ => _ = cursor.value::<IgnoredAny>()?,
            }
            Ok(())
        })?;
        let items = items.ok_or_else(|| Error::missing_field("items"))?;
        let next = metadata.continue_.filter(|token| !token.is_empty());
        Ok(Self { items, version: metadata.resource_version.unwrap_or_default(), next })
    }
}

/// The text that is not read yet.
struct Cursor<'a>(&'a str);

impl<'a> Cursor<'a> {
    /// Reads the members of an object or an array.
    fn each<T>(&mut self, open: &str, close: &str, mut read: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        self.require(open)?;
        let mut members = Vec::new();
        while !self.skip(close) {
            if !members.is_empty() {
                self.require(",")?;
            }
            members.push(read(self)?);
        }
        Ok(members)
    }

    /// Reads one value, and returns its text too.
    fn value<T: DeserializeOwned>(&mut self) -> Result<(T, &'a str)> {
        let mut values = Deserializer::from_str(self.0).into_iter();
        let value = values.next().unwrap_or_else(|| Err(Error::custom("the list ends early")))?;
        let (text, rest) = self.0.split_at(values.byte_offset());
        self.0 = rest;
        Ok((value, text))
    }

    fn skip(&mut self, token: &str) -> bool {
        self.0.trim_start().strip_prefix(token).inspect(|rest| self.0 = rest).is_some()
    }

    fn require(&mut self, token: &str) -> Result<()> {
        if self.skip(token) { Ok(()) } else { Err(Error::custom(format!("expected `{token}` in a list"))) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_list_is_a_page() {
        let text =
            r#" {"n":1, "items" : [{"a":"],\""} ,{"items":[]}],"metadata":{"continue":"c","resourceVersion":"7"}}"#;
        let items = vec![r#"{"a":"],\""}"#, r#"{"items":[]}"#];
        assert_eq!(Page::split(text).unwrap(), Page { items, version: "7".into(), next: Some("c".into()) });
        assert!(Page::split(r#"{"items": null}"#).unwrap().items.is_empty());
        for broken in (0..text.len()).map(|end| &text[..end]).chain([r#"{"metadata":{}}"#, r#"{"items":[{}{}]}"#]) {
            assert!(Page::split(broken).is_err(), "{broken}");
        }
    }
}
