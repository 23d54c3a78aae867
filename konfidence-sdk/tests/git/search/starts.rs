//! The states from which the search starts.

use serde_json::{Value, json};

use super::events::Event::{self, *};
use super::events::OLD_VERSION;
use super::facts::{Gate, Images, Settings, Team, Writer};
use super::setup::STAGES;
use super::world::{Saved, World};

pub(super) const APPROVAL: &str = "";
pub(super) const DIRECT: &str = "approval: false";
pub(super) const MERGE: &str = "pullRequest: true";
pub(super) const AUTO_MERGE: &str = "autoMerge: true, approval: false";

/// How a project differs from one with dev and prod, whose app has one image and the same version in both.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shape {
    Plain,
    WithStaging,
    /// With staging, and with pull requests in all three stages.
    PullRequestsEverywhere,
    WithSibling,
    TwoImages,
    SecondImageUnlisted,
    /// At the set-up dev has 1.1.0, and its log has no other version.
    DevAhead,
    Components,
    /// With a second app, which a freeze leaves alone.
    WithNeighbour,
    /// The same, with each app in a team of its own.
    TwoTeams,
    /// With staging, and with the default wait.
    Timed,
}

/// A state from which the search starts.
pub(super) struct Start {
    pub(super) name: &'static str,
    shape: Shape,
    /// The keys of the stage prod.
    prod: &'static str,
    /// The stage that has a policy with a freeze.
    policy: Option<&'static str>,
    gate: Option<Gate>,
    /// What leads to it.
    events: &'static [Event],
    /// What the search tries from it.
    pub(super) searched: &'static [Event],
}

const fn start(
    name: &'static str,
    prod: &'static str,
    policy: Option<&'static str>,
    events: &'static [Event],
) -> Start {
    Start { name, shape: Shape::WithStaging, prod, policy, gate: None, events, searched: &Event::SEARCHED }
}

pub(super) const STARTS: [Start; 8] = [
    start("nothing waits", DIRECT, None, &[]),
    start("staging waits for a freeze", DIRECT, Some("staging"), &[Freeze, Release]),
    start("prod waits for staging", APPROVAL, None, &[SlowStaging, Release]),
    start("prod waits for an approval", APPROVAL, None, &[Release]),
    start("prod waits for a freeze", DIRECT, Some("prod"), &[Freeze, Release]),
    start("prod waits for CI", AUTO_MERGE, Some("prod"), &[Release]),
    start("prod waits for a merge", MERGE, None, &[Release]),
    start("prod waits for its sync", MERGE, None, &[Release, SlowProd, Merge]),
];

const PLAIN: Start = Start { shape: Shape::Plain, ..start("", DIRECT, None, &[]) };

/// Small worlds, each with the few events that concern one part of the way back.
pub(super) const WAY_BACK: [Start; 18] = [
    Start {
        name: "prod has two releases",
        events: &[Release, Release],
        searched: &[MergeOldClone, ForcePush, RollBack, RollBackDev, SlowProd, CrashProd, BreakPrevious, Release],
        ..PLAIN
    },
    Start {
        name: "prod is about to crash",
        events: &[Release, SlowProd, ReleaseCrashingInProd],
        searched: &[MergeOldClone, ForcePush, RollBack, Recover, Restart, Release],
        ..PLAIN
    },
    Start {
        name: "prod has crashed late",
        events: &[Release, PassDay, CrashProd],
        searched: &[Release, ReleaseCrashingInProd, RollBack, Hotfix, MergeOldClone],
        ..PLAIN
    },
    Start {
        name: "prod has two images",
        shape: Shape::TwoImages,
        events: &[ReleaseWorker],
        searched: &[ReleaseMixed, Release, Approve, RollBack, RollBackDev, RevertProd, MergeOldClone],
        ..PLAIN
    },
    Start {
        name: "the app gains an image",
        shape: Shape::SecondImageUnlisted,
        events: &[Release, Release],
        searched: &[AddImage, RollBack, SlowProd, ReleaseCrashingInProd],
        ..PLAIN
    },
    Start {
        name: "dev is ahead at the set-up",
        shape: Shape::DevAhead,
        prod: APPROVAL,
        searched: &[RevertDevToProd, RollBackDev, Approve, Release, Pause, Restart],
        ..PLAIN
    },
    Start {
        name: "a release waits for a merge",
        prod: MERGE,
        events: &[Release, Merge, Release],
        searched: &[MergeAndRollBack, RollBack, Merge, Close, Hotfix, SlowProd, ReleaseCrashingInProd],
        ..PLAIN
    },
    Start {
        name: "a rollback waits for a merge",
        prod: MERGE,
        policy: Some("prod"),
        events: &[Release, Merge, Release, Merge, RollBackAsApprover],
        searched: &[Freeze, Override, PassDay, Close, RollBack, RollBackAsApprover, Release, Merge, Hotfix],
        ..PLAIN
    },
    Start {
        name: "prod is outside its window",
        policy: Some("prod"),
        gate: Some(Gate::Window),
        events: &[Release, Freeze],
        searched: &[RollBackAsApprover, RollBack, Override, PassDay, Open, Release, Hotfix],
        ..PLAIN
    },
    Start {
        name: "a fix soaks behind a rollback",
        prod: MERGE,
        gate: Some(Gate::Soak),
        events: &[Release, PassDay, Merge, RollBack, Release],
        searched: &[PassDay, RevertDev, Merge, Close, RollBack],
        ..PLAIN
    },
    Start {
        name: "a draft has failed its report",
        prod: AUTO_MERGE,
        gate: Some(Gate::Report),
        events: &[Release, Draft, FailReport],
        searched: &[Release, MarkReady, Open, Close, RevertDev],
        ..PLAIN
    },
    Start {
        name: "a rollback lacks a vote",
        gate: Some(Gate::Votes),
        events: &[Release, Approve, RollBackAsApprover],
        searched: &[Release, Approve, Reject, RollBackAsApprover, RollBack, Hotfix],
        ..PLAIN
    },
    Start {
        name: "every stage has pull requests",
        shape: Shape::PullRequestsEverywhere,
        prod: AUTO_MERGE,
        events: &[Release, Merge],
        searched: &[RollBackStaging, RollBackDev, RollBack, Open, Close, Merge],
        ..PLAIN
    },
    Start {
        name: "prod has a sibling",
        shape: Shape::WithSibling,
        events: &[Release],
        searched: &[RollBack, RollBackSibling, Approve, Consent, Release, CrashProd],
        ..PLAIN
    },
    Start {
        name: "prod has a frozen sibling",
        shape: Shape::WithSibling,
        policy: Some("qa"),
        events: &[Freeze, Release, Approve],
        searched: &[CrashProd, RollBack, Open, Consent],
        ..PLAIN
    },
    Start {
        name: "the stages have their default times",
        shape: Shape::Timed,
        searched: &[Release, CrashStaging, CrashProd, RollBack],
        ..PLAIN
    },
    Start {
        name: "a bot updates the second image",
        shape: Shape::TwoImages,
        events: &[SlowProd, ReleaseCrashingInProd],
        searched: &[UpdateWorkerInProd, Recover, RollBack],
        ..PLAIN
    },
    Start {
        name: "the project has components",
        shape: Shape::Components,
        prod: MERGE,
        events: &[Release, Merge, Release, Merge],
        searched: &[BreakPrevious, RollBack, Merge, Close, Release, ReleaseCrashingInProd, MergeOldClone],
        ..PLAIN
    },
];

pub(super) const TWO_APPS: Start = Start {
    name: "two apps wait for an approval",
    shape: Shape::WithNeighbour,
    prod: APPROVAL,
    policy: Some("prod"),
    events: &[Release],
    searched: &[Freeze, RevertDev, Hotfix],
    ..PLAIN
};

/// Worlds in which the team of cart has `approvers`.
pub(super) const TEAMS: [Start; 3] = [
    Start {
        name: "a team's release waits for a member",
        shape: Shape::TwoTeams,
        prod: APPROVAL,
        events: &[Release, Approve, Release],
        searched: &[OutsiderApproves, OutsiderPromotes, MoveCart, Approve, Release, RollBackAsApprover],
        ..PLAIN
    },
    Start {
        name: "a team's release waits for a merge",
        shape: Shape::TwoTeams,
        prod: MERGE,
        events: &[Release],
        searched: &[OutsiderPromotes, MoveCart, Approve, Merge],
        ..PLAIN
    },
    Start {
        name: "a team's stage needs no approval",
        shape: Shape::TwoTeams,
        events: &[Hotfix],
        searched: &[Release, OutsiderApproves, OutsiderPromotes, MoveCart, Consent],
        ..PLAIN
    },
];

impl Start {
    pub(super) fn named(name: &str) -> &'static Self {
        STARTS.iter().chain(&WAY_BACK).chain(&TEAMS).find(|start| start.name == name).unwrap()
    }

    fn settings(&self) -> Settings {
        let has_staging = matches!(self.shape, Shape::WithStaging | Shape::PullRequestsEverywhere | Shape::Timed);
        let stages = ["dev", "staging", "prod"].into_iter().filter(|stage| has_staging || *stage != "staging");
        Settings {
            stages: stages.map(String::from).collect(),
            prod: self.prod.into(),
            has_pull_requests_everywhere: self.shape == Shape::PullRequestsEverywhere,
            has_sibling: self.shape == Shape::WithSibling,
            images: match self.shape {
                Shape::TwoImages => Images::Two,
                Shape::SecondImageUnlisted => Images::SecondUnlisted,
                _ => Images::One,
            },
            has_components: self.shape == Shape::Components,
            has_neighbour: matches!(self.shape, Shape::WithNeighbour | Shape::TwoTeams),
            team: (self.shape == Shape::TwoTeams).then_some(Team::Payments),
            has_no_wait: self.shape != Shape::Timed,
        }
    }

    pub(super) fn world(&self) -> Saved {
        let (world, settings) = (World::empty(), self.settings());
        let second_image = if settings.images == Images::One { "" } else { "+1.0.0" };
        for stage in STAGES {
            if settings.has_neighbour {
                world.host.commit(&format!("{stage}/web.yaml"), "tag: 1.0.0\n", Writer::Person);
            }
            let is_ahead = stage == "dev" && self.shape == Shape::DevAhead;
            for version in if is_ahead { ["1.1.0"; 2] } else { [OLD_VERSION, "1.0.0"] } {
                world.host.set_version(stage, &format!("{version}{second_image}"), Writer::Person);
            }
        }
        world.host.state().awaits_ci = self.prod == AUTO_MERGE;
        let old_clone = world.host.main();
        world.host.state().old_clone = old_clone;
        world.facts().settings.has_components = settings.has_components;
        world.facts().gate = self.gate;
        world.run(|running| {
            running.tick().unwrap();
            running.set_up(settings).unwrap();
            running.settle().unwrap();
            self.policy.inspect(|stage| world.set_freeze(stage, false));
            self.gate.and_then(spec_of).inspect(|gate| world.set_gate("prod", "gates", gate));
            running.settle().unwrap();
            for event in self.events {
                assert_eq!(running.apply(*event), Ok(true), "{}: {event:?}\n{}", self.name, world.told());
                running.settle().unwrap();
            }
        });
        world.save()
    }
}

fn spec_of(gate: Gate) -> Option<Value> {
    match gate {
        Gate::Window => None,
        Gate::Soak => Some(json!({"name": "soak", "servedIn": [{"landscape": "dev", "for": "1h"}]})),
        Gate::Report => Some(json!({"name": "scan", "reported": {"users": ["scanner"]}})),
        Gate::Votes => Some(json!({"name": "votes", "approvals": {"required": 2}})),
    }
}

impl World {
    pub(super) fn set_gate(&self, stage: &str, policy: &str, gate: &Value) {
        let mut target = json!({"landscape": stage});
        if self.facts().settings.has_neighbour {
            target["stages"] = json!(["cart"]);
        }
        self.apply(&json!({
            "apiVersion": "konfidence.cloud/v1alpha1", "kind": "StagePolicy",
            "metadata": {"namespace": "shop", "name": policy},
            "spec": {"target": target, "gates": [gate]},
        }));
    }

    /// Opens or closes the freeze or the window. That is an edit of its policy, which ends the overrides.
    pub(super) fn set_freeze(&self, stage: &str, is_in_force: bool) {
        let gate = if self.facts().gate == Some(Gate::Window) {
            let schedule = if is_in_force { "0 0 1 7 *" } else { "0 0 * * *" };
            json!({"name": "holidays", "window": {"kind": "allow", "schedule": schedule, "duration": "24h"}})
        } else {
            let until = if is_in_force { "2028-01-01T00:00:00Z" } else { "2027-01-01T00:00:00Z" };
            json!({"name": "holidays", "freeze": {"until": until}})
        };
        self.set_gate(stage, stage, &gate);
        let mut facts = self.facts();
        facts.freeze = Some((stage.into(), is_in_force));
        facts.overrides.clear();
    }
}
