//! Promotion pipelines as users run them, with the real `helm`, `cosign`, `kubectl` and registry.
#![allow(clippy::unwrap_used, clippy::panic, reason = "what fails here fails its test")]

mod argocd;
mod bad_input;
mod checks;
mod guide;
mod records;
pub(crate) mod world;
