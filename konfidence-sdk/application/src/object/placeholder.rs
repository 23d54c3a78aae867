//! What a rendered chart has in place of a value from a Secret.

use serde_json::Value;

use super::json::{decoded, visit_texts};

/// What stands for a secret value in the first and in the second render.
pub(crate) const PLACEHOLDERS: [&str; 2] =
    ["placeholder-for-a-value-from-a-secret", "placeholder-for-a-value-from-b-secret"];

/// Returns whether an object of the first render has a secret value, also in Base64.
pub(crate) fn has_placeholder(object: &Value) -> bool {
    let mut is_found = false;
    visit_texts(object, "", &mut |_, text| {
        is_found |= text.contains(PLACEHOLDERS[0]) || decoded(text).is_some_and(|text| text.contains(PLACEHOLDERS[0]));
    });
    is_found
}
