//! Who is about to push to a branch, so that their commits have the same parent and go out together (V89).
//!
//! ```text
//!   open: callers get the head ─► closed by the first commit ─► all commits have come, or the wait ends ─► one push ─► open
//! ```
//!
//! A round only saves lost races. Each push still has its parent as its lease.

use std::time::{Duration, Instant};

use konfidence_sdk::git::Commit;
use tokio::sync::watch;
use tokio::time::timeout;

/// How long a commit waits for the others of its round. Its gates were checked before that, so this has to stay short.
const GATHERING: Duration = Duration::from_secs(2);
/// Maximum number of releases in a round. They have to be decided and recorded within that wait.
const MAX_MEMBERS: usize = 32;
/// How long a release waits for a place in a round, before it tries its luck alone.
const MAX_WAIT: Duration = Duration::from_mins(1);

/// Numbers of callers: the releases, and the reverts and rollbacks.
type Counts = [usize; 2];

#[derive(Default)]
struct State {
    /// Those who are reading the head.
    joining: Counts,
    /// The head that was given out last, with the time.
    head: Option<(String, Instant)>,
    /// Those who have got that head, and whose commits have yet to come. One whose gate has closed meanwhile sends none.
    expected: Counts,
    /// The commits that wait, or are being pushed.
    pushing: usize,
}

impl State {
    fn admits(&mut self, is_urgent: bool) -> bool {
        if self.pushing == 0 && self.head.as_ref().is_some_and(|(_, given)| given.elapsed() >= GATHERING) {
            self.expected = Counts::default();
        }
        is_urgent || (self.pushing == 0 && self.joining[0] + self.expected[0] < MAX_MEMBERS)
    }

    fn has_head(&self, commit: &str) -> bool {
        self.head.as_ref().is_some_and(|(head, _)| head == commit)
    }

    /// Returns whether `commit` has nobody left to wait for. A revert waits only for other reverts.
    fn is_complete_for(&self, commit: &Commit) -> bool {
        let mut others = usize::from(commit.is_urgent)..2;
        !self.has_head(&commit.parent) || others.all(|sort| self.joining[sort] + self.expected[sort] == 0)
    }
}

#[derive(Default)]
pub(super) struct Round(watch::Sender<State>);

/// Changes the state when it is dropped, so that a caller who is cancelled leaves the round too.
struct Leaving<'a, F: FnMut(&mut State)>(&'a Round, F);

impl<F: FnMut(&mut State)> Drop for Leaving<'_, F> {
    fn drop(&mut self) {
        self.0.0.send_modify(&mut self.1);
    }
}

impl Round {
    /// Waits for a place in a round, and then returns the head that `reading` finds.
    pub(super) async fn join<E>(
        &self,
        is_urgent: bool,
        reading: impl Future<Output = Result<String, E>>,
    ) -> Result<String, E> {
        let (began, sort, mut changes) = (Instant::now(), usize::from(is_urgent), self.0.subscribe());
        let enter = |state: &mut State| {
            let is_admitted = state.admits(is_urgent) || began.elapsed() >= MAX_WAIT;
            state.joining[sort] += usize::from(is_admitted);
            is_admitted
        };
        while !self.0.send_if_modified(enter) {
            _ = timeout(GATHERING, changes.changed()).await;
        }
        let _leaving = Leaving(self, |state: &mut State| state.joining[sort] -= 1);
        let head = reading.await?;
        self.0.send_modify(|state| {
            if !state.has_head(&head) {
                state.expected = Counts::default();
            }
            state.expected[sort] += 1;
            state.head = Some((head.clone(), Instant::now()));
        });
        Ok(head)
    }

    /// Waits for the other commits of the round, and then runs `pushing`. No release joins until that has ended.
    pub(super) async fn gather<T>(&self, commit: &Commit, pushing: impl Future<Output = T>) -> T {
        // A pull request has a branch of its own, and an empty commit is meant to make other pushes fail.
        if commit.new_branch.is_some() || commit.files.is_empty() {
            return pushing.await;
        }
        self.0.send_modify(|state| {
            let (is_member, sort) = (state.has_head(&commit.parent), usize::from(commit.is_urgent));
            state.expected[sort] = state.expected[sort].saturating_sub(is_member.into());
            state.pushing += 1;
        });
        let _leaving = Leaving(self, |state: &mut State| state.pushing -= 1);
        _ = timeout(GATHERING, self.0.subscribe().wait_for(|state| state.is_complete_for(commit))).await;
        // The head is about to move, so whoever still has it is too late.
        self.0.send_modify(|state| _ = state.head.take_if(|(head, _)| *head == commit.parent));
        self.0.send_if_modified(|state| state.head.is_none() && std::mem::take(&mut state.expected) != [0, 0]);
        pushing.await
    }
}

#[cfg(test)]
mod tests {
    use std::pin::{Pin, pin};

    use futures::FutureExt;

    use super::*;

    fn commit(is_urgent: bool) -> Commit {
        let mut commit = Commit::default();
        (commit.parent, commit.is_urgent) = ("head".into(), is_urgent);
        commit.files.insert("values.yaml".into(), String::new());
        commit
    }

    fn joins(round: &Round, is_urgent: bool) -> bool {
        round.join(is_urgent, async { Ok::<_, ()>("head".into()) }).now_or_never().is_some()
    }

    fn has_ended(future: Pin<&mut impl Future>) -> bool {
        future.now_or_never().is_some()
    }

    #[tokio::test]
    async fn v89_a_release_waits_for_its_round_and_a_revert_does_not() {
        // Whether the first commit is urgent, whether the other member is, and whether the first waits for that.
        for (first, other, waits) in
            [(false, false, true), (false, true, true), (true, false, false), (true, true, true)]
        {
            let (round, commits) = (Round::default(), [commit(first), commit(other)]);
            assert!(joins(&round, first) && joins(&round, other));
            let mut pushing = pin!(round.gather(&commits[0], async {}));
            assert_eq!(has_ended(pushing.as_mut()), !waits, "{first} {other}");
            if waits {
                assert!(!joins(&round, false), "the round is closed");
                assert!(has_ended(pin!(round.gather(&commits[1], async {}))) && has_ended(pushing));
            }
            assert!(joins(&round, false));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn v89_a_full_round_takes_reverts_and_its_wait_ends() {
        let round = Round::default();
        assert!((0..MAX_MEMBERS).all(|_| joins(&round, false)));
        assert_eq!([joins(&round, false), joins(&round, true)], [false, true]);
        let began = tokio::time::Instant::now();
        round.gather(&commit(false), async {}).await;
        assert_eq!(began.elapsed().as_secs(), GATHERING.as_secs());
        assert!(joins(&round, false));
    }
}
