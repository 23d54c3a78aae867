//! The API and the console of `konfidence dev` and `konfidence demo --serve`, with a client and in Chromium.

#![allow(clippy::unwrap_used, clippy::panic)]

mod actions;
mod apps;
mod bots;
mod dialogs;
mod guards;
mod incident;
mod live;
mod pictures;
mod pipelines;
mod reading;
mod releases;
mod script;
mod support;
mod teams;
mod tour;
