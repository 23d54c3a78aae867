//! One branch that many stages share. Their commits on the same parent go out in one push, under that parent as its lease.
//!
//! One at a time, each push would make all the others lose their race, and fifty releases would need over a thousand decisions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use konfidence_sdk::git::{Commit, Files, GitError, Remote};
use tokio::sync::{OwnedMutexGuard, oneshot};

use super::mirror::Mirror;
use super::rejections::Rejections;
use super::round::Round;
use crate::lock;

type Pushed = Result<Option<String>, GitError>;
type Waiting = (Commit, oneshot::Sender<Pushed>);

pub(super) struct Branch {
    /// The branch with its present token. That of a GitHub App changes, and the clone stays.
    pub(super) remote: Mutex<Remote>,
    mirror: Arc<tokio::sync::Mutex<Mirror>>,
    /// The commits, and when the last one came. Only a head that was read after that shows that they have lost.
    waiting: Mutex<(Vec<Waiting>, Instant)>,
    pub(super) round: Round,
    rejections: Mutex<Rejections>,
    /// By commit, the paths of the reads that wait for the clone.
    reading: Mutex<BTreeMap<String, BTreeSet<String>>>,
}

impl Branch {
    pub(super) fn new(remote: &Remote) -> Self {
        Self {
            remote: Mutex::new(remote.clone()),
            mirror: Arc::new(Mirror::new(remote).into()),
            waiting: Mutex::new((Vec::new(), Instant::now())),
            round: Round::default(),
            rejections: Mutex::default(),
            reading: Mutex::default(),
        }
    }

    pub(super) async fn mirror(&self) -> Result<OwnedMutexGuard<Mirror>, GitError> {
        let mut mirror = self.mirror.clone().lock_owned().await;
        mirror.remote.clone_from(&lock(&self.remote));
        mirror.prepare().await?;
        Ok(mirror)
    }

    /// Reads files. The first of the callers that wait looks up and fetches those of all.
    pub(super) async fn read(&self, commit: &str, paths: &[String]) -> Result<Files, GitError> {
        lock(&self.reading).entry(commit.into()).or_default().extend(paths.iter().cloned());
        let mirror = self.mirror().await;
        let all = Vec::from_iter(lock(&self.reading).remove(commit).unwrap_or_default());
        let mut mirror = mirror?;
        mirror.prefetch(commit, &all).await?;
        mirror.read(commit, paths).await
    }

    pub(super) async fn push(&self, commit: &Commit) -> Pushed {
        lock(&self.rejections).admit(commit)?;
        let (sender, mut result) = oneshot::channel();
        {
            let (waiting, asked) = &mut *lock(&self.waiting);
            waiting.push((commit.clone(), sender));
            *asked = Instant::now();
        }
        let pushing = async {
            let mut mirror = self.mirror().await?;
            loop {
                match result.try_recv() {
                    Err(oneshot::error::TryRecvError::Empty) => self.push_waiting(&mut mirror).await,
                    answer => return answer.map_err(|_| GitError::Unavailable("the push was interrupted".into()))?,
                }
            }
        };
        let pushed = self.round.gather(commit, pushing).await;
        lock(&self.rejections).note(commit, &pushed);
        pushed
    }

    /// Takes the commit that has waited longest, and all that can follow it. Reverts and rollbacks come first.
    fn next_batch(&self) -> (Vec<Waiting>, Instant) {
        let (waiting, asked) = &mut *lock(&self.waiting);
        waiting.sort_by_key(|(commit, _)| !commit.is_urgent);
        let mut batch = Vec::<Waiting>::new();
        for (commit, caller) in std::mem::take(waiting).into_iter().filter(|(_, caller)| !caller.is_closed()) {
            if batch.iter().all(|(earlier, _)| commit.can_follow(earlier)) {
                batch.push((commit, caller));
            } else {
                waiting.push((commit, caller));
            }
        }
        (batch, *asked)
    }

    async fn push_waiting(&self, mirror: &mut Mirror) {
        let (batch, asked) = self.next_batch();
        let (commits, callers): (Vec<_>, Vec<_>) = batch.into_iter().unzip();
        let together = mirror.push(&commits, asked).await;
        for (index, caller) in callers.into_iter().enumerate() {
            let pushed = match &together {
                // One commit that breaks a rule of the host must not hold up the other stages.
                Err(GitError::Rejected(_)) if commits.len() > 1 => {
                    mirror.push(&commits[index..=index], asked).await.map(|mut ids| ids.pop())
                }
                Err(error) => Err(error.clone()),
                Ok(ids) => Ok(ids.get(index).cloned()),
            };
            _ = caller.send(pushed);
        }
    }
}
