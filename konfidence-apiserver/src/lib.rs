//! The Kubernetes API over an in-memory engine, for development and tests: in process or on a port.
//!
//! [`ApiServer`] is the entry point. With the feature `persist`, [`persist::open`] returns a durable engine for it. For
//! the kinds it serves, codes, reasons and effects are those of kube-apiserver; `docs/differences.md` has the contract.
//! It has no authentication and allows everything, so it belongs on a loopback address.
//!
//! # Layers
//!
//! A module imports only from the rows below its own; all of them stand on [`konfidence_sdk::store::engine`].
//! `cargo xtask check` reads this table and enforces it.
//!
//! | modules                                      | purpose                                               |
//! |----------------------------------------------|-------------------------------------------------------|
//! | `server`                                     | the builder and the public server                     |
//! | `http`                                       | connections, routing, limits on what is in flight     |
//! | `verbs`                                      | get, list, watch, create, update, patch, delete       |
//! | `crd` `discovery` `openapi`                  | custom kinds, and descriptions of what is served      |
//! | `builtin`                                    | built-in kinds and their controllers                  |
//! | `state` `reply`                              | what requests share; responses                        |
//! | `request` `apply` `patch` `selector` `table` | parsed requests; operations on objects                |
//! | `registry` `status`                          | the served resources; API errors                      |
//! | `resource`                                   | one version of a kind                                 |
//! | `schema` `persist`                           | pruning, defaults, validation; the data directory     |
//! | `json` `field` `names`                       | untyped JSON, field errors, syntax of names           |

mod apply;
mod builtin;
mod crd;
mod discovery;
mod field;
mod http;
mod json;
mod names;
mod openapi;
mod patch;
#[cfg(feature = "persist")]
pub mod persist;
mod registry;
mod reply;
mod request;
mod resource;
mod schema;
mod selector;
mod server;
mod state;
mod status;
mod table;
mod verbs;

pub use self::http::clock::CLOCK_HEADER;
pub use self::http::cross_site::HostPattern;
pub use self::request::user::DEVELOPER;
pub use self::server::{ApiServer, BuildError, Builder};
