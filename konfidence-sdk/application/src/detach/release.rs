//! The manifest of Helm's deployed revision.
//!
//! Flux has stored it without the Deployments of the copy, and with our label in selectors. The first plain upgrade that
//! fails and is rolled back would restore that, and leave the Services without pods.

use std::io::Write as _;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use konfidence_types::deployer::COPY_LABEL;
use serde_json::{Value, json};

use super::live::selected_value;
use super::{Installation, Write};
use crate::object::json::{remove, text};
use crate::object::{Kind, Object};

const SEPARATOR: &str = "\n---\n";

impl Installation {
    /// Returns the Secrets in which Helm has stored the revisions of the release.
    pub(super) fn revisions(&self) -> impl Iterator<Item = &Object> {
        let release = self.helm_release();
        self.objects.iter().filter(move |secret| {
            let is_of_helm = secret.is(Kind::Secret) && secret.label("owner") == Some("helm");
            is_of_helm && release.is_some() && secret.label("name") == release
        })
    }

    /// Returns the write that makes the deployed revision describe what runs after the handover, unless it does.
    pub(super) fn amend_release(&self) -> Option<Write> {
        let secret = self.revisions().find(|revision| revision.label("status") == Some("deployed"))?;
        let mut release = decode(text(&secret.json()["data"]["release"]))?;
        let mut restored = self.workloads_in_place();
        restored.extend(self.own_routes());
        release["manifest"] = amended(text(&release["manifest"]), restored)?.into();
        Some(Write { manager: "helm", ..Write::merge(secret, json!({"data": {"release": encode(&release)?}})) })
    }
}

/// Returns `manifest` with the objects of `restored` that it lacks, and without our label in selectors, if that changes it.
fn amended(manifest: &str, mut restored: Vec<Object>) -> Option<String> {
    let mut documents = Vec::new();
    for document in manifest.split(SEPARATOR) {
        let mut objects = Object::parse_all(document, "").unwrap_or_default();
        restored.retain(|wanted| objects.iter().all(|object| object.title() != wanted.title()));
        documents.push(match &mut objects[..] {
            [service] if selected_value(service).is_some() => {
                service.edit(|json| remove(&mut json["spec"]["selector"], COPY_LABEL));
                as_document(service)
            }
            _ => document.to_owned(),
        });
    }
    documents.extend(restored.iter().map(as_document));
    Some(documents.join(SEPARATOR)).filter(|amended| amended != manifest)
}

/// JSON is YAML that needs no care in quoting. The comment keeps Helm from reading the whole manifest as JSON.
fn as_document(object: &Object) -> String {
    format!("# Source: konfidence detach\n{}\n", object.json())
}

/// Helm encodes a release in Base64 once more than its Secret does.
pub(super) fn decode(stored: &str) -> Option<Value> {
    let packed = STANDARD.decode(STANDARD.decode(stored).ok()?).ok()?;
    serde_json::from_str(&std::io::read_to_string(GzDecoder::new(&packed[..])).ok()?).ok()
}

pub(super) fn encode(release: &Value) -> Option<String> {
    let mut packer = GzEncoder::new(Vec::new(), Compression::best());
    packer.write_all(release.to_string().as_bytes()).ok()?;
    Some(STANDARD.encode(STANDARD.encode(packer.finish().ok()?)))
}
