//! What a deployment does to a cluster, whether kubectl, Helm, Argo CD, Flux or Konfidence applies it.
//!
//! ```text
//!   files, a command line ─┐                       the applier's own requests, as dry runs
//!                          ├─► read ─► both sides ─► predict ─► the cluster afterwards ─► judge ─► findings
//!   earlier files, a cluster ┘
//! ```
//!
//! Programs use [`forecast`]. The other public modules are shared with the domain of applications, which judges its vectors by
//! the same rules. A module imports only from the rows below its own, which `cargo xtask check` enforces.
//!
//! | modules | say |
//! |---|---|
//! | `forecast` | how the three steps follow each other, and how their result is shown |
//! | `judge` | what the difference means |
//! | `predict` | what becomes of each object |
//! | `read` | what is applied, and what exists |
//! | `appliers` `rules` | how each applier merges, prunes, replaces and runs hooks; what each rule finds, in which words |
//! | `object` | what an object is |

#[cfg(feature = "core")]
#[macro_use(ablate)]
extern crate konfidence_sdk_core;

#[allow(missing_docs, reason = "only the SDK's parts use it")]
pub mod appliers;
pub mod forecast;
#[allow(missing_docs, reason = "only the SDK's parts use it")]
pub mod judge;
#[allow(missing_docs, reason = "only the SDK's parts use it")]
pub mod object;
#[allow(missing_docs, reason = "only the SDK's parts use it")]
pub mod predict;
mod read;
#[allow(missing_docs, reason = "only the SDK's parts use it")]
pub mod rules;
