//! State-space exploration of promotion: every interleaving of small scenarios.
//!
//! Two active controllers decide from views of any age, kind by kind, and pause or crash between any two writes, while
//! users and the clock act within the scenario's budget. The rules are not modelled: `load`, `decide`, `verify` and
//! `perform_step` run on the states of the search. Invariants and server bugs are the simulator's
//! ([`konfidence_sdk::sim::promotion`]).
//!
//! | part | modules |
//! |---|---|
//! | input | `scenario`, `catalog` |
//! | states | `state`, `moment`, `server` |
//! | transitions | `model`, `views`, `decisions`, `plan`, `users` |
//! | reductions | `feasible`, `settled`, `normalize` |
//! | checks | `ledger` after each write, `liveness` from each state |
//! | output | `search`, `report`, `trace` |
//!
//! The memory behind the invariants (`ledger`) is this crate's own, because it is part of a state's identity: the
//! simulator's checker remembers every write, so that different paths would never meet in one state. So is the server,
//! which forks in constant time; a test compares its answers with those of the memory store.
//!
//! # Reductions, and why they lose nothing
//!
//! * **Decisions and plans are memoized by the content of their input**: `decide` is pure.
//! * **Versions are counted per object, and a uid is how often that name was deleted**: versions are compared for
//!   equality, and of a source as numbers (R13); so writes to two objects commute.
//! * **Fields that no rule reads are the same in all objects: messages of promotions that have ended, `supersededBy`,
//!   since when something is approved or superseded, or has succeeded without correcting anything**: a promotion that
//!   has ended is not written again, so nothing that is compared differs in these alone.
//! * **A decision and its first write are one step**: the view stays in the history, so a decision from an old view can
//!   be made later; with live reads that does not hold, and such a plan waits first.
//! * **A plan is identified by its writes before the first that can never succeed, and dropped when there is none**: it
//!   stops there; versions are never reused, and what is beyond the bounds is not explored.
//! * **A waiting plan is dropped when an idle controller can begin with the same writes**: the views that it was
//!   decided from stay in the history, so that can be done at any later time; where views are bounded, so is how long
//!   such a plan waits.
//! * **Of two plans that begin with the same writes, waiting or to be begun, the longer is enough**: a controller may
//!   pause at any point of it, which covers the shorter; both expect the same version, so one of them makes the first
//!   write.
//! * **A waiting plan crashes only when both controllers are busy**: until then a crash is equivalent to a pause.
//! * **The two controllers are interchangeable**: they have no state between two plans.
//! * **Conditions and mirrors of the config's status are not kept; a step that writes nothing else is no step**: no
//!   rule reads them; no other write depends on such a write, nor on the lack of one. The scenario `cap` keeps them.
//! * **Which promotion wrote which Stage is dropped when that promotion has ended, and what a deleted promotion was
//!   when no plan waits to write it**: no later write is checked against it.
//! * **Which promotion was created last is dropped when no other can be created; where there is only one vector, which
//!   was put on a Stage is dropped when it may be put there again**: P13 compares with the next one, which does not
//!   come, or cannot be wrong.
//! * **A Stage from which a newer moment differs in version and fence alone is dropped**: no rule reads the fence; a
//!   live read finds the older one unchanged only when the present is the same; a write on the older version fails.
//! * **Settled moments of promotions are dropped, and moments that lead to the same creation as a newer one**: the
//!   module `settled` argues this.
//! * **The reads of one live check happen at one moment**: this one is a loss: reads at several moments are left to the
//!   simulator.
//!
//! The reductions are compared with searches without them, in eight scenarios in which both are complete: they bring
//! the same present states to rest (the tests `reductions_lose_nothing_*`), except for fences that no retirement can
//! follow, which are not made there; and every injected server bug is found at the same depth in both.
//!
//! A state may have one fence that no retirement can follow. Where views are bounded, a state drops what is older;
//! settled moments do not count.

mod catalog;
mod decisions;
mod feasible;
mod hash;
mod ledger;
mod liveness;
mod model;
mod moment;
mod normalize;
mod plan;
mod report;
mod scenario;
mod search;
mod server;
mod settled;
mod state;
mod trace;
mod users;
mod views;

pub use catalog::scenarios;
pub use report::{row, table, write_table};
pub use scenario::{Config, GATED, HandMade, LOW, Numbers, Quota, Scenario};
pub use search::{Limits, Outcome, explore};
