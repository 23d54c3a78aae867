//! Tests of the rules: the domain under a `Runner`, over a store and registries in memory, in virtual time.

mod bases;
mod checks;
mod drift;
mod failures;
mod operations;
mod publishing;
mod references;
mod settling;
mod signatures;
mod world;
