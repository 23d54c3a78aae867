//! `GitProgram`, against servers on loopback and real hosts.
#![allow(clippy::unwrap_used, clippy::panic)]

mod hosts;
