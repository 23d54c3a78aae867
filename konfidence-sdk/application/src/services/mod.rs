//! Services that release into one application, each from its own repository (D150 to D158).
//!
//! ```text
//!   Turn: wait for the first stage ─► Base: its active vector ─► other images ─► Pinned ─► registry ─► publish
//!     ▲                                                                                                  │
//!     └──────────────────────────────── another push has published first ────────────────────────────────┘
//! ```
//!
//! | file | says |
//! |---|---|
//! | `base` | how a stored vector becomes stages again |
//! | `images` | which images a push replaces, keeps and forgets |
//! | `hotfixes` | which vector is a hotfix, and which other has it |
//! | `turns` | when a push may compose, and what it publishes |
//! | `origins` | who pushed what, from which commit |

mod base;
mod hotfixes;
mod images;
mod origins;
#[cfg(test)]
mod tests;
mod turns;

pub use self::base::Base;
pub use self::hotfixes::hotfix_version;
pub use self::images::Composition;
pub use self::origins::{ImageChange, Origins, Provenance};
pub use self::turns::{Move, Turn, has_ended};
