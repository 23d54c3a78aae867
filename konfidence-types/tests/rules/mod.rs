//! Validation of every kind by schema, defaults and CEL rules, on create and on update.
//!
//! Each test is about one rule: a good object is accepted, and the same object with one bad value is refused with a
//! message that names the field.

// clippy's exception for tests does not reach the functions that tests share.
#![allow(clippy::unwrap_used)]

mod admission;
mod cost;
mod durations;
mod example;
mod landscape;
mod pipeline;
mod references;
mod stage;
mod stored_before;
mod upgrade;
mod vector_promotion;
mod vector_promotion_config;
mod vector_template;
