//! What both plugs have in common: a Kitchen with its key, the default Registry, and a registry that takes turns and fails.

use std::sync::Arc;

use futures::FutureExt;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::registry::cosign::{self, Expected, Statement};
use konfidence_sdk_core::registry::memory::Fault;
use konfidence_sdk_core::registry::{
    Access, Artifact, Digest, ExposeSecret, FakeCryptography, Location, MemoryRegistry, Repository,
};
use konfidence_sdk_core::store::Key;
use konfidence_sdk_sim::{Cluster, port_request};
use konfidence_types::pipeline::{Kitchen, Registry};
use serde_json::{Value, json};

use crate::{DEFAULT_REGISTRY, KITCHEN, PipelineSettings, Ports, SIGNING_SECRET};

#[derive(Clone, Debug, Default)]
pub(super) struct Platform {
    pub(super) registry: MemoryRegistry,
}

pub(super) fn key<K>(name: &str) -> Key<K> {
    Key::new("bakery", name)
}

pub(super) fn ready(type_: &str) -> Value {
    json!({"type": type_, "status": "True", "reason": "Ready", "message": "", "lastTransitionTime": "2026-03-01T12:00:00Z"})
}

fn repository(order: &str) -> Repository {
    format!("registry.example/stages/bakery/{order}").parse().unwrap()
}

impl Platform {
    pub(super) fn install(cluster: &Cluster) -> Self {
        let signer = FakeCryptography::key("kitchen");
        let secret = json!({"stringData": {"key.pem": signer.pem.expose_secret()}});
        cluster.create(&Key::<Secret>::new("kokumi", SIGNING_SECRET), secret);
        let status = json!({"conditions": [ready("SigningKeyReady")], "signing": {"keyID": "", "publicKey": signer.public.pem()}});
        cluster.create(&Key::<Kitchen>::new("kokumi", KITCHEN), json!({"spec": {}, "status": status}));
        cluster.create(
            &Key::<Registry>::new("kokumi", DEFAULT_REGISTRY),
            json!({"spec": {"url": "oci://registry.example/stages"}}),
        );
        Self::default()
    }

    /// Returns the ports of a new process.
    pub(super) fn ports(&self) -> Ports {
        let registry = self.registry.gated(|request| {
            let request = request.clone();
            Box::pin(async move {
                port_request(|| request.to_string()).await.map(|pick| Fault::ALL[pick % Fault::ALL.len()])
            })
        });
        Ports::new(PipelineSettings::default(), Arc::new(registry), Arc::new(FakeCryptography::default()))
    }

    /// Stores and signs an artifact of `order`, and returns its reference and the digest of the signature.
    pub(super) fn publish(&self, order: &str, artifact: &Artifact) -> (String, Digest) {
        let (repository, signer) = (repository(order), FakeCryptography::key("kitchen"));
        let digest = self.registry.insert(&repository, None, artifact);
        let subject = artifact.manifest.descriptor();
        let signature =
            Statement::signature(digest).sign(&FakeCryptography::default(), &signer, &subject, Timestamp::UNIX_EPOCH);
        (format!("oci://{repository}@{digest}"), self.registry.insert(&repository, None, &signature.unwrap()))
    }

    /// Returns the digests of an artifact's records of one type that verify.
    pub(super) fn records(&self, order: &str, artifact: &str, predicate_type: &str) -> Vec<String> {
        let (cryptography, keys) = (FakeCryptography::default(), [FakeCryptography::key("kitchen").public]);
        let expected = Expected::new(&cryptography, &keys, artifact.parse().unwrap(), predicate_type);
        let (registry, at) = (self.registry.direct(), Location::new(repository(order), Access::default()));
        let records = cosign::list(&registry, &at, &expected).now_or_never().unwrap().unwrap();
        records.iter().map(|record| record.digest.to_string()).collect()
    }
}
