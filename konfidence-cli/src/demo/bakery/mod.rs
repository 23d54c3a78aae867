//! The bakery of `konfidence demo`: a project that uses every domain.
//!
//! It is built as users would build it, by manifests, pushes and operations, so its histories are real.

pub(super) mod flows;
pub(super) mod ovens;
mod policies;
pub(super) mod storefront;

use std::time::Duration;

use konfidence_kube::store::KubeStore;
use konfidence_registry::HttpRegistry;
use konfidence_sdk::registry::{Access, Artifact, Location, RegistryExt, Repository};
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

/// Connections to the server and its registry.
pub(super) struct Bakery<'a> {
    pub(super) client: Client,
    store: KubeStore,
    /// `HOST:PORT` of the registry.
    host: &'a str,
    registry: HttpRegistry,
}

/// Fills a server that has a registry and all simulators, and leaves decisions waiting (W121).
pub(crate) async fn fill(embedded: &Embedded) -> Result<(), Failure> {
    let bakery = Bakery::found(embedded).await?;
    tokio::try_join!(flows::bake(&bakery), storefront::open(&bakery), ovens::upgrade(&bakery)).map(drop)
}

fn namespace(name: &str) -> Value {
    serde_json::json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
}

impl<'a> Bakery<'a> {
    /// Creates the namespace of the project.
    pub(super) async fn found(embedded: &'a Embedded) -> Result<Self, Failure> {
        let (host, _) = embedded.registry().ok_or_else(|| Failure::other("the demo has no registry; this is a bug"))?;
        let (client, store) = (embedded.client(), KubeStore::direct(embedded.client()));
        let bakery = Self { client, store, host, registry: HttpRegistry::default() };
        bakery.apply([namespace(PROJECT)]).await?;
        Ok(bakery)
    }

    pub(super) async fn apply(&self, objects: impl IntoIterator<Item = Value>) -> Result<(), Failure> {
        let text = objects.into_iter().map(|object| object.to_string()).collect::<Vec<_>>().join("\n---\n");
        manifest::apply(&self.client, &manifest::parse("the demo", &format!("---\n{text}"))?).await
    }

    fn repository(&self, name: &str) -> Result<Repository, Failure> {
        Repository::new(self.host, &format!("{PROJECT}/{name}")).map_err(Failure::other)
    }

    /// Pushes an artifact over HTTP, as a build does, and returns its reference.
    async fn push(&self, name: &str, tag: &str, artifact: &Artifact) -> Result<String, Failure> {
        let at = Location::new(self.repository(name)?, Access::default().with_http(true));
        self.registry.push(&at, artifact, Some(tag)).await.map_err(Failure::other)?;
        Ok(format!("{}:{tag}", at.repository))
    }

    /// Waits until `find` finds something in an object, and returns that.
    pub(super) async fn until<K: Object, T>(&self, key: Key<K>, find: impl Fn(&K) -> Option<T>) -> Result<T, Failure> {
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
