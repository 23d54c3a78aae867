//! The cache of one kind: its state, and reads that wait for it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use konfidence_sdk::kernel::CacheScope;
use konfidence_sdk::store::{Index, Key, Listed, Object, Query, StoreError};
use kube::core::{Selector, SelectorExt};
use kube::runtime::watcher::Event;
use serde_json::Value;
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::Instant;

use super::change::Change;
use super::entry::{Entry, Received};
use super::expectation::Expectation;
use super::state::{Listener, Obstacle, Selection, State};

/// Timeout for a read that waits for the first list or for own writes.
pub(super) const READ_WAIT: Duration = Duration::from_secs(30);

/// Maximum time that a read waits for a newer version after a conflict.
pub(super) const CONFLICT_WAIT: Duration = Duration::from_secs(2);

/// A cache that can be waited for.
pub(super) struct Cache<K> {
    pub(super) scope: CacheScope,
    /// The part of the scope that it holds, if the process is confined to namespaces.
    pub(super) part: Option<String>,
    /// Whether it is a state, and not an error, that the kind is not served.
    pub(super) optional: bool,
    /// Removes what is not kept of an object.
    pub(super) trim: Option<fn(&mut K)>,
    state: Mutex<State<K>>,
    /// Fires whenever the state changes.
    moved: watch::Sender<()>,
    /// Fires when the watch recovers from an error.
    pub(super) recovered: watch::Sender<()>,
    /// Requests a full list, because the watch failed to deliver an own write.
    stalled: Notify,
}

impl<K: Object> Cache<K> {
    pub(super) fn new(scope: CacheScope, optional: bool) -> Self {
        Self {
            scope,
            part: None,
            optional,
            trim: None,
            state: Mutex::default(),
            moved: watch::Sender::new(()),
            recovered: watch::Sender::new(()),
            stalled: Notify::new(),
        }
    }

    fn state(&self) -> MutexGuard<'_, State<K>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the only namespace that is watched, if there is one.
    pub(super) fn namespace(&self) -> Option<&str> {
        if let CacheScope::Namespace(namespace) = &self.scope { Some(namespace) } else { self.part.as_deref() }
    }

    /// Returns the selector that watched objects match, if there is one.
    pub(super) fn labels(&self) -> Option<&Selector> {
        if let CacheScope::Labels(selector) = &self.scope { Some(selector) } else { None }
    }

    /// Builds `index` and maintains it from now on.
    pub(super) fn keep(&self, index: Index<K>) {
        self.state().keep(index);
    }

    /// Empties the cache, and makes reads report that the kind is not served until a list completes.
    pub(super) fn mark_unserved(&self) {
        let mut state = self.state();
        state.apply(Event::Init);
        state.apply(Event::InitDone);
        (state.unserved, state.watch_error) = (true, None);
        drop(state);
        self.moved.send_replace(());
    }

    /// Applies an event of the watch.
    pub(super) fn apply(&self, mut event: Event<Received<K>>) {
        if let (Some(trim), Event::Apply(received) | Event::InitApply(received)) = (self.trim, &mut event)
            && let Ok(object) = &mut Arc::make_mut(&mut received.entry).content
        {
            trim(Arc::make_mut(object));
        }
        let mut state = self.state();
        // The start of a list does not show that it will succeed.
        let recovered = !matches!(event, Event::Init) && state.watch_error.take().is_some();
        let appeared = matches!(event, Event::InitDone) && std::mem::take(&mut state.unserved);
        let is_visible = !matches!(event, Event::InitApply(_));
        state.apply(event);
        drop(state);
        if is_visible {
            self.moved.send_replace(());
        }
        if recovered || appeared {
            self.recovered.send_replace(());
        }
    }

    /// Records that the watch has resumed without an event.
    pub(super) fn resumed(&self) {
        if self.state().watch_error.take().is_some() {
            self.moved.send_replace(());
            self.recovered.send_replace(());
        }
    }

    pub(super) fn is_unserved(&self) -> bool {
        self.state().unserved
    }

    pub(super) fn is_filled(&self) -> bool {
        self.state().filled
    }

    /// Records an error of the watch.
    pub(super) fn fail(&self, watch_error: String) {
        self.state().watch_error = Some(watch_error);
        self.moved.send_replace(());
    }

    pub(super) fn watch_error(&self) -> Option<String> {
        self.state().watch_error.clone()
    }

    /// Returns a signal that fires when the watch recovers.
    pub(super) fn recoveries(&self) -> watch::Receiver<()> {
        self.recovered.subscribe()
    }

    /// Sends all changes from now on, in order, after an addition for each existing object.
    pub(super) fn subscribe(&self, sender: mpsc::UnboundedSender<Change<K>>) {
        self.state().subscribe(sender);
    }

    /// Calls `observer` with an addition for each existing object, then with every change.
    pub(super) fn observe(&self, observer: Box<Listener<K>>) {
        self.state().observe(observer);
    }

    /// Makes reads wait for an own write whose result was `written`.
    pub(super) fn expect_written(&self, written: &Entry<K>) {
        let json = written.json();
        let labels = || serde_json::from_value(json["metadata"]["labels"].clone()).unwrap_or_default();
        let is_watched = self.labels().is_none_or(|selector| selector.matches(&labels()));
        let mut state = self.state();
        let expectation = state.written(written, is_watched);
        state.expect(&written.key, vec![json], expectation, Instant::now());
    }

    /// Remembers `expectation` unless the cache meets it already.
    pub(super) fn expect(&self, key: &Key<K>, written: Vec<Arc<Value>>, expectation: Expectation) {
        self.state().expect(key, written, expectation, Instant::now());
    }

    pub(super) async fn get(&self, key: &Key<K>, waits: bool) -> Result<Option<Arc<K>>, StoreError> {
        let selection = Selection::One(key);
        let found = self.read(&selection, waits, |state| state.get(key)).await?;
        found.transpose().map_err(|unreadable| StoreError::Unreadable(Box::new((*unreadable).clone())))
    }

    pub(super) async fn list(&self, query: &Query<K>, waits: bool) -> Result<Listed<K>, StoreError> {
        if let Some((index, _)) = &query.index {
            self.keep(*index);
        }
        self.read(&Selection::All(query), waits, |state| state.select(query)).await
    }

    /// Waits until the cache is filled and, if the reader `waits`, until nothing that concerns `selection` is outstanding.
    async fn read<T>(
        &self,
        selection: &Selection<'_, K>,
        waits: bool,
        read: impl Fn(&State<K>) -> T,
    ) -> Result<T, StoreError> {
        let deadline = Instant::now() + READ_WAIT;
        let mut moved = self.moved.subscribe();
        loop {
            moved.mark_unchanged();
            let (until, why) = {
                let mut state = self.state();
                if state.unserved {
                    return Err(StoreError::NotServed { object: selection.object() });
                }
                let watch_error = state.watch_error.as_ref().map(|why| format!(": {why}")).unwrap_or_default();
                if state.filled {
                    let until = match state.obstacle(selection, Instant::now()) {
                        _ if !waits => return Ok(read(&state)),
                        None => return Ok(read(&state)),
                        Some(Obstacle::Until(until)) => until.min(deadline),
                        Some(Obstacle::Watch) => deadline,
                    };
                    (until, format!("the watch has not delivered a write of our own yet{watch_error}"))
                } else {
                    (deadline, format!("the cache has not been filled yet{watch_error}"))
                }
            };
            // The channel cannot be closed: `self` owns the sender.
            let _ = tokio::time::timeout_at(until, moved.changed()).await;
            if Instant::now() >= deadline {
                // Before the first list completes, the feed is listing anyway.
                if self.state().filled {
                    self.stalled.notify_one();
                }
                return Err(StoreError::Unavailable {
                    object: selection.object(),
                    message: why,
                    outage: true,
                    source: None,
                });
            }
        }
    }

    /// Waits until a read times out, which suggests a dead watch.
    pub(super) async fn stalled(&self) {
        self.stalled.notified().await;
    }

    /// Waits until the first list is complete.
    pub(super) async fn filled(&self) {
        let mut moved = self.moved.subscribe();
        while !self.state().filled {
            if moved.changed().await.is_err() {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests;
