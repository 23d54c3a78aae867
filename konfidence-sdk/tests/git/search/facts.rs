//! What has really happened in a world. The judge reads only this, and the rules never see it.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The position of a fact in the order of all facts.
pub(super) type Moment = u32;

/// Who has put a version into a stage's file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Writer {
    /// A person or a bot, with a commit of their own.
    Person,
    /// A person, by merging a pull request of Konfidence.
    Merge,
    /// Konfidence, by a push or by an automatic merge.
    Konfidence,
}

/// One commit of the main branch that changes a version.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Change {
    pub(super) stage: String,
    pub(super) version: String,
    pub(super) writer: Writer,
    pub(super) at: Moment,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Approval {
    pub(super) stage: String,
    pub(super) version: String,
    /// The approver was shown nothing that happened later, such as a commit while the controllers were paused.
    pub(super) knows_until: Moment,
    /// Whether its comment names the version.
    pub(super) has_consent: bool,
}

/// What `konfidence.yaml` says.
#[derive(Clone, Debug, Default, Hash, Serialize, Deserialize)]
pub(super) struct Settings {
    /// The stages, each after its source.
    pub(super) stages: Vec<String>,
    /// The keys of the stage prod. Without any, it needs an approval, which the other stages never do.
    pub(super) prod: String,
}

/// What has become of one version in one stage's cluster.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
#[expect(clippy::struct_field_names, reason = "here the word is a verb")]
pub(super) struct Run {
    /// Since when its pods crash.
    pub(super) crashes_since: Option<Moment>,
    pub(super) fails_its_hook: bool,
    /// Whether it has been synced without a failure.
    pub(super) has_run: bool,
    /// Whether it has had a ready pod.
    pub(super) has_had_pod: bool,
    /// Whether the controllers have had the time to see it run.
    pub(super) was_seen_to_run: bool,
    /// Whether the controllers could see the present crash.
    pub(super) was_seen_to_crash: bool,
}

/// The cluster of one stage.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Cluster {
    /// The version that Argo CD has synced, and the commit at which it did.
    pub(super) version: String,
    pub(super) revision: String,
    /// The number of ticks since that sync.
    pub(super) age: u32,
    pub(super) lost_since: Option<Moment>,
    /// Whether Argo CD has stopped fetching.
    pub(super) is_slow: bool,
    pub(super) is_scaled_to_zero: bool,
    pub(super) runs: BTreeMap<String, Run>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Facts {
    pub(super) now: Moment,
    /// The last moment at which the controllers ran.
    pub(super) observed: Moment,
    pub(super) settings: Settings,
    pub(super) log: Vec<Change>,
    pub(super) clusters: BTreeMap<String, Cluster>,
    pub(super) approvals: Vec<Approval>,
    /// The stage that has a policy with a freeze, and whether that is in force.
    pub(super) freeze: Option<(String, bool)>,
    /// The version to which a person has asked prod to roll back, and the last moment of which they could know.
    pub(super) rollback: Option<(String, Moment)>,
    /// The versions that a person has rejected or rolled back.
    pub(super) refused: BTreeSet<String>,
    pub(super) is_paused: bool,
}

impl Facts {
    pub(super) fn next_moment(&mut self) -> Moment {
        self.now += 1;
        self.now
    }

    /// Returns the changes of one stage, oldest first.
    pub(super) fn changes(&self, stage: &str) -> Vec<&Change> {
        self.log.iter().filter(|change| change.stage == stage).collect()
    }

    pub(super) fn present(&self, stage: &str) -> &Change {
        self.log.iter().rfind(|change| change.stage == stage).unwrap()
    }

    /// Returns the stages before `stage`, which end with its source.
    pub(super) fn earlier_stages(&self, stage: &str) -> &[String] {
        let stages = &self.settings.stages;
        &stages[..stages.iter().position(|name| name == stage).unwrap_or(0)]
    }

    pub(super) fn run(&self, stage: &str, version: &str) -> Run {
        self.clusters[stage].runs.get(version).cloned().unwrap_or_default()
    }

    pub(super) fn cluster(&mut self, stage: &str) -> &mut Cluster {
        self.clusters.entry(stage.into()).or_default()
    }

    pub(super) fn run_mut(&mut self, stage: &str, version: &str) -> &mut Run {
        self.cluster(stage).runs.entry(version.into()).or_default()
    }

    pub(super) fn is_frozen(&self, stage: &str) -> bool {
        self.freeze.as_ref().is_some_and(|(name, is_in_force)| name == stage && *is_in_force)
    }
}
