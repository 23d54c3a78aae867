//! The list and the watch that feed a cache.
//!
//! | what happens | what follows |
//! |---|---|
//! | a list is complete | a watch from its version; beside the first list it starts after one page (P64) |
//! | the server ends the watch, or it is silent for too long | a watch from the last version |
//! | a watch fails, or ends at once twice in a row | a back-off, then a watch from the last version |
//! | a list fails, the version has expired, the server cannot watch from it (500, 504), an event does not decode | a back-off, then a list |
//! | an own write is not delivered, or the definition has its fields back (P57) | a list |
//! | one of several namespaces is forbidden | the others work without it (P62); a list after a back-off |
//! | an optional kind is not served | an empty cache; a list when its definition changes, and after a back-off unless there is none |
//!
//! This is not kube's `watcher`, which cannot watch while it lists, has no timeout for a list, and does not hand out the
//! text of a response.

mod definition;

use std::convert::Infallible;
use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::TryStreamExt;
use kube::Client;
use kube::api::{ListParams, Request, WatchEvent};
use kube::runtime::watcher::Event;
use tokio::time::{Instant, sleep};
use tracing::{debug, warn};

use self::definition::Definition;
use super::cache::Cache;
use super::coverage::Coverage;
use super::entry::Entry;
use super::watch_request::{self, AT_ONCE, Events};
use super::{decode, live};
use crate::backoff::{WatchBackoff, status_code};
use konfidence_kube_access::within;

/// Delay between a change of a definition and the next list: servers announce a kind before they serve it.
const REGISTRATION: Duration = Duration::from_millis(5);

/// Time that servers get to apply a schema that they have announced.
const NEW_SCHEMA: Duration = Duration::from_secs(1);

/// Time after which a resumed watch that has not failed counts as recovered.
const SETTLED: Duration = Duration::from_secs(1);

/// Time after which a watch that has no response yet counts as failing.
const OPENING: Duration = Duration::from_secs(3);

/// Timeout for a page, above the server's own: a list that always timed out would never fill the cache.
const PAGE_TIMEOUT: Duration = Duration::from_secs(65);

/// Number of bytes of a page after which other tasks get a turn.
const SLICE: usize = 64 * 1024;

/// Feeds `cache` until the task is aborted.
pub(super) async fn feed(client: Client, cache: Arc<Cache>) {
    let kind = cache.kind.name();
    let source = Source { client: &client, cache: &cache, has_watched: AtomicBool::new(false) };
    let mut backoff = WatchBackoff::default();
    // Watched only while the kind is not served.
    let mut definition = None;
    // A role cannot exist before its namespace, which the optional product creates.
    let may_lack_role = cache.optional && cache.namespace().is_some();
    // Where the watch resumes; `None`: a list comes first.
    let mut version = None;
    loop {
        let following = async {
            let from = if let Some(known) = version.take() { known } else { source.list().await? };
            definition = None;
            // Only a watch can stall. A list that is cancelled for slow reads would never end.
            tokio::select! {
                biased;
                () = cache.list_wanted() => Ok(()),
                Err(error) = source.watch(version.insert(from)) => Err(error),
            }
        };
        let Err(error) = following.await else {
            if cache.may_be_pruned() {
                sleep(NEW_SCHEMA).await;
            } else {
                // It has missed the changes of others too (P66).
                note(&cache, &kube::Error::Service("the watch did not deliver an own write; listing again".into()));
            }
            version = None;
            continue;
        };
        if source.has_watched.swap(false, Ordering::Relaxed) {
            backoff.reset();
        }
        let (code, was_denied) = (status_code(&error), backoff.has_seen(403));
        let delay = backoff.after(&error);
        if cache.optional && code == Some(404) {
            cache.mark_unserved(None);
            if definition.get_or_insert_with(|| Definition::watch(&client, cache.kind)).changed(delay).await {
                sleep(REGISTRATION).await;
                // A slower server is found by the next attempts.
                backoff.reset();
            }
        } else if may_lack_role && code == Some(403) {
            if !cache.is_unserved() {
                warn!(%kind, %error, "the watch is forbidden; reads are live until it is allowed");
            }
            cache.mark_unserved(None);
            sleep(delay).await;
        } else {
            note(&cache, &error);
            // A tenant who deletes a Landscape deletes its namespace, and our Role with it. A single denial
            // may be that of a starting server.
            if code == Some(403) && cache.part.is_some() && (was_denied || cache.coverage() == Coverage::Nothing) {
                cache.mark_unserved(cache.watch_error());
            }
            sleep(delay).await;
        }
        if cache.is_unserved() || matches!(code, Some(410 | 500 | 504)) || matches!(error, kube::Error::SerdeError(_)) {
            version = None;
        }
    }
}

/// The requests of one feed.
struct Source<'a> {
    client: &'a Client,
    cache: &'a Arc<Cache>,
    /// Whether a watch has worked since the last error.
    has_watched: AtomicBool,
}

impl Source<'_> {
    /// Lists all objects, and returns the version that the cache has then.
    async fn list(&self) -> kube::Result<String> {
        self.cache.apply(Event::Init);
        let (mut version, mut next) = self.page(None).await?;
        let pages = async {
            while next.is_some() {
                self.cache.end_page();
                (_, next) = self.page(next).await?;
            }
            kube::Result::<()>::Ok(())
        };
        let changes = async {
            let Err(error) = self.watch(&mut version).await;
            // The list goes on, and the watch is resumed after it.
            note(self.cache, &error);
            pending::<()>().await;
        };
        tokio::select! {
            biased;
            listed = pages => listed?,
            () = changes, if self.cache.is_in_first_list() => {}
        }
        self.cache.apply(Event::InitDone);
        Ok(version)
    }

    /// Passes one page to the cache. Returns its version, and the token of the next.
    async fn page(&self, continue_token: Option<String>) -> kube::Result<(String, Option<String>)> {
        let kind = self.cache.kind;
        let label_selector = self.cache.labels().map(ToString::to_string);
        let params =
            ListParams { label_selector, continue_token, ..ListParams::default().limit(live::page_size(kind)) };
        let list = if kind.is_metadata() { Request::list_metadata } else { Request::list };
        let request = list(&live::path(kind, self.cache.namespace()), &params).map_err(kube::Error::BuildRequest)?;
        let text = within(PAGE_TIMEOUT, self.client.request_text(request)).await.map_err(kube::Error::Service)??;
        let page = decode::Page::split(&text).map_err(kube::Error::SerdeError)?;
        check_version(&page.version)?;
        let mut decoded = 0;
        for item in page.items {
            self.cache.apply(Event::InitApply(decode::item(kind, item).map_err(kube::Error::SerdeError)?));
            decoded += item.len();
            if decoded > SLICE {
                decoded = 0;
                tokio::task::yield_now().await;
            }
        }
        Ok((page.version, page.next))
    }

    /// Passes all changes after `version` to the cache, and advances it, until an error.
    async fn watch(&self, version: &mut String) -> kube::Result<Infallible> {
        let mut was_empty = false;
        loop {
            let events = self.open(version).await?;
            let (opened, from) = (Instant::now(), version.clone());
            let settling = async {
                // A resumed watch is silent until something changes, which may take days.
                sleep(SETTLED).await;
                self.resumed();
                pending::<()>().await;
            };
            tokio::select! {
                biased;
                read = self.read(events, version) => read?,
                () = settling => {}
            }
            // A proxy may end every watch before it has settled, or at once.
            let is_empty = *version == from && opened.elapsed() < AT_ONCE;
            if !is_empty {
                self.resumed();
            } else if was_empty {
                return Err(kube::Error::Service(
                    "each watch ends at once; check the proxies before the server".into(),
                ));
            }
            was_empty = is_empty;
        }
    }

    /// Opens a watch. If that is slow, the cache is not read meanwhile (P66).
    async fn open(&self, version: &str) -> kube::Result<Events> {
        let cache = self.cache.clone();
        let echo = move |text: &str| cache.echo(text);
        let mut opening = pin!(watch_request::open(
            self.client,
            self.cache.kind,
            self.cache.namespace(),
            self.cache.labels(),
            version,
            echo
        ));
        match within(OPENING, &mut opening).await {
            Ok(opened) => return opened,
            Err(silence) if self.cache.watch_error().is_none() => note(self.cache, &kube::Error::Service(silence)),
            Err(_) => {}
        }
        opening.await
    }

    /// Reads the events of one response to its end.
    async fn read(&self, mut events: Events, version: &mut String) -> kube::Result<()> {
        while let Some(event) = events.try_next().await? {
            let (entry, change): (Entry, fn(_) -> _) = match event {
                WatchEvent::Added(entry) | WatchEvent::Modified(entry) => (entry, Event::Apply),
                WatchEvent::Deleted(entry) => (entry, Event::Delete),
                WatchEvent::Bookmark(bookmark) => {
                    check_version(&bookmark.metadata.resource_version)?.clone_into(version);
                    continue;
                }
                WatchEvent::Error(status) => return Err(kube::Error::Api(status)),
            };
            check_version(entry.resource_version())?.clone_into(version);
            self.has_watched.store(true, Ordering::Relaxed);
            self.cache.apply(change(entry));
        }
        Ok(())
    }

    fn resumed(&self) {
        self.has_watched.store(true, Ordering::Relaxed);
        self.cache.resumed();
    }
}

/// Rejects an empty version: a watch from it would miss deletions.
fn check_version(version: &str) -> kube::Result<&str> {
    if version.is_empty() {
        return Err(kube::Error::SerdeError(serde::de::Error::missing_field("resourceVersion")));
    }
    Ok(version)
}

fn note(cache: &Cache, error: &kube::Error) {
    let kind = cache.kind.name();
    if cache.watch_error().is_none() {
        warn!(%kind, %error, "the watch failed; it will be tried again");
    } else {
        debug!(%kind, %error, "the watch failed again");
    }
    cache.fail(error.to_string());
}
