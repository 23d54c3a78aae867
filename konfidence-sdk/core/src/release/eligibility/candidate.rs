//! The facts on which the eligibility of a version is decided.
//!
//! None of these types has a default. Each purpose has a constructor that names every fact, so a forgotten one does not compile.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kube::Resource;

use super::{Consent, Origin, Wait};
use crate::marks::Marked;
use crate::marks::apps::{IN_GIT, InGit};
use crate::marks::configuration::Comparison;
use crate::marks::failures::FailedVersion;
use crate::marks::ledger::Ledger;
use crate::marks::version_history::VersionHistory;
use crate::release::versions::{Change, Versions, committed_changes};

/// A vector that is to enter a stage, with all that decides about it apart from the [`Histories`].
#[derive(Clone, Debug, PartialEq)]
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
    /// Which rollback has to reach git first.
    pub awaited_rollback: Option<String>,
    pub source: SourceHealth,
    /// The failures that hold a version in this stage. Only those of the vector's new versions count.
    pub failures: Vec<FailedVersion>,
    /// Whether a person has asked to try the vector again after its revert.
    pub is_retried: bool,
    pub dangers: Vec<Danger>,
    /// `None`: the project has `components`.
    pub app: Option<AppFacts>,
    pub consent: Consent,
}

/// One way in which a vector could lose data.
#[derive(Clone, Debug, PartialEq)]
pub struct Danger {
    pub key: String,
    pub text: String,
    /// When it became known. `None`: the versions themselves show it.
    pub since: Option<Timestamp>,
}

/// The settings that the stage has now.
#[derive(Clone, Debug, PartialEq)]
pub struct Settings {
    /// The Landscape that it follows.
    pub source: Option<String>,
    pub requires_approval: bool,
    pub requires_running_pod: bool,
    pub approves_configuration: bool,
}

/// What the source shows of a candidate. A cause comes with the time at which it began, once that is recorded.
#[derive(Clone, Debug, PartialEq)]
pub struct SourceHealth {
    pub failing: Option<(String, Option<Timestamp>)>,
    pub unreachable: Option<(String, Option<Timestamp>)>,
    /// Why nothing that is observed there can show whether it runs.
    pub unconfirmable: Option<String>,
    /// The components whose version no pod has run.
    pub without_pods: BTreeSet<String>,
    /// A namespace of its workloads whose pods may not be listed.
    pub unread_namespace: Option<String>,
    pub wait: Wait,
}

/// What is known only about an app.
#[derive(Clone, Debug, PartialEq)]
pub struct AppFacts {
    /// Whether a person has committed the vector to a stage after the first.
    pub has_skipped_gates: bool,
    /// What the source had when it was set up, and when the stage was.
    pub at_set_up: Vec<Versions>,
}

/// What git has had in a stage, and in the stages before it.
#[derive(Clone, Debug, PartialEq)]
pub struct Histories {
    pub own: VersionHistory,
    /// By Landscape, beginning with the source.
    pub earlier: Vec<(String, VersionHistory)>,
    /// Why they may lack the last commits.
    pub fault: Option<String>,
    /// The configuration that the stage lacks: as its Stage shows that, and then as git has it now.
    pub configuration: Vec<Comparison>,
}

/// A Stage, with the name of its Landscape.
pub type Place<'a, K> = (&'a str, &'a K);

/// The facts that differ between the purposes for which two Stages are asked about a vector.
pub struct Purpose {
    pub origin: Origin,
    pub is_gated: bool,
    pub requires_running_pod: bool,
    pub without_pods: BTreeSet<String>,
    pub awaited_rollback: Option<String>,
    pub wait: Wait,
    pub failures: Vec<FailedVersion>,
    pub dangers: Vec<Danger>,
}

impl Candidate {
    /// Returns the facts for a promotion that is being offered. They decide whether it needs an approval, so they have nothing
    /// that ends by itself. The domain `git` checks that before the commit. `None`: the versions are not known.
    pub fn offered<K: Resource>(
        stage: Place<'_, K>,
        source: Place<'_, K>,
        vector: &str,
        origin: Origin,
    ) -> Option<(Self, Histories)> {
        Self::recorded(stage, source, vector, |_| Purpose {
            origin,
            is_gated: false,
            requires_running_pod: false,
            without_pods: BTreeSet::new(),
            awaited_rollback: None,
            wait: Wait::Over,
            failures: Vec::new(),
            dangers: Vec::new(),
        })
    }

    /// Reads what the two Stages have recorded. They show neither the stage's settings nor the state of a cluster.
    pub fn recorded<K: Resource>(
        (stage_name, stage): Place<'_, K>,
        (source_name, source): Place<'_, K>,
        vector: &str,
        purpose: impl FnOnce(&[Change]) -> Purpose,
    ) -> Option<(Self, Histories)> {
        let ledger = Ledger::of(stage);
        let present_vector = match InGit::of(stage).present() {
            Some(present) => present.to_owned(),
            None => ledger.entries.first()?.vector.clone(),
        };
        let of_source = Ledger::of(source);
        let versions = of_source.versions(vector)?;
        let unconfirmable = of_source.entry(vector).and_then(|entry| entry.unconfirmable.clone());
        let present = Versions::in_name(&present_vector).or_else(|| ledger.present())?;
        let Purpose { origin, is_gated, requires_running_pod, without_pods, awaited_rollback, wait, failures, dangers } =
            purpose(&committed_changes(&present, &versions));
        let candidate = Self {
            stage: stage_name.into(),
            versions,
            present,
            present_vector,
            settings: Settings {
                source: Some(source_name.into()),
                requires_approval: false,
                requires_running_pod,
                approves_configuration: false,
            },
            is_gated,
            lacks_votes: false,
            lost_cluster: None,
            awaited_rollback,
            source: SourceHealth { unconfirmable, without_pods, wait, ..SourceHealth::NO_SOURCE },
            failures,
            is_retried: false,
            dangers,
            app: AppFacts::of(stage, Some(source), vector),
            consent: Consent::none(origin),
        };
        let earlier = vec![(source_name.into(), VersionHistory::of(source))];
        let configuration = Vec::from_iter(ledger.configuration);
        Some((candidate, Histories { earlier, configuration, ..Histories::of_own(VersionHistory::of(stage)) }))
    }
}

impl Histories {
    /// Returns the histories for a read of git that decides about no version.
    pub fn of_own(own: VersionHistory) -> Self {
        Self { own, earlier: Vec::new(), fault: None, configuration: Vec::new() }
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
        })
    }
}

impl SourceHealth {
    /// For a vector that comes from no other stage.
    pub const NO_SOURCE: Self = Self {
        failing: None,
        unreachable: None,
        unconfirmable: None,
        without_pods: BTreeSet::new(),
        unread_namespace: None,
        wait: Wait::Over,
    };
}
