//! What can happen to a world.

use jiff::SignedDuration;

use super::facts::{Facts, Gate, Images, Outcome, Settings, Writer};
use super::people::Role::{Approver, Gatekeeper};
use super::starts::{APPROVAL, MERGE};
use super::world::{Running, World};
use super::{judge, judge_way_back};

/// A version that all stages had before the set-up.
pub(super) const OLD_VERSION: &str = "0.9.0";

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
    /// A gatekeeper rolls prod back.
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

    // The following ones occur only in the worlds of the way back.
    RollBackDev,
    RollBackStaging,
    RollBackSibling,
    /// An approver, who can override nothing, rolls prod back.
    RollBackAsApprover,
    /// A person merges the pull request of prod, and rolls back before the controllers have seen that.
    MergeAndRollBack,
    /// A person closes the open pull requests.
    Close,
    /// A person marks the open pull requests as drafts.
    Draft,
    MarkReady,
    /// A gatekeeper overrides the freeze or the window for the rollback that waits, or else for the open pull request.
    Override,
    /// A day passes, which ends each override and each soak.
    PassDay,
    /// CI reports a failure for the version of prod's open pull request.
    FailReport,
    /// The pods of the version that runs in prod begin to crash.
    CrashProd,
    /// The version that prod had before can no longer start there.
    BreakPrevious,
    /// A colleague with a clone from the set-up edits the README, runs `git pull`, and pushes.
    MergeOldClone,
    /// A force-push removes the last change of a version.
    ForcePush,
    /// A person gives dev the version that prod has.
    RevertDevToProd,
    /// A bot raises only the second image in dev.
    ReleaseWorker,
    /// A bot raises the first image and takes the second one back, which crashes in prod.
    ReleaseMixed,
    /// A bot raises the second image in prod. The first one crashes beside it if it does now.
    UpdateWorkerInProd,
    /// `setup` makes the second image a field.
    AddImage,

    // The following ones occur only in the worlds with teams.
    /// An approver from another team patches the status of prod's newest candidate.
    OutsiderApproves,
    /// The same user creates a promotion of dev's version, and approves that.
    OutsiderPromotes,
    /// `setup` moves cart to the other team.
    MoveCart,
}

use Event::*;

impl Event {
    #[rustfmt::skip]
    pub(super) const SEARCHED: [Self; 22] = [
        Release, ReleaseFailingHook, ReleaseCrashingInProd, CrashStaging, LoseStaging, ScaleDevToZero, Recover, RevertDev,
        RevertDevToOldVersion, RevertProd, Hotfix, Approve, Consent, Merge, RollBack, Open, LoseAnswer, Pause, Restart,
        RequireApproval, AddStage, PruneStaging,
    ];
    /// What random sequences add. The last three are there twice, so that releases get far.
    pub(super) const FURTHER: [Self; 10] =
        [Freeze, RevertStaging, Reject, SlowStaging, SlowProd, Continue, RequireMerge, Release, Approve, Merge];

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
            | ReleaseWorker
            | MergeOldClone
            | PassDay
            | OutsiderApproves
            | OutsiderPromotes
            | Reject => true,
            MoveCart => can_set_up,
            CrashStaging => has_stage("staging") && !crashes_in_staging,
            LoseStaging => has_stage("staging") && staging.lost_since.is_none(),
            ScaleDevToZero => !facts.clusters["dev"].is_scaled_to_zero,
            Recover => {
                let mut clusters = facts.clusters.values();
                crashes_in_staging || clusters.any(|it| it.lost_since.is_some() || it.is_slow || it.is_scaled_to_zero)
            }
            RevertDev => has_changed("dev"),
            RevertStaging => has_changed("staging"),
            RevertProd | BreakPrevious => has_changed("prod"),
            RevertDevToOldVersion => facts.present("dev").version != OLD_VERSION,
            RollBack | RollBackAsApprover | MergeAndRollBack => has_changed("prod") && can_set_up,
            RollBackDev => has_changed("dev") && can_set_up,
            RollBackStaging => has_changed("staging") && can_set_up,
            RollBackSibling => has_changed("qa") && can_set_up,
            Close | Draft | FailReport => host.has_open_pull_request(),
            MarkReady => !host.drafts.is_empty(),
            Override => facts.is_frozen("prod", "") && can_set_up,
            CrashProd => facts.run("prod", &facts.clusters["prod"].version).crashes_since.is_none(),
            ForcePush => host.before_last_change.is_some() && facts.log.last().is_some_and(|it| has_changed(&it.stage)),
            RevertDevToProd => facts.present("dev").version != facts.present("prod").version,
            ReleaseMixed => !facts.present("dev").version.ends_with("+1.0.0"),
            UpdateWorkerInProd => facts.present("prod").version.ends_with("+1.0.0"),
            AddImage => facts.settings.images == Images::SecondUnlisted && can_set_up,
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

impl World {
    /// Returns a tag that dev has never had for the image with this index.
    fn next_tag(&self, image: usize) -> String {
        let facts = self.facts();
        let tags = facts.changes("dev").into_iter().map(|change| change.version.split('+').nth(image).unwrap());
        format!("1.{}.0", tags.map(judge::numbers).max().unwrap()[1] + 1)
    }

    /// Gives dev these tags, by the index of their image, and returns its version.
    fn release_tags(&self, changes: &[(usize, &str)]) -> String {
        let present = self.facts().present("dev").version.clone();
        let mut tags: Vec<_> = present.split('+').collect();
        for (image, tag) in changes {
            tags[*image] = tag;
        }
        let version = tags.join("+");
        if self.facts().settings.has_components {
            self.name_in_ci(&version);
        } else {
            self.host.set_version("dev", &version, Writer::Person);
        }
        self.report(&version, true);
        version
    }

    /// Gives dev the next version, and returns it.
    fn release(&self) -> String {
        self.release_tags(&[(0, &self.next_tag(0))])
    }

    fn previous(&self, stage: &str) -> String {
        self.facts().changes(stage).iter().nth_back(1).unwrap().version.clone()
    }

    fn revert(&self, stage: &str) {
        self.host.set_version(stage, &self.previous(stage), Writer::Person);
    }

    fn crash(&self, stage: &str, version: &str) {
        let mut facts = self.facts();
        let (now, cluster) = (facts.now, facts.cluster(stage));
        let is_young = stage == "prod" && cluster.version == version && cluster.age < 16;
        let run = facts.run_mut(stage, version);
        (run.crashes_since, run.has_crashed_in_watch) = (Some(now), is_young && !run.has_soaked);
    }

    fn pass_day(&self) {
        self.clock.advance(SignedDuration::from_hours(25));
        let mut facts = self.facts();
        facts.overrides.clear();
        facts.rollbacks.values_mut().filter(|it| it.outcome == Outcome::Arrived).for_each(|it| it.age += 3000);
        for cluster in facts.clusters.values_mut() {
            cluster.runs.entry(cluster.version.clone()).or_default().has_soaked = true;
        }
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
}

impl Running<'_> {
    fn change_settings(&self, change: impl FnOnce(&mut Settings)) -> Result<(), String> {
        let mut settings = self.world.facts().settings.clone();
        change(&mut settings);
        self.set_up(settings).map(drop)
    }

    fn release_failing_hook(&self) -> Result<(), String> {
        let world = self.world;
        let version = world.release();
        world.facts().run_mut("dev", &version).fails_its_hook = true;
        // The controllers read git between the two commits, and Argo CD only after the second.
        world.facts().cluster("dev").is_slow = true;
        self.tick()?;
        world.facts().cluster("dev").is_slow = false;
        world.host.commit("README.md", &version, Writer::Person);
        Ok(())
    }

    /// Lets `event` happen, and returns whether it could. After `Restart`, the caller starts new controllers.
    pub(super) fn apply(&self, event: Event) -> Result<bool, String> {
        let world = self.world;
        if !event.is_possible(&world.facts(), &world.host.state()) {
            return Ok(false);
        }
        let now = world.facts().next_moment();
        let frozen_stage = world.facts().freeze.clone().map(|(stage, _)| stage);
        let running = |stage: &str| world.facts().clusters[stage].version.clone();
        let mut has_happened = true;
        match event {
            Release => _ = world.release(),
            ReleaseFailingHook => self.release_failing_hook()?,
            ReleaseCrashingInProd => world.crash("prod", &world.release()),
            ReleaseWorker => _ = world.release_tags(&[(1, &world.next_tag(1))]),
            UpdateWorkerInProd => {
                let present = world.facts().present("prod").version.clone();
                let updated = present.replace("+1.0.0", "+1.0.1");
                world.host.set_version("prod", &updated, Writer::Person);
                if world.facts().run("prod", &present).crashes_since.is_some() {
                    world.crash("prod", &updated);
                }
            }
            ReleaseMixed => world.crash("prod", &world.release_tags(&[(0, &world.next_tag(0)), (1, "1.0.0")])),
            CrashStaging => world.crash("staging", &running("staging")),
            CrashProd => world.crash("prod", &running("prod")),
            BreakPrevious => world.crash("prod", &world.previous("prod")),
            LoseStaging => world.facts().cluster("staging").lost_since = Some(now),
            ScaleDevToZero => world.facts().cluster("dev").is_scaled_to_zero = true,
            SlowStaging => world.facts().cluster("staging").is_slow = true,
            SlowProd => world.facts().cluster("prod").is_slow = true,
            Recover => world.recover(),
            RevertDev => world.revert("dev"),
            RevertStaging => world.revert("staging"),
            RevertProd => world.revert("prod"),
            RevertDevToOldVersion => world.host.set_version("dev", OLD_VERSION, Writer::Person),
            RevertDevToProd => {
                let version = world.facts().present("prod").version.clone();
                world.host.set_version("dev", &version, Writer::Person);
            }
            MergeOldClone => world.host.merge_old_clone(),
            ForcePush => {
                let stage = world.facts().log.last().unwrap().stage.clone();
                world.host.force_push(&stage, &world.previous(&stage));
            }
            Hotfix => world.hotfix(),
            Approve | Consent => has_happened = world.approve(event == Consent),
            OutsiderApproves => has_happened = world.approve_as_outsider(),
            OutsiderPromotes => has_happened = world.promote_as_outsider(),
            MoveCart => self.move_cart()?,
            Reject => has_happened = world.reject(),
            Merge => has_happened = world.merge(|_, _| true),
            Close => world.close_pull_requests(),
            Draft => world.mark_as_drafts(),
            MarkReady => world.host.state().drafts.clear(),
            FailReport => has_happened = world.fail_report(),
            RollBack => has_happened = world.roll_back("prod", Gatekeeper)?,
            RollBackAsApprover => has_happened = world.roll_back("prod", Approver)?,
            RollBackDev => has_happened = world.roll_back("dev", Gatekeeper)?,
            RollBackStaging => has_happened = world.roll_back("staging", Gatekeeper)?,
            RollBackSibling => has_happened = world.roll_back("qa", Gatekeeper)?,
            MergeAndRollBack => {
                // Without time passing, no poll is due, so the rollback starts first.
                self.reconcile()?;
                has_happened = world.merge(|stage, _| stage == "prod");
                if has_happened {
                    world.judge_commits()?;
                    world.roll_back("prod", Gatekeeper)?;
                    self.reconcile()?;
                }
            }
            Override => has_happened = world.override_freeze()?,
            PassDay => world.pass_day(),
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
            AddImage => {
                world.facts().fields_changed_at = now;
                self.change_settings(|settings| settings.images = Images::Two)?;
            }
        }
        if has_happened {
            world.host.state().is_down = false;
        }
        world.judge_commits().map(|()| has_happened)
    }

    /// Requires that each revert and each rollback that is due arrives, while no gate opens and no new version comes.
    ///
    /// People only merge their green pull requests, and give a rollback the votes and the override that it lacks.
    fn finish_way_back(&self) -> Result<(), String> {
        let world = self.world;
        let stages = world.facts().settings.all_stages();
        let fault = || {
            let facts = world.facts();
            let lacks_rollback = stages.iter().any(|stage| facts.due_rollback(stage).is_some());
            let lacks_revert = stages.iter().any(|stage| judge_way_back::is_revert_due(&facts, stage));
            lacks_rollback
                .then_some("a rollback does not arrive")
                .or(lacks_revert.then_some("a crashing release is not reverted"))
        };
        for _ in 0..4 {
            if fault().is_none() {
                return Ok(());
            }
            self.settle()?;
            let waiting = world.facts().due_rollback("prod").cloned();
            if waiting.as_ref().is_some_and(|rollback| world.facts().is_frozen("prod", &rollback.to)) {
                self.apply(Override)?;
            } else if waiting.is_some_and(|rollback| !rollback.has_votes) {
                self.apply(Approve)?;
            } else {
                world.merge(|stage, version| world.facts().changes(stage).iter().any(|it| it.version == version));
                world.judge_commits()?;
            }
        }
        fault().map_or(Ok(()), |fault| Err(fault.into()))
    }

    /// Ends all faults. Then the way back has to get through, and a good version has to reach prod while people only approve and merge.
    pub(super) fn finish(&self) -> Result<(), String> {
        let world = self.world;
        world.recover();
        world.facts().is_paused = false;
        {
            let mut host = world.host.state();
            (host.loses_next_answer, host.is_down, host.awaits_ci) = (false, false, false);
            host.drafts.clear();
        }
        self.finish_way_back()?;
        self.apply(Open)?;
        if world.facts().settings.has_components {
            // The version that CI has named last may not be in git yet, and the next one must not get the same tag.
            self.settle()?;
        }
        let due = judge::due_version(&world.facts());
        let version = due.unwrap_or_else(|| world.release());
        for _ in 0..8 {
            self.settle()?;
            if world.facts().gate == Some(Gate::Soak) {
                self.apply(PassDay)?;
                self.settle()?;
            }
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
