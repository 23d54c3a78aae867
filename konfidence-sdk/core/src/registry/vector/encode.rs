//! The bytes of a vector (A78 to A83).

use bytes::Bytes;
use jiff::Timestamp;
use konfidence_types::Signature;
use serde_json::{Value, json};

use super::{CONFIG_RESOURCE, CONTENT, Component, Format, PLAIN, PROVENANCE, Vector};
use crate::registry::ocm::{self, ComponentDescriptor, SignatureError};
use crate::registry::{Artifact, Cryptography, Descriptor, Manifest, RsaKey, canonical_json, media_type};

impl Vector {
    /// Returns the manifest and the blobs, without OCM signatures. Equal arguments give equal bytes (A28).
    pub fn encode(&self, created: Timestamp) -> Artifact {
        match self.content.format {
            Format::Oci => self.plain(created),
            Format::Ocm => self.component(&self.descriptor(), created),
        }
    }

    /// Returns the manifest and the blobs with these OCM signatures, which are added in the order of their names.
    pub fn encode_signed(
        &self,
        created: Timestamp,
        cryptography: &dyn Cryptography,
        signatures: &[(Signature, RsaKey)],
    ) -> Result<Artifact, SignatureError> {
        let mut signatures: Vec<_> = signatures.iter().collect();
        signatures.sort_by_key(|(wanted, _)| &wanted.name);
        let Some((first, _)) = signatures.first() else { return Ok(self.encode(created)) };
        if self.content.format != Format::Ocm {
            return Err(SignatureError::new(first, "a plain vector is no OCM component; sign it with cosign"));
        }
        let mut descriptor = ComponentDescriptor::new(self.descriptor())
            .map_err(|error| SignatureError::new(first, &error.to_string()))?;
        signatures.iter().try_for_each(|(wanted, key)| descriptor.sign(cryptography, wanted, key))?;
        Ok(self.component(descriptor.value(), created))
    }

    fn annotated(&self, manifest: Manifest, created: Timestamp) -> Manifest {
        manifest
            .annotated(media_type::VERSION, &self.version)
            .annotated(media_type::CREATED, format!("{created:.3}"))
            .annotated(CONTENT, self.content.digest().to_string())
    }

    fn plain(&self, created: Timestamp) -> Artifact {
        let components = self.content.components.iter().map(|it| {
            without_nulls(json!({
                "name": it.name, "repository": it.repository.as_ref().map(ToString::to_string),
                "requested": it.requested, "version": it.version, "digest": it.digest,
                "mediaType": it.media_type, "artifactType": it.artifact_type,
            }))
        });
        let layer = canonical_json(&without_nulls(json!({
            "schemaVersion": "v1", "name": self.name, "version": self.version,
            "components": components.collect::<Value>(), "config": self.content.config.as_ref().map(super::Config::value),
        })));
        let manifest = Manifest::new(Some(PLAIN), Descriptor::empty(), vec![Descriptor::of(PLAIN, &layer)]);
        Artifact::new(&self.annotated(manifest, created), vec![layer.into()])
    }

    fn descriptor(&self) -> Value {
        let digest = |normalisation: &str, value: String| json!({"hashAlgorithm": "SHA-256", "normalisationAlgorithm": normalisation, "value": value});
        let components = &self.content.components;
        let references = components.iter().map(|it| {
            json!({
                "name": reference_name(&it.name), "componentName": it.name, "version": it.version,
                "digest": digest("jsonNormalisation/v4alpha1", it.digest.hex()),
            })
        });
        let provenance = components.iter().map(|Component { name, manifest, requested, .. }| {
            without_nulls(json!({"component": name, "manifest": manifest, "requested": requested}))
        });
        let resources = self.content.config.iter().map(|config| {
            json!({
                "name": CONFIG_RESOURCE, "version": "1.0.0", "type": "json", "relation": "local",
                "access": {"type": "LocalBlob/v1", "localReference": config.digest(), "mediaType": "application/json"},
                "digest": digest("genericBlobDigest/v1", config.digest().hex()),
            })
        });
        json!({
            "meta": {"schemaVersion": "v2"},
            "component": {
                "name": self.name, "version": self.version, "provider": "konfidence",
                "repositoryContexts": [], "sources": [],
                "labels": [{"name": PROVENANCE, "signing": true, "value": provenance.collect::<Value>()}],
                "componentReferences": references.collect::<Value>(), "resources": resources.collect::<Value>(),
            },
        })
    }

    fn component(&self, descriptor: &Value, created: Timestamp) -> Artifact {
        let descriptor = Bytes::from(canonical_json(descriptor));
        let mut layers = vec![Descriptor::of(ocm::DESCRIPTOR, &descriptor)];
        let config = Bytes::from(canonical_json(&json!({"componentDescriptorLayer": layers[0]})));
        let mut blobs = vec![config.clone(), descriptor];
        if let Some(bytes) = self.content.config.as_ref().map(super::Config::bytes) {
            let mut layer = Descriptor::of("application/json", &bytes);
            let artifact = json!([{"identity": {"name": CONFIG_RESOURCE, "version": "1.0.0"}, "kind": "resource"}]);
            let artifact = String::from_utf8_lossy(&canonical_json(&artifact)).into_owned();
            layer.annotations.insert("software.ocm.artifact".to_owned(), artifact);
            layers.push(layer);
            blobs.push(bytes.into());
        }
        let manifest = Manifest::new(Some(ocm::COMPONENT), Descriptor::of(ocm::CONFIG, &config), layers)
            .annotated("software.ocm.componentversion", format!("{}:{}", self.name, self.version))
            .annotated("software.ocm.creator", "konfidence");
        Artifact::new(&self.annotated(manifest, created), blobs)
    }
}

/// Drops the members that are null, at the top level only: a user's config keeps its own.
fn without_nulls(mut object: Value) -> Value {
    if let Some(members) = object.as_object_mut() {
        members.retain(|_, member| !member.is_null());
    }
    object
}

/// Returns the FNV-1a 64 hash of a component's name in base 36, as the Go implementation names references (A78).
fn reference_name(component: &str) -> String {
    let step = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    let hash = component.bytes().fold(0xcbf2_9ce4_8422_2325, step);
    let rests: Vec<u64> = std::iter::successors(Some(hash), |rest| Some(rest / 36).filter(|rest| *rest > 0)).collect();
    rests.iter().rev().filter_map(|rest| char::from_digit(u32::try_from(rest % 36).ok()?, 36)).collect()
}
