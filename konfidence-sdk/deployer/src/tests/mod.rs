//! Tests of the deployer, on a store in memory.

mod components;
mod objects;
mod records;
mod templates;
mod world;
