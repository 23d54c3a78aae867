//! The release of the vector that the Stage asks for, until that is active or given up (D23, D55 to D58).
//!
//! | phase | ends when | and leads to |
//! |---|---|---|
//! | `Fetch` | Flux has the sources, the gates are open, and the impact allows the vector | `Inspected` |
//! | `Inspected` | that is stored | `Stores` with a migration or a new copy, else as after the last `Migration`; `Fetch` if a gate closes |
//! | `Stores` | what the migrations need is ready | `Migration`, or as after the last one |
//! | `Migration` | its Job has succeeded | the next one; after the last, `Handover` in place and `Prepare` side by side |
//! | `Handover` | the live objects are ready for the apply | `Update` |
//! | `Update` | the vector serves | `Prepare` if it has a copy, else as after `Settle` |
//! | `Prepare` | the copy has its Services | `Start` |
//! | `Start` | the copy's pods are ready | `Verify` |
//! | `Verify` | it has passed the steps of the policy | `Switch` if pods leave their place, else as after `Drain` |
//! | `Switch` | the Services lead to the copy | `Drain` |
//! | `Drain` | the drain period is over | `HandoverToSettle`; `Settle` if all was updated in place first |
//! | `HandoverToSettle` | the live objects are ready for the apply | `Settle` |
//! | `Settle` | the vector serves | `AfterUpdate`, or `Done` |
//! | `AfterUpdate` | its Job has succeeded | the next one, or `Done` |
//! | `Done` | delivery has made the vector active | no attempt |
//!
//! A phase that fails or reaches its deadline has the vector aborted, unless that would undo a rollback (D280).
//! An abort, or another vector in the Stage, ends any phase.

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::deploy::live::ObjectName;

#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(in crate::deploy) struct Attempt {
    pub(in crate::deploy) id: String,
    pub(in crate::deploy) phase: Phase,
    pub(in crate::deploy) since: Timestamp,
    /// When the phase has failed unless it has ended. `None`: it waits for a gate or for the checks.
    pub(in crate::deploy) deadline: Option<Timestamp>,
    pub(in crate::deploy) course: Course,
}

/// The variants are in the order in which an attempt passes them.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::deploy) enum Phase {
    #[default]
    Fetch,
    Inspected(EarlyObjects),
    Stores(EarlyObjects),
    /// With the index of the Job.
    Migration(usize),
    Handover,
    Update,
    Prepare,
    Start,
    Verify,
    Switch,
    Drain,
    HandoverToSettle,
    Settle,
    /// With the index of the Job.
    AfterUpdate(usize),
    Done,
}

/// What is created before the migrations, where it does not exist (D88).
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub(in crate::deploy) struct EarlyObjects {
    /// Whether that includes what only a first release may create.
    pub(in crate::deploy) is_first: bool,
    /// The stores that replace others, and so are left out, as `KIND NAME`.
    pub(in crate::deploy) successors: BTreeSet<String>,
}

/// What the inspection has settled for all later phases.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub(in crate::deploy) struct Course {
    /// Whether all of the application is updated in place, before any copy starts (D59).
    pub(in crate::deploy) is_in_place: bool,
    /// Whether nothing of the application existed, whatever the Stage remembers.
    pub(in crate::deploy) is_from_nothing: bool,
    /// Whether the deployer waits for its stores and Jobs itself. Otherwise Flux does (D164).
    pub(in crate::deploy) is_observed: bool,
    /// The objects of which the command `helm` may own fields.
    pub(in crate::deploy) of_helm: BTreeSet<ObjectName>,
}

/// What an attempt still has to do, which decides its next phase.
#[derive(Clone, Copy, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(in crate::deploy) struct Ahead {
    pub(in crate::deploy) is_in_place: bool,
    pub(in crate::deploy) has_copy: bool,
    /// Whether its copy starts before the rest is updated, and does not run yet.
    pub(in crate::deploy) is_new_copy: bool,
    /// Whether its copy replaces pods that run in place.
    pub(in crate::deploy) leaves_place: bool,
    /// The index of the next migration.
    pub(in crate::deploy) migration: Option<usize>,
    /// Number of Jobs that follow the update.
    pub(in crate::deploy) later_jobs: usize,
}

impl Phase {
    /// Returns the phase that follows this one when its wait has ended. The fetch and the handovers have rules of their own.
    pub(in crate::deploy) fn next(&self, ahead: &Ahead) -> Option<Self> {
        let later_job = |index| if index < ahead.later_jobs { Self::AfterUpdate(index) } else { Self::Done };
        Some(match self {
            Self::Inspected(early) if ahead.migration.is_some() || ahead.is_new_copy => Self::Stores(early.clone()),
            Self::Stores(_) | Self::Migration(_) if let Some(index) = ahead.migration => Self::Migration(index),
            Self::Inspected(_) | Self::Stores(_) | Self::Migration(_) if ahead.is_in_place => Self::Handover,
            Self::Update if !ahead.has_copy => later_job(0),
            Self::Inspected(_) | Self::Stores(_) | Self::Migration(_) | Self::Update => Self::Prepare,
            Self::Prepare => Self::Start,
            Self::Start => Self::Verify,
            Self::Verify if ahead.leaves_place => Self::Switch,
            Self::Switch => Self::Drain,
            Self::Verify | Self::Drain if ahead.is_in_place => Self::Settle,
            Self::Verify | Self::Drain => Self::HandoverToSettle,
            Self::Settle => later_job(0),
            Self::AfterUpdate(index) => later_job(index + 1),
            Self::Fetch | Self::Handover | Self::HandoverToSettle | Self::Done => return None,
        })
    }
}

impl Attempt {
    /// Returns whether it may have changed anything.
    pub(in crate::deploy) fn has_begun(&self) -> bool {
        !matches!(self.phase, Phase::Fetch | Phase::Inspected(_))
    }

    pub(in crate::deploy) fn is_handing_over(&self) -> bool {
        matches!(self.phase, Phase::Handover | Phase::HandoverToSettle)
    }

    /// Returns whether the part that exists once has been given its vector.
    pub(in crate::deploy) fn has_installed(&self) -> bool {
        self.phase >= if self.course.is_in_place { Phase::Update } else { Phase::Settle }
    }
}

#[cfg(test)]
mod tests {
    #[allow(clippy::enum_glob_use, reason = "the table names all phases")]
    use super::Phase::*;
    use super::{Ahead, EarlyObjects};

    #[test]
    fn d23_d57_d58_each_phase_leads_to_the_next() {
        let in_place = Ahead { is_in_place: true, ..Ahead::default() };
        let beside = Ahead { has_copy: true, is_new_copy: true, ..Ahead::default() };
        let early = EarlyObjects::default;
        for (ahead, phases) in [
            (in_place, vec![Inspected(early()), Handover]),
            (Ahead { migration: Some(1), ..in_place }, vec![Inspected(early()), Stores(early()), Migration(1)]),
            (in_place, vec![Migration(1), Handover]),
            (in_place, vec![Update, Done]),
            (Ahead { later_jobs: 2, ..in_place }, vec![Update, AfterUpdate(0), AfterUpdate(1), Done]),
            (beside, vec![Inspected(early()), Stores(early()), Prepare, Start, Verify, HandoverToSettle]),
            (Ahead { is_new_copy: false, ..beside }, vec![Inspected(early()), Prepare]),
            (Ahead { leaves_place: true, ..beside }, vec![Verify, Switch, Drain, HandoverToSettle]),
            (
                Ahead { has_copy: true, leaves_place: true, ..in_place },
                vec![Update, Prepare, Start, Verify, Switch, Drain, Settle, Done],
            ),
        ] {
            let passed = std::iter::successors(Some(phases[0].clone()), |phase| phase.next(&ahead));
            assert_eq!(passed.take(phases.len()).collect::<Vec<_>>(), phases);
        }
    }
}
