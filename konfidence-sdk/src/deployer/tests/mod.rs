//! Tests of the deployer, on a store in memory.

mod components;
mod objects;
mod templates;
mod world;
