//! The annotation by which a team waives rules of the impact (D186).

use super::Object;

/// Its value is a list with commas. An entry is `RULE` for the object itself, or `RULE for KIND NAME` for another, which the
/// files need not have.
pub const WAIVE: &str = "konfidence.cloud/waive";

#[doc(hidden)]
impl Object {
    /// Returns the name of each rule that its annotation waives, with the object as `KIND NAME`.
    pub fn waivers(&self) -> impl Iterator<Item = (&str, String)> {
        let entries = self.annotation(WAIVE).unwrap_or_default().split(',').map(str::trim);
        entries.filter(|entry| !entry.is_empty()).map(|entry| match entry.split_once(" for ") {
            Some((rule, object)) => (rule.trim(), object.trim().to_owned()),
            None => (entry, self.title()),
        })
    }
}

/// Returns whether a text has the form `KIND NAME`.
pub fn is_title(text: &str) -> bool {
    text.split(' ').count() == 2 && !text.contains(',') && text.starts_with(|first: char| first.is_ascii_uppercase())
}
