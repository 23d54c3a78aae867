//! A team's own application: from its rendered objects to a vector, and from a vector to running pods.
//!
//! ```text
//!   Config + objects, or a chart ─► RenderedStage ─┬─► Unpinned ─► Pinned ─► Artifacts ─► registry ─► Applications ─► Flux
//!                                   one per stage  ├─► setup:     what a project needs in a cluster
//!                                                  └─► preflight: what a release would harm there
//! ```
//!
//! All up to [`Artifacts`] is pure, so the same input gives the same vector. The caller reads the files, and runs Helm or
//! Kustomize. [`Applications`] is the domain that deploys such a vector. The rules are in `docs/spec/applications.md`, and
//! `examples/embedded-application` is a complete program.
//!
//! For contributors: a module of this crate imports only from the rows below its own, which `cargo xtask check` enforces.
//!
//! | modules | say |
//! |---|---|
//! | `deploy` `detach` `services` | how a vector is deployed; how a stage is handed back; how services push their images |
//! | `impact` `preflight` `setup` `vector` `chart` | what a release does to what runs; what it needs first; how it is stored; how Helm's output is read |
//! | `render` | which objects are refused, and which are changed so that they can be released |
//! | `split` | which objects exist once for each vector, and in which phase each is applied |
//! | `stage` | what is known about one rendered stage |
//! | `config` `object` | the fields of konfidence.yaml; what a rendered object is |
//! | `format` | what is stored in the registry |

#[macro_use(ablate)]
extern crate konfidence_sdk_core;

pub mod chart;
pub mod config;
mod deploy;
pub mod detach;
pub mod format;
pub mod impact;
mod object;
pub mod preflight;
mod render;
pub mod services;
pub mod setup;
mod split;
mod stage;
mod vector;

pub use config::Config;
pub use deploy::{
    ApplicationStore, Applications, LiveError, LiveObjects, LiveRequest, LiveVerb, preview_target, suspend_applications,
};
pub use konfidence_sdk_core::deployers::Settings;
pub use konfidence_sdk_core::deployers::source::VectorSource;
#[doc(inline)]
pub use konfidence_sdk_impact::forecast;
pub use konfidence_sdk_impact::object::{ApplicationError, Object};
pub use render::{check_stages, shared_hosts, warnings};
pub use stage::RenderedStage;
pub use vector::{Artifacts, Pinned, PushError, Unpinned, parse_image, resolve_image};
