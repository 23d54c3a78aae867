//! A team's own application: `konfidence init`, `render`, `push`, `preview`, `diff`, `doctor` and `schema`.
//!
//! ```text
//!   konfidence.yaml ─► source: helm or kustomize ─► Rendered, for each stage ─┬─► survey, setup.yaml     init
//!                                                                             ├─► preflight              push, doctor
//!                                                                             └─► pins, artifacts        push
//! ```
//!
//! `layout` divides the objects of a stage into those that exist once and those that exist once for each vector.
//!
//! The rules are in `docs/spec/applications.md`.

mod artifacts;
mod config;
mod diff;
mod doctor;
mod follow;
mod images;
mod init;
mod layout;
mod objects;
mod parts;
mod preflight;
mod preview;
mod push;
mod render;
mod source;

pub(crate) use self::config::Schema;
pub(crate) use self::diff::{Diff, has_application, warn_of_stores};
pub(crate) use self::doctor::Doctor;
pub(crate) use self::init::Init;
pub(crate) use self::preview::Preview;
pub(crate) use self::push::Push;
pub(crate) use self::render::Render;
