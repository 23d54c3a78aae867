//! The rules, in their order. Each module takes the view and a record, and returns what follows from them.
//!
//! | module | decides |
//! |---|---|
//! | `forms` | all that differs between a project with `apps` and one with `components` |
//! | `vectors` | which vector is read next |
//! | `eligibility` | whether the wanted vector may enter the stage now |
//! | `goal` | which vector git is to have, and its values |
//! | `guards`, `hotfixes` | which commit could lose data or a person's work, and so waits for a person |
//! | `rollbacks` | when a rollback ends without effect, and what counts as rolled back |
//! | `writing` | the next commit or pull request, and the end of the last one |
//! | `release`, `message` | what a new release begins with, and the text of its commit |
//! | `watching`, `suspects` | whether the committed release runs or has failed, and what else may be the cause |
//! | `own_changes` | when Konfidence's own fields are reverted after the activation, or beside another writer's |
//! | `failures`, `stores` | which versions have failed, and which have dropped something that keeps data |
//! | `jobs` | when the repository is asked, and Argo CD is nudged |
//! | `reports` | the conditions, from which delivery and users learn all that |
//! | `ledger`, `arrival` | what the Stage shows of its versions, and of the commits that have brought them |
//! | `merges` | which pull request waits for a person |
//! | `outages` | since when the repository cannot be read or written |
//!
//! A decision that changes the record does little else, so every push, abort and report follows from a stored record.

mod arrival;
mod digests;
mod eligibility;
mod failures;
mod forms;
mod goal;
mod guards;
mod hotfixes;
mod jobs;
mod ledger;
mod merges;
pub(crate) mod message;
mod outages;
mod own_changes;
mod release;
mod reports;
mod rollbacks;
mod stores;
mod suspects;
#[cfg(test)]
mod tests;
mod vectors;
mod watching;
mod writing;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::{MAX_CLOCK_SKEW, after};
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::deployers::{STYLE, Verdict};
use konfidence_sdk_core::event::Severity;
use konfidence_sdk_core::kernel::{Guard, Plan, Step, Write};
use konfidence_sdk_core::marks::holds::HELD;
use konfidence_sdk_core::marks::{ABORTED, Abort, Marked};
use konfidence_sdk_core::release::eligibility::Wait;
use konfidence_sdk_core::store::{Key, Object, ObjectRef, ObjectStore};
use konfidence_types::deployer::{DeployerEvent, DeployerReason};
use serde_json::{Value, json};

pub(crate) use self::release::note_on_return;
use crate::load::View;
use crate::record::Record;
use crate::{Action, GitReleases, GitStore};

/// How often git is read at rest.
const INTERVAL: SignedDuration = SignedDuration::from_secs(30);
/// How often an app at rest is reconciled although its poll has found no change (V88).
const SLOW_PASS: SignedDuration = SignedDuration::from_mins(5);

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
    let form = forms::of(view);
    let mut plan = Plan::default();
    plan.wake_at(after(now, INTERVAL));
    let remote = match &view.remote {
        Ok(remote) => remote,
        Err(why) => {
            plan.steps = reports::refusal(view, &(DeployerReason::InvalidLandscape, why.to_string()), now);
            plan.steps.extend(form.report_fault(view, why));
            if plan.steps.is_empty() {
                plan.steps.extend(outages::of_access(view, why, now));
            }
            return plan;
        }
    };
    if let Some(fault) = &view.record_fault {
        plan.steps = keep_unreadable_record(view, fault, now);
        return plan;
    }
    // A restart of the controllers is no outage of the cluster, and must not restart a soak.
    if view.is_connecting() {
        plan.wake_at(after(now, SignedDuration::from_secs(1)));
        return plan;
    }
    if let Some(steps) = form.first_steps(view, now) {
        plan.steps = steps;
        return plan;
    }
    let question = jobs::question(view, remote, now);
    let answer = jobs::answer(view, &question);
    let mut obstacles = Vec::new();
    if let Some(Err(why)) = answer {
        obstacles.push(Obstacle::Write((DeployerReason::GitFailed, foreign(&why.to_string()))));
        plan.steps.extend(form.report_fault(view, why));
    }
    let answer = answer.and_then(Result::ok);

    let record = writing::note_history(view, view.record.clone(), answer);
    let record = watching::follow_abort(view, record);
    let (record, unreadable) = vectors::read(view, record, now, &mut plan);
    let candidate = eligibility::wanted(view, &record, now);
    let objections = candidate.as_ref().map(|it| eligibility::check(view, it, answer)).unwrap_or_default();
    let (record, unwritten) = writing::write(view, record, candidate.as_ref(), &objections, answer, now);
    let (record, watch) = watching::watch(view, record, answer, now);
    obstacles.extend(unreadable.into_iter().chain(unwritten));
    obstacles.extend(watch.as_ref().and_then(|watch| watch.abort.clone()).map(Obstacle::Abort));
    if let Some(watch) = &watch {
        plan.wake_at(watch.next_look);
    }

    let proposed = view.record.pending.as_ref().and(question.candidate.as_ref());
    for waiting in candidate.iter().chain(proposed) {
        if let Wait::Until(end) = waiting.source.wait {
            plan.wake_at(end);
        }
    }
    if record != view.record {
        plan.steps.extend([confirm(&*view.stage), store(view, &record)]);
        plan.steps.extend(jobs::nudges(view, &record));
        // The write of the record confirms the target, so this needs no read of its own.
        plan.steps.extend(form.tell_stage(view, &record, now));
    } else if let Some(Obstacle::Abort(reason)) =
        obstacles.iter().find(|obstacle| matches!(obstacle, Obstacle::Abort(_)))
    {
        plan.steps.extend(abort(view, reason));
        // A retry may come before the next pass, and must find neither the same pull request nor the same rejection.
        let mut record = writing::without_proposal(view).unwrap_or(record);
        if let Some(rejected) = &view.source.rejected {
            record.rejected_offer.clone_from(&rejected.metadata.name);
        }
        plan.steps.extend((record != view.record).then(|| store(view, &record)));
    } else {
        jobs::ask(view, question, watch.as_ref().is_some_and(|watch| watch.is_troubled), now, &mut plan);
        // Without an answer, the histories that have led to a hold are not at hand, and the hold stays.
        let hold = match candidate {
            Some(_) if answer.is_none() => view.stage.value(&HELD),
            candidate => candidate.and_then(|candidate| eligibility::hold(view, &candidate, &objections)),
        };
        let ledger::Note { step: note, is_settled } =
            ledger::write(view, watch.as_ref(), (hold.as_ref(), &objections), answer, now);
        let mut reports = Vec::new();
        if !watch.as_ref().is_some_and(|watch| watch.awaits_git) {
            // A vector's report may activate it, after which it no longer shows what it has replaced.
            plan.steps.extend(form.last_steps(view, now));
            reports = reports::all(view, &obstacles, watch.as_ref(), now);
        }
        if let Some(note) = note {
            // The ledger precedes the reports: once a vector is active, the next stage looks there for its pods and for what it
            // has dropped (V49, V101). That write confirms the Stage.
            plan.steps.extend((!reports.is_empty()).then(|| confirm(&*view.deployment_target)));
            plan.steps.extend([note].into_iter().chain(reports));
        } else {
            // A recall follows the failure in the ledger, which holds the other stages.
            plan.steps.extend(confirmed(view, reports).into_iter().chain(own_changes::recall(view, now)));
        }
        let runs = watch.is_some_and(|watch| watch.progress.0 == DeployerReason::VectorDeployed && !watch.is_troubled);
        if runs && is_settled && plan.steps.is_empty() && obstacles.is_empty() && view.answer_at_rest().is_some() {
            plan.wake_up = Some(form.next_poll(after(now, SLOW_PASS), INTERVAL));
        }
    }
    plan
}

/// Reports a record that does not parse, and replaces it only if a person has just asked for that (V50).
fn keep_unreadable_record(view: &View, fault: &str, now: Timestamp) -> Vec<Step<GitReleases>> {
    let resumed = view.resumed().and_then(|time| time.parse::<Timestamp>().ok());
    if resumed.is_some_and(|time| now.duration_since(time).abs() <= MAX_CLOCK_SKEW) {
        return vec![confirm(&*view.stage), store(view, &Record::default())];
    }
    let message = format!(
        "Konfidence cannot parse the state that it saved in the status of DeploymentTarget {} \
         ({}), so it writes nothing to git; if a newer Konfidence release saved that state, \
         upgrade the controllers; otherwise close this stage's open pull request and rebuild \
         the state from git with `konfidence resume {}`",
        Key::of(&*view.deployment_target),
        foreign(fault),
        forms::of(view).argument(view)
    );
    reports::refusal(view, &(DeployerReason::InvalidLandscape, message), now)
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
    [confirm(&*view.deployment_target), confirm(&*view.stage)].into_iter().chain(steps).collect()
}

fn store(view: &View, record: &Record) -> Step<GitReleases> {
    let record = json!(vectors::without_unused(view, record.clone())).to_string();
    let write =
        Write::edit_status(&*view.deployment_target, |target| target.status.get_or_insert_default().git = Some(record));
    Step::write(Action::Record, write)
}

fn abort(view: &View, reason: &str) -> [Step<GitReleases>; 2] {
    let stage = &*view.stage;
    let abort = Abort { vector: stage.spec.vector.clone(), reason: reason.into(), by: String::new() };
    let note = format!("{}: {abort}", abort.vector);
    let event = STYLE.event(ObjectRef::of(stage), Severity::Warning, DeployerEvent::RolloutAborted.as_str(), note);
    let write = Write::edit(stage, |stage| stage.put(&ABORTED, Some(&abort)));
    [confirm(&*view.deployment_target), Step::write(Action::Abort, write).event(event)]
}
