//! Watch streams. Each has its own request, so that it can start from any version that a list returned.

use std::collections::{BTreeSet, VecDeque};

use futures::future::BoxFuture;
use futures::stream::{self, BoxStream, StreamExt};
use konfidence_sdk::store::{ObjectRef, StoreError};
use kube::Client;
use kube::core::WatchEvent as Wire;
use tokio::time::{Instant, sleep_until};

use super::entry::Entry;
use super::kind::{AnyContent, AnyIndex, AnyKey, AnyQuery, Kind};
use super::watch_request::{self, AT_ONCE, Events};
use super::{answer, live};

/// A [`WatchEvent`](konfidence_sdk::store::WatchEvent) of any kind.
pub(super) enum AnyEvent {
    Added(AnyContent),
    Modified(AnyContent),
    Deleted(AnyContent),
    /// With the version up to which nothing has changed.
    Bookmark(String),
}

type AnyStream = BoxStream<'static, Result<AnyEvent, StoreError>>;

/// Watches the objects that `query` selects, as [`ObjectWatch`](konfidence_sdk::store::ObjectWatch) describes.
pub(super) fn open<'a>(
    client: &'a Client,
    kind: Kind,
    query: AnyQuery<'a>,
    from: Option<&'a str>,
) -> BoxFuture<'a, Result<AnyStream, StoreError>> {
    Box::pin(async move {
        let mut ready = VecDeque::new();
        let mut members = BTreeSet::new();
        let version = match from {
            // An empty kind has no version yet: what is there now was added since.
            None | Some("" | "0") => {
                let (received, version) = live::list(client, kind, query, None).await?;
                for entry in received {
                    if entry.is_selected_by(query) {
                        members.insert(entry.key);
                        ready.push_back(AnyEvent::Added(entry.content));
                    }
                }
                version
            }
            Some(version) => {
                if query.index.is_some() {
                    // Whether a change makes an object enter or leave the selection depends on where it was before.
                    let (received, _) = live::list(client, kind, query, Some(version)).await?;
                    let selected = received.iter().filter(|entry| entry.is_selected_by(query));
                    members.extend(selected.map(|entry| entry.key.clone()));
                }
                version.to_owned()
            }
        };
        let watched = Watched {
            client: client.clone(),
            kind,
            namespace: query.namespace.map(str::to_owned),
            index: query.index.map(|(index, value)| (index.boxed(), value.to_owned())),
            version,
            members,
            ready,
            lines: None,
            next_request: Instant::now(),
        };
        Ok(stream::unfold(Some(watched), |watched| async move {
            let mut watched = watched?;
            let item = watched.next().await;
            let rest = item.is_ok().then_some(watched);
            Some((item, rest))
        })
        .boxed())
    })
}

struct Watched {
    client: Client,
    kind: Kind,
    namespace: Option<String>,
    index: Option<(Box<dyn AnyIndex>, String)>,
    /// The version to resume from when the server ends the watch, as it does every few minutes.
    version: String,
    /// The objects that the query's index currently selects.
    members: BTreeSet<AnyKey>,
    ready: VecDeque<AnyEvent>,
    lines: Option<Events>,
    /// The earliest time of the next request, in case a proxy ends each at once.
    next_request: Instant,
}

impl Watched {
    async fn next(&mut self) -> Result<AnyEvent, StoreError> {
        loop {
            if let Some(item) = self.ready.pop_front() {
                return Ok(item);
            }
            let lines = if let Some(lines) = &mut self.lines {
                lines
            } else {
                sleep_until(self.next_request).await;
                self.next_request = Instant::now() + AT_ONCE;
                let opened = watch_request::open(
                    &self.client,
                    self.kind,
                    self.namespace.as_deref(),
                    None,
                    &self.version,
                    |_| None,
                )
                .await;
                let opened = opened.map_err(|error| answer::error(self.all(), error))?;
                self.lines.insert(opened)
            };
            match lines.next().await {
                None => self.lines = None,
                Some(line) => {
                    let line = line.map_err(|error| answer::error(self.all(), error))?;
                    if let Some(event) = self.take(line)? {
                        return Ok(event);
                    }
                }
            }
        }
    }

    fn take(&mut self, line: Wire<Entry>) -> Result<Option<AnyEvent>, StoreError> {
        let (entry, added, gone) = match line {
            Wire::Added(entry) => (entry, true, false),
            Wire::Modified(entry) => (entry, false, false),
            Wire::Deleted(entry) => (entry, false, true),
            Wire::Bookmark(bookmark) => {
                self.version.clone_from(&bookmark.metadata.resource_version);
                return Ok(Some(AnyEvent::Bookmark(bookmark.metadata.resource_version)));
            }
            Wire::Error(status) => return Err(answer::status_error(self.all(), *status)),
        };
        entry.resource_version().clone_into(&mut self.version);
        Ok(self.classify(entry, added, gone))
    }

    fn classify(&mut self, entry: Entry, added: bool, gone: bool) -> Option<AnyEvent> {
        let Some((index, value)) = &self.index else {
            return Some(match (added, gone) {
                (_, true) => AnyEvent::Deleted(entry.content),
                (true, _) => AnyEvent::Added(entry.content),
                (false, false) => AnyEvent::Modified(entry.content),
            });
        };
        let query = AnyQuery { namespace: self.namespace.as_deref(), index: Some((&**index, value)) };
        let was = self.members.contains(&entry.key);
        let is = !gone && entry.is_selected_by(query);
        match (was, is) {
            (false, false) => None,
            (false, true) => {
                self.members.insert(entry.key);
                Some(AnyEvent::Added(entry.content))
            }
            (true, true) => Some(AnyEvent::Modified(entry.content)),
            (true, false) => {
                self.members.remove(&entry.key);
                Some(AnyEvent::Deleted(entry.content))
            }
        }
    }

    /// Names the watched objects, for errors.
    fn all(&self) -> ObjectRef {
        self.kind.object(self.namespace.as_deref().unwrap_or_default(), "")
    }
}
