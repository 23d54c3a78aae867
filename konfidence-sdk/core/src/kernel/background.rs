//! Work that outlasts a pass, and wake-ups from outside the store.
//!
//! ```text
//!   perform ── spawn ──→ Background ──→ the driver runs the job ──→ result in the Job ──→ the keys are reconciled
//!   a hook ─── wake ───↗                (controller, Runner, simulator)
//! ```

use std::collections::{BTreeSet, VecDeque};
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Context, Poll, Waker};

use futures::StreamExt;
use futures::future::{AbortHandle, BoxFuture, abortable};
use futures::stream::FuturesUnordered;

use super::domain::DomainKey;

/// The jobs and wake-ups of a domain, until its driver takes them. Clones share them.
///
/// A pass must not wait for a slow server, because it holds a worker. Its effect starts a job instead, and keeps the
/// [`Job`] in the memory of the key; `load` copies the job's state into the snapshot. The domain returns this value from
/// [`Domain::background`](super::Domain::background).
///
/// A job ends with its process or lease, between any two of its requests, so it has to be safe to repeat (K-j).
///
/// ```
/// use konfidence_sdk::kernel::{Background, Due, JobState};
/// # futures::executor::block_on(async {
/// let background = Background::default();
/// let job = background.spawn(["bakery/rye"], async { 42 });
/// assert_eq!(job.state(), JobState::Running);
///
/// // What a driver does:
/// if let Due::Job(work) = background.next().await {
///     work.await;
/// }
/// assert!(matches!(background.next().await, Due::Key("bakery/rye")));
/// assert_eq!(job.state(), JobState::Done(42));
/// # });
/// ```
pub struct Background<K>(Arc<Mutex<Waiting<K>>>);

struct Waiting<K> {
    jobs: VecDeque<BoxFuture<'static, ()>>,
    keys: BTreeSet<K>,
    driver: Option<Waker>,
}

/// What the driver of a [`Background`] has to do next.
#[non_exhaustive]
pub enum Due<K> {
    /// Run this future to its end, beside the passes.
    Job(BoxFuture<'static, ()>),
    /// Reconcile this key.
    Key(K),
}

impl<K: DomainKey> Background<K> {
    /// Has `key` reconciled, as a change of one of its objects does. A process that does not lead keeps the key until it
    /// does.
    pub fn wake(&self, key: K) {
        self.add(|waiting| {
            waiting.keys.insert(key);
        });
    }

    /// Starts `work`, and wakes `keys` when it is done or lost. Dropping the last clone of the job cancels it.
    #[must_use = "dropping the job cancels it"]
    pub fn spawn<T: Send + 'static>(
        &self,
        keys: impl IntoIterator<Item = K>,
        work: impl Future<Output = T> + Send + 'static,
    ) -> Job<T> {
        let (work, abort) = abortable(work);
        let job = Job(Arc::new(Handle { state: Mutex::new(JobState::Running), abort }));
        let (background, keys) = (Arc::downgrade(&self.0), keys.into_iter().collect());
        let end = End { job: Arc::downgrade(&job.0), result: None, background, keys };
        let work = Box::pin(async move {
            let mut end = end;
            end.result = work.await.ok();
            drop(end);
        });
        self.add(|waiting| waiting.jobs.push_back(work));
        job
    }

    /// Waits for the next job or key. Only the one driver of the domain calls it. Dropping the future loses nothing.
    pub async fn next(&self) -> Due<K> {
        std::future::poll_fn(|context| self.poll_next(context)).await
    }

    fn poll_next(&self, context: &Context<'_>) -> Poll<Due<K>> {
        let mut waiting = lock(&self.0);
        waiting.driver = Some(context.waker().clone());
        let due = waiting.jobs.pop_front().map(Due::Job).or_else(|| waiting.keys.pop_first().map(Due::Key));
        due.map_or(Poll::Pending, Poll::Ready)
    }

    fn add(&self, add: impl FnOnce(&mut Waiting<K>)) {
        let mut waiting = lock(&self.0);
        add(&mut waiting);
        let driver = waiting.driver.take();
        drop(waiting);
        if let Some(driver) = driver {
            driver.wake();
        }
    }
}

impl<K> Default for Background<K> {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(Waiting { jobs: VecDeque::new(), keys: BTreeSet::new(), driver: None })))
    }
}

impl<K> Clone for Background<K> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<K> fmt::Debug for Background<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Background").finish_non_exhaustive()
    }
}

/// A handle of work in the [`Background`]. Dropping its last clone cancels the work.
pub struct Job<T>(Arc<Handle<T>>);

struct Handle<T> {
    state: Mutex<JobState<T>>,
    abort: AbortHandle,
}

/// The progress of a [`Job`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JobState<T> {
    /// The work has not ended.
    Running,
    /// The work has ended with this result.
    Done(T),
    /// The work panicked, or was stopped because the process no longer leads. Start it again after a delay.
    Lost,
}

impl<T> Job<T> {
    /// Returns the progress of the work.
    pub fn state(&self) -> JobState<T>
    where
        T: Clone,
    {
        lock(&self.0.state).clone()
    }

    /// Returns whether the work has yet to end.
    pub fn is_running(&self) -> bool {
        matches!(*lock(&self.0.state), JobState::Running)
    }
}

impl<T> Clone for Job<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> fmt::Debug for Job<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Job").field("is_running", &self.is_running()).finish()
    }
}

impl<T> Drop for Handle<T> {
    fn drop(&mut self) {
        self.abort.abort();
    }
}

/// Reports the end of a job when it is dropped, so that a panic and a stopped driver are reported too.
struct End<T, K: DomainKey> {
    job: Weak<Handle<T>>,
    result: Option<T>,
    background: Weak<Mutex<Waiting<K>>>,
    keys: Vec<K>,
}

impl<T, K: DomainKey> Drop for End<T, K> {
    fn drop(&mut self) {
        let Some(job) = self.job.upgrade() else { return };
        // The state comes first: a pass that the wake-up causes must see it.
        *lock(&job.state) = self.result.take().map_or(JobState::Lost, JobState::Done);
        if let Some(background) = self.background.upgrade() {
            Background(background).add(|waiting| waiting.keys.extend(self.keys.drain(..)));
        }
    }
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The running jobs of a driver that has no executor.
#[derive(Default)]
#[cfg_attr(not(feature = "sim"), allow(unreachable_pub, reason = "only the simulator imports it"))]
pub struct Jobs(FuturesUnordered<BoxFuture<'static, ()>>);

#[cfg_attr(not(feature = "sim"), allow(unreachable_pub, reason = "only the simulator imports it"))]
impl Jobs {
    /// Advances the jobs of `background`, and returns the keys to reconcile.
    pub fn poll<K: DomainKey>(&mut self, background: Option<&Background<K>>, context: &mut Context<'_>) -> Vec<K> {
        let Some(background) = background else { return Vec::new() };
        let mut keys = Vec::new();
        loop {
            while let Poll::Ready(Some(())) = self.0.poll_next_unpin(context) {}
            match background.poll_next(context) {
                Poll::Ready(Due::Job(job)) => self.0.push(job),
                Poll::Ready(Due::Key(key)) => keys.push(key),
                Poll::Pending => return keys,
            }
        }
    }
}
