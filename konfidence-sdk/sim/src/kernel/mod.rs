//! The part of the simulator that all domains share. A domain enters it through a [`Plug`] and its table of kinds.
//!
//! ```text
//!   survey  run  shrink     many worlds, one world, a short counterexample
//!   scheduler  random       the next step, from a seed and a scenario
//!   world  settle           one step; the end of a world
//!   controller  kinds       caches, queue and reconciles of one process
//!   view  port  cluster     requests that wait for their turn; the API server
//! ```

mod check;
mod cluster;
mod controller;
mod kinds;
mod meter;
mod plug;
mod port;
pub(crate) mod random;
pub(crate) mod run;
mod scenario;
pub(crate) mod scheduler;
mod settle;
pub(crate) mod shrink;
mod states;
mod statistics;
mod step;
mod survey;
mod trace;
mod view;
mod world;

pub use check::{Author, Checker, IncomingWrite, Observed, Pass, ServerBug, Violation, violates};
pub use cluster::Cluster;
pub use meter::{Stopwatch, TimeProfile};
pub use plug::{KeyOf, Plug, UserOperation};
pub use port::port_request;
pub use run::{Counterexample, replay, run};
pub use scenario::{FaultProfile, Scenario};
pub use statistics::{Disturbance, Statistics};
pub use step::{InjectedFault, SimStep};
pub use survey::{Survey, SurveyReport};
pub use trace::Trace;
pub use view::SimStore;
pub use world::World;
