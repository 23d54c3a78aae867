//! A search over every sequence of events up to a length, for one app in its stages. `tests/README.md` describes it.
//!
//! | module | has |
//! |---|---|
//! | `starts` | the states from which the search starts |
//! | `events`, `people` | what can happen, and what people ask for |
//! | `world`, `host`, `clusters`, `setup` | the real rules, and what surrounds them |
//! | `facts`, `judge`, `judge_way_back` | what has really happened, and what that allows |
//! | `explore` | the search itself, and random sequences |
//! | `short`, `long` | what `cargo test` and CI run, and what the part `searches` has |
//! | `way_back`, `ablation` | what people are told about reverts and rollbacks, and what each of their rules prevents |
//! | `shared_push`, `steps` | a second app whose commit goes out in the same push, and a host that answers one step at a time |
//! | `teams` | two teams with different rules, and a user who is in neither |
//! | `released` | a project that an earlier release has left behind |

#![expect(clippy::redundant_closure_for_method_calls, reason = "a path to a method of `Running` has one lifetime only")]

mod ablation;
mod all_pull_requests;
mod clusters;
mod events;
mod explore;
mod facts;
mod host;
mod idle_worker;
mod judge;
mod judge_way_back;
mod long;
mod people;
mod released;
mod setup;
mod shared_push;
mod short;
mod starts;
mod steps;
mod teams;
mod way_back;
mod world;

use futures::FutureExt;
pub(crate) use world::collections;

/// Returns the result of a future that never waits, as none does here. Unlike an executor, this can be nested.
fn ready<T>(future: impl Future<Output = T>) -> T {
    future.now_or_never().unwrap()
}
