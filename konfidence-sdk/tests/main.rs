//! The tests that need only the public API, or several domains at once.

mod operations;
mod releases;
mod sim;
mod upgrade;
