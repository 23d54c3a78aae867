//! The names of vectors that front ends accept from users.

use crate::registry::Reference;

/// Checks that a text has the form of a plain vector or of an OCM vector (A108), or says what is expected.
///
/// The repository of an OCM vector may be any word, since a user's own pipeline need not keep its vectors in a registry.
pub fn check_name(text: &str) -> Result<(), String> {
    const MAX_BYTES: usize = 4096;
    let parts = text.split_once("//").and_then(|(repository, rest)| {
        let (component, version) = rest.rsplit_once(':')?;
        Some([repository, component, version])
    });
    let printable = |part: &&str| !part.is_empty() && !part.chars().any(|it| it.is_whitespace() || it.is_control());
    let is_plain = text.parse::<Reference>().is_ok_and(|reference| reference.target().is_some());
    if (is_plain || parts.is_some_and(|parts| parts.iter().all(printable))) && text.len() <= MAX_BYTES {
        Ok(())
    } else {
        Err(format!(
            "<host>/<path>:<version> or <repository>//<component>:<version> is expected, such as \
             registry.example/bakery//menu:1.0.0, of at most {MAX_BYTES} bytes"
        ))
    }
}
