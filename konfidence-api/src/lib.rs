//! The Konfidence API and its web console.
//!
//! A module imports only from the rows below its own, which `cargo xtask check` enforces.
//!
//! | modules | job |
//! |---|---|
//! | `main`, `arguments`, `development` | the start of the program, and of the console of `konfidence dev` |
//! | `server` | the listener, and the way of each request |
//! | `routes`, `pages` | JSON with its OpenAPI document, and HTML from the same values |
//! | `inbox`, `versions` | what a user can decide now, and the table of a project's apps |
//! | `act` | an operation of the SDK, as the user |
//! | `read` | one cache for all users, behind their rights |
//! | `auth`, `metrics` | who asks, by a token or a session, and what they may do; health and metrics |
//! | `http` | headers, bodies, and the guards against other sites |
//! | `problem`, `digest`, `lock` | errors, and two small tools |
//!
//! This crate has no rules of its own: states and refusals come from the SDK, and rights from the cluster. It is run by
//! the binary `konfidence-api` through [`Arguments`], and by `konfidence dev` through [`Development`].

mod act;
mod arguments;
mod auth;
mod development;
mod digest;
mod http;
mod inbox;
mod lock;
mod metrics;
mod pages;
mod problem;
mod read;
mod routes;
mod server;
mod versions;

pub use arguments::Arguments;
pub use development::Development;
#[doc(hidden)]
pub use routes::openapi::document as openapi_document;
