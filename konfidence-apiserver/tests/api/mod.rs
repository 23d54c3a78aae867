//! The API as its clients see it. What can be compared with kube-apiserver is tested in `tests/differential`.
#![allow(clippy::expect_used)]

mod client;
mod clock;
mod discovery;
mod journal;
mod kinds;
mod nesting;
mod requests;
mod routing;
mod serve;
mod versions;
