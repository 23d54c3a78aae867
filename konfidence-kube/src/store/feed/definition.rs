//! The watch of the definition of an optional kind that is not served. While it shows that there is no definition, the
//! kind is not listed, so a product that is not installed costs no requests.

use std::time::Duration;

use futures::StreamExt;
use futures::stream::BoxStream;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::runtime::watcher::{self, Event};
use kube::{Api, Client};
use tokio::time::{sleep, timeout};

use crate::backoff::LONGEST;
use crate::store::kind::Kind;
use crate::store::watch_request::WATCH_SECONDS;

pub(super) struct Definition {
    /// Endless; `None` is a failure.
    events: BoxStream<'static, Option<Event<CustomResourceDefinition>>>,
    /// Whether the current list or a later event has delivered it.
    exists: bool,
    is_listed: bool,
}

impl Definition {
    pub(super) fn watch(client: &Client, kind: Kind) -> Self {
        let name = format!("metadata.name={}.{}", kind.plural(), kind.group());
        let config = watcher::Config::default().fields(&name).timeout(WATCH_SECONDS);
        let events = watcher::watcher(Api::all(client.clone()), config).then(|event| async move {
            if event.is_err() {
                sleep(LONGEST).await;
            }
            event.ok()
        });
        Self { events: events.boxed(), exists: false, is_listed: false }
    }

    /// Waits until a list of the kind may succeed, and returns whether the definition has appeared or changed. Unless the
    /// definition is known to be absent, it gives up after `delay` without an event.
    pub(super) async fn changed(&mut self, delay: Duration) -> bool {
        loop {
            let event = if self.is_listed && !self.exists {
                self.events.next().await
            } else {
                timeout(delay, self.events.next()).await.ok().flatten()
            };
            match event.flatten() {
                Some(Event::Init) => (self.exists, self.is_listed) = (false, false),
                Some(Event::InitDone) => self.is_listed = true,
                Some(Event::Delete(_)) => self.exists = false,
                Some(Event::Apply(_) | Event::InitApply(_)) => {
                    self.exists = true;
                    return true;
                }
                // While this watch fails, the lists of the kind find it too, only later.
                None => return false,
            }
        }
    }
}
