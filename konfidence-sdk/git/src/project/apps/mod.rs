//! A project whose `konfidence.yaml` has `apps`: patterns that stand for a Stage of each app in each environment (V26 to V28).
//!
//! | module | has |
//! |---|---|
//! | `config` | the file |
//! | `tree` | the files of a branch that its patterns match |
//! | `expansion`, `pairing` | the apps in those files, and which of their fields move together |
//! | `omissions` | remarks on what looks like a typing mistake |
//! | `objects` | what `setup` applies, and how that differs from the cluster |
//! | `examination` | whether each cluster shows each app's present version |
//! | `proposal` | the file that `init` writes, and its form for a trial |

mod config;
mod examination;
mod expansion;
mod objects;
mod omissions;
mod pairing;
mod proposal;
mod tree;

pub(super) use config::has_apps;
pub use config::{Apps, Environment};
pub use examination::Examination;
pub use expansion::{AppStage, Expansion};
pub use objects::{Changes, flow_of};
pub use proposal::propose;
pub use tree::{Tree, Trees};
