//! Durability: a journal commits every write before it is acknowledged.
//!
//! ```text
//!   writer ── lock ── next state, history ──┐                         ┌── answers the writer
//!   writer ── lock ── next state, history ──┼─ pending ── commit ─────┼── answers the writer
//!   writer ── lock ── next state, history ──┘  (one thread, one sync) └── reads and watches show it
//! ```
//!
//! With a journal an engine has two revisions. Writers read and change the newest one, so that they never wait for each
//! other. Readers see the **published** one, which the journal has committed, so a crash never undoes a write that a
//! client saw. Writes that arrive during a commit form the next one (group commit). Reads never wait.
//!
//! A writer awaits [`Engine::committed`] before it responds, also with an error, since the error may result from an
//! uncommitted write.

use std::collections::VecDeque;
use std::future::Future;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Condvar, Mutex, PoisonError, RwLock, RwLockReadGuard};
use std::thread::JoinHandle;
use std::time::Duration;

use futures::channel::oneshot;
use serde_json::Value;

use super::entropy::resumed;
use super::state::{Place, State};
use super::{ChangeType, Document, Engine, EngineError, HistoryEntry, Options, ResourceType, Shared};

/// Delay before a failed commit is retried.
const RETRY: Duration = Duration::from_secs(1);

/// Durable storage for the writes of an engine.
pub trait Journal: Send {
    /// Stores these writes atomically before it returns. They arrive in the order of their revisions, each once. After
    /// an error the same ones arrive again, and the journal has to detect whether they were stored after all.
    ///
    /// # Errors
    /// If the writes may not be stored. The engine refuses writes until a later call succeeds.
    fn commit(&mut self, records: &[JournalEntry]) -> io::Result<()>;
}

/// One write and the kind of its object.
#[derive(Clone, Debug)]
pub struct JournalEntry {
    /// The kind as it is described now.
    pub resource: Arc<ResourceType>,
    /// The write to store.
    pub event: Arc<HistoryEntry>,
    pub(super) number: usize,
}

/// Content of a journal, from which an engine is restored.
#[derive(Clone, Debug, Default)]
pub struct Saved {
    /// The revision of the last write; 0 if there was none.
    pub revision: u64,
    /// Every kind that had objects, with their last states.
    pub resources: Vec<(ResourceType, Vec<Value>)>,
}

/// Saved content that is damaged or was edited by hand.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the {plural} {name:?} cannot be an object of this engine: {why}")]
pub struct RestoreError {
    plural: String,
    name: String,
    why: &'static str,
}

/// Guard that puts its holder's writes into one commit, so that a crash leaves all or none of them. It blocks commits:
/// hold it only between consecutive writes.
pub struct Whole<'a>(#[expect(dead_code, reason = "it is held, not looked at")] Option<RwLockReadGuard<'a, ()>>);

/// State shared by the writers and the journal's thread.
pub(super) struct Commits {
    state: Arc<Mutex<State>>,
    /// Notified when there are writes to commit, and at shutdown.
    wake_up: Condvar,
    /// Held by writers between writes that belong together; the journal takes what is pending only in between.
    gate: RwLock<()>,
}

/// The part of the state that only engines with a journal use.
#[derive(Default)]
pub(super) struct Unpublished {
    /// Writes that the journal has not committed.
    records: Vec<JournalEntry>,
    /// Writers that wait for a revision, in order.
    waiting: VecDeque<(u64, oneshot::Sender<Result<(), EngineError>>)>,
    /// The journal's error, while it fails.
    stalled: Option<Arc<str>>,
    ended: bool,
}

impl Unpublished {
    pub(super) fn push(&mut self, record: JournalEntry) {
        self.records.push(record);
    }

    /// # Errors
    /// While the journal fails.
    pub(super) fn check(&self) -> Result<(), EngineError> {
        self.stalled.as_ref().map_or(Ok(()), |message| Err(unavailable(message)))
    }

    fn fail(&mut self, message: &Arc<str>) {
        for (_, waiter) in self.waiting.drain(..) {
            // A waiter that is gone does not need to know.
            let _ = waiter.send(Err(unavailable(message)));
        }
        self.stalled = Some(Arc::clone(message));
    }
}

fn unavailable(message: &Arc<str>) -> EngineError {
    EngineError::Unavailable { message: message.to_string() }
}

impl Engine {
    /// Restores an engine from `saved`; it commits every write to `journal` before publishing it. The history starts
    /// empty: watches from earlier revisions fail with [`EngineError::Expired`]. New objects get new uids, also if
    /// `options` has the same seed as before the restart.
    ///
    /// The journal gets a thread of its own, which ends with the engine's last clone.
    ///
    /// # Errors
    /// If a saved object is damaged, or the thread cannot be started.
    pub fn restore(options: Options, saved: Saved, journal: Box<dyn Journal>) -> Result<Self, RestoreError> {
        let Options { clock, entropy, history, collector } = options;
        let mut state = State::new(resumed(entropy, saved.revision), history);
        state.unpublished = Some(Unpublished::default());
        state.restore(saved)?;
        let state = Arc::new(Mutex::new(state));
        let commits = Arc::new(Commits { state: Arc::clone(&state), wake_up: Condvar::new(), gate: RwLock::new(()) });
        let thread = std::thread::Builder::new().name("journal".into()).spawn({
            let commits = Arc::clone(&commits);
            move || commits.run(journal)
        });
        let thread = thread.map_err(|_| RestoreError {
            plural: "threads".into(),
            name: "journal".into(),
            why: "the system starts no more threads",
        })?;
        Ok(Self(Arc::new(Shared {
            clock,
            collector,
            state,
            journal: Some(JournalThread { commits, thread: Some(thread) }),
        })))
    }

    /// Returns an engine without a journal that has the `saved` objects, with their uids and generations.
    ///
    /// # Errors
    /// If a saved object is damaged.
    #[doc(hidden)]
    pub fn holding(options: Options, saved: Saved) -> Result<Self, RestoreError> {
        let engine = Self::new(Options { entropy: resumed(options.entropy, saved.revision), ..options });
        engine.with_state(|state| state.restore(saved))?;
        Ok(engine)
    }

    /// Waits until all writes so far are committed and published. Without a journal it returns at once.
    ///
    /// # Errors
    /// [`EngineError::Unavailable`] if the commit fails: the writes may or may not survive a crash.
    pub fn committed(&self) -> impl Future<Output = Result<(), EngineError>> + Send + use<> {
        let waiter = self.0.journal.is_some().then(|| self.with_state(State::await_commit));
        async move {
            match waiter {
                None | Some(Committed::Already) => Ok(()),
                Some(Committed::Never(error)) => Err(error),
                Some(Committed::Later(answer)) => answer.await.unwrap_or_else(|_| {
                    Err(EngineError::Unavailable { message: "the engine ended before the write was kept".into() })
                }),
            }
        }
    }

    /// Puts the following writes into one commit: see [`Whole`].
    pub fn whole(&self) -> Whole<'_> {
        let gate = self.0.journal.as_ref().map(|journal| &journal.commits.gate);
        Whole(gate.map(|gate| gate.read().unwrap_or_else(PoisonError::into_inner)))
    }
}

enum Committed {
    Already,
    Never(EngineError),
    Later(oneshot::Receiver<Result<(), EngineError>>),
}

impl State {
    fn await_commit(&mut self) -> Committed {
        let (revision, published) = (self.revision, self.published);
        match &mut self.unpublished {
            Some(unpublished) if published < revision => {
                if let Err(error) = unpublished.check() {
                    return Committed::Never(error);
                }
                let (sender, receiver) = oneshot::channel();
                unpublished.waiting.push_back((revision, sender));
                Committed::Later(receiver)
            }
            _ => Committed::Already,
        }
    }

    fn restore(&mut self, saved: Saved) -> Result<(), RestoreError> {
        self.revision = self.revision.max(saved.revision);
        self.published = self.revision;
        self.floor = self.revision;
        for (resource, objects) in saved.resources {
            let number = self.register(resource);
            self.contents[number].history.begin(self.revision);
            for json in objects {
                self.restore_object(number, json)?;
            }
        }
        Ok(())
    }

    fn restore_object(&mut self, number: usize, json: Value) -> Result<(), RestoreError> {
        let revision = super::metadata::text(&json, "resourceVersion").parse().unwrap_or_default();
        let object = Arc::new(Document::new(json, revision));
        let place =
            Place { resource: number, namespace: object.namespace().to_owned(), name: object.name().to_owned() };
        let damaged = |why| {
            let resource = &self.contents[number].resource;
            Err(RestoreError { plural: resource.plural.to_string(), name: place.name.clone(), why })
        };
        if place.name.is_empty() || object.uid().is_empty() {
            return damaged("it has no name or no uid");
        }
        if revision == 0 || revision > self.revision {
            return damaged("its resourceVersion is none that has happened");
        }
        if self.at(&place).is_some() || self.by_uid.contains_key(object.uid()) {
            return damaged("it is there twice");
        }
        self.adopt(&place, &object);
        Ok(())
    }

    /// Makes committed writes visible to readers.
    fn publish(&mut self, records: &[JournalEntry]) {
        let Some(revision) = records.last().map(|record| record.event.revision) else { return };
        self.published = revision;
        for record in records {
            let waiting = &mut self.contents[record.number].waiting;
            self.woken.extend(std::mem::take(waiting).into_values());
        }
        self.trim();
        if let Some(unpublished) = &mut self.unpublished {
            unpublished.stalled = None;
            while let Some((_, waiter)) = unpublished.waiting.pop_front_if(|(wanted, _)| *wanted <= revision) {
                // A waiter that is gone does not need to know.
                let _ = waiter.send(Ok(()));
            }
        }
    }
}

impl Commits {
    fn run(&self, mut journal: Box<dyn Journal>) {
        while let Some(records) = self.next() {
            while let Err(error) = keep(&mut *journal, &records) {
                if !self.stall(&error) {
                    return;
                }
            }
            let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
            state.publish(&records);
            let woken = std::mem::take(&mut state.woken);
            drop(state);
            woken.into_iter().for_each(std::task::Waker::wake);
        }
    }

    /// Everything that is pending, as soon as something is; `None` at the end.
    fn next(&self) -> Option<Vec<JournalEntry>> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        loop {
            let unpublished = state.unpublished.as_ref()?;
            if !unpublished.records.is_empty() {
                break;
            }
            if unpublished.ended {
                return None;
            }
            state = self.wake_up.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
        drop(state);
        let _between_writes = self.gate.write().unwrap_or_else(PoisonError::into_inner);
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.unpublished.as_mut().map(|unpublished| std::mem::take(&mut unpublished.records))
    }

    /// Refuses writes for the retry delay. Returns whether to retry.
    fn stall(&self, error: &io::Error) -> bool {
        let message: Arc<str> = error.to_string().into();
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(unpublished) = &mut state.unpublished else { return false };
        unpublished.fail(&message);
        let goes_on = |state: &mut State| state.unpublished.as_ref().is_some_and(|unpublished| !unpublished.ended);
        let (mut state, _) =
            self.wake_up.wait_timeout_while(state, RETRY, goes_on).unwrap_or_else(PoisonError::into_inner);
        goes_on(&mut state)
    }
}

/// Commits `records`. A panic of the journal becomes an error, so that writers do not wait for ever.
fn keep(journal: &mut dyn Journal, records: &[JournalEntry]) -> io::Result<()> {
    catch_unwind(AssertUnwindSafe(|| journal.commit(records)))
        .unwrap_or_else(|_| Err(io::Error::other("the journal panicked; this is a bug")))
}

/// Handle that stops the journal's thread with the engine, after the pending commits.
pub(super) struct JournalThread {
    commits: Arc<Commits>,
    thread: Option<JoinHandle<()>>,
}

impl JournalThread {
    pub(super) fn notify(&self) {
        self.commits.wake_up.notify_one();
    }
}

impl Drop for JournalThread {
    fn drop(&mut self) {
        let mut state = self.commits.state.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(unpublished) = &mut state.unpublished {
            unpublished.ended = true;
        }
        drop(state);
        self.notify();
        if let Some(thread) = self.thread.take() {
            // A panic of the journal was already reported as an error.
            let _ = thread.join();
        }
    }
}

impl JournalEntry {
    /// Returns whether the object is there after the write.
    pub fn is_kept(&self) -> bool {
        self.event.change != ChangeType::Deleted
    }
}
