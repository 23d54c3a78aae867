//! A finding, and how a list of them is shown.

use std::collections::BTreeMap;
use std::fmt;

use konfidence_sdk_core::internal::marks::Acceptance;
use konfidence_sdk_core::naming::fnv;
use konfidence_types::delivery::condition_type::CHANGED_BY_HAND;
use konfidence_types::{Stage, condition};
use serde::Serialize;

use super::Rule;

/// Maximum number of objects that the closing line names for one rule.
const MAX_NAMED: usize = 3;

/// How serious a finding is, from the most serious on.
#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub enum Effect {
    /// The cluster would refuse the release, so it is aborted before its first change.
    Refused,
    /// The release is aborted before its first change, until a person accepts this.
    EndangersData,
    /// Something that works is certain to fail. The release is aborted before its first change, until a person accepts this.
    Breaks,
    /// Neither an abort nor a rollback takes it back.
    CannotBeUndone,
    /// Requests may fail for a while.
    Interrupts,
    /// The release may fail, which only the release itself can show.
    MayFail,
    /// The change does not reach what runs yet.
    NoEffectYet,
    /// A change by hand gives way to the files.
    Undoes,
}

/// One thing that a release does.
#[derive(Serialize, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Finding {
    /// How serious it is.
    pub effect: Effect,
    /// As `KIND NAME`.
    pub object: String,
    /// The path of a field, such as `spec.selector`. Empty if it is about the whole object.
    pub field: String,
    /// The end of a sentence that begins with the object.
    pub text: String,
    /// What a user can do about it.
    pub remedy: String,
    /// The rule that has found it.
    pub rule: Rule,
    /// Whether the team has waived that rule for the object, so that it stops nothing.
    #[serde(rename = "waived")]
    pub is_waived: bool,
}

/// All that a release does, as far as it can be known beforehand.
#[derive(Serialize, Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Impact {
    /// The most serious first, and those that are waived last.
    pub findings: Vec<Finding>,
}

impl Finding {
    /// Returns a finding of the rule `precondition`, unless [`Self::by`] names another.
    pub(crate) fn new(effect: Effect, object: &str, field: &str, text: &str, remedy: &str) -> Self {
        Self {
            effect,
            object: object.into(),
            field: field.into(),
            text: text.into(),
            remedy: remedy.into(),
            rule: Rule::Precondition,
            is_waived: false,
        }
    }

    /// Returns the finding that a release undoes these `changes` in `stage`.
    pub(crate) fn of_changes_by_hand(stage: &str, changes: &str) -> Self {
        let text = format!("was changed by hand ({changes}), and the release restores each field that the files set");
        let remedy = "put what should stay into the files";
        Self::new(Effect::Undoes, &format!("Stage {stage}"), "", &text, remedy).by(Rule::ChangedByHand)
    }

    pub(crate) fn by(self, rule: Rule) -> Self {
        Self { rule, ..self }
    }

    /// Returns whether it has the release aborted before its first change.
    pub fn stops(&self) -> bool {
        self.effect <= Effect::Breaks && !self.is_waived
    }

    /// Returns what the closing line says about one object and about several, if nearly every release has such a finding.
    fn routine(&self) -> Option<[&'static str; 2]> {
        match self.rule {
            _ if self.stops() || self.is_waived => None,
            Rule::Migration => Some(["migrates", "migrate"]),
            Rule::StoreRestart => Some(["restarts", "restart"]),
            Rule::Recreate => {
                Some(["stops all its pods before it starts new ones", "stop all their pods before they start new ones"])
            }
            Rule::NoReadinessProbe => Some(["restarts without a readiness probe", "restart without a readiness probe"]),
            _ => None,
        }
    }
}

impl Impact {
    pub(crate) fn from_findings(mut findings: Vec<Finding>) -> Self {
        findings.sort_by(|one, other| one.is_waived.cmp(&other.is_waived).then_with(|| one.cmp(other)));
        findings.dedup();
        Self { findings }
    }

    /// Adds that the release undoes the changes by hand which `stage` reports (D285).
    #[must_use]
    pub fn with_changes_by_hand(mut self, stage: &Stage) -> Self {
        let changed = stage.status.as_ref().and_then(|status| condition(&status.conditions, CHANGED_BY_HAND));
        let name = stage.metadata.name.as_deref().unwrap_or_default();
        self.findings.extend(changed.map(|changed| Finding::of_changes_by_hand(name, &changed.message)));
        Self::from_findings(self.findings)
    }

    /// Returns whether the release is aborted before its first change.
    pub fn stops(&self) -> bool {
        self.findings.iter().any(Finding::stops)
    }

    /// Returns a sentence for each finding.
    pub fn lines(&self) -> Vec<String> {
        self.findings.iter().map(ToString::to_string).collect()
    }

    /// Returns the findings that deserve a line of their own. The others are in the [closing line](Self::closing_line).
    pub fn notable(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| finding.routine().is_none())
    }

    /// Returns one line for all that is true of nearly every release, such as migrations and restarts (D187).
    pub fn closing_line(&self) -> Option<String> {
        let mut groups = BTreeMap::<_, Vec<&str>>::new();
        for finding in &self.findings {
            if let Some(predicates) = finding.routine() {
                groups.entry((finding.rule, predicates)).or_default().push(&finding.object);
            }
        }
        let clauses = groups.iter().map(|((_, predicates), objects)| {
            format!("{} {}", enumerate(objects), predicates[usize::from(objects.len() > 1)])
        });
        (!groups.is_empty()).then(|| format!("as in most releases: {}", clauses.collect::<Vec<_>>().join("; ")))
    }

    /// Returns the hash by which an approver accepts exactly the findings that stop `vector` (D73). There is none if nothing
    /// stops it, or if the cluster would refuse it.
    pub fn acceptance_hash(&self, vector: &str) -> Option<String> {
        let worst = self.findings.iter().find(|finding| finding.stops());
        worst.is_some_and(|worst| worst.effect != Effect::Refused).then(|| self.hash_of_stops(vector))
    }

    /// Returns that hash also for a refusal, which can be accepted where the live objects cannot be read.
    pub(crate) fn hash_of_stops(&self, vector: &str) -> String {
        let stopping: Vec<_> = self.findings.iter().filter(|finding| finding.stops()).collect();
        fnv(&format!("{vector}{stopping:?}"), Acceptance::HASH_LENGTH)
    }
}

/// Lists a few names as a sentence does, and counts the others.
pub(super) fn enumerate(names: &[impl AsRef<str>]) -> String {
    let first: Vec<_> = names.iter().take(MAX_NAMED).map(AsRef::as_ref).collect();
    match (first.split_last(), names.len() - first.len()) {
        (Some((last, others @ [_, ..])), 0) => format!("{} and {last}", others.join(", ")),
        (_, 0) => first.concat(),
        (_, more) => format!("{} and {more} more", first.join(", ")),
    }
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Refused => "refused",
            Self::EndangersData => "endangers data",
            Self::Breaks => "breaks",
            Self::CannotBeUndone => "cannot be undone",
            Self::Interrupts => "interrupts",
            Self::MayFail => "may fail",
            Self::NoEffectYet => "has no effect yet",
            Self::Undoes => "undoes",
        })
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { effect, object, field, text, remedy, rule, is_waived } = self;
        if *is_waived {
            return write!(f, "waived: {object} {text} [{rule}]");
        }
        write!(f, "{effect}: {object} {text}")?;
        if !field.is_empty() {
            write!(f, " ({field})")?;
        }
        write!(f, "; {remedy} [{rule}]")
    }
}
