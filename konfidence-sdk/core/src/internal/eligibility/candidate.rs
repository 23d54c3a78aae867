//! The facts on which the eligibility of a version is decided.

use std::collections::BTreeSet;

use jiff::Timestamp;
use konfidence_types::condition_type::READY;
use konfidence_types::{Condition, condition};
use kube::Resource;

use super::Consent;
use crate::internal::marks::Marked;
use crate::internal::marks::apps::{IN_GIT, InGit};
use crate::internal::marks::configuration::Comparison;
use crate::internal::marks::ledger::Ledger;
use crate::internal::marks::version_history::VersionHistory;
use crate::internal::versions::{Versions, committed_changes};

/// A vector that is to enter a stage, with all that decides about it apart from the [`Histories`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Candidate {
    /// The stage's Landscape.
    pub stage: String,
    pub versions: Versions,
    /// The versions that git has for the stage, and their vector.
    pub present: Versions,
    pub present_vector: String,
    pub settings: Settings,
    /// Whether a gate of a policy is closed.
    pub is_gated: bool,
    /// Whether one of those gates asks for votes that its promotion did not get.
    pub lacks_votes: bool,
    /// Why a cluster of the stage cannot be read.
    pub lost_cluster: Option<String>,
    pub source: SourceHealth,
    /// `None`: the project has `components`.
    pub app: Option<AppFacts>,
    pub consent: Consent,
}

/// The settings that the stage has now.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Settings {
    /// The Landscape that it follows.
    pub source: Option<String>,
    pub requires_approval: bool,
    pub requires_running_pod: bool,
    pub approves_configuration: bool,
}

/// What the source shows of a candidate. A cause comes with the time at which it began, once that is recorded.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SourceHealth {
    pub failing: Option<(String, Option<Timestamp>)>,
    pub unreachable: Option<(String, Option<Timestamp>)>,
    /// The components whose version no pod has run.
    pub without_pods: BTreeSet<String>,
}

/// What is known only about an app.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AppFacts {
    /// Whether a person has committed the vector to a stage after the first.
    pub has_skipped_gates: bool,
    /// What the source had when it was set up, and when the stage was.
    pub at_set_up: Vec<Versions>,
    /// Whether a person has asked to try the vector again after its revert.
    pub is_retried: bool,
}

/// What git has had in a stage, and in the stages before it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Histories {
    pub own: VersionHistory,
    /// By Landscape, beginning with the source.
    pub earlier: Vec<(String, VersionHistory)>,
    /// Why they may lack the last commits.
    pub fault: Option<String>,
    /// The configuration that the stage lacks: as its Stage shows that, and then as git has it now.
    pub configuration: Vec<Comparison>,
}

impl Candidate {
    /// Returns what two Stages have recorded about `vector`, without any consent. `None`: its versions are not known.
    pub fn between<K: Resource>(
        (stage_name, stage): (&str, &K),
        (source_name, source): (&str, &K),
        vector: &str,
    ) -> Option<(Self, Histories)> {
        let ledger = Ledger::of(stage);
        let present_vector = match InGit::of(stage).present() {
            Some(present) => present.to_owned(),
            None => ledger.entries.first()?.vector.clone(),
        };
        let candidate = Self {
            stage: stage_name.into(),
            versions: Ledger::of(source).versions(vector)?,
            present: Versions::in_name(&present_vector).or_else(|| ledger.present())?,
            present_vector,
            settings: Settings { source: Some(source_name.into()), ..Settings::default() },
            app: AppFacts::of(stage, Some(source), vector),
            ..Self::default()
        };
        let earlier = vec![(source_name.into(), VersionHistory::of(source))];
        Some((candidate, Histories { own: VersionHistory::of(stage), earlier, ..Histories::default() }))
    }
}

impl AppFacts {
    pub fn of<K: Resource>(stage: &K, source: Option<&K>, vector: &str) -> Option<Self> {
        let in_git = stage.value(&IN_GIT)?;
        let source = source.map(InGit::of).unwrap_or_default();
        let at_set_up = source.first_vector().into_iter().chain(in_git.source_at_set_up.as_deref());
        Some(Self {
            has_skipped_gates: source.entry(vector).is_some_and(|entry| entry.has_skipped_gates),
            at_set_up: at_set_up.filter_map(Versions::in_name).collect(),
            is_retried: false,
        })
    }
}

impl SourceHealth {
    /// Returns what the earlier stages have recorded about `vector`. `ledgers` begins with that of the source.
    pub fn recorded(candidate: &Candidate, vector: &str, ledgers: &[&Ledger], conditions: &[Condition]) -> Self {
        let mut entries = ledgers.iter().map(|ledger| ledger.entry(vector));
        let own = entries.next().flatten();
        let changes = committed_changes(&candidate.present, &candidate.versions);
        // The failure of a component that the stage has already says nothing against the others.
        let failing = own.filter(|entry| {
            let failing = entry.failing.iter().flatten();
            failing.clone().next().is_none()
                || changes.iter().any(|it| failing.clone().any(|name| *name == it.component))
        });
        let mut without_pods = own.map(|entry| entry.without_pods.clone()).unwrap_or_default();
        for earlier in entries.flatten() {
            without_pods.retain(|name| earlier.without_pods.contains(name));
        }
        let unknown = condition(conditions, READY).filter(|ready| ready.status == "Unknown");
        Self {
            failing: failing.and_then(|entry| entry.failure.clone()).map(|it| (it.cause, Some(it.since))),
            unreachable: unknown.map(|ready| (ready.message.clone(), Some(ready.last_transition_time.0))),
            without_pods,
        }
    }
}
