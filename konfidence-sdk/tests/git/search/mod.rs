//! A search over every sequence of events up to a length, for one app in three stages. `tests/README.md` describes it.
//!
//! | module | has |
//! |---|---|
//! | `events` | what can happen, and the states from which the search starts |
//! | `world`, `host`, `clusters`, `setup` | the real rules, and what surrounds them |
//! | `facts`, `judge` | what has really happened, and what that allows |
//! | `explore` | the search itself, and random sequences |
//! | `short`, `long` | what `cargo test` and CI run, and what the part `searches` has |
//! | `released` | a project that an earlier release has left behind |

#![expect(clippy::redundant_closure_for_method_calls, reason = "a path to a method of `Running` has one lifetime only")]

mod all_pull_requests;
mod clusters;
mod events;
mod explore;
mod facts;
mod host;
mod judge;
mod long;
mod released;
mod setup;
mod short;
mod world;

use futures::FutureExt;
pub(crate) use world::collections;

/// Returns the result of a future that never waits, as none does here. Unlike an executor, this can be nested.
fn ready<T>(future: impl Future<Output = T>) -> T {
    future.now_or_never().unwrap()
}
