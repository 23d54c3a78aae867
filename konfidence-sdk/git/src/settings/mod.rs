//! The settings in `konfidence.yaml`: their fields, and how they are read and checked.
//!
//! | module | has |
//! |---|---|
//! | `config`, `apps` | the file of a project with `components`, and of one with `apps` |
//! | `stages` | what both forms say about a stage |
//! | `teams` | the owners of some apps, and the keys that replace a stage's for those |
//! | `entry` | one entry of `apps`, with the patterns of its fields |
//! | `gates`, `windows` | the gates of a stage, and the StagePolicy that they stand for |

mod apps;
pub(crate) mod config;
pub(crate) mod entry;
pub(crate) mod gates;
pub(crate) mod stages;
pub(crate) mod teams;
mod windows;

pub use self::apps::{Apps, Environment};
pub use self::config::Project;
pub use self::teams::Team;
