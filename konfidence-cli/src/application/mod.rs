//! A team's own application: `konfidence init`, `render`, `push`, `diff`, `doctor` and `schema`.
//!
//! ```text
//!   konfidence.yaml ─► source: helm or kustomize ─► Rendered, for each stage ─┬─► survey, setup.yaml     init
//!                                                                             ├─► preflight              push, doctor
//!                                                                             └─► pins, artifacts        push
//! ```
//!
//! The rules are in `docs/spec/applications.md`.

mod artifacts;
mod config;
mod diff;
mod doctor;
mod follow;
mod images;
mod init;
mod objects;
mod preflight;
mod push;
mod render;
mod source;

pub(crate) use self::config::Schema;
pub(crate) use self::diff::{Diff, is_in_place, warn_of_stores};
pub(crate) use self::doctor::Doctor;
pub(crate) use self::init::Init;
pub(crate) use self::push::Push;
pub(crate) use self::render::Render;
