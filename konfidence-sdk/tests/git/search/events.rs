//! What can happen to a world, and the states from which the search starts.

use konfidence_sdk::project::{ProjectError, Request};
use serde_json::json;

use super::facts::{Approval, Facts, Settings, Writer};
use super::setup::STAGES;
use super::world::{Running, Saved, World};
use super::{judge, ready};

/// A version that all stages had before the set-up.
const OLD_VERSION: &str = "0.9.0";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Event {
    /// A bot commits a good version to dev.
    Release,
    /// The same with a version whose hook fails in dev. Argo CD syncs it at a later commit.
    ReleaseFailingHook,
    /// The same with a version that crashes in prod.
    ReleaseCrashingInProd,
    /// The pods of the version that runs in staging begin to crash.
    CrashStaging,
    /// The cluster of staging stops answering.
    LoseStaging,
    ScaleDevToZero,
    /// Staging recovers and answers, dev gets its pods, and each Argo CD syncs again.
    Recover,
    /// A person reverts the last commit to dev. A second revert brings the version back.
    RevertDev,
    /// A person returns dev to a version from before the set-up.
    RevertDevToOldVersion,
    RevertProd,
    /// A person commits a version to prod that no other stage has.
    Hotfix,
    /// A person approves the newest candidate of each stage.
    Approve,
    /// The same with the consent that the approval asks for.
    Consent,
    /// A person merges the pull request, if its status is green.
    Merge,
    /// A person rolls prod back.
    RollBack,
    /// The freeze ends, and the team's CI passes.
    Open,
    /// The answer to the next push is lost. The host is then down until the next event.
    LoseAnswer,
    /// The controllers stop until the next `Restart`.
    Pause,
    Restart,
    /// `setup` gives prod its default settings: an approval, and no pull request.
    RequireApproval,
    /// `setup` adds the stage qa before prod.
    AddStage,
    /// `setup --prune` removes staging.
    PruneStaging,

    // The following ones occur only in stories, in random sequences, and on the way to a start.
    Freeze,
    RevertStaging,
    Reject,
    SlowStaging,
    SlowProd,
    /// The paused controllers go on, with their memory.
    Continue,
    /// `setup` has a person merge the releases of prod.
    RequireMerge,
}

use Event::*;

impl Event {
    #[rustfmt::skip]
    pub(super) const SEARCHED: [Self; 22] = [
        Release, ReleaseFailingHook, ReleaseCrashingInProd, CrashStaging, LoseStaging, ScaleDevToZero, Recover, RevertDev,
        RevertDevToOldVersion, RevertProd, Hotfix, Approve, Consent, Merge, RollBack, Open, LoseAnswer, Pause, Restart,
        RequireApproval, AddStage, PruneStaging,
    ];
    pub(super) const FURTHER: [Self; 7] =
        [Freeze, RevertStaging, Reject, SlowStaging, SlowProd, Continue, RequireMerge];

    /// Returns whether it can happen, as far as the facts tell.
    pub(super) fn is_possible(self, facts: &Facts, host: &super::host::State) -> bool {
        let has_stage = |name: &str| facts.settings.stages.iter().any(|stage| stage == name);
        let has_changed = |stage: &str| facts.changes(stage).len() > 2;
        let staging = &facts.clusters["staging"];
        let crashes_in_staging = facts.run("staging", &staging.version).crashes_since.is_some();
        let can_set_up = !facts.is_paused && !host.is_down;
        match self {
            Release
            | ReleaseFailingHook
            | ReleaseCrashingInProd
            | Hotfix
            | Restart
            | Approve
            | Consent
            | Merge
            | Reject => true,
            CrashStaging => has_stage("staging") && !crashes_in_staging,
            LoseStaging => has_stage("staging") && staging.lost_since.is_none(),
            ScaleDevToZero => !facts.clusters["dev"].is_scaled_to_zero,
            Recover => {
                let mut clusters = facts.clusters.values();
                crashes_in_staging || clusters.any(|it| it.lost_since.is_some() || it.is_slow || it.is_scaled_to_zero)
            }
            RevertDev => has_changed("dev"),
            RevertStaging => has_changed("staging"),
            RevertProd => has_changed("prod"),
            RevertDevToOldVersion => facts.present("dev").version != OLD_VERSION,
            RollBack => has_changed("prod") && facts.rollback.is_none() && can_set_up,
            Open => host.awaits_ci || facts.freeze.as_ref().is_some_and(|(_, is_in_force)| *is_in_force),
            Freeze => facts.freeze.as_ref().is_some_and(|(_, is_in_force)| !is_in_force) && !facts.is_paused,
            LoseAnswer => !host.loses_next_answer,
            Pause => !facts.is_paused,
            Continue => facts.is_paused,
            SlowStaging => !staging.is_slow,
            SlowProd => !facts.clusters["prod"].is_slow,
            RequireApproval => can_set_up && !facts.settings.prod.is_empty(),
            RequireMerge => can_set_up && facts.settings.prod != MERGE,
            AddStage => can_set_up && !has_stage("qa"),
            PruneStaging => can_set_up && has_stage("staging"),
        }
    }
}

pub(super) const APPROVAL: &str = "";
pub(super) const DIRECT: &str = "approval: false";
pub(super) const MERGE: &str = "pullRequest: true";
pub(super) const AUTO_MERGE: &str = "autoMerge: true, approval: false";

/// A state from which the search starts.
pub(super) struct Start {
    pub(super) name: &'static str,
    /// The keys of the stage prod.
    prod: &'static str,
    /// The stage that has a policy with a freeze.
    policy: Option<&'static str>,
    events: &'static [Event],
}

pub(super) const STARTS: [Start; 8] = [
    Start { name: "nothing waits", prod: DIRECT, policy: None, events: &[] },
    Start { name: "staging waits for a freeze", prod: DIRECT, policy: Some("staging"), events: &[Freeze, Release] },
    Start { name: "prod waits for staging", prod: APPROVAL, policy: None, events: &[SlowStaging, Release] },
    Start { name: "prod waits for an approval", prod: APPROVAL, policy: None, events: &[Release] },
    Start { name: "prod waits for a freeze", prod: DIRECT, policy: Some("prod"), events: &[Freeze, Release] },
    Start { name: "prod waits for CI", prod: AUTO_MERGE, policy: Some("prod"), events: &[Release] },
    Start { name: "prod waits for a merge", prod: MERGE, policy: None, events: &[Release] },
    Start { name: "prod waits for its sync", prod: MERGE, policy: None, events: &[Release, SlowProd, Merge] },
];

impl Start {
    pub(super) fn named(name: &str) -> &'static Self {
        STARTS.iter().find(|start| start.name == name).unwrap()
    }

    pub(super) fn world(&self) -> Saved {
        let world = World::empty();
        for stage in STAGES {
            world.facts().cluster(stage);
            for version in [OLD_VERSION, "1.0.0"] {
                world.host.set_version(stage, version, Writer::Person);
            }
        }
        world.host.state().awaits_ci = self.prod == AUTO_MERGE;
        world.run(|running| {
            running.tick().unwrap();
            let stages = ["dev", "staging", "prod"].map(String::from).into();
            running.set_up(Settings { stages, prod: self.prod.into() }).unwrap();
            running.settle().unwrap();
            if let Some(stage) = self.policy {
                world.set_freeze(stage, false);
                running.settle().unwrap();
            }
            for event in self.events {
                assert!(running.apply(*event).unwrap(), "{}: {event:?} is not possible", self.name);
                running.settle().unwrap();
            }
        });
        world.save()
    }
}

impl World {
    fn set_freeze(&self, stage: &str, is_in_force: bool) {
        let until = if is_in_force { "2028-01-01T00:00:00Z" } else { "2027-01-01T00:00:00Z" };
        self.apply(&json!({
            "apiVersion": "konfidence.cloud/v1alpha1", "kind": "StagePolicy",
            "metadata": {"namespace": "shop", "name": stage},
            "spec": {"target": {"landscape": stage}, "gates": [{"name": "holidays", "freeze": {"until": until}}]},
        }));
        self.facts().freeze = Some((stage.into(), is_in_force));
    }

    /// Commits the next version to dev, and returns it.
    fn release(&self) -> String {
        let minor = self.facts().changes("dev").iter().map(|change| judge::numbers(&change.version)).max().unwrap()[1];
        let version = format!("1.{}.0", minor + 1);
        self.host.set_version("dev", &version, Writer::Person);
        version
    }

    fn revert(&self, stage: &str) {
        let before = self.facts().changes(stage).iter().nth_back(1).unwrap().version.clone();
        self.host.set_version(stage, &before, Writer::Person);
    }

    fn hotfix(&self) {
        let facts = self.facts();
        let present = judge::numbers(&facts.present("prod").version);
        let mut versions = (1..).map(|patch| format!("{}.{}.{patch}", present[0], present[1]));
        let unused = versions.find(|version| facts.log.iter().all(|change| change.version != *version)).unwrap();
        self.host.set_version("prod", &unused, Writer::Person);
    }

    fn recover(&self) {
        for (stage, cluster) in &mut self.facts().clusters {
            (cluster.lost_since, cluster.is_slow, cluster.is_scaled_to_zero) = (None, false, false);
            for run in cluster.runs.values_mut().filter(|_| stage == "staging") {
                (run.crashes_since, run.was_seen_to_crash) = (None, false);
            }
        }
    }

    /// Approves the first candidate of each stage, and returns whether any approval was accepted.
    fn approve(&self, gives_consent: bool) -> bool {
        let project = self.project();
        let stages = self.facts().settings.stages.clone();
        let mut has_approved = false;
        for stage in stages.into_iter().skip(1) {
            let Some(review) = ready(project.candidates("cart", &stage)).unwrap().into_iter().next() else { continue };
            let approve = |request: &Request| ready(project.approve(&review.promotion, request));
            let request = match (approve(&Request::by("anna").dry_run(true)), gives_consent) {
                (Ok(_), false) => Request::by("anna"),
                (Err(ProjectError::ConsentRequired { names, .. }), true) => Request::by("anna").consenting_to(names),
                _ => continue,
            };
            approve(&request).unwrap();
            let mut facts = self.facts();
            let version = version_of(&review.vector);
            let knows_until = facts.observed;
            facts.approvals.push(Approval { stage, version, knows_until, has_consent: gives_consent });
            has_approved = true;
        }
        has_approved
    }

    fn reject(&self) -> bool {
        let project = self.project();
        let Some(review) = ready(project.candidates("cart", "prod")).unwrap().into_iter().next() else { return false };
        self.facts().refused.insert(version_of(&review.vector));
        ready(project.reject(&review.promotion, &Request::by("anna").comment("not now"))).is_ok()
    }

    fn merge(&self) -> bool {
        let green = self.host.green_pull_requests();
        for (request, ..) in &green {
            self.host.squash(request, Writer::Merge);
        }
        !green.is_empty()
    }

    fn roll_back(&self) -> Result<bool, String> {
        let request = Request::by("anna").comment("too slow");
        let Ok(rollback) = ready(self.project().roll_back("prod", "cart", None, &request)) else { return Ok(false) };
        let version = version_of(&rollback.promotion.spec.vector);
        let mut facts = self.facts();
        let present = facts.present("prod").version.clone();
        // After a failed release has been reverted, a rollback may only confirm that.
        if version != present {
            // The command cannot know of a commit that the controllers have not read. Its rollback must not replace that one.
            if facts.present("prod").at <= facts.observed {
                judge::judge_way_back(&facts, "prod", &version)?;
            }
            facts.rollback = Some((version, facts.observed));
        }
        facts.refused.insert(present);
        Ok(true)
    }
}

fn version_of(vector: &str) -> String {
    vector.rsplit('=').next().unwrap().into()
}

impl Running<'_> {
    fn change_settings(&self, change: impl FnOnce(&mut Settings)) -> Result<(), String> {
        let mut settings = self.world.facts().settings.clone();
        change(&mut settings);
        self.set_up(settings).map(drop)
    }

    /// Lets `event` happen, and returns whether it could. After `Restart`, the caller starts new controllers.
    pub(super) fn apply(&self, event: Event) -> Result<bool, String> {
        let world = self.world;
        if !event.is_possible(&world.facts(), &world.host.state()) {
            return Ok(false);
        }
        let now = Some(world.facts().next_moment());
        let frozen_stage = world.facts().freeze.clone().map(|(stage, _)| stage);
        let mut has_happened = true;
        match event {
            Release => _ = world.release(),
            ReleaseFailingHook => {
                let version = world.release();
                world.facts().run_mut("dev", &version).fails_its_hook = true;
                // The controllers read git between the two commits, and Argo CD only after the second.
                world.facts().cluster("dev").is_slow = true;
                self.tick()?;
                world.facts().cluster("dev").is_slow = false;
                world.host.commit("README.md", &version, Writer::Person);
            }
            ReleaseCrashingInProd => {
                let version = world.release();
                world.facts().run_mut("prod", &version).crashes_since = now;
            }
            CrashStaging => {
                let version = world.facts().clusters["staging"].version.clone();
                world.facts().run_mut("staging", &version).crashes_since = now;
            }
            LoseStaging => world.facts().cluster("staging").lost_since = now,
            ScaleDevToZero => world.facts().cluster("dev").is_scaled_to_zero = true,
            SlowStaging => world.facts().cluster("staging").is_slow = true,
            SlowProd => world.facts().cluster("prod").is_slow = true,
            Recover => world.recover(),
            RevertDev => world.revert("dev"),
            RevertStaging => world.revert("staging"),
            RevertProd => world.revert("prod"),
            RevertDevToOldVersion => world.host.set_version("dev", OLD_VERSION, Writer::Person),
            Hotfix => world.hotfix(),
            Approve | Consent => has_happened = world.approve(event == Consent),
            Reject => has_happened = world.reject(),
            Merge => has_happened = world.merge(),
            RollBack => has_happened = world.roll_back()?,
            Freeze => frozen_stage.iter().for_each(|stage| world.set_freeze(stage, true)),
            Open => {
                world.host.state().awaits_ci = false;
                if let Some(stage) = &frozen_stage {
                    world.set_freeze(stage, false);
                }
            }
            LoseAnswer => world.host.state().loses_next_answer = true,
            Pause => world.facts().is_paused = true,
            Restart | Continue => world.facts().is_paused = false,
            RequireApproval => self.change_settings(|settings| settings.prod = APPROVAL.into())?,
            RequireMerge => self.change_settings(|settings| settings.prod = MERGE.into())?,
            AddStage => self.change_settings(|it| it.stages.insert(it.stages.len() - 1, "qa".into()))?,
            PruneStaging => self.change_settings(|settings| settings.stages.retain(|stage| stage != "staging"))?,
        }
        if has_happened {
            world.host.state().is_down = false;
        }
        world.judge_commits().map(|()| has_happened)
    }

    /// Ends all faults, and requires that a good version reaches prod while people only approve and merge.
    pub(super) fn finish(&self) -> Result<(), String> {
        let world = self.world;
        world.recover();
        world.facts().is_paused = false;
        self.apply(Open)?;
        {
            let mut host = world.host.state();
            (host.loses_next_answer, host.is_down) = (false, false);
        }
        let due = judge::due_version(&world.facts());
        let version = due.unwrap_or_else(|| world.release());
        for _ in 0..8 {
            self.settle()?;
            if world.facts().run("prod", &version).has_run {
                return Ok(());
            }
            if !self.apply(Merge)? && !self.apply(Approve)? && !self.apply(Consent)? {
                break;
            }
        }
        Err("a good version does not arrive".into())
    }
}
