//! The cache of one kind: its state, and reads that wait for it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use konfidence_sdk::kernel::CacheScope;
use konfidence_sdk::store::{Index, Key, Listed, Object, Query, StoreError};
use kube::core::{Selector, SelectorExt};
use kube::runtime::watcher::Event;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use tracing::info;

use super::change::Change;
use super::coverage::Coverage;
use super::entry::Entry;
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
    /// Whether a new list is wanted: a read has timed out, or the definition has changed.
    wants_list: watch::Sender<bool>,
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
            wants_list: watch::Sender::new(false),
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
        self.state().objects.keep(index);
    }

    /// Packs the objects that nothing reads, from now on.
    pub(super) fn pack(&self) {
        self.state().objects.pack(self.trim);
    }

    /// Empties the cache, and makes reads report that the kind is not served until a list completes.
    pub(super) fn mark_unserved(&self, watch_error: Option<String>) {
        let mut state = self.state();
        state.apply(Event::Init);
        state.apply(Event::InitDone);
        (state.unserved, state.watch_error) = (true, watch_error);
        drop(state);
        self.moved.send_replace(());
    }

    /// Applies an event of the watch.
    pub(super) fn apply(&self, mut event: Event<Entry<K>>) {
        // An object that will be packed stays parsed only for a while, so it is not worth compacting.
        let is_passing = matches!(&event, Event::Apply(entry) if self.state().objects.packs(entry));
        if let Event::Apply(entry) | Event::InitApply(entry) = &mut event
            && let Ok(object) = &mut entry.content
        {
            if let Some(trim) = self.trim {
                trim(Arc::make_mut(object));
            }
            if !is_passing {
                // The parser leaves room for four items in each list; a copy has none to spare.
                *object = Arc::new(K::clone(object));
            }
        }
        let mut state = self.state();
        // A part of a list does not show that it will succeed.
        let is_visible = !matches!(event, Event::Init | Event::InitApply(_));
        let recovered = is_visible && state.watch_error.take().is_some();
        let is_listed = matches!(event, Event::InitDone);
        let appeared = is_listed && (std::mem::take(&mut state.unserved) || state.may_be_pruned());
        state.apply(event);
        if is_listed {
            self.wants_list.send_replace(state.may_be_pruned());
        }
        drop(state);
        if is_visible {
            self.moved.send_replace(());
        }
        if recovered {
            info!(kind = %K::kind(&()), "the watch is back");
        }
        if recovered || appeared {
            self.recovered.send_replace(());
        }
    }

    /// Makes reads fail until a new list is complete, because the objects may lack fields (P57).
    pub(super) fn require_list(&self) {
        self.state().require_list();
        self.wants_list.send_replace(true);
    }

    pub(super) fn may_be_pruned(&self) -> bool {
        self.state().may_be_pruned()
    }

    /// Records the end of a page that is not the last.
    pub(super) fn end_page(&self) {
        self.state().end_page();
        self.moved.send_replace(());
    }

    /// Records that the watch has resumed without an event.
    pub(super) fn resumed(&self) {
        if self.state().watch_error.take().is_some() {
            info!(kind = %K::kind(&()), "the watch has resumed");
            self.moved.send_replace(());
            self.recovered.send_replace(());
        }
    }

    pub(super) fn is_unserved(&self) -> bool {
        self.state().unserved
    }

    pub(super) fn is_in_first_list(&self) -> bool {
        self.state().is_in_first_list()
    }

    pub(super) fn coverage(&self) -> Coverage {
        self.state().coverage.clone()
    }

    /// Records an error of the watch.
    pub(super) fn fail(&self, watch_error: String) {
        self.state().withdraw();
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

    /// Makes reads wait for an own write whose result was `written`. Returns whether they have to.
    pub(super) fn expect_written(&self, written: Entry<K>) -> bool {
        let labels = || serde_json::from_value(written.json()["metadata"]["labels"].clone()).unwrap_or_default();
        let is_watched = self.labels().is_none_or(|selector| selector.matches(&labels()));
        let mut state = self.state();
        let expectation = state.written(&written, is_watched);
        state.expect(&written.key.clone(), Some(written), expectation, Instant::now())
    }

    /// Returns the result of an own write that the watch has yet to deliver, if it was parsed from `text`.
    pub(super) fn echo(&self, text: &str) -> Option<Entry<K>> {
        self.state().echo(text)
    }

    /// Remembers `expectation` unless the cache meets it already.
    pub(super) fn expect(&self, key: &Key<K>, written: Option<Entry<K>>, expectation: Expectation) {
        self.state().expect(key, written, expectation, Instant::now());
    }

    /// Waits as a read of `key` would.
    pub(super) async fn caught_up(&self, key: &Key<K>) {
        _ = self.read(&Selection::One(key), true, |_| ()).await;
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

    /// Waits for the first page and, if the reader `waits`, until `selection` is covered and no write to it is outstanding.
    async fn read<T>(
        &self,
        selection: &Selection<'_, K>,
        waits: bool,
        read: impl Fn(&State<K>) -> T,
    ) -> Result<T, StoreError> {
        // A task that reads a lot must let others run: the process may have one thread.
        tokio::task::coop::consume_budget().await;
        let mut now = Instant::now();
        let deadline = now + READ_WAIT;
        loop {
            let (until, why, mut moved) = {
                let mut state = self.state();
                if state.unserved {
                    return Err(StoreError::NotServed { object: selection.object() });
                }
                if !waits && state.coverage != Coverage::Nothing {
                    return Ok(read(&state));
                }
                if let Some(error) = state.watch_error.as_ref().filter(|_| state.coverage == Coverage::All) {
                    // Not waited for: what the decision has read of other kinds would grow old meanwhile (P66).
                    return Err(unavailable(selection, format!("the watch is failing: {error}")));
                }
                if state.may_be_pruned() {
                    return Err(unavailable(selection, "it is being listed again after a change of its CRD".into()));
                }
                let undelivered = "the watch has not delivered a write of our own yet";
                let (until, why) = match state.obstacle(selection, now) {
                    _ if !state.coverage.includes(selection.namespace()) => {
                        (deadline, "the cache has not been filled yet")
                    }
                    None => return Ok(read(&state)),
                    Some(Obstacle::Until(until)) => (until.min(deadline), undelivered),
                    Some(Obstacle::Watch) => (deadline, undelivered),
                };
                // Under the lock, so that no later change is missed.
                (until, why, self.moved.subscribe())
            };
            if now >= deadline {
                self.wants_list.send_replace(true);
                let message = self.watch_error().map_or_else(|| why.to_owned(), |error| format!("{why}: {error}"));
                return Err(unavailable(selection, message));
            }
            // The channel cannot be closed: `self` owns the sender.
            let _ = tokio::time::timeout_at(until, moved.changed()).await;
            now = Instant::now();
        }
    }

    /// Waits until the watch has to be replaced by a new list.
    pub(super) async fn list_wanted(&self) {
        _ = self.wants_list.subscribe().wait_for(|wanted| *wanted).await;
    }

    /// Waits until the coverage differs from `known`, and returns it.
    pub(super) async fn coverage_after(&self, known: &Coverage) -> Coverage {
        let mut moved = self.moved.subscribe();
        loop {
            let coverage = self.coverage();
            if coverage != *known || moved.changed().await.is_err() {
                return coverage;
            }
        }
    }
}

fn unavailable<K: Object>(selection: &Selection<'_, K>, message: String) -> StoreError {
    StoreError::Unavailable { object: selection.object(), message, outage: true, source: None }
}

#[cfg(test)]
mod tests;
