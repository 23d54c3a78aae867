//! A project whose `konfidence.yaml` has `apps`: patterns that stand for a Stage of each app in each environment (V26 to V28).
//!
//! | module | has |
//! |---|---|
//! | `tree` | the files of a branch that its patterns match |
//! | `expansion`, `pairing` | the apps in those files, and which of their fields move together |
//! | `omissions` | remarks on what looks like a typing mistake |
//! | `matching`, `sharing` | the live objects that apply each app, and those that apply several |
//! | `objects`, `grants`, `policies` | what `setup` applies, and how that differs from the cluster |
//! | `strictness`, `flows`, `moves` | which changes of a policy, of a target and of an app's team loosen a gate |
//! | `applied` | the record of the file that was applied |
//! | `unprivileged` | what can be checked and set up without the project's Secret |
//! | `joining` | which new apps the controllers add without a set-up |
//! | `examination` | whether each cluster shows each app's present version |
//! | `survey`, `proposal`, `trial` | what `init` learns from a checkout, the file that it writes, and its form for a trial |

mod applied;
mod examination;
mod expansion;
mod flows;
mod grants;
pub(crate) mod joining;
mod matching;
mod moves;
mod objects;
mod omissions;
mod pairing;
mod policies;
mod proposal;
mod sharing;
mod strictness;
mod survey;
mod tree;
mod trial;
mod unprivileged;

pub use applied::{APPLIED_FILE, AppliedFile};
pub use examination::Examination;
pub use expansion::{AppStage, Expansion};
pub use grants::{AUTO_JOIN, GIT_SETUP, SetupRecord, observer_role, refresh_role};
pub use matching::{Recorded, Search};
pub use objects::{Changes, Handover, flow_of, recorded, some_of};
pub use policies::{FROM_FILE, GateChanges, PolicyChange, policy_of};
pub use proposal::{Proposal, ProposedStage, Survey};
pub use survey::history::History;
pub use survey::layouts::Layout;
pub use tree::{Tree, Trees};

pub use crate::settings::{Apps, Environment, Team};
