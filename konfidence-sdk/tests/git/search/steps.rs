//! Lets the host answer one step at a time, and gather commits into one push as the real adapter does (V89).

use std::sync::{Mutex, MutexGuard};

use futures::channel::oneshot;
use konfidence_sdk::git::{Commit, GitError};

use super::host::Host;

type Pushed = Result<Option<String>, GitError>;

#[derive(Default)]
struct Waiting {
    reads: Vec<oneshot::Sender<()>>,
    commits: Vec<(Commit, oneshot::Sender<Pushed>)>,
}

/// `None`: the host answers at once.
#[derive(Default)]
pub(super) struct Steps(Mutex<Option<Waiting>>);

impl Steps {
    fn lock(&self) -> MutexGuard<'_, Option<Waiting>> {
        self.0.lock().unwrap()
    }

    pub(super) fn begin(&self) {
        *self.lock() = Some(Waiting::default());
    }

    /// Waits for the next step.
    pub(super) async fn next(&self) {
        let (sender, step) = oneshot::channel();
        match self.lock().as_mut() {
            Some(waiting) => waiting.reads.push(sender),
            None => return,
        }
        _ = step.await;
    }

    /// Returns where the result of the push will come from, if the commit has to wait. An empty one does not.
    pub(super) fn queue(&self, commit: &Commit) -> Option<oneshot::Receiver<Pushed>> {
        let (sender, result) = oneshot::channel();
        self.lock().as_mut().filter(|_| !commit.files.is_empty())?.commits.push((commit.clone(), sender));
        Some(result)
    }
}

impl Host {
    /// Answers the reads that wait, or else pushes the commits. Returns how many of those have arrived together.
    ///
    /// `None`: nothing has waited, and from now on the host answers at once.
    pub(super) fn step(&self) -> Option<usize> {
        let Waiting { reads, mut commits } = self.steps.lock().take()?;
        commits.retain(|(_, caller)| !caller.is_canceled());
        if reads.is_empty() && commits.is_empty() {
            return None;
        }
        if !reads.is_empty() {
            *self.steps.lock() = Some(Waiting { reads: Vec::new(), commits });
            return Some(0);
        }
        self.steps.begin();
        let mut arrived = Vec::<Commit>::new();
        for (commit, caller) in commits {
            let mut stacked = commit.clone();
            if !arrived.is_empty() && arrived.iter().all(|earlier| commit.can_follow(earlier)) {
                stacked.parent = self.main();
            }
            let pushed = self.receive(&stacked);
            arrived.extend(matches!(pushed, Ok(Some(_))).then_some(commit));
            _ = caller.send(pushed);
        }
        Some(arrived.len())
    }
}
