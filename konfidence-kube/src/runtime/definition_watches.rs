//! The watches of definitions in a process: one for each, however many controllers depend on it.
//!
//! A watch takes a connection with its buffers, and the controllers of all domains name most definitions twice or more.
//! Each is watched by name: a cluster may hold hundreds of others, of hundreds of kilobytes each.

use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use futures::StreamExt;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::runtime::watcher;
use kube::{Api, Client, ResourceExt};
use tokio::sync::mpsc;
use tokio::task::AbortHandle;
use tracing::debug;

use super::installation::Wanted;
use crate::backoff::WatchBackoff;
use crate::store::WATCH_SECONDS;

/// One state of a definition, or the error of its watch.
pub(super) type Seen = Result<Verdict, String>;

/// How an installed or absent definition compares with the wanted one.
#[derive(Clone)]
pub(super) struct Verdict {
    pub(super) problem: Option<String>,
    /// `None` if it is absent.
    pub(super) uid: Option<String>,
}

impl Verdict {
    pub(super) fn of(wanted: &Wanted, installed: Option<&CustomResourceDefinition>) -> Self {
        Self { problem: wanted.problem(installed), uid: installed.map(|it| it.uid().unwrap_or_default()) }
    }
}

/// The watches that have a subscriber.
#[derive(Default)]
pub(crate) struct DefinitionWatches(Mutex<Vec<Weak<Watch>>>);

struct Watch {
    wanted: Arc<Wanted>,
    audience: Arc<Mutex<Audience>>,
    task: AbortHandle,
}

/// The subscribers of a watch, and the last state, which a new subscriber gets first.
#[derive(Default)]
struct Audience {
    last: Option<Seen>,
    /// Each gets every state: a field that was missing only for a moment may be missing from the caches (P57).
    subscribers: Vec<mpsc::UnboundedSender<Seen>>,
}

/// The states of one definition, from the current one on. The watch ends with its last subscription.
pub(super) struct Subscription {
    states: mpsc::UnboundedReceiver<Seen>,
    may_be_absent: bool,
    _watch: Arc<Watch>,
}

impl Subscription {
    pub(super) async fn next(&mut self) -> Option<Seen> {
        let mut seen = self.states.recv().await?;
        if let (true, Ok(Verdict { problem, uid: None })) = (self.may_be_absent, &mut seen) {
            *problem = None;
        }
        Some(seen)
    }
}

impl DefinitionWatches {
    /// Subscribes to the watch for `wanted`, which it starts unless there is one.
    pub(super) fn subscribe(&self, client: &Client, mut wanted: Wanted) -> Subscription {
        // One watch serves those who need the definition and those who can do without.
        let may_be_absent = std::mem::take(&mut wanted.optional);
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let running = all.iter().filter_map(Weak::upgrade).find(|watch| *watch.wanted == wanted);
        let watch = running.unwrap_or_else(|| {
            let watch = Arc::new(Watch::start(client, wanted));
            all.push(Arc::downgrade(&watch));
            watch
        });
        let (sender, states) = mpsc::unbounded_channel();
        let mut audience = watch.audience.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(last) = audience.last.clone() {
            _ = sender.send(last);
        }
        audience.subscribers.push(sender);
        drop(audience);
        Subscription { states, may_be_absent, _watch: watch }
    }
}

impl Watch {
    fn start(client: &Client, wanted: Wanted) -> Self {
        let (wanted, audience) = (Arc::new(wanted), Arc::<Mutex<Audience>>::default());
        let (api, compared, told) = (Api::all(client.clone()), wanted.clone(), audience.clone());
        let task = tokio::spawn(async move {
            watched(api, &compared.name, |installed| {
                let seen = installed.map(|installed| Verdict::of(&compared, installed.as_ref()));
                let mut audience = told.lock().unwrap_or_else(PoisonError::into_inner);
                audience.subscribers.retain(|subscriber| subscriber.send(seen.clone()).is_ok());
                audience.last = Some(seen);
            })
            .await;
        });
        Self { wanted, audience, task: task.abort_handle() }
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Watches the definition `name` indefinitely; `see` gets `None` if it does not exist.
async fn watched(
    api: Api<CustomResourceDefinition>,
    name: &str,
    mut see: impl FnMut(Result<Option<CustomResourceDefinition>, String>),
) {
    let mut backoff = WatchBackoff::default();
    loop {
        let config = watcher::Config::default().fields(&format!("metadata.name={name}")).timeout(WATCH_SECONDS);
        let mut events = pin!(watcher::watcher(api.clone(), config));
        let mut listed = None;
        while let Some(event) = events.next().await {
            match event {
                Ok(watcher::Event::Init) => listed = None,
                Ok(watcher::Event::InitApply(definition)) => listed = Some(definition),
                Ok(watcher::Event::InitDone) => {
                    backoff.reset();
                    see(Ok(listed.take()));
                }
                Ok(watcher::Event::Apply(definition)) => {
                    backoff.reset();
                    see(Ok(Some(definition)));
                }
                Ok(watcher::Event::Delete(_)) => see(Ok(None)),
                Err(error) => {
                    debug!(%name, %error, "the watch of a CRD failed; it will be tried again");
                    see(Err(error.to_string()));
                    tokio::time::sleep(backoff.after(&cause(error))).await;
                    // A new watcher starts with a list, so no change is missed.
                    break;
                }
            }
        }
    }
}

fn cause(error: watcher::Error) -> kube::Error {
    use watcher::Error::{InitialListFailed, NoResourceVersion, WatchError, WatchFailed, WatchStartFailed};
    match error {
        InitialListFailed(error) | WatchStartFailed(error) | WatchFailed(error) => error,
        WatchError(status) => kube::Error::Api(status),
        NoResourceVersion => kube::Error::Service(error.into()),
    }
}
