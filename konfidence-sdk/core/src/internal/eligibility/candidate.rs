//! The facts on which the eligibility of a version is decided.
//!
//! None of these types has a default. Each purpose has a constructor that names every fact, so a forgotten one does not compile.

use std::collections::BTreeSet;

use jiff::Timestamp;
use konfidence_types::condition_type::READY;
use konfidence_types::{Condition, condition};
use kube::Resource;

use super::{Consent, Origin};
use crate::internal::marks::Marked;
use crate::internal::marks::apps::{IN_GIT, InGit};
use crate::internal::marks::configuration::Comparison;
use crate::internal::marks::ledger::Ledger;
use crate::internal::marks::rollbacks::Rollback;
use crate::internal::marks::version_history::VersionHistory;
use crate::internal::named::is_same_version;
use crate::internal::versions::{Change, Versions, committed_changes, tag};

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
    /// Which rollback has to reach git first, as [`awaited_rollback`] says that.
    pub awaited_rollback: Option<String>,
    pub source: SourceHealth,
    /// `None`: the project has `components`.
    pub app: Option<AppFacts>,
    pub consent: Consent,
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
}

/// What is known only about an app.
#[derive(Clone, Debug, PartialEq)]
pub struct AppFacts {
    /// Whether a person has committed the vector to a stage after the first.
    pub has_skipped_gates: bool,
    /// What the source had when it was set up, and when the stage was.
    pub at_set_up: Vec<Versions>,
    /// Whether a person has asked to try the vector again after its revert.
    pub is_retried: bool,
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
struct Purpose {
    origin: Origin,
    is_gated: bool,
    requires_running_pod: bool,
    without_pods: BTreeSet<String>,
    awaited_rollback: Option<String>,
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
        })
    }

    /// Returns the facts for an approver, who should know of a version without a pod also where no setting holds it.
    /// `ledgers` are those of the other stages, beginning with the source.
    pub fn reviewed<K: Resource>(
        stage: Place<'_, K>,
        source: Place<'_, K>,
        vector: &str,
        ledgers: &[&Ledger],
    ) -> Option<(Self, Histories)> {
        Self::recorded(stage, source, vector, |changes| Purpose {
            origin: Origin::Flow,
            is_gated: false,
            requires_running_pod: true,
            without_pods: SourceHealth::recorded(changes, vector, ledgers, &[]).without_pods,
            awaited_rollback: awaited_rollback(stage, [source], changes),
        })
    }

    /// Returns the facts for a person's own pull request, which only the gates hold (V53).
    pub fn proposed_by_person<K: Resource>(
        stage: Place<'_, K>,
        source: Place<'_, K>,
        vector: &str,
        is_gated: bool,
    ) -> Option<(Self, Histories)> {
        Self::recorded(stage, source, vector, |_| Purpose {
            origin: Origin::Person,
            is_gated,
            requires_running_pod: false,
            without_pods: BTreeSet::new(),
            awaited_rollback: None,
        })
    }

    /// Reads what the two Stages have recorded. They show neither the stage's settings nor the state of a cluster.
    fn recorded<K: Resource>(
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
        let Purpose { origin, is_gated, requires_running_pod, without_pods, awaited_rollback } =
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
            source: SourceHealth { failing: None, unreachable: None, unconfirmable, without_pods },
            app: AppFacts::of(stage, Some(source), vector, false),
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

/// Says which rollback has to reach git before a release with these `changes` may enter `stage` (V76).
///
/// That is any rollback of the stage itself, and one of an `earlier` stage that would withdraw one of the new versions.
pub fn awaited_rollback<'a, K: Resource + 'a>(
    (name, stage): Place<'_, K>,
    earlier: impl IntoIterator<Item = Place<'a, K>>,
    changes: &[Change],
) -> Option<String> {
    ablate!(RollbacksHoldNothing => return None);
    if Rollback::waiting(stage).is_some() {
        return Some(format!("a rollback of {name} is waiting, and goes first"));
    }
    earlier.into_iter().find_map(|(name, stage)| {
        let target = Ledger::of(stage).versions(&Rollback::waiting(stage)?.to)?;
        let history = VersionHistory::of(stage);
        changes.iter().find_map(|Change { component, to: next, .. }| {
            let (next, kept) = next.as_ref().zip(target.get(component))?;
            (!is_same_version(kept, next) && history.had_before(component, kept, next))
                .then(|| format!("a rollback of {component} {} is waiting in {name}", tag(next)))
        })
    })
}

impl AppFacts {
    pub fn of<K: Resource>(stage: &K, source: Option<&K>, vector: &str, is_retried: bool) -> Option<Self> {
        let in_git = stage.value(&IN_GIT)?;
        let source = source.map(InGit::of).unwrap_or_default();
        let at_set_up = source.first_vector().into_iter().chain(in_git.source_at_set_up.as_deref());
        Some(Self {
            has_skipped_gates: source.entry(vector).is_some_and(|entry| entry.has_skipped_gates),
            at_set_up: at_set_up.filter_map(Versions::in_name).collect(),
            is_retried,
        })
    }
}

impl SourceHealth {
    /// For a vector that comes from no other stage.
    pub const NO_SOURCE: Self =
        Self { failing: None, unreachable: None, unconfirmable: None, without_pods: BTreeSet::new() };

    /// Returns what the earlier stages have recorded about `vector`. `ledgers` begins with that of the source.
    pub fn recorded(changes: &[Change], vector: &str, ledgers: &[&Ledger], conditions: &[Condition]) -> Self {
        let mut entries = ledgers.iter().map(|ledger| ledger.entry(vector));
        let own = entries.next().flatten();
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
            unconfirmable: own.and_then(|entry| entry.unconfirmable.clone()),
            without_pods,
        }
    }
}
