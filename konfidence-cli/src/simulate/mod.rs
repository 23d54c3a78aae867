//! The simulated deployer and Gateway of `konfidence dev` (R87).
//!
//! Both use nothing but the API, as a real deployer or Gateway does, and share no logic with the domain `delivery`. After
//! every change of a kind that it watches, a simulator lists all objects and writes what is missing.

mod deployer;
mod flux;
pub(crate) mod gateway;
pub(crate) mod git;

use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use futures::{StreamExt, stream};
use konfidence_controllers::domains::{self, Entry};
use konfidence_sdk::clock::Clock;
use konfidence_sdk_core::condition::{Moves, merge};
use konfidence_types::Condition;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind, Patch, PatchParams};
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, Client, ResourceExt};
use serde_json::{Value, json};

use self::deployer::Deployer;
use crate::failure::Failure;

/// Time after which a pass that failed is repeated.
const RETRY: Duration = Duration::from_secs(1);
/// Maximum number of changes that one pass answers.
const BATCH: usize = 1024;
/// Field manager of the simulators' writes.
const MANAGER: &str = "konfidence-simulator";

// No doc comment: clap would take it for the description of the command.
#[derive(Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command")]
pub(crate) struct Simulators {
    /// Deploy each vector as a small web server on a loopback port
    ///
    /// The server is exposed below `/app`. It answers with its vector and the `x-vector-id` that it received. For an
    /// application of `konfidence push`, Flux is simulated instead, and nothing runs.
    #[arg(long = "simulate-deployer")]
    deployer: bool,

    /// Serve the kinds of the Gateway API, and report routes as programmed
    ///
    /// The simulated Gateway carries no traffic. Without this option, apply the CRDs of the Gateway API and run a
    /// real implementation, such as Traefik.
    #[arg(long = "simulate-gateway")]
    pub(crate) gateway: bool,

    /// Serve the Applications and projects of Argo CD, and report each Application as healthy after three seconds
    ///
    /// Nothing is deployed. An annotation of the Application changes the report, such as
    /// `simulated.konfidence.cloud/health: "3s healthy; 2m degraded"`.
    #[arg(long = "simulate-argocd")]
    pub(crate) argocd: bool,

    /// Promote through git, with a simulated Argo CD that reports what the repository has
    ///
    /// Nothing is deployed. The sync of a version with `broken` in it fails. A repository on this machine needs --git-plain or
    /// --with-registry.
    #[arg(long = "simulate-git", conflicts_with = "argocd")]
    pub(crate) git: bool,
}

impl Simulators {
    /// Returns the domains to run: the `named` ones, and those that a chosen simulator is for.
    pub(crate) fn domains(&self, named: &[Entry]) -> Vec<Entry> {
        let mut chosen = named.to_vec();
        chosen.extend(domains::named("delivery").filter(|_| self.deployer || self.gateway || self.git));
        chosen.extend(domains::named("git").filter(|_| self.git));
        chosen.extend(domains::named("application").filter(|_| self.deployer));
        chosen.extend(domains::named("pipeline").filter(|_| self.argocd));
        chosen
    }

    /// Runs the chosen simulators until the future is dropped.
    pub(crate) async fn run<T>(&self, client: Client, clock: Arc<dyn Clock>) -> T {
        let cluster = Simulated { client, clock };
        let deploying = async {
            if self.deployer {
                let mut deployer = Deployer::default();
                cluster.follow(&[deployer::deployments()], async || deployer.pass(&cluster).await).await;
            }
        };
        let programming = async {
            if self.gateway {
                cluster.follow(&gateway::watched(), async || gateway::pass(&cluster).await).await;
            }
        };
        let applying = async {
            if self.deployer {
                // The kinds of Flux appear with the first application, so that nothing changes for other users.
                cluster.await_application().await;
                while let Err(error) = flux::install(&cluster).await {
                    tracing::warn!(%error, "a simulator will try again");
                    tokio::time::sleep(RETRY).await;
                }
                cluster.follow(&flux::watched(), async || flux::pass(&cluster).await).await;
            }
        };
        let syncing = futures::future::OptionFuture::from(self.git.then(|| git::run(&cluster)));
        tokio::join!(deploying, programming, applying, syncing);
        std::future::pending().await
    }
}

/// The server that the simulators act on, with its clock.
struct Simulated {
    client: Client,
    clock: Arc<dyn Clock>,
}

impl Simulated {
    /// Runs `pass` at the start and after changes of `kinds`, and again while it fails.
    async fn follow(&self, kinds: &[ApiResource], mut pass: impl AsyncFnMut() -> Result<(), Failure>) {
        let watch = |kind| watcher(self.api(kind, None), watcher::Config::default()).default_backoff().boxed();
        let mut changes = stream::select_all(kinds.iter().map(watch)).ready_chunks(BATCH);
        while changes.next().await.is_some() {
            while let Err(error) = pass().await {
                tracing::warn!(%error, "a simulator will try again");
                tokio::time::sleep(RETRY).await;
            }
        }
    }

    async fn await_application(&self) {
        let targets = watcher(self.api(&deployer::targets(), None), watcher::Config::default()).default_backoff();
        targets.applied_objects().any(async |target| target.is_ok_and(|it| deployer::is_for_application(&it))).await;
    }

    fn api(&self, kind: &ApiResource, namespace: Option<&str>) -> Api<DynamicObject> {
        match namespace {
            Some(namespace) => Api::namespaced_with(self.client.clone(), namespace, kind),
            None => Api::all_with(self.client.clone(), kind),
        }
    }

    /// Returns the objects of a kind that are not being deleted.
    async fn list(&self, kind: &ApiResource) -> Result<Vec<DynamicObject>, Failure> {
        let mut objects = self.api(kind, None).list(&kube::api::ListParams::default()).await?.items;
        objects.retain(|object| object.metadata.deletion_timestamp.is_none());
        Ok(objects)
    }

    /// Creates or updates an object.
    async fn apply(&self, kind: &ApiResource, mut object: Value) -> Result<(), Failure> {
        object["apiVersion"] = kind.api_version.as_str().into();
        object["kind"] = kind.kind.as_str().into();
        let (metadata, params) = (&object["metadata"], PatchParams::apply(MANAGER).force());
        let api = self.api(kind, metadata["namespace"].as_str());
        api.patch(metadata["name"].as_str().unwrap_or_default(), &params, &Patch::Apply(&object)).await?;
        Ok(())
    }

    /// Merges `status` into an object, unless it has changed or is gone: that change causes another pass.
    async fn report(&self, kind: &ApiResource, object: &DynamicObject, status: Value) -> Result<(), Failure> {
        let patch = Patch::Merge(json!({"metadata": {"resourceVersion": object.resource_version()}, "status": status}));
        let params = PatchParams { field_manager: Some(MANAGER.into()), ..PatchParams::default() };
        let api = self.api(kind, object.metadata.namespace.as_deref());
        match api.patch_status(&object.name_any(), &params, &patch).await {
            Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409) => Ok(()),
            written => Ok(written.map(drop)?),
        }
    }

    /// Returns true conditions of `types` for the current generation of `object`. `before` are the stored ones.
    fn conditions(&self, object: &DynamicObject, before: &Value, types: [&str; 2], message: &str) -> Value {
        let before: Vec<Condition> = serde_json::from_value(before.clone()).unwrap_or_default();
        let (generation, now) = (object.metadata.generation, self.clock.now());
        json!(types.map(|type_| {
            let before = konfidence_types::condition(&before, type_);
            merge(before, type_, ("True", type_), message, generation, Moves::OnStatus, now)
        }))
    }
}

fn kind(group: &str, version: &str, kind: &str, plural: &str) -> ApiResource {
    ApiResource::from_gvk_with_plural(&GroupVersionKind::gvk(group, version, kind), plural)
}
