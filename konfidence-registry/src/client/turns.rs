//! The limit of requests to one host, at which pushes go first and tenants take turns (A56).

use std::collections::VecDeque;
use std::num::NonZeroU32;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until};

use crate::lock;

/// The waiting requests of each tenant, in the order in which the tenants are served.
type Line = VecDeque<(String, VecDeque<oneshot::Sender<()>>)>;

/// A token bucket with a queue.
pub(super) struct Turns {
    /// The time in which the bucket gains one request.
    interval: Duration,
    /// The time in which an empty bucket fills up, less one request.
    burst: Duration,
    state: Mutex<State>,
}

struct State {
    /// When the bucket is full again, if no further request is sent.
    full_at: Instant,
    /// Pushes, and all others.
    lines: [Line; 2],
    is_dispatching: bool,
}

impl Turns {
    pub(super) fn new(qps: NonZeroU32) -> Self {
        let interval = Duration::from_secs(1) / qps.get();
        let state = State { full_at: Instant::now(), lines: Default::default(), is_dispatching: false };
        Self { interval, burst: Duration::from_secs(2).saturating_sub(interval), state: Mutex::new(state) }
    }

    /// Waits until a request may be sent.
    pub(super) async fn take(self: &Arc<Self>, tenant: &str, is_push: bool) {
        let turn = {
            let (mut state, now) = (lock(&self.state), Instant::now());
            if !state.is_dispatching && state.full_at <= now + self.burst {
                state.full_at = state.full_at.max(now) + self.interval;
                return;
            }
            let (sender, turn) = oneshot::channel();
            let line = &mut state.lines[usize::from(!is_push)];
            match line.iter_mut().find(|(waiting, _)| waiting == tenant) {
                Some((_, requests)) => requests.push_back(sender),
                None => line.push_back((tenant.to_owned(), VecDeque::from([sender]))),
            }
            if !std::mem::replace(&mut state.is_dispatching, true) {
                tokio::spawn(Arc::clone(self).dispatch());
            }
            turn
        };
        // The sender is dropped only when the runtime ends.
        let _ = turn.await;
    }

    /// Gives out turns as the bucket refills, until no request waits.
    async fn dispatch(self: Arc<Self>) {
        loop {
            let due = {
                let (mut state, now) = (lock(&self.state), Instant::now());
                while state.full_at <= now + self.burst {
                    let Some(request) = state.next() else {
                        state.is_dispatching = false;
                        return;
                    };
                    // A request that was cancelled uses no turn.
                    if request.send(()).is_ok() {
                        state.full_at = state.full_at.max(now) + self.interval;
                    }
                }
                now + (state.full_at - now).saturating_sub(self.burst)
            };
            sleep_until(due).await;
        }
    }
}

impl State {
    fn next(&mut self) -> Option<oneshot::Sender<()>> {
        let line = self.lines.iter_mut().find(|line| !line.is_empty())?;
        let (tenant, mut requests) = line.pop_front()?;
        let request = requests.pop_front();
        if !requests.is_empty() {
            line.push_back((tenant, requests));
        }
        request
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a56_after_a_burst_pushes_go_first_and_tenants_alternate() {
        let (turns, start) = (&Arc::new(Turns::new(NonZeroU32::new(2).unwrap())), Instant::now());
        let requests = [[("a", false)].repeat(7), vec![("b", false), ("b", false), ("c", true)]].concat();
        let take = |(tenant, is_push)| async move {
            turns.take(tenant, is_push).await;
            (start.elapsed().as_millis(), tenant)
        };
        let mut served = join_all(requests.into_iter().map(take)).await;
        served.sort_unstable();
        assert_eq!(served[..4], [(0, "a"); 4]);
        assert_eq!(served[4..], [(500, "c"), (1000, "a"), (1500, "b"), (2000, "a"), (2500, "b"), (3000, "a")]);
    }
}
