//! What a team does in a sequence, on any stage.

mod incidents;

use std::collections::BTreeSet;
use std::fmt;

use konfidence_sdk_core::marks::ABORTED;
use konfidence_sdk_sim::internal::fixture::{condition_of, describe, items, text};
use serde_json::Value;

use crate::app::{App, Fault, Form, unowned_service};
use crate::judge::{Judge, Seen};
use crate::sequence::{ByHand, Event, Outage, Sequence, Step};

/// Seconds after which an abort or a fix has waited for the end of a timeout, which is 90 seconds.
const MAX_RECOVERY: u64 = 70;

/// A namespace, and the tools that release into it.
pub trait Stage {
    /// Begins the release of `app`. With `replaces`, it takes the place of one that is under way.
    fn push(&mut self, app: &App, replaces: bool);
    /// Waits until the last push has succeeded, or has failed and is undone. It accepts findings, and returns whether it serves.
    fn await_end(&mut self) -> bool;
    /// Waits as [`await_end`](Self::await_end) does, or until `is_reached` holds, which it returns.
    fn await_state(&mut self, is_reached: &dyn Fn(&Seen) -> bool) -> bool;
    /// Aborts the last push, and waits for the return.
    fn abort(&mut self);
    /// Goes back to the version before the active one, and waits for that.
    fn roll_back(&mut self);
    /// Changes the live objects of `app`.
    fn by_hand(&mut self, change: ByHand, app: &App);
    /// Begins or ends an outage.
    fn set_outage(&mut self, outage: Outage, is_down: bool);
    /// Runs the CI job of the last push again.
    fn push_again(&mut self);
    /// Gives the controllers the time to undo something, and returns what runs then, with all that `status` says.
    fn linger(&mut self) -> (Seen, String);
    /// Creates an object by hand.
    fn create(&mut self, object: &Value);
    /// Resumes the front end of `app`, if it is paused.
    fn resume(&mut self, app: &App);
    /// Has the controllers crash after this number of writes.
    fn crash_after(&mut self, writes: usize);
    /// Waits until nothing changes any more, or until it is clear that `app` will not run alone.
    fn rest(&mut self, app: &App) -> Seen;
    /// Returns the seconds since any fixed moment.
    fn seconds(&self) -> u64;
    /// Runs `action` with the judge that sees its writes.
    fn judge(&mut self, action: &mut dyn FnMut(&mut Judge));
}

/// A Stage object, as a user reads it.
#[derive(Debug)]
pub struct StageStatus(pub Value);

/// How far a release is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Progress {
    /// It, or the return from it, has not ended.
    UnderWay,
    /// Its findings wait for an acceptance with this hash.
    Stopped(String),
    /// It is active.
    Serves,
    /// It has failed, and the return has ended.
    Failed,
}

fn version_of(vector: &str) -> Option<u32> {
    vector.rsplit(':').next()?.parse().ok()
}

/// Writes its conditions.
impl fmt::Display for StageStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut conditions = items(&self.0["status"]["conditions"]).filter(|it| it["type"] != "InPlace");
        conditions.try_for_each(|it| write!(f, "\n    {} {}", text(&it["type"]), describe(it)))
    }
}

impl StageStatus {
    /// Returns the version of the active vector.
    pub fn active(&self) -> Option<u32> {
        version_of(text(&self.0["status"]["active"]["vector"]))
    }

    /// Returns how far the release of `version` is.
    pub fn progress_of(&self, version: u32) -> Progress {
        let ready = condition_of(&self.0, "Ready");
        let is_current = ready["observedGeneration"] == self.0["metadata"]["generation"]
            && version_of(text(&self.0["spec"]["vector"])) == Some(version);
        let is_aborted = self.0["metadata"]["annotations"][ABORTED.name()].is_string();
        let hash = text(&ready["message"]).split_once("--accept ").and_then(|(_, rest)| rest.get(..8));
        // The team knows that these objects are not its own, and accepts no adoption.
        let hash = hash.filter(|_| !text(&condition_of(&self.0, "Impact")["message"]).contains("takes over objects"));
        match (text(&ready["reason"]), hash) {
            ("Active", _) if is_current => Progress::Serves,
            ("ActivationFailed", Some(hash)) if is_current && is_aborted => Progress::Stopped(hash.into()),
            ("ActivationFailed", _) if is_current && is_aborted && !self.is_returning() => Progress::Failed,
            _ => Progress::UnderWay,
        }
    }

    /// Returns whether a return is under way.
    pub fn is_returning(&self) -> bool {
        condition_of(&self.0, "Returned")["reason"] == "Returning"
    }

    /// Returns what it says, together with the `objects` of its namespace.
    pub fn seen(&self, objects: Vec<Value>) -> Seen {
        let listed: Option<Vec<String>> =
            serde_json::from_str(text(&condition_of(&self.0, "Answering")["message"])).ok();
        let named = match listed {
            Some(vectors) => vectors.iter().filter_map(|vector| version_of(vector)).collect(),
            None => self.active().into_iter().collect(),
        };
        Seen { objects, named: Some(named), remarks: text(&condition_of(&self.0, "Remarks")["message"]).into() }
    }
}

/// How one step has ended, as far as two clusters have to agree on it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    answering: BTreeSet<u32>,
    running: BTreeSet<String>,
    claims: BTreeSet<String>,
}

/// The result of a sequence. It ends with the first step that has a fault.
#[derive(Debug, Default)]
pub struct Played {
    /// Of the first release and of each step.
    pub outcomes: Vec<Outcome>,
    /// What the last step has violated.
    pub faults: BTreeSet<String>,
}

struct Team<'a> {
    stage: &'a mut dyn Stage,
    /// The version that should serve, and the files as they were pushed last.
    active: App,
    pushed: App,
    seen: Seen,
    played: Played,
}

/// Plays a sequence on an empty stage that has its neighbour.
pub fn play(sequence: &Sequence, stage: &mut dyn Stage) -> Played {
    let first = sequence.first.clone();
    stage.push(&first, false);
    stage.await_end();
    let mut team =
        Team { stage, active: first.clone(), pushed: first, seen: Seen::default(), played: Played::default() };
    team.rest();
    for step in &sequence.steps {
        if team.played.faults.is_empty() {
            team.take(step);
            team.rest();
        }
    }
    team.played
}

impl Team<'_> {
    fn rest(&mut self) {
        let seen = self.stage.rest(&self.active);
        self.stage.judge(&mut |judge| {
            judge.at_rest(&seen, &self.active);
            self.played.faults.append(&mut judge.faults);
        });
        self.played.outcomes.push(Outcome {
            answering: seen.answering(),
            running: seen.running(),
            claims: seen.claims(),
        });
        self.seen = seen;
    }

    fn take(&mut self, step: &Step) {
        let by_hand = step.by_hand.filter(|change| self.is_possible(*change, step.event));
        if let Some(change) = by_hand {
            self.stage.by_hand(change, &self.active);
        }
        if let Some(writes) = step.crash_after {
            self.stage.crash_after(writes);
        }
        // The team reverts a failed version, but knows that a database may have rewritten its files.
        let mut app = App { version: self.pushed.version + 1, db_major: self.pushed.db_major, ..self.active.clone() };
        for edit in &step.edits {
            edit.apply(&mut app);
        }
        let is_extra_foreign = by_hand == Some(ByHand::GiveExtraAway) || self.is_extra_given_away();
        app.has_extra &= !is_extra_foreign;
        let earlier = self.active.clone();
        match step.event {
            Event::Release if by_hand == Some(ByHand::Pause) => self.release_while_paused(&app),
            Event::Release => self.release(&app, false),
            Event::Rollback => {
                self.release(&app, false);
                if self.active != earlier {
                    self.let_neighbour_take_freed_name(&earlier);
                    self.stage.roll_back();
                    self.active = earlier;
                }
            }
            Event::Abort(fault) => self.abort(&app, fault),
            Event::Fix => {
                self.fail(&app, Fault::Crash);
                let began = self.stage.seconds();
                self.release(&App { version: app.version + 1, ..app }, true);
                self.require_quick("a fix", began);
            }
            Event::Incident(incident) => self.go_through(incident, app),
            Event::Burst => {
                for version in app.version..app.version + 5 {
                    let next = App { version, ..app.clone() };
                    if version == app.version + 2 {
                        self.abort(&next, Fault::Crash);
                    } else {
                        self.release(&next, false);
                    }
                }
            }
        }
    }

    /// In a shared namespace, a neighbour creates a Service with the name of one that the `earlier` version had.
    fn let_neighbour_take_freed_name(&mut self, earlier: &App) {
        if earlier.is_shared && earlier.has_extra && !self.active.has_extra {
            self.seen = self.stage.rest(&self.active);
            if !self.is_extra_given_away() {
                self.stage.create(&unowned_service("extra"));
            }
        }
    }

    fn is_extra_given_away(&self) -> bool {
        self.seen.objects.iter().any(|it| crate::judge::name(it) == "extra") && !self.seen.has_own("Service extra")
    }

    fn is_possible(&self, change: ByHand, event: Event) -> bool {
        match change {
            // Flux's repair of drift does not ask who owns an object.
            ByHand::ScaleDatabase => self.active.db.is_some() && !self.is_extra_given_away(),
            ByHand::StopWorker => self.active.needs_broker,
            ByHand::Pause => event == Event::Release && self.seen.has_own(&format!("Deployment {}", self.active.web)),
            ByHand::GiveExtraAway => !self.active.is_side_by_side && self.seen.has_own("Service extra"),
        }
    }

    /// Releases a version without a fault, which has to serve unless it takes a neighbour's name.
    fn release(&mut self, app: &App, replaces: bool) {
        self.pushed = app.clone();
        self.stage.push(app, replaces);
        if self.stage.await_end() {
            self.active = app.clone();
        } else if !app.has_search {
            self.played.faults.insert("a good release has failed".into());
        }
    }

    /// A paused Deployment takes no new version. Flux resumes one among manifests, as it undoes all that kubectl has set.
    fn release_while_paused(&mut self, app: &App) {
        self.pushed = app.clone();
        self.stage.push(app, false);
        if self.stage.await_end() {
            let seen = self.stage.rest(app);
            self.played.faults.extend(Judge::differences(&seen, app));
            self.active = app.clone();
        } else if app.form == Form::Manifests && !app.has_search {
            self.played.faults.insert("a good release has failed".into());
        }
        self.stage.resume(&self.active);
    }

    /// Releases `app` with a fault, and returns whether that shows while the release is under way.
    fn fail(&mut self, app: &App, fault: Fault) -> bool {
        self.pushed = App { fault: Some(fault), ..app.clone() };
        self.stage.push(&self.pushed, false);
        self.stage.await_state(&|seen| seen.is_failing(app.version))
    }

    fn abort(&mut self, app: &App, fault: Fault) {
        if self.fail(app, fault) {
            let began = self.stage.seconds();
            self.stage.abort();
            self.require_quick("an abort", began);
        } else if self.stage.await_end() {
            self.played.faults.insert(format!("a version with a fault is said to serve: {fault:?}"));
        }
    }

    fn require_quick(&mut self, what: &str, began: u64) {
        // A copy is followed by a drain.
        if !self.active.is_side_by_side && self.stage.seconds() - began > MAX_RECOVERY {
            self.played.faults.insert(format!("{what} waits for a timeout"));
        }
    }
}
