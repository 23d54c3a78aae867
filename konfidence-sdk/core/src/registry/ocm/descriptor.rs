//! Component descriptors and their digests (A10, A11).

use konfidence_types::{HashAlgorithm, SignatureAlgorithm};
use serde_json::Value;

use super::normalise::{has_no_access, normalise};
use crate::registry::{Digest, Reference, RegistryError, RsaDigest};
use crate::text::OneLine;

/// A part of a component has no digest, so neither the OCM digest nor a signature would cover it (A11).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", OneLine(.0))]
pub struct NotDigestible(String);

/// The descriptor of a component version, in schema v2.
#[derive(Clone, Debug, PartialEq)]
pub struct ComponentDescriptor {
    pub(super) value: Value,
}

impl ComponentDescriptor {
    /// Checks that `value` has the shape of a descriptor.
    pub fn new(value: Value) -> Result<Self, RegistryError> {
        let invalid = |why: &str| Err(RegistryError::invalid(format_args!("the descriptor {why}")));
        let has_text = |object: &Value, keys: &[&str]| keys.iter().all(|key| !text(&object[key]).is_empty());
        let component = &value["component"];
        if value["meta"]["schemaVersion"] != "v2" {
            return invalid("does not have the schema version v2");
        }
        if !has_text(component, &["name", "version"]) {
            return invalid("lacks its name or version");
        }
        let lists: [(&str, &[&str]); 4] = [
            ("labels", &["name"]),
            ("resources", &["name"]),
            ("sources", &["name"]),
            ("componentReferences", &["name", "componentName", "version"]),
        ];
        for (key, required) in lists {
            let list = &component[key];
            if !(list.is_null() || list.is_array()) || !items(list).all(|item| has_text(item, required)) {
                return invalid(&format!("has {key} that are not a list of objects with {}", required.join(", ")));
            }
        }
        Ok(Self { value })
    }

    /// Returns the name of the component.
    pub fn name(&self) -> &str {
        text(&self.value["component"]["name"])
    }

    /// Returns the version of the component.
    pub fn version(&self) -> &str {
        text(&self.value["component"]["version"])
    }

    /// Returns the whole descriptor.
    pub fn value(&self) -> &Value {
        &self.value
    }

    /// Returns the text that digests and signatures cover (A76).
    pub fn normalised(&self) -> Vec<u8> {
        normalise(&self.value["component"])
    }

    /// Returns the OCM digest (A11).
    pub fn digest(&self) -> Result<Digest, NotDigestible> {
        let lacks_digest = |item: &&Value| {
            let parts = ["hashAlgorithm", "normalisationAlgorithm", "value"];
            parts.iter().any(|part| text(&item["digest"][part]).is_empty())
        };
        let resource = self.list("resources").filter(|item| !has_no_access(item)).find(lacks_digest);
        let reference = || self.list("componentReferences").find(lacks_digest).map(|item| ("reference", item));
        match resource.map(|item| ("resource", item)).or_else(reference) {
            Some((part, item)) => {
                let (name, version) = (self.name(), self.version());
                Err(NotDigestible(format!("{name}:{version}: {part} {:?} has no digest", text(&item["name"]))))
            }
            None => Ok(Digest::of(self.normalised())),
        }
    }

    /// Checks that this is the component that `reference` names, and its version if that is a semantic one (A10).
    pub fn check_identity(&self, reference: &Reference) -> Result<(), RegistryError> {
        if reference.component() != Some(self.name()) {
            return Err(RegistryError::invalid(format_args!("the descriptor is that of {:?}", self.name())));
        }
        let bare = |version: &str| version.strip_prefix('v').unwrap_or(version).to_owned();
        let wanted = reference.tag().map(|tag| bare(&reference.version_of(&tag)));
        let stated = bare(&reference.version_of(&reference.tag_of(self.version())));
        if wanted.is_some_and(|wanted| semver::Version::parse(&wanted).is_ok() && wanted != stated) {
            return Err(RegistryError::invalid(format_args!("the descriptor has the version {:?}", self.version())));
        }
        Ok(())
    }

    /// Returns whether a `digest` object states this descriptor's digest, or `None` if its algorithms are unknown.
    pub(in crate::registry) fn has_digest(&self, stated: &Value) -> Option<bool> {
        let hash: HashAlgorithm = serde_json::from_value(stated["hashAlgorithm"].clone()).ok()?;
        let own = RsaDigest::of(SignatureAlgorithm::default(), hash, &self.normalised());
        is_our_normalisation(stated).then(|| text(&stated["value"]).eq_ignore_ascii_case(&hex::encode(&own.value)))
    }

    pub(in crate::registry) fn list(&self, key: &str) -> impl Iterator<Item = &Value> + use<'_> {
        items(&self.value["component"][key])
    }
}

/// `ocm` treats the older name as an alias (A66).
pub(in crate::registry) fn is_our_normalisation(digest: &Value) -> bool {
    matches!(text(&digest["normalisationAlgorithm"]), "jsonNormalisation/v4alpha1" | "jsonNormalisation/v3")
}

pub(in crate::registry) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(in crate::registry) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}
