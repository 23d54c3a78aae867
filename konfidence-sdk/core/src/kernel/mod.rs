//! The frame that every domain shares: how it reads, decides, writes and comes to rest.
//!
//! ```text
//!                       one pass over one key
//!   ┌───────────────────────────────────────────────────────────────────────────────────┐
//!   │ clock → load(Reader) → decide(Facts) ─ Ok(Plan) ──→ apply: step by step           │
//!   │   ↑        ↑              │ Err(LiveChecks)          Write  Guard  Effect  Announce │
//!   │   │        │              └─→ clock → verify ─┐           │ Report                  │
//!   │   │        │   decide again ←─────────────────┘           ↓                         │
//!   │   └── failures of this pass, Memory ←── note ←────────────┴──→ Observer, events     │
//!   └───────────────────────────── Outcome {wake_up, retry, gone} ──────────────────────┘
//! ```
//!
//! A [`Domain`] names its types and writes `load`, `decide` and `verify`; the rest is here, once. No file of this module
//! knows a domain. Its rules can use [`Notes`] to draft conditions and events, [`RefusedWrites`] to delay a write that the
//! server refuses, [`BackOff`] for other growing delays, and [`trusted`](crate::clock::trusted) for stored times.
//!
//! # Rules
//!
//! | code | rule |
//! |---|---|
//! | K-a | Any prefix of a plan is a legal state. A pass that ends between two steps loses its memory and nothing else. |
//! | K-b | `decide` has no `self`: it reaches no store, no clock and no process. |
//! | K-c | The clock is read before each load, and again before each round of live checks; after them, if the domain says so. |
//! | K-d | A write expects the version that the snapshot read, or the one that an earlier step of its plan gave. |
//! | K-e | After a conflict the decision is made again; the object is then read live, if the domain wants that. |
//! | K-f | A kind that is not served is an error, never an absent object, unless the read says [`Reader::optional`]. |
//! | K-g | A plan that changed nothing ends the pass with `retry`, and so do fruitless decisions, beyond the domain's budget. |
//! | K-h | An event is emitted for a step that was done. A held event waits for the end of the pass, unless retracted. |
//! | K-i | Every kind that is read from a cache is a row of the table of kinds. The simulator fails a domain otherwise. |
//! | K-j | Slow work is a job in the [`Background`], which wakes its keys when it ends. It may stop at any point, as a pass may. |

#[doc(hidden)]
#[macro_use]
pub mod ablation;
mod access;
mod apply;
mod back_off;
pub(crate) mod background;
mod classified;
mod domain;
mod event;
pub(crate) mod explain;
mod failure;
#[cfg(any(test, feature = "fixture"))]
#[doc(hidden)]
pub mod fixture;
pub mod gate;
mod kinds;
mod notes;
pub(crate) mod operation;
mod owner;
#[doc(hidden)]
pub mod private;
mod read;
mod reading;
mod reconcile;
pub(crate) mod refused;
mod remedy;
mod reported;
#[doc(hidden)]
pub mod retried;
mod runner;
pub mod schedule;
#[cfg(feature = "sim")]
#[doc(hidden)]
pub mod simulated;
mod step;
pub(crate) mod stored;
mod write;

#[cfg(test)]
mod tests;

pub use access::{ApiVerb, Permission, permissions};
pub use apply::{Applied, End, Ports, apply, perform_step};
pub use back_off::BackOff;
pub use background::{Background, Due, Job, JobState};
pub use classified::{Classified, RefusalClass};
pub use domain::{
    CheckResult, Decision, Domain, DomainKey, Facts, LiveChecks, NoCheck, NoEffect, Plan, StoreOver, domain_store,
};
#[doc(hidden)]
pub use explain::dry_run;
pub use explain::{Explain, Fact, FactState, explain};
pub use failure::{Failure, OnFailure, Report, Then};
pub use kinds::{Affects, CacheScope, Changed, Keys, KindTable, KindUse, KindVisitor, keys};
pub use notes::{NoteStyle, Notes};
pub use operation::{Amended, Edited, Judged, amend, operate};
#[doc(hidden)]
pub use operation::{OperationError, edit, ensure_stored, found};
pub use owner::{controller_of, controller_reference, is_controlled_by};
pub use read::{Reader, Seen};
pub use reading::check_reading;
pub use reconcile::{Budget, Interrupted, NoObserver, Observer, Outcome, Reconciler, Renewal, reconcile};
#[doc(hidden)]
pub use refused::fingerprint;
pub use refused::{RefusedWrite, RefusedWrites, WriteId};
pub use remedy::Remedy;
pub use runner::{Runner, WatchOver};
pub use step::{Answered, Step, Task};
#[doc(hidden)]
pub use stored::not_stored;
pub use write::{Expected, Guard, Op, Target, VersionBook, Write, Written};
