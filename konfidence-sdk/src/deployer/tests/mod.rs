//! Tests of the deployer, on a store in memory.

mod objects;
mod templates;
mod world;
