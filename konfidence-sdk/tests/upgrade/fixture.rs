//! A bakery with one controller: the plan `ovens` moves the Promise `oven` from `v1` to `v2`. The clock starts at 12:00.

use std::sync::Arc;

use futures::FutureExt;
use jiff::Timestamp;
use konfidence_sdk::clock::{Clock, ManualClock};
use konfidence_sdk::kernel::{Interrupted, Outcome, Reconciler};
pub(crate) use konfidence_sdk::store::Fault;
use konfidence_sdk::store::{Key, MemoryStore};
use konfidence_sdk::upgrade::{UpgradeSettings, Upgrades};
pub(crate) use serde_json::{Value, json};

pub(crate) use crate::upgrade::cluster::{Cluster, Handle, at, items, merged, names, stamp, text};

pub(crate) const NOTHING: [&str; 0] = [];

/// A change that a row of a table makes.
pub(crate) type Change = fn(&Cluster);

pub(crate) struct Bakery {
    cluster: Cluster,
    pub(crate) controller: Reconciler<Upgrades>,
}

impl std::ops::Deref for Bakery {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        &self.cluster
    }
}

/// Creates plan, revision and bindings. The groups are named `a`, `b`, ... and select the bindings with that initial.
pub(crate) fn bakery(groups: Value, ovens: &str) -> Bakery {
    let clock = ManualClock::new(at("08:00"));
    let cluster = Cluster { store: MemoryStore::with_clock(Arc::new(clock.clone())), clock, traffic: Arc::default() };
    for oven in ovens.split_whitespace() {
        cluster.add_oven(oven);
    }
    cluster.clock.set(at("12:00"));
    let group = |(fields, name): (&Value, char)| {
        let selectors = fields.get("selectors").is_none().then(|| json!({"matchLabels": {"tier": name}}));
        merged(json!({"name": name, "selectors": selectors}), fields.clone())
    };
    cluster.plan().create(json!({"spec": {
        "promiseRef": {"name": "oven"},
        "upgradePath": {"from": ["v1"], "to": "v2"},
        "rolloutGroups": items(&groups).zip('a'..).map(group).collect::<Value>(),
    }}));
    cluster.add_revision();
    cluster.new_controller()
}

/// Returns a [`bakery`] after the first pass of the run `r`.
pub(crate) fn rolling(groups: Value, ovens: &str) -> (Bakery, Handle) {
    let bakery = bakery(groups, ovens);
    let run = bakery.begin("r");
    (bakery, run)
}

/// Returns a [`bakery`] in which the run `r` has its snapshot and starts with the next pass.
pub(crate) fn previewed(groups: Value, ovens: &str) -> (Bakery, Handle) {
    let bakery = bakery(groups, ovens);
    let run = bakery.preview("r");
    run.suspend(false);
    (bakery, run)
}

/// Returns a [`bakery`] whose controller crashed after it listed the first entries of `r`, before it started them.
pub(crate) fn listed(groups: Value, ovens: &str) -> (Bakery, Handle) {
    let (bakery, run) = previewed(groups, ovens);
    (bakery.crash_at("patch binding"), run)
}

/// Returns `count` names that begin with `prefix`.
pub(crate) fn many(prefix: &str, count: usize) -> String {
    (0..count).map(|number| format!("{prefix}{number:03}")).collect::<Vec<_>>().join(" ")
}

#[track_caller]
pub(crate) fn assert_has(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| text.contains(part)), "{text:?} lacks one of {parts:?}");
}

#[track_caller]
pub(crate) fn assert_one(events: &[String], parts: &[&str]) {
    assert_eq!(events.len(), 1, "{events:?}");
    assert_has(&events[0], parts);
}

impl Cluster {
    /// Returns a controller without memory: after a restart, or beside the first.
    pub(crate) fn new_controller(&self) -> Bakery {
        let controller = Upgrades::over(self.clone(), UpgradeSettings::default());
        Bakery {
            cluster: self.clone(),
            controller: controller.with_clock(self.clock.clone()).with_events(self.clone()),
        }
    }

    /// Returns the requests of the last pass that begin with one of `prefixes`.
    pub(crate) fn requests(&self, prefixes: &[&str]) -> Vec<String> {
        self.traffic().log.iter().filter(|it| prefixes.iter().any(|prefix| it.starts_with(prefix))).cloned().collect()
    }

    pub(crate) fn writes(&self) -> Vec<String> {
        self.requests(&["create", "patch", "fence", "status", "delete", "event"])
    }
}

impl Bakery {
    pub(crate) fn reconcile(&self, plan: &str) -> Result<Outcome, Interrupted> {
        self.controller.reconcile(&Key::cluster(plan)).now_or_never().unwrap()
    }

    /// Reconciles once.
    pub(crate) fn try_pass(&self) -> Result<Outcome, Interrupted> {
        self.traffic().log.clear();
        self.reconcile("ovens")
    }

    /// Reconciles once, and returns whether the key has to back off.
    pub(crate) fn backs_off(&self) -> bool {
        self.try_pass().map_or(true, |outcome| outcome.retry)
    }

    /// Reconciles until a reconcile writes nothing (U87), and returns the wake-up.
    #[track_caller]
    pub(crate) fn pass(&self) -> Option<Timestamp> {
        self.traffic().log.clear();
        let mut is_done = false;
        for _ in 0..10 {
            let before = self.writes().len();
            let outcome = self.reconcile("ovens").unwrap();
            if is_done {
                assert_eq!(self.writes()[before..], NOTHING, "U87");
                return outcome.wake_up;
            }
            is_done = !outcome.retry && outcome.wake_up.is_none_or(|time| time > self.clock.now());
        }
        panic!("no rest after {:?}", self.writes());
    }

    #[track_caller]
    pub(crate) fn pass_at(&self, time: &str) -> Option<Timestamp> {
        self.clock.set(at(time));
        self.pass()
    }

    /// Runs a pass up to a request, and returns the restarted controller.
    #[track_caller]
    pub(crate) fn crash_at(&self, request: &str) -> Bakery {
        self.fail(request, Fault::Unavailable);
        assert!(self.backs_off(), "{:?}", self.writes());
        self.heal();
        self.new_controller()
    }

    #[track_caller]
    pub(crate) fn begin(&self, run: &str) -> Handle {
        let run = self.add_run(run);
        self.pass();
        run
    }

    #[track_caller]
    pub(crate) fn preview(&self, run: &str) -> Handle {
        self.add_run(run).suspend(true);
        self.pass();
        self.run(run)
    }

    /// Lets the workflows of `ovens` succeed, and runs a pass.
    #[track_caller]
    pub(crate) fn finish(&self, ovens: &str) -> Option<Timestamp> {
        for oven in ovens.split_whitespace() {
            self.oven(oven).succeeds();
        }
        self.pass()
    }

    /// Merges fields into the plan's execution policy, and runs a pass.
    #[track_caller]
    pub(crate) fn policy(&self, policy: Value) -> Option<Timestamp> {
        self.plan().set("/spec/upgradeExecutionPolicy", policy);
        self.pass()
    }

    #[track_caller]
    pub(crate) fn hourly(&self) {
        self.policy(json!({"repeatSchedule": "0 * * * *"}));
    }
}
