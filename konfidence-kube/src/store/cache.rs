//! The cache of one kind: its state, and reads that wait for it.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use konfidence_sdk::kernel::CacheScope;
use konfidence_sdk::store::StoreError;
use kube::core::{Selector, SelectorExt};
use kube::runtime::watcher::Event;
use tokio::sync::watch;
use tokio::time::Instant;
use tracing::info;

use super::coverage::Coverage;
use super::entry::{Entry, parsed};
use super::expectation::Expectation;
use super::kind::{AnyIndex, AnyKey, AnyListed, AnyQuery, Kind, Parsed, Trim};
use super::state::{Listener, Obstacle, Selection, State};

/// Timeout for a read that waits for the first list or for own writes.
pub(super) const READ_WAIT: Duration = Duration::from_secs(30);

/// Maximum time that a read waits for a newer version after a conflict.
pub(super) const CONFLICT_WAIT: Duration = Duration::from_secs(2);

/// A cache that can be waited for.
pub(super) struct Cache {
    pub(super) kind: Kind,
    pub(super) scope: CacheScope,
    /// The part of the scope that it holds, if the process is confined to namespaces.
    pub(super) part: Option<String>,
    /// Whether it is a state, and not an error, that the kind is not served.
    pub(super) optional: bool,
    /// Removes what is not kept of an object.
    pub(super) trim: Option<Trim>,
    state: Mutex<State>,
    /// Fires whenever the state changes.
    moved: watch::Sender<()>,
    /// Fires when the watch recovers from an error.
    pub(super) recovered: watch::Sender<()>,
    /// Whether a new list is wanted: a read has timed out, or the definition has changed.
    wants_list: watch::Sender<bool>,
}

impl Cache {
    pub(super) fn new(kind: Kind, scope: CacheScope, optional: bool) -> Self {
        Self {
            kind,
            scope,
            part: None,
            optional,
            trim: None,
            state: Mutex::new(State::new(kind)),
            moved: watch::Sender::new(()),
            recovered: watch::Sender::new(()),
            wants_list: watch::Sender::new(false),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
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
    pub(super) fn keep(&self, index: &dyn AnyIndex) {
        self.state().objects.keep(index);
    }

    /// Packs the objects that nothing reads, from now on.
    pub(super) fn pack(&self) {
        self.state().objects.pack(self.trim.clone());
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
    pub(super) fn apply(&self, event: Event<Entry>) {
        // An object that will be packed stays parsed only for a while, so it is not worth compacting.
        let is_passing = matches!(&event, Event::Apply(entry) if self.state().objects.packs(entry));
        let event = match event {
            Event::Apply(entry) => Event::Apply(self.shrink(entry, is_passing)),
            Event::InitApply(entry) => Event::InitApply(self.shrink(entry, is_passing)),
            other => other,
        };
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
            info!(kind = %self.kind.name(), "the watch is back");
        }
        if recovered || appeared {
            self.recovered.send_replace(());
        }
    }

    /// Trims the object of `entry`, and compacts it unless it `is_passing`.
    fn shrink(&self, entry: Entry, is_passing: bool) -> Entry {
        let content = entry.content.map(|mut object| {
            if let Some(trim) = &self.trim {
                object = trim(object);
            }
            // The parser leaves room for four items in each list; a copy has none to spare.
            if is_passing { object } else { object.copy() }
        });
        Entry { content, ..entry }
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
            info!(kind = %self.kind.name(), "the watch has resumed");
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

    /// Calls `listener` with an addition for each existing object, then with every change.
    pub(super) fn listen(&self, listener: Listener) {
        self.state().listen(listener);
    }

    /// Makes reads wait for an own write whose result was `written`. Returns whether they have to.
    pub(super) fn expect_written(&self, written: Entry) -> bool {
        let labels = || serde_json::from_value(written.json()["metadata"]["labels"].clone()).unwrap_or_default();
        let is_watched = self.labels().is_none_or(|selector| selector.matches(&labels()));
        let mut state = self.state();
        let expectation = state.written(&written, is_watched);
        state.expect(&written.key.clone(), Some(written), expectation, Instant::now())
    }

    /// Returns the result of an own write that the watch has yet to deliver, if it was parsed from `text`.
    pub(super) fn echo(&self, text: &str) -> Option<Entry> {
        self.state().echo(text)
    }

    /// Remembers `expectation` unless the cache meets it already.
    pub(super) fn expect(&self, key: &AnyKey, written: Option<Entry>, expectation: Expectation) {
        self.state().expect(key, written, expectation, Instant::now());
    }

    /// Waits as a read of `key` would.
    pub(super) async fn caught_up(&self, key: &AnyKey) {
        _ = self.read(&Selection::One(key), true, |_| ()).await;
    }

    pub(super) async fn get(&self, key: &AnyKey, waits: bool) -> Result<Option<Parsed>, StoreError> {
        let selection = Selection::One(key);
        let found = self.read(&selection, waits, |state| state.get(key)).await?;
        found.map(parsed).transpose()
    }

    pub(super) async fn list(&self, query: AnyQuery<'_>, waits: bool) -> Result<AnyListed, StoreError> {
        if let Some((index, _)) = query.index {
            self.keep(index);
        }
        self.read(&Selection::All(query), waits, |state| state.select(query)).await
    }

    /// Waits for the first page and, if the reader `waits`, until `selection` is covered and no write to it is outstanding.
    async fn read<T>(
        &self,
        selection: &Selection<'_>,
        waits: bool,
        read: impl Fn(&State) -> T,
    ) -> Result<T, StoreError> {
        // A task that reads a lot must let others run: the process may have one thread.
        tokio::task::coop::consume_budget().await;
        let mut now = Instant::now();
        let deadline = now + READ_WAIT;
        loop {
            let (until, why, mut moved) = {
                let mut state = self.state();
                if state.unserved {
                    return Err(StoreError::NotServed { object: selection.object(self.kind) });
                }
                if !waits && state.coverage != Coverage::Nothing {
                    return Ok(read(&state));
                }
                if let Some(error) = state.watch_error.as_ref().filter(|_| state.coverage == Coverage::All) {
                    // Not waited for: what the decision has read of other kinds would grow old meanwhile (P66).
                    return Err(self.unavailable(selection, format!("the watch is failing: {error}")));
                }
                if state.may_be_pruned() {
                    return Err(
                        self.unavailable(selection, "it is being listed again after a change of its CRD".into())
                    );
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
                return Err(self.unavailable(selection, message));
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

    fn unavailable(&self, selection: &Selection<'_>, message: String) -> StoreError {
        StoreError::Unavailable { object: selection.object(self.kind), message, outage: true, source: None }
    }
}

#[cfg(test)]
mod tests;
