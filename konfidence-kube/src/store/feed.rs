//! The watch that feeds a cache.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::BoxStream;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_sdk::store::Object;
use kube::api::ListParams;
use kube::runtime::utils::Backoff;
use kube::runtime::watcher::{self, DefaultBackoff, Event};
use kube::{Api, Client};
use tokio::time::Instant;
use tracing::{debug, info, warn};

use super::cache::Cache;
use super::entry::Received;

/// Server-side timeout for a watch, in seconds: well below the idle limits at which load balancers silently drop
/// connections. The watcher then resumes.
pub(super) const WATCH_SECONDS: u32 = 200;

/// Maximum delay between attempts. The back-off alone reaches twice that, and after a long outage the kinds of one
/// decision would recover up to a minute apart.
const LONGEST: Duration = Duration::from_secs(30);

/// Delay between a change of a definition and the next list: servers announce a kind before they serve it.
const REGISTRATION: Duration = Duration::from_millis(5);

/// Time after which a resumed watch that has not failed counts as recovered.
const SETTLED: Duration = Duration::from_secs(1);

/// Feeds `cache` until the task is aborted.
///
/// Each watch has its own back-off: with a shared one, a missing CRD would starve the other kinds. Only data from the
/// server resets it. The watcher emits `Init` before the server responds, which `default_backoff` takes for success,
/// polling a missing kind every 0.8 s.
///
/// A resumed watch is silent until something changes, which may take days. So the server is probed with a list of one
/// object, and a watch that does not fail after that counts as recovered.
pub(super) async fn feed<K: Object>(client: Client, cache: Arc<Cache<K>>) {
    let kind = K::kind(&());
    let api: Api<Received<K>> = match cache.namespace() {
        Some(namespace) => Api::namespaced_with(client.clone(), namespace, &()),
        None => Api::all(client.clone()),
    };
    let mut config = watcher::Config::default().timeout(WATCH_SECONDS);
    config.label_selector = cache.labels().map(ToString::to_string);
    let probe = ListParams { label_selector: config.label_selector.clone(), ..ListParams::default().limit(1) };
    let mut backoff = DefaultBackoff::default();
    // Watched only while the kind is not served.
    let mut definition = None;
    // A role cannot exist before its namespace, which the optional product creates.
    let may_lack_role = cache.optional && cache.namespace().is_some();
    'list: loop {
        let mut events = std::pin::pin!(watcher::watcher(api.clone(), config.clone()));
        let mut settled: Option<Instant> = None;
        loop {
            let event = tokio::select! {
                Some(event) = events.next() => event,
                () = cache.stalled() => {
                    warn!(%kind, "the watch did not deliver an own write; listing again");
                    break;
                }
                () = until(settled) => {
                    info!(%kind, "the watch has resumed");
                    cache.resumed();
                    settled = None;
                    continue;
                }
                else => break,
            };
            settled = None;
            match event {
                Ok(event) => {
                    if !matches!(event, Event::Init) {
                        if cache.watch_error().is_some() {
                            info!(%kind, "the watch is back");
                        }
                        backoff.reset();
                        definition = None;
                    }
                    cache.apply(event);
                }
                Err(error) if cache.optional && status_code(&error) == Some(404) => {
                    cache.mark_unserved();
                    let changed = definition.get_or_insert_with(|| definition_changes::<K>(&client)).next();
                    let delay = backoff.next().unwrap_or_default().min(LONGEST);
                    if tokio::time::timeout(delay, changed).await.is_ok() {
                        tokio::time::sleep(REGISTRATION).await;
                        // A slower server is found by the next attempts.
                        backoff.reset();
                    }
                    break;
                }
                Err(error) if may_lack_role && status_code(&error) == Some(403) => {
                    if !cache.is_unserved() {
                        warn!(%kind, %error, "the watch is forbidden; reads are live until it is allowed");
                    }
                    cache.mark_unserved();
                    tokio::time::sleep(backoff.next().unwrap_or_default().min(LONGEST)).await;
                    break;
                }
                Err(error) => {
                    note(&cache, &error);
                    tokio::time::sleep(backoff.next().unwrap_or_default().min(LONGEST)).await;
                    // The watcher would resume from the expired version forever; a new one begins with a list. It
                    // would also skip an event that does not decode, and the cache would keep the old object.
                    if status_code(&error) == Some(410) || is_undecodable(&error) {
                        break;
                    }
                    // Before the first list completes, that list is the probe.
                    if cache.is_filled() {
                        while let Err(error) = api.list(&probe).await {
                            if let kube::Error::Api(status) = &error
                                && (cache.optional && status.code == 404 || may_lack_role && status.code == 403)
                            {
                                continue 'list;
                            }
                            note(&cache, &error);
                            tokio::time::sleep(backoff.next().unwrap_or_default().min(LONGEST)).await;
                        }
                        settled = Some(Instant::now() + SETTLED);
                    }
                }
            }
        }
    }
}

/// Returns an endless stream with an item whenever the definition of `K` appears or changes.
fn definition_changes<K: Object>(client: &Client) -> BoxStream<'static, ()> {
    let name = format!("metadata.name={}.{}", K::plural(&()), K::group(&()));
    let config = watcher::Config::default().fields(&name).timeout(WATCH_SECONDS);
    let events = watcher::watcher(Api::<CustomResourceDefinition>::all(client.clone()), config);
    let changes = events.filter_map(|event| async move {
        if event.is_err() {
            // The lists of the kind itself find it too, only later.
            tokio::time::sleep(LONGEST).await;
        }
        matches!(event, Ok(Event::Apply(_) | Event::InitApply(_))).then_some(())
    });
    changes.boxed()
}

async fn until(at: Option<Instant>) {
    match at {
        Some(at) => tokio::time::sleep_until(at).await,
        None => std::future::pending().await,
    }
}

fn note<K: Object>(cache: &Cache<K>, error: &impl std::error::Error) {
    let kind = K::kind(&());
    if cache.watch_error().is_none() {
        warn!(%kind, %error, "the watch failed; it will be tried again");
    } else {
        debug!(%kind, %error, "the watch failed again");
    }
    cache.fail(error.to_string());
}

/// Returns the HTTP status of an error that the server reported.
fn status_code(error: &watcher::Error) -> Option<u16> {
    match error {
        watcher::Error::InitialListFailed(kube::Error::Api(status))
        | watcher::Error::WatchStartFailed(kube::Error::Api(status))
        | watcher::Error::WatchFailed(kube::Error::Api(status))
        | watcher::Error::WatchError(status) => Some(status.code),
        _ => None,
    }
}

/// Returns whether a watch event did not decode. The client reports some of those as a status without a code.
fn is_undecodable(error: &watcher::Error) -> bool {
    matches!(error, watcher::Error::WatchFailed(kube::Error::SerdeError(_))) || status_code(error) == Some(0)
}
