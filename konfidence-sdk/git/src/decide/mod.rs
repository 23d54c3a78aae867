//! The rules, in their order.
//!
//! | module | decides |
//! |---|---|
//! | `goal` | which vector git is to have, and its values |
//! | `writing` | the next commit or pull request, and the end of the last one |
//! | `watching` | whether the committed release runs or has failed |
//! | `jobs` | when the repository is asked |
//! | `reports` | the conditions, from which delivery and users learn all that |
//! | `dropping` | which versions later vectors leave out |
//!
//! A decision that changes the record does little else, so every push and every report follows from a stored record.

mod dropping;
mod goal;
mod jobs;
mod reports;
mod watching;
mod writing;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::event::Severity;
use konfidence_sdk_core::internal::deployers::{STYLE, Verdict};
use konfidence_sdk_core::internal::marks::{ABORTED, Abort, Marked};
use konfidence_sdk_core::kernel::{Guard, Plan, Step, Write};
use konfidence_sdk_core::store::{Key, Object, ObjectRef, ObjectStore};
use konfidence_types::deployer::{DeployerEvent, DeployerReason};
use serde_json::{Value, json};

use crate::load::View;
use crate::record::Record;
use crate::{Action, GitReleases, GitStore};

/// How often git and the observed objects are read at rest.
const INTERVAL: SignedDuration = SignedDuration::from_secs(30);

/// One decision.
struct Pass<'a> {
    view: &'a View,
    now: Timestamp,
    next: Record,
    /// Why the wanted vector is not on its way.
    holdup: Option<Verdict>,
    /// Why git does not get the goal's values.
    obstacle: Option<Verdict>,
    /// How far the committed release is.
    progress: Option<Verdict>,
    /// Why the wanted vector is to be aborted.
    failure: Option<String>,
    /// Requests to Argo CD, which follow the write of the record.
    nudges: Vec<Step<GitReleases>>,
    plan: Plan<GitReleases>,
}

pub(crate) fn decide(view: &View, now: Timestamp) -> Plan<GitReleases> {
    let mut pass = Pass {
        view,
        now,
        next: view.record.clone(),
        holdup: None,
        obstacle: None,
        progress: None,
        failure: None,
        nudges: Vec::new(),
        plan: Plan::default(),
    };
    pass.wake_in(INTERVAL);
    let remote = match &view.remote {
        Ok(remote) => remote,
        Err(why) => {
            pass.holdup = Some((DeployerReason::InvalidLandscape, why.clone()));
            pass.report();
            return pass.plan;
        }
    };
    let question = pass.question(remote);
    let answer = pass.answer_to(&question);
    pass.note_abort();
    pass.read_vectors();
    pass.write(answer);
    pass.watch(answer);
    if let Some(reason) = pass.failure.take() {
        pass.abort(reason);
    } else if pass.next == view.record {
        pass.ask(question);
        pass.report();
        pass.tell_assembly();
    } else {
        pass.record();
    }
    pass.plan
}

/// Returns a guard that `object` has not changed since it was read.
fn confirm<K: Object>(object: &K) -> Step<GitReleases>
where
    dyn GitStore: ObjectStore<K>,
{
    fn version<K: Object>(object: Option<&K>) -> Value {
        json!(object.map(|object| [&object.meta().uid, &object.meta().resource_version]))
    }
    Step::guard(Action::Confirm, Guard::holds(&Key::of(object), version::<K>, version(Some(object))))
}

impl Pass<'_> {
    fn wake_in(&mut self, delay: SignedDuration) {
        self.plan.wake_at(after(self.now, delay));
    }

    /// Makes the following steps depend on the Stage and the record as they were read.
    fn confirm(&mut self) {
        self.plan.steps.extend([confirm(&*self.view.holder), confirm(&*self.view.stage)]);
    }

    fn record(&mut self) {
        let record = json!(self.next).to_string();
        self.plan.push(confirm(&*self.view.stage));
        let write =
            Write::edit_status(&*self.view.holder, |target| target.status.get_or_insert_default().git = Some(record));
        self.plan.push(Step::write(Action::Record, write));
        self.plan.steps.append(&mut self.nudges);
    }

    fn abort(&mut self, reason: String) {
        let stage = &*self.view.stage;
        let abort = Abort { vector: stage.spec.vector.clone(), reason, by: String::new() };
        let note = format!("{}: {abort}", abort.vector);
        let event = STYLE.event(ObjectRef::of(stage), Severity::Warning, DeployerEvent::RolloutAborted.as_str(), note);
        self.plan.push(confirm(&*self.view.holder));
        self.plan.push(
            Step::write(Action::Abort, Write::edit(stage, |stage| stage.put(&ABORTED, Some(&abort)))).event(event),
        );
    }
}
