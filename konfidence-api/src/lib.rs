//! The Konfidence API and its web console.
//!
//! ```text
//!   http     listener, guards against other sites, the stream of events
//!     |
//!   auth     who asks: a bearer token, a session from OpenID Connect, or the user of `konfidence dev`
//!     |
//!   routes   JSON and its OpenAPI document         pages    HTML, from the same values
//!     |                                              |
//!   act      an operation of the SDK, as the user  read     one cache for all users, behind their rights
//! ```
//!
//! This crate has no rules of its own: states and refusals come from the SDK, and rights from the cluster. It is run by
//! the binary `konfidence-api` through [`Arguments`], and by `konfidence dev` through [`Development`].

mod act;
mod arguments;
mod auth;
mod call;
mod development;
mod http;
mod metrics;
mod pages;
mod problem;
mod read;
mod routes;
mod service;

pub use arguments::Arguments;
pub use development::Development;
