//! The bakery of `konfidence demo --serve`: a project that uses every domain, with decisions waiting (W121).
//!
//! It is built as users would build it, by manifests, pushes and operations, so its histories are real.

mod flows;
mod ovens;
mod storefront;

use std::time::Duration;

use konfidence_kube::store::KubeStore;
use konfidence_sdk::registry::{MemoryRegistry, Repository};
use konfidence_sdk::store::{Key, Object, ObjectStore};
use kube::Client;
use serde_json::Value;
use tokio::time::{sleep, timeout};

use crate::embedded::Embedded;
use crate::failure::Failure;
use crate::manifest;

/// The user of the console, and her group, which may approve the storefront.
pub(crate) const USER: &str = "anna";
pub(crate) const GROUP: &str = "head-bakers";

const PROJECT: &str = "bakery";

/// Timeout of every wait. None takes more than a few seconds, but a slow machine may need many.
const TIMEOUT: Duration = Duration::from_mins(2);
const POLL: Duration = Duration::from_millis(30);

struct Bakery<'a> {
    client: Client,
    store: KubeStore,
    /// `HOST:PORT` of the registry.
    host: &'a str,
    registry: &'a MemoryRegistry,
}

/// Fills a server that has a registry and all simulators.
pub(crate) async fn fill(embedded: &Embedded) -> Result<(), Failure> {
    let (host, registry) =
        embedded.registry().ok_or_else(|| Failure::other("the demo has no registry; this is a bug"))?;
    let bakery = Bakery { client: embedded.client(), store: KubeStore::direct(embedded.client()), host, registry };
    bakery.apply([namespace(PROJECT)]).await?;
    tokio::try_join!(flows::bake(&bakery), storefront::open(&bakery), ovens::upgrade(&bakery)).map(drop)
}

fn namespace(name: &str) -> Value {
    serde_json::json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
}

impl Bakery<'_> {
    async fn apply(&self, objects: impl IntoIterator<Item = Value>) -> Result<(), Failure> {
        let text = objects.into_iter().map(|object| object.to_string()).collect::<Vec<_>>().join("\n---\n");
        manifest::apply(&self.client, &manifest::parse("the demo", &format!("---\n{text}"))?).await
    }

    fn repository(&self, name: &str) -> Result<Repository, Failure> {
        Repository::new(self.host, &format!("{PROJECT}/{name}")).map_err(Failure::other)
    }

    /// Waits until `find` finds something in an object, and returns that.
    async fn until<K: Object, T>(&self, key: Key<K>, find: impl Fn(&K) -> Option<T>) -> Result<T, Failure> {
        let polling = async {
            loop {
                if let Some(found) = self.store.get(&key).await?.as_deref().and_then(&find) {
                    return Ok(found);
                }
                sleep(POLL).await;
            }
        };
        let stuck =
            |_| Failure::Other(format!("the demo waited two minutes for {} {key}; this is a bug", K::kind(&())));
        timeout(TIMEOUT, polling).await.map_err(stuck)?
    }
}
