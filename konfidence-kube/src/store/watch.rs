//! Watch streams. Each has its own request, so that it can start from any version that a list returned.

use std::collections::{BTreeSet, VecDeque};

use async_trait::async_trait;
use futures::stream::{self, StreamExt};
use konfidence_sdk::store::{
    Key, Object, ObjectRef, ObjectWatch, Query, StoreError, Unreadable, WatchEvent, WatchStream,
};
use kube::Client;
use kube::core::WatchEvent as Wire;
use tokio::time::{Instant, sleep_until};

use super::entry::{Content, Entry};
use super::watch_request::{self, AT_ONCE, Events};
use super::{KubeStore, answer, live};

#[async_trait]
impl<K: Object> ObjectWatch<K> for KubeStore {
    async fn watch(&self, query: &Query<K>, from: Option<&str>) -> Result<WatchStream<K>, StoreError> {
        let mut ready = VecDeque::new();
        let mut members = BTreeSet::new();
        let version = match from {
            // An empty kind has no version yet: what is there now was added since.
            None | Some("" | "0") => {
                let (received, version) = live::list(self.client(), query, None).await?;
                for entry in received {
                    if entry.is_selected_by(query) {
                        members.insert(entry.key.clone());
                        ready.push_back(Ok(event(&entry.content, WatchEvent::Added)));
                    }
                }
                version
            }
            Some(version) => {
                if query.index.is_some() {
                    // Whether a change makes an object enter or leave the selection depends on where it was before.
                    let (received, _) = live::list(self.client(), query, Some(version)).await?;
                    let selected = received.iter().filter(|entry| entry.is_selected_by(query));
                    members.extend(selected.map(|entry| entry.key.clone()));
                }
                version.to_owned()
            }
        };
        let watched = Watched {
            client: self.client().clone(),
            query: query.clone(),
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
    }
}

struct Watched<K> {
    client: Client,
    query: Query<K>,
    /// The version to resume from when the server ends the watch, as it does every few minutes.
    version: String,
    /// The objects that the query's index currently selects.
    members: BTreeSet<Key<K>>,
    ready: VecDeque<Result<WatchEvent<K>, StoreError>>,
    lines: Option<Events<K>>,
    /// The earliest time of the next request, in case a proxy ends each at once.
    next_request: Instant,
}

impl<K: Object> Watched<K> {
    async fn next(&mut self) -> Result<WatchEvent<K>, StoreError> {
        loop {
            if let Some(item) = self.ready.pop_front() {
                return item;
            }
            let lines = if let Some(lines) = &mut self.lines {
                lines
            } else {
                sleep_until(self.next_request).await;
                self.next_request = Instant::now() + AT_ONCE;
                let opened =
                    watch_request::open(&self.client, self.query.namespace.as_deref(), None, &self.version, |_| None)
                        .await;
                self.lines.insert(opened.map_err(|error| answer::error(all(&self.query), error))?)
            };
            match lines.next().await {
                None => self.lines = None,
                Some(line) => {
                    let line = line.map_err(|error| answer::error(all(&self.query), error))?;
                    if let Some(event) = self.take(line)? {
                        return Ok(event);
                    }
                }
            }
        }
    }

    fn take(&mut self, line: Wire<Entry<K>>) -> Result<Option<WatchEvent<K>>, StoreError> {
        let (entry, added, gone) = match line {
            Wire::Added(entry) => (entry, true, false),
            Wire::Modified(entry) => (entry, false, false),
            Wire::Deleted(entry) => (entry, false, true),
            Wire::Bookmark(bookmark) => {
                self.version.clone_from(&bookmark.metadata.resource_version);
                return Ok(Some(WatchEvent::Bookmark { resource_version: bookmark.metadata.resource_version }));
            }
            Wire::Error(status) => return Err(answer::status_error(all(&self.query), *status)),
        };
        entry.resource_version().clone_into(&mut self.version);
        Ok(self.classify(&entry, added, gone))
    }

    fn classify(&mut self, entry: &Entry<K>, added: bool, gone: bool) -> Option<WatchEvent<K>> {
        if self.query.index.is_none() {
            let wrap = match (added, gone) {
                (_, true) => WatchEvent::Deleted,
                (true, _) => WatchEvent::Added,
                (false, false) => WatchEvent::Modified,
            };
            return Some(event(&entry.content, wrap));
        }
        let was = self.members.contains(&entry.key);
        let is = !gone && entry.is_selected_by(&self.query);
        match (was, is) {
            (false, false) => None,
            (false, true) => {
                self.members.insert(entry.key.clone());
                Some(event(&entry.content, WatchEvent::Added))
            }
            (true, true) => Some(event(&entry.content, WatchEvent::Modified)),
            (true, false) => {
                self.members.remove(&entry.key);
                Some(event(&entry.content, WatchEvent::Deleted))
            }
        }
    }
}

fn all<K: Object>(query: &Query<K>) -> ObjectRef {
    ObjectRef::named(&Key::<K>::new(query.namespace.clone().unwrap_or_default(), ""))
}

fn event<K>(content: &Content<K>, readable: fn(std::sync::Arc<K>) -> WatchEvent<K>) -> WatchEvent<K> {
    match content {
        Ok(object) => readable(object.clone()),
        Err(unreadable) => WatchEvent::Unreadable(Unreadable::clone(unreadable)),
    }
}
