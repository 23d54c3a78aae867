//! Hints: what a registry's notification says may have changed (A50).

use std::collections::BTreeSet;

use konfidence_sdk_core::registry::{Reference, Repository};
use serde_json::Value;

/// The tags of one host that may have changed. A hint causes checks and nothing else, so it need not be true.
///
/// ```
/// use konfidence_sdk_assembly::Hint;
///
/// let hint = Hint::parse("registry.example.com", br#"{"repository": "shop/web", "tag": "latest"}"#);
/// assert!(hint.names(&"registry.example.com/shop/web:latest".parse()?));
/// assert!(!hint.names(&"registry.example.com/shop/web:stable".parse()?));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hint {
    pub(super) host: String,
    /// Repositories, each with one tag or all. `None`: every repository.
    pub(super) tags: Option<BTreeSet<(Repository, Option<String>)>>,
}

impl Hint {
    /// Reads the body of a notification from `host`. A body of an unknown shape stands for every tag of the host.
    pub fn parse(host: &str, body: &[u8]) -> Self {
        let body: Value = serde_json::from_slice(body).unwrap_or_default();
        let named = |target: &Value| {
            let tag = target["tag"].as_str().filter(|tag| !tag.is_empty()).map(str::to_owned);
            Some((Repository::new(host, target["repository"].as_str()?).ok()?, tag))
        };
        let tags = match body["events"].as_array() {
            Some(events) if events.iter().all(|event| event["action"].is_string()) => {
                events.iter().filter(|event| changes_a_manifest(event)).map(|event| named(&event["target"])).collect()
            }
            _ => named(&body).map(|one| [one].into()),
        };
        Self { host: host.to_ascii_lowercase(), tags }
    }

    /// Returns whether what `reference` stands for may have changed.
    pub fn names(&self, reference: &Reference) -> bool {
        let (repository, own) = (reference.repository(), reference.tag());
        let is_named = |(named, tag): &(Repository, Option<String>)| {
            *named == repository && (tag.is_none() || own.is_none() || *tag == own)
        };
        reference.host() == self.host
            && reference.digest().is_none()
            && self.tags.as_ref().is_none_or(|tags| tags.iter().any(is_named))
    }

    /// Returns whether it names nothing, as the notification of a pull does.
    pub fn is_empty(&self) -> bool {
        self.tags.as_ref().is_some_and(BTreeSet::is_empty)
    }
}

fn changes_a_manifest(event: &Value) -> bool {
    let media_type = event["target"]["mediaType"].as_str().unwrap_or_default();
    // The event of a deletion has no media type.
    event["action"] == "delete"
        || event["action"] == "push" && ["manifest", "index"].iter().any(|it| media_type.contains(it))
}
