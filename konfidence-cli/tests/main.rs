//! The integration tests of this package. They are one program, so that what they share is compiled and linked once.

mod assembly;
mod book;
mod clock;
mod commands;
mod console;
mod crash;
mod data_dir;
mod demo;
mod dev;
mod envoy;
mod git;
mod impact;
mod kinds;
mod lacking;
mod pipeline;
mod released;
mod routing;
mod schema;
mod support;
mod teams;
mod upgrade;
