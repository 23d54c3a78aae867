//! The specification of promotion, statement by statement, on the store in memory.
//!
//! Each test names the statement that it proves. [`fixture`] holds what they share.

mod builder;
mod fixture;

mod approval_gate;
mod choosing;
mod cleanup;
mod clearance;
mod config_status;
mod contest;
mod cost;
mod delay;
mod drift;
mod events;
mod execution;
mod explain_total;
mod hold;
mod inbox;
mod isolation;
mod protocol;
mod records;
mod references;
mod refused;
mod regressions;
mod restore;
mod ring;
mod source_gate;
mod source_health;
mod state;
mod time;
mod tolerance;
mod waiting;
