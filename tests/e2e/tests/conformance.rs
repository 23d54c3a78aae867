//! Conformance of `KubeStore`, with and without caches, on the embedded and on the real server.

#![allow(clippy::unwrap_used, clippy::panic, reason = "clippy knows tests by their attribute only")]

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use e2e::{Kind, Server, Turn};
use k8s_openapi::api::core::v1::Namespace;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::store::{ObjectStore, StoreError};
use konfidence_sdk_core::store::conformance::{self, ClusterProbe, Probe, Site, Subject};
use konfidence_types::crds;

struct OnAServer {
    server: Server,
    cached: bool,
    sites: AtomicUsize,
}

#[async_trait]
impl Subject for OnAServer {
    type Store = KubeStore;

    async fn site(&self) -> Result<Site<KubeStore>, StoreError> {
        let site = self.sites.fetch_add(1, Ordering::Relaxed);
        let client = self.server.admin.clone();
        let admin = KubeStore::direct(client.clone());
        let store = if self.cached { followed(KubeStore::cached(client)).await } else { admin.clone() };
        let [namespace, elsewhere] = ["a", "b"].map(|name| format!("cached-{}-{site}-{name}", self.cached));
        for name in [&namespace, &elsewhere] {
            let mut object = Namespace::default();
            object.metadata.name = Some(name.clone());
            admin.create(&object).await?;
        }
        Ok(Site { store, namespace, elsewhere })
    }

    async fn pause(&self) {
        // The real garbage collector learns of new kinds every half a minute.
        let millis = if self.server.embedded.is_some() { 50 } else { 500 };
        tokio::time::sleep(Duration::from_millis(millis)).await;
    }

    async fn forget_history(&self, _: &KubeStore) -> bool {
        let Some(server) = &self.server.embedded else { return false };
        server.engine().compact(server.engine().revision());
        true
    }

    /// Returns a version from before the definition of probes was installed.
    async fn forgotten_version(&self, _: &KubeStore) -> Option<String> {
        Some("1".into())
    }
}

/// Returns the store with caches of the kinds that are served.
async fn followed(store: KubeStore) -> KubeStore {
    store.filled::<Probe>().await;
    store.filled::<ClusterProbe>().await;
    store
}

async fn conforms(kind: Kind) {
    let turn = tokio::task::spawn_blocking(move || Turn::take(kind)).await.unwrap();
    for cached in [false, true] {
        let definitions = [crds::all(), conformance::definitions()].concat();
        let Some(server) = Server::with_crds(&turn, definitions).await else { return };
        if server.embedded.is_none() && !server.enforces_rights {
            eprintln!("SKIPPED: the probe kinds are not installed on the cluster of KONFIDENCE_TEST_KUBECONFIG");
            return;
        }
        let report = conformance::run(&OnAServer { server, cached, sites: AtomicUsize::new(0) }).await;
        assert!(report.passed() && report.skipped().is_empty(), "cached: {cached}\n{report}");
    }
}

#[tokio::test]
async fn the_store_conforms_on_the_embedded_server() {
    conforms(Kind::OverTcp).await;
}

#[tokio::test]
async fn the_store_conforms_on_the_real_server() {
    conforms(Kind::Real).await;
}
