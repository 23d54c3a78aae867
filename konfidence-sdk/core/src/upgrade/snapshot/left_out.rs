//! What a snapshot leaves out, and the messages that report it (U113, U114).

use std::collections::BTreeMap;

use konfidence_types::upgrade::{ResourceRef, annotation};

use crate::first_of;
use crate::upgrade::steps::{MAX_MESSAGE, one_line};

/// The remedy for bindings that follow `latest`, as all do with Kratix' defaults.
pub(in crate::upgrade) const PIN: &str =
    "pin the bindings, and set resourceBindingVersionStrategy: pinned in Kratix' configuration";

/// Why a binding of the Promise is in no group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::upgrade) enum Ignored {
    Unreadable,
    NotSelected,
    Floating,
    Unversioned,
    NeverDeployed,
    NotApplied,
    AtTarget,
    OtherVersion,
    MovingElsewhere,
    RolledBack,
    AfterRollback,
    Contested,
}

impl Ignored {
    pub(in crate::upgrade) fn text(self) -> &'static str {
        match self {
            Self::Unreadable => "unreadable",
            Self::NotSelected => "selected by no group",
            Self::Floating => "following latest",
            Self::Unversioned => "without a version",
            Self::NeverDeployed => "whose first deployment failed",
            Self::NotApplied => "not applied yet",
            Self::AtTarget => "already at the target",
            Self::OtherVersion => "not at a version of from",
            Self::MovingElsewhere => "moving to another version",
            Self::RolledBack => "rolled back",
            Self::AfterRollback => "after a group that was rolled back",
            Self::Contested => "contested by another plan",
        }
    }

    pub(in crate::upgrade) fn remedy(self) -> Option<&'static str> {
        match self {
            Self::Floating => Some(PIN),
            Self::Unversioned => Some("add not-set to upgradePath.from"),
            Self::NeverDeployed => Some("repair the request, or set spec.version of its binding"),
            _ => None,
        }
    }
}

#[derive(Default)]
pub(in crate::upgrade) struct LeftOut {
    pub(in crate::upgrade) resources: BTreeMap<Ignored, Vec<ResourceRef>>,
    /// The names of the groups whose selectors match no binding.
    pub(in crate::upgrade) empty_groups: Vec<String>,
    /// Describes the rollback that holds the rollout, if one does.
    pub(in crate::upgrade) hold: Option<String>,
}

impl LeftOut {
    pub(super) fn add(&mut self, reason: Ignored, resource: ResourceRef) {
        self.resources.entry(reason).or_default().push(resource);
    }

    /// Returns the count, the first names and the remedy of each reason, separated by `; `.
    pub(in crate::upgrade) fn message(&self) -> Option<String> {
        let part = |reason: Ignored, resources: &[ResourceRef], shown| {
            let names = if shown == 0 { String::new() } else { format!(" ({})", first_of(resources, shown, ", ")) };
            let remedy = reason.remedy().map(|remedy| format!(": {remedy}")).unwrap_or_default();
            format!("{} {}{names}{remedy}", resources.len(), reason.text())
        };
        let whole =
            |shown| self.resources.iter().map(|(why, all)| part(*why, all, shown)).collect::<Vec<_>>().join("; ");
        (!self.resources.is_empty()).then(|| fitting(whole))
    }
}

/// Describes a rollback of `resources`, and how to release the rollout.
pub(in crate::upgrade) fn hold_message(group: &str, to: &str, resources: &[ResourceRef]) -> String {
    fitting(|shown| {
        let names = first_of(resources, shown.max(1), ", ");
        format!(
            "Group \"{group}\" holds the rollout: {names} rolled back from {to}. To release it, start a run by hand, \
             which upgrades them again; to go on without them, exclude them by selector; to let the schedule try \
             again, remove the annotation {} from their bindings",
            annotation::ACTED
        )
    })
}

/// Returns the message with as many names as a condition has room for, so that none displaces a count or a remedy.
fn fitting(message: impl Fn(usize) -> String) -> String {
    let fits = |message: &String| one_line(message, usize::MAX).len() <= MAX_MESSAGE;
    (1..=5).rev().map(&message).find(fits).unwrap_or_else(|| message(0))
}
