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
    /// Whether its author is among the `approvers` of the team payments.
    #[serde(default)]
    pub(super) is_by_member: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Team {
    /// It has `approvers`, and the rules of the stages.
    Payments,
    /// It has `web`, and needs no approval for prod.
    Shopfront,
}

/// The images of the app. With two in its files, a version is both tags, as in `1.1.0+1.0.0`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Images {
    #[default]
    One,
    /// The files have a second image, which is no field yet.
    SecondUnlisted,
    Two,
}

/// What `konfidence.yaml` says.
#[derive(Clone, Debug, Default, Hash, Serialize, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent settings")]
pub(super) struct Settings {
    /// The stages, each after its source.
    pub(super) stages: Vec<String>,
    /// The keys of the stage prod. Without any, it needs an approval, which the other stages never do.
    pub(super) prod: String,
    /// Whether the stages before prod are released by pull requests too.
    pub(super) has_pull_requests_everywhere: bool,
    /// Whether the stage qa has the same source as prod.
    pub(super) has_sibling: bool,
    pub(super) images: Images,
    /// Whether the project has `components` instead of `apps`.
    pub(super) has_components: bool,
    /// Whether the project has a second app, `web`, whose versions always run.
    pub(super) has_neighbour: bool,
    /// Whether each stage has `soak: 0s`, which saves four ticks for each release, and staging has no watch.
    pub(super) has_no_wait: bool,
    /// The team of cart, if the file has teams.
    pub(super) team: Option<Team>,
}

impl Settings {
    pub(super) fn all_stages(&self) -> Vec<String> {
        self.stages.iter().cloned().chain(self.has_sibling.then(|| "qa".into())).collect()
    }
}

/// A gate of prod. A window is opened and closed like a freeze.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Gate {
    Window,
    /// An hour in the source.
    Soak,
    Report,
    /// Those of two people.
    Votes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Outcome {
    Waiting,
    Arrived,
    Cancelled,
}

/// A person's request to roll a stage back.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Rollback {
    /// The version that the stage had, as far as the person could know.
    pub(super) from: String,
    pub(super) to: String,
    /// The last moment of which the person could know.
    pub(super) knows_until: Moment,
    pub(super) outcome: Outcome,
    /// Whether it has the votes that a gate asks for.
    pub(super) has_votes: bool,
    /// The number of ticks since it has arrived.
    pub(super) age: u32,
    /// Whether no controller has had a turn since the request, so that no Stage can show it yet.
    #[serde(default)]
    pub(super) is_unseen: bool,
    /// The name that the person was given for it.
    pub(super) promotion: String,
}

/// What has become of one version in one stage's cluster.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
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
    /// Whether it was crashing when the controllers last saw it. A recovery that they have not seen does not end that.
    pub(super) was_last_seen_crashing: bool,
    /// Whether it has run for as long as a soak asks.
    pub(super) has_soaked: bool,
    /// Whether a rollback has taken it out of the stage, which has not had it since.
    pub(super) is_rolled_back: bool,
    /// When that rollback has arrived.
    pub(super) rolled_back_at: Moment,
    /// The number of ticks for which it, or the versions after it, have yet to run well before it may go on.
    pub(super) ticks_to_wait: u32,
    /// The number of ticks for which it has been crashing.
    pub(super) crash_ticks: u32,
    /// Whether that crash has begun while it ran, and in its first ten minutes.
    pub(super) has_crashed_in_watch: bool,
}

/// The cluster of one stage.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Cluster {
    /// The version that Argo CD has synced, and the commit at which it did.
    pub(super) version: String,
    pub(super) revision: String,
    /// The last version that it has synced without a failure.
    #[serde(default)]
    pub(super) last_running: String,
    /// The number of ticks since that sync.
    pub(super) age: u32,
    pub(super) lost_since: Option<Moment>,
    /// Whether Argo CD has stopped fetching.
    pub(super) is_slow: bool,
    pub(super) is_scaled_to_zero: bool,
    /// The replicas of the second image, if that has a Deployment of its own.
    #[serde(default)]
    pub(super) workers: Option<i32>,
    pub(super) runs: BTreeMap<String, Run>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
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
    /// When the app last gained an image, after which what git has counts as a person's commit.
    pub(super) fields_changed_at: Moment,
    pub(super) gate: Option<Gate>,
    /// The stages and versions for which a gatekeeper's override is in force.
    pub(super) overrides: BTreeSet<(String, String)>,
    /// The versions whose newest report is a failure.
    pub(super) failed_reports: BTreeSet<String>,
    /// The last rollback of each stage.
    pub(super) rollbacks: BTreeMap<String, Rollback>,
    /// The versions that a person has rejected or rolled back.
    pub(super) refused: BTreeSet<String>,
    pub(super) is_paused: bool,
    /// Whether `setup` is moving cart to another team.
    pub(super) is_moving: bool,
    /// The version of `web` that each stage runs.
    #[serde(default)]
    pub(super) neighbour: BTreeMap<String, String>,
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
        let stage = if stage == "qa" && self.settings.has_sibling { "prod" } else { stage };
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

    /// Returns whether a freeze or a window keeps `version` out of `stage`.
    pub(super) fn is_frozen(&self, stage: &str, version: &str) -> bool {
        self.freeze.as_ref().is_some_and(|(name, is_in_force)| name == stage && *is_in_force)
            && !self.overrides.contains(&(stage.into(), version.into()))
    }

    /// Returns the team by whose rules cart is judged. During a move, that is the looser one.
    pub(super) fn team(&self) -> Option<Team> {
        if self.is_moving { Some(Team::Shopfront) } else { self.settings.team }
    }

    pub(super) fn has_gate(&self, stage: &str, gate: Gate) -> bool {
        stage == "prod" && self.gate == Some(gate)
    }

    /// Returns the rollback of `stage` that has yet to arrive, unless git has got another version since it was asked for.
    pub(super) fn due_rollback(&self, stage: &str) -> Option<&Rollback> {
        let waiting = self.rollbacks.get(stage).filter(|rollback| rollback.outcome == Outcome::Waiting);
        waiting.filter(|rollback| self.present(stage).at <= rollback.knows_until)
    }

    /// Returns whether git has a rollback of `stage` that the cluster has yet to sync, and that has not had ten minutes for that.
    pub(super) fn lacks_turn(&self, stage: &str) -> bool {
        let cluster = &self.clusters[stage];
        self.rollbacks.get(stage).is_some_and(|rollback| {
            let is_present = rollback.outcome == Outcome::Arrived && self.present(stage).version == rollback.to;
            is_present
                && cluster.version == rollback.from
                && self.run(stage, &rollback.from).was_seen_to_run
                && rollback.age < 19
        })
    }

    /// Adds a commit of the main branch.
    pub(super) fn note_change(&mut self, stage: String, version: String, writer: Writer) {
        let left = self.changes(&stage).last().map(|change| change.version.clone());
        let waiting = self.rollbacks.get_mut(&stage).filter(|rollback| rollback.outcome == Outcome::Waiting);
        if let Some(rollback) = waiting.filter(|it| it.to == version && Some(&it.from) == left.as_ref()) {
            rollback.outcome = Outcome::Arrived;
            let from = rollback.from.clone();
            let now = self.now;
            let run = self.run_mut(&stage, &from);
            (run.is_rolled_back, run.rolled_back_at) = (true, now);
        }
        if let Some(run) = self.cluster(&stage).runs.get_mut(&version) {
            run.is_rolled_back = false;
        }
        let at = self.next_moment();
        self.log.push(Change { stage, version, writer, at });
    }
}
