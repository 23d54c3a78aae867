//! The reconcile loop that all domains share.
//!
//! A [`Reconciler`] runs one domain over a store, and a [`Runner`] calls it for each key that a change affects.
//!
//! To write a domain, implement [`Domain`]. Its `load` reads through a [`Reader`], and its pure function `decide` turns
//! those [`Facts`] into a [`Plan`]. The kernel applies the plan's steps in order. Each [`Write`] expects the version that
//! was read, and after a conflict the domain decides again. Any prefix of a plan has to be a legal state. Slow work is a
//! job in the [`Background`].

#[doc(inline)]
pub use konfidence_sdk_core::kernel::domain_store;
pub use konfidence_sdk_core::kernel::{
    ApiVerb, Background, Budget, CacheScope, Changed, CheckResult, Classified, Decision, Domain, Due, Edited, Expected,
    Explain, Fact, FactState, Facts, Failure, Guard, Interrupted, Job, JobState, Keys, KindTable, KindUse, KindVisitor,
    LiveChecks, NoCheck, NoEffect, Observer, OnFailure, Op, Outcome, Permission, Plan, Reader, Reconciler,
    RefusalClass, Remedy, Report, Runner, Seen, Step, Target, Task, Then, Write, Written, check_reading, keys,
    permissions,
};
