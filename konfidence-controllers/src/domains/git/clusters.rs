//! The watches of the clusters in which apps run: one for each kind, however many apps there are (V36, V38).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use futures::{StreamExt, TryFutureExt, future};
use konfidence_sdk::git::{ClusterCache, Clusters};
use konfidence_sdk_pipeline::ProbeError;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind, ListParams, Patch, PatchParams};
use kube::runtime::watcher::{self, Event, watcher};
use kube::{Api, Client, ResourceExt};
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::retry_after;
use crate::domains::kubeconfig;

/// Time between two requests that prove the link and the token. A watch notices the loss of neither.
const HEARTBEAT: Duration = Duration::from_secs(5);
/// Timeout for such a request.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for the first lists.
const FIRST_LISTS: Duration = Duration::from_mins(1);
/// How often a kind that is forbidden or not served is tried again.
const RETRY: Duration = Duration::from_secs(20);
/// A cluster that no Stage has asked for in this time is no longer watched.
const IDLE: Duration = Duration::from_mins(3);

/// By kubeconfig, a cache and its last use.
type Caches = Mutex<BTreeMap<Option<String>, (ClusterCache, Instant)>>;

/// Reads clusters over the network.
#[derive(Default)]
pub struct WatchedClusters {
    own: OnceLock<Client>,
    caches: Arc<Caches>,
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

impl WatchedClusters {
    /// Sets the client of the controllers' own cluster.
    pub fn connect(&self, own: Client) {
        self.own.get_or_init(|| own);
    }

    /// Lists a kind in all namespaces. One that the cluster does not serve has no objects.
    async fn list(&self, kubeconfig: Option<&str>, kind: &GroupVersionKind) -> Result<Vec<Value>, String> {
        let client =
            client_for(self.own.get(), kubeconfig).await.map_err(|error| format!("it {}", describe(&error)))?;
        let api = Api::<DynamicObject>::all_with(retry_after::obeying(&client), &ApiResource::from_gvk(kind));
        match timeout(TIMEOUT, api.list(&ListParams::default())).await.map_err(|_| "timed out")? {
            Ok(listed) => Ok(listed.iter().map(|object| json!(object)).collect()),
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(Vec::new()),
            Err(kube::Error::Api(status)) => Err(format!("HTTP status {}", status.code)),
            Err(error) => Err(format!("it {}", describe(&kubeconfig::unreachable(&error)))),
        }
    }
}

#[async_trait]
impl Clusters for WatchedClusters {
    fn watch(&self, kubeconfig: Option<&str>) -> ClusterCache {
        let mut caches = lock(&self.caches);
        let (cache, used) = caches.entry(kubeconfig.map(str::to_owned)).or_insert_with_key(|kubeconfig| {
            let cache = ClusterCache::default();
            let following = Box::pin(keep_following(self.own.get().cloned(), kubeconfig.clone(), cache.clone()));
            let expiry = Box::pin(expire(self.caches.clone(), kubeconfig.clone()));
            tokio::spawn(async move { _ = future::select(following, expiry).await });
            (cache, Instant::now())
        });
        *used = Instant::now();
        cache.clone()
    }

    async fn git_repositories(&self, kubeconfig: Option<&str>) -> Result<Vec<Value>, String> {
        self.list(kubeconfig, &GroupVersionKind::gvk("source.toolkit.fluxcd.io", "v1", "GitRepository")).await
    }

    async fn artifact_generators(&self, kubeconfig: Option<&str>) -> Result<Vec<Value>, String> {
        let kind = GroupVersionKind::gvk("source.extensions.fluxcd.io", "v1beta1", "ArtifactGenerator");
        self.list(kubeconfig, &kind).await
    }

    async fn nudge(&self, kubeconfig: &str, kind: &ApiResource, patch: &Value) {
        let Ok(client) = connect(kubeconfig).await else { return };
        let [namespace, name] = ["namespace", "name"].map(|key| patch["metadata"][key].as_str().unwrap_or_default());
        let api = Api::<DynamicObject>::namespaced_with(client, namespace, kind);
        _ = timeout(TIMEOUT, api.patch(name, &PatchParams::default(), &Patch::Merge(patch))).await;
    }
}

/// Ends once it has removed a cache that is not used.
async fn expire(caches: Arc<Caches>, kubeconfig: Option<String>) {
    loop {
        sleep(IDLE).await;
        let mut caches = lock(&caches);
        if caches.get(&kubeconfig).is_none_or(|(_, used)| used.elapsed() >= IDLE) {
            caches.remove(&kubeconfig);
            return;
        }
    }
}

async fn keep_following(own: Option<Client>, kubeconfig: Option<String>, cache: ClusterCache) {
    loop {
        cache.lose(match client_for(own.as_ref(), kubeconfig.as_deref()).await {
            Ok(client) => describe(&follow(&client, &cache).await),
            Err(error) => describe(&error),
        });
        sleep(HEARTBEAT).await;
    }
}

async fn client_for(own: Option<&Client>, kubeconfig: Option<&str>) -> Result<Client, ProbeError> {
    match kubeconfig {
        Some(kubeconfig) => connect(kubeconfig).await,
        None => own.cloned().ok_or_else(silence),
    }
}

fn describe(error: &ProbeError) -> String {
    match error {
        ProbeError::Invalid(why) => format!("has a kubeconfig that is refused, because {why}"),
        ProbeError::Unreachable(why) => {
            format!("does not answer ({why}); check that the controllers can reach its API server")
        }
        _ => "refuses the token, which may have expired; renew it with `konfidence cluster grant`".into(),
    }
}

fn silence() -> ProbeError {
    ProbeError::Unreachable("timed out".into())
}

async fn connect(kubeconfig: &str) -> Result<Client, ProbeError> {
    let (_, clients) =
        timeout(TIMEOUT, kubeconfig::clients("git", kubeconfig.as_bytes())).await.map_err(|_| silence())??;
    let mut failure = silence();
    for client in clients {
        match ping(&client).await {
            Ok(_) => return Ok(client),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

/// The API groups that a cluster serves. `None`: they are not known.
type Groups = Option<BTreeSet<String>>;

async fn ping(client: &Client) -> Result<Groups, ProbeError> {
    match timeout(TIMEOUT, client.list_api_groups()).await.map_err(|_| silence())? {
        Err(kube::Error::Api(status)) if matches!(status.code, 401 | 403) => Err(ProbeError::Unauthorized),
        // A busy server has accepted the token before it says so.
        Err(kube::Error::Api(status)) if status.code == 429 => Ok(None),
        Ok(listed) => Ok(Some(listed.groups.into_iter().map(|group| group.name).collect())),
        Err(error) => Err(kubeconfig::unreachable(&error)),
    }
}

/// Fills `cache` until the cluster is lost, and returns why.
async fn follow(client: &Client, cache: &ClusterCache) -> ProbeError {
    let (began, groups) = (Instant::now(), watch::Sender::new(None));
    let heartbeat = async {
        loop {
            sleep(HEARTBEAT).await;
            // One lost request is not worth restarting every soak.
            match ping(client).or_else(|_| ping(client)).await {
                Ok(served) => _ = groups.send_replace(served),
                Err(error) => return error,
            }
            if cache.is_connecting() && began.elapsed() > FIRST_LISTS {
                return silence();
            }
        }
    };
    let watches = ClusterCache::kinds().map(|kind| Box::pin(follow_kind(client, kind, cache, groups.subscribe())));
    let watches = future::select_all(watches);
    tokio::select! {
        error = heartbeat => error,
        (error, ..) = watches => error,
    }
}

fn status_code(error: &watcher::Error) -> Option<u16> {
    match error {
        watcher::Error::InitialListFailed(kube::Error::Api(status))
        | watcher::Error::WatchStartFailed(kube::Error::Api(status))
        | watcher::Error::WatchFailed(kube::Error::Api(status))
        | watcher::Error::WatchError(status) => Some(status.code),
        _ => None,
    }
}

async fn follow_kind(
    client: &Client,
    resource: ApiResource,
    cache: &ClusterCache,
    mut groups: watch::Receiver<Groups>,
) -> ProbeError {
    let kind = &resource.kind;
    let api = Api::<DynamicObject>::all_with(retry_after::obeying(client), &resource);
    // A page is parsed whole. A short watch ends before a load balancer drops it silently.
    let begin = || watcher(api.clone(), watcher::Config::default().page_size(100).timeout(120)).boxed();
    let mut events = begin();
    let mut listed = BTreeSet::new();
    let mut failures = Vec::new();
    while let Some(event) = events.next().await {
        match event {
            Ok(Event::Init) => listed.clear(),
            Ok(Event::InitApply(object)) => {
                listed.insert((object.namespace().unwrap_or_default(), object.name_any()));
                cache.put(kind, json!(object));
            }
            Ok(Event::InitDone) => cache.listed(kind, &std::mem::take(&mut listed)),
            Ok(Event::Apply(object)) => cache.put(kind, json!(object)),
            Ok(Event::Delete(object)) => {
                cache.remove(kind, &object.namespace().unwrap_or_default(), &object.name_any());
            }
            Err(error) => match status_code(&error) {
                Some(401) => return ProbeError::Unauthorized,
                // The client has waited for it as long as a soak may go unobserved.
                Some(429) if !matches!(error, watcher::Error::WatchError(_)) => return kubeconfig::unreachable(&error),
                Some(code @ (403 | 404)) => {
                    if code == 403 {
                        cache.forbid(kind);
                    } else {
                        cache.listed(kind, &BTreeSet::new());
                    }
                    sleep(RETRY).await;
                    // The heartbeat shows when a group gets its first kind, so that needs no request.
                    let group = &resource.group;
                    _ = groups
                        .wait_for(|all| group.is_empty() || all.as_ref().is_none_or(|all| all.contains(group)))
                        .await;
                    events = begin();
                }
                _ => {
                    // A watch breaks now and then, and goes on where it was.
                    failures.retain(|at: &Instant| at.elapsed() < IDLE);
                    failures.push(Instant::now());
                    if failures.len() > 4 {
                        return kubeconfig::unreachable(&error);
                    }
                    sleep(Duration::from_secs(1)).await;
                }
            },
        }
    }
    silence()
}
