//! What `konfidence init` learns from the files and the history of a checkout (V65 to V67).
//!
//! All of this is guesswork, which a person confirms. The controllers never use it.
//!
//! | module | finds |
//! |---|---|
//! | `history` | the versions that each commit has changed |
//! | `stages` | which names are stages, and their order |
//! | `siblings`, `layouts` | the files that differ only in their stage, and the patterns that cover them |
//! | `pins`, `entries` | the values that pin a version, and the entries of `apps` for one pattern |
//! | `builds` | the apps that have nothing to promote |
//! | `replay`, `splitting` | where the team's own releases differ from what the proposed file would do, and the entries that split an app |
//! | `turns` | the images of one app that the team releases separately |
//! | `coverage` | the generated files, and the commits that no field covers |

pub(super) mod builds;
pub(super) mod coverage;
pub(super) mod entries;
pub(super) mod history;
pub(super) mod layouts;
pub(super) mod pins;
pub(super) mod replay;
mod siblings;
mod splitting;
mod stages;
#[cfg(test)]
mod tests;
pub(super) mod turns;
