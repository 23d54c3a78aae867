//! The generator: a seed gives a first version, and steps that each compose edits with an event.

use konfidence_sdk_sim::internal::Random;
use serde_json::{Value, json};

use crate::app::{App, Fault, Form, neighbour};

/// Number of steps after the first release. In half of the sequences an incident follows.
const STEPS: usize = 3;

/// A change of the files. Most add what is absent, and drop what is there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "`apply` says what each does")]
pub enum Edit {
    RenameWeb,
    OtherKind,
    OtherCount,
    Recreate,
    Database,
    RenameDatabase,
    OtherCountOfDatabase,
    NextMajor,
    Sidecar,
    Rebuild,
    NeighboursName,
    Extra,
    Token,
    Hook,
    Migration,
}

/// A change of live objects before a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ByHand {
    /// The database is scaled to three pods, and Flux then repairs drift.
    ScaleDatabase,
    /// The front end is paused until the release has ended.
    Pause,
    /// The neighbour's release takes the Service `extra` over.
    GiveExtraAway,
    /// The worker is scaled to 0, and Flux then repairs drift.
    StopWorker,
}

/// What becomes of a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// It runs to its end.
    Release,
    /// It is rolled back after its end.
    Rollback,
    /// It has this fault, and is aborted.
    Abort(Fault),
    /// Its pods crash, and a corrected version replaces it.
    Fix,
    /// Four further versions follow without a pause, of which one crashes and is aborted.
    Burst,
    /// It serves, and then this happens.
    Incident(Incident),
}

/// What goes wrong around a release, and what a person does about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Incident {
    /// The next version is rolled back during this outage.
    RollbackDuring(Outage),
    /// The hook of the next version fails, and its job runs again when the cause is gone.
    HookFailsOnce,
    /// The worker is stopped by hand, Flux repairs drift, and the last job runs again.
    ChangeByHand,
    /// The next version is rolled back, the one after it is aborted, and both jobs run again.
    JobsRunTwice,
}

/// What is down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outage {
    /// No new pod of the worker or of the hook starts.
    Broker,
    /// No vector can be read.
    Registry,
}

impl Incident {
    /// Each of them.
    pub const ALL: [Self; 5] = [
        Self::RollbackDuring(Outage::Broker),
        Self::RollbackDuring(Outage::Registry),
        Self::HookFailsOnce,
        Self::ChangeByHand,
        Self::JobsRunTwice,
    ];
}

/// One release.
#[derive(Clone, Debug)]
pub struct Step {
    /// What happens before it.
    pub by_hand: Option<ByHand>,
    /// How its files differ from those that serve.
    pub edits: Vec<Edit>,
    /// What becomes of it.
    pub event: Event,
    /// The number of writes after which the controllers crash.
    pub crash_after: Option<usize>,
}

/// A first version, and what follows.
#[derive(Clone, Debug)]
pub struct Sequence {
    /// Version 1.
    pub first: App,
    /// The later releases.
    pub steps: Vec<Step>,
}

impl Edit {
    const ALL: [Self; 15] = [
        Self::RenameWeb,
        Self::OtherKind,
        Self::OtherCount,
        Self::Recreate,
        Self::Database,
        Self::RenameDatabase,
        Self::OtherCountOfDatabase,
        Self::NextMajor,
        Self::Sidecar,
        Self::Rebuild,
        Self::NeighboursName,
        Self::Extra,
        Self::Token,
        Self::Hook,
        Self::Migration,
    ];

    /// Makes the edit.
    pub fn apply(self, app: &mut App) {
        let other = |now: &str, [one, two]: [&str; 2]| if now == one { two.to_owned() } else { one.to_owned() };
        match self {
            // Only a Deployment that keeps running through an update can run side by side.
            Self::OtherKind | Self::Recreate if app.is_side_by_side => {}
            Self::RenameWeb => app.web = other(&app.web, ["web", "site"]),
            Self::OtherKind => app.web_kind = other(&app.web_kind, ["Deployment", "StatefulSet"]),
            Self::OtherCount => app.web_replicas = next_count(app.web_replicas),
            Self::Recreate => app.is_recreated ^= true,
            Self::Database => app.db = app.db.is_none().then(|| "db".into()),
            Self::RenameDatabase => app.db = app.db.as_deref().map(|name| other(name, ["db", "pg"])),
            Self::OtherCountOfDatabase => app.db_replicas = next_count(app.db_replicas),
            Self::NextMajor => app.db_major += 1,
            Self::Sidecar => app.has_sidecar ^= true,
            Self::Rebuild => app.bridge = Some(app.version),
            Self::NeighboursName => app.has_search = true,
            Self::Extra => app.has_extra ^= true,
            Self::Token => app.has_token = app.form == Form::Chart,
            Self::Hook => app.has_hook ^= true,
            Self::Migration => app.has_migration ^= true,
        }
    }
}

impl ByHand {
    /// Returns the object that it changes as `KIND/NAME`, and the merge patch.
    pub fn patch(self, app: &App, namespace: &str) -> (String, Value) {
        match self {
            Self::ScaleDatabase => {
                (format!("StatefulSet/{}", app.db.as_deref().unwrap()), json!({"spec": {"replicas": 3}}))
            }
            Self::StopWorker => ("Deployment/worker".into(), json!({"spec": {"replicas": 0}})),
            Self::Pause => (app.front_end(), json!({"spec": {"paused": true}})),
            Self::GiveExtraAway => {
                let annotations = neighbour(namespace).remove(0)["metadata"]["annotations"].take();
                (
                    "Service/extra".into(),
                    json!({"metadata": {"annotations": annotations}, "spec": {"selector": {"app": "search"}}}),
                )
            }
        }
    }
}

fn next_count(count: Option<u32>) -> Option<u32> {
    match count {
        Some(1) => Some(2),
        Some(_) => None,
        None => Some(1),
    }
}

fn pick<T: Copy>(random: &mut Random, all: &[T]) -> T {
    all[random.below(all.len())]
}

impl Sequence {
    /// Returns the sequence of this seed.
    pub fn of(seed: u64) -> Self {
        let random = &mut Random::new(seed);
        let mut first = App::new(pick(random, &[Form::Chart, Form::Manifests]), random.below(4) == 0);
        first.is_shared = seed % 2 == 1;
        for edit in Edit::ALL {
            if edit != Edit::NeighboursName && edit != Edit::Database && random.below(3) == 0 {
                edit.apply(&mut first);
            }
        }
        let mut steps: Vec<_> = (0..STEPS).map(|_| Step::draw(random, first.is_side_by_side)).collect();
        if random.below(2) == 0 {
            let event = Event::Incident(pick(random, &Incident::ALL));
            steps.push(Step { by_hand: None, event, ..Step::draw(random, first.is_side_by_side) });
        }
        Self { first, steps }
    }
}

impl Step {
    fn draw(random: &mut Random, is_side_by_side: bool) -> Self {
        // Side by side, a LimitRange is applied only when the pods run already.
        let last = if is_side_by_side { Event::Burst } else { Event::Abort(Fault::Limit) };
        let aborts = [Fault::Crash, Fault::Crash, Fault::Typo].map(Event::Abort);
        let events = [&[Event::Release, Event::Release, Event::Rollback, Event::Fix, last], &aborts[..]].concat();
        let by_hand = pick(random, &[ByHand::ScaleDatabase, ByHand::Pause, ByHand::GiveExtraAway]);
        Self {
            by_hand: (random.below(3) == 0).then_some(by_hand),
            edits: (0..=random.below(3)).map(|_| pick(random, &Edit::ALL)).collect(),
            event: pick(random, &events),
            crash_after: (random.below(3) == 0).then(|| random.below(30)),
        }
    }
}
