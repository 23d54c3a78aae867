//! The rules, in their order. Each module takes the view and a record, and returns what follows from them.
//!
//! | module | decides |
//! |---|---|
//! | `vectors` | which vector is read next |
//! | `adoption` | which commit of another writer an app adopts |
//! | `goal` | which vector git is to have, and its values |
//! | `guards` | which commit has to wait for a person |
//! | `writing` | the next commit or pull request, and the end of the last one |
//! | `release`, `message` | what a new release begins with, and the text of its commit |
//! | `watching`, `suspects` | whether the committed release runs or has failed, and what else may be the cause |
//! | `jobs` | when the repository is asked, and Argo CD is nudged |
//! | `reports` | the conditions, from which delivery and users learn all that |
//! | `ledger`, `arrival` | what the Stage shows of its versions, and of the commits that have brought them |
//! | `dropping` | which versions later vectors leave out |
//!
//! A decision that changes the record does little else, so every push and every report follows from a stored record.

mod adoption;
mod arrival;
mod dropping;
mod goal;
mod guards;
mod jobs;
mod ledger;
mod message;
mod release;
mod reports;
mod suspects;
mod vectors;
mod watching;
mod writing;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::event::Severity;
use konfidence_sdk_core::internal::deployers::{STYLE, Verdict};
use konfidence_sdk_core::internal::marks::{ABORTED, Abort, Marked};
use konfidence_sdk_core::kernel::{Guard, Plan, Step, Write};
use konfidence_sdk_core::store::{Key, Object, ObjectRef, ObjectStore};
use konfidence_types::deployer::{DeployerEvent, DeployerReason};
use kube::ResourceExt;
use serde_json::{Value, json};

pub(crate) use self::release::note_on_return;
use crate::evidence::learning;
use crate::load::View;
use crate::record::{Phase, Record};
use crate::{Action, GitReleases, GitStore};

/// How often git is read at rest.
const INTERVAL: SignedDuration = SignedDuration::from_secs(30);

/// What a family of rules has found that keeps git from its goal.
#[derive(Clone, Debug, PartialEq)]
enum Obstacle {
    /// The wanted vector is not on its way.
    Wanted(Verdict),
    /// Git does not get the goal's values.
    Write(Verdict),
    /// The wanted vector is to be aborted.
    Abort(String),
}

pub(crate) fn decide(view: &View, now: Timestamp) -> Plan<GitReleases> {
    let mut plan = Plan::default();
    plan.wake_at(after(now, INTERVAL));
    let remote = match &view.remote {
        Ok(remote) => remote,
        Err(why) => {
            plan.steps = reports::refusal(view, &(DeployerReason::InvalidLandscape, why.to_string()), now);
            plan.steps.extend(adoption::report_fault(view, why));
            return plan;
        }
    };
    if let Some(app) = &view.app {
        // A restart of the controllers is no outage of the cluster, and must not restart a soak.
        if app.is_connecting {
            plan.wake_at(after(now, SignedDuration::from_secs(1)));
            return plan;
        }
        if let Some(step) = adoption::tell_stage(view, app, now).or_else(|| learn_images(view)) {
            plan.steps.extend([confirm(&*view.holder), step]);
            // A cluster that was lost has missed the refresh after the commit.
            let is_syncing = view.record.committed.as_ref().is_some_and(|release| release.phase == Phase::Syncing);
            if is_syncing && app.in_git.observed_since.is_none() && app.lost.is_empty() {
                plan.steps.extend(jobs::refreshes(view));
            }
            return plan;
        }
    }
    let question = jobs::question(view, remote, now);
    let answer = jobs::answer(view, &question);
    let mut obstacles = Vec::new();
    obstacles.extend(
        answer.and_then(Result::err).map(|why| Obstacle::Write((DeployerReason::GitFailed, foreign(&why.to_string())))),
    );
    plan.steps.extend(answer.and_then(Result::err).and_then(|why| adoption::report_fault(view, why)));
    let answer = answer.and_then(Result::ok);

    let record = watching::follow_abort(view, view.record.clone());
    let (record, unreadable) = vectors::read(view, record, now, &mut plan);
    let (record, unwritten) = writing::write(view, record, answer, now);
    let (record, watch) = watching::watch(view, record, answer, now);
    obstacles.extend(unreadable.into_iter().chain(unwritten));
    obstacles.extend(watch.as_ref().and_then(|watch| watch.abort.clone()).map(Obstacle::Abort));
    if let Some(watch) = &watch {
        plan.wake_at(watch.next_look);
    }

    if let Some(Obstacle::Abort(reason)) = obstacles.iter().find(|obstacle| matches!(obstacle, Obstacle::Abort(_))) {
        plan.steps.extend(abort(view, reason));
        // A retry may come before the next pass, and must not find the same pull request.
        plan.steps.extend(writing::without_proposal(view).map(|record| store(view, &record)));
    } else if record == view.record {
        jobs::ask(view, question, watch.as_ref().is_some_and(|watch| watch.is_troubled), now, &mut plan);
        // A vector's report may activate it, after which it no longer shows what it has replaced.
        plan.steps.extend(dropping::tell_assembly(view, now));
        plan.steps.extend(reports::all(view, &obstacles, watch.as_ref(), now));
        plan.steps.extend(ledger::write(view, watch.as_ref(), now));
    } else {
        plan.steps.extend([confirm(&*view.stage), store(view, &record)]);
        plan.steps.extend(jobs::nudges(view, &record));
    }
    plan
}

/// Returns the write of the images that the clusters show for an app's fields, if those are new.
fn learn_images(view: &View) -> Option<Step<GitReleases>> {
    let record = &view.record;
    let values = record.edit.as_ref().map(|edit| &edit.values).or(record.committed.as_ref().map(|it| &it.values))?;
    let images =
        learning::learn(&view.stage.name_any(), view.holder.spec.git.as_ref()?, values, &view.observed, &record.images);
    (images != record.images).then(|| store(view, &Record { images, ..record.clone() }))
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

/// Makes `steps` depend on the Stage and the record as they were read.
fn confirmed(view: &View, steps: Vec<Step<GitReleases>>) -> Vec<Step<GitReleases>> {
    if steps.is_empty() {
        return steps;
    }
    [confirm(&*view.holder), confirm(&*view.stage)].into_iter().chain(steps).collect()
}

fn store(view: &View, record: &Record) -> Step<GitReleases> {
    let record = json!(record).to_string();
    let write = Write::edit_status(&*view.holder, |target| target.status.get_or_insert_default().git = Some(record));
    Step::write(Action::Record, write)
}

fn abort(view: &View, reason: &str) -> [Step<GitReleases>; 2] {
    let stage = &*view.stage;
    let abort = Abort { vector: stage.spec.vector.clone(), reason: reason.into(), by: String::new() };
    let note = format!("{}: {abort}", abort.vector);
    let event = STYLE.event(ObjectRef::of(stage), Severity::Warning, DeployerEvent::RolloutAborted.as_str(), note);
    let write = Write::edit(stage, |stage| stage.put(&ABORTED, Some(&abort)));
    [confirm(&*view.holder), Step::write(Action::Abort, write).event(event)]
}
