//! The decision for one Stage.
//!
//! A pass applies these rules in this order, each to the record that the one before has left:
//!
//! | | rule | does |
//! |---|---|---|
//! | 1 | `attempt::follow_stage` | takes over the vector that delivery has made active |
//! | 2 | `observation::note_readiness` | notes that the installed vector's workloads are ready |
//! | 3 | `migrations::follow_unfinished` | waits for a migration that has outlived its attempt |
//! | 4 | `attempt::advance` | begins the attempt, takes it to its next phase, or gives it up |
//! | 5 | `returns::return_to_active` | installs the active vector again, unless rule 4 is about to install another |
//! | 6 | `copies::tend` | scales the copies, and retires those that nothing needs |
//! | 7 | `install::adjust` | moves the Services one step towards the pods that rules 4 to 6 have chosen |
//! | 8 | `hooks::tend` | starts or cancels the hooks of Helm that are held back |
//! | 9 | `cleanup::tend` | replaces stuck pods, and removes what the installed vector lacks |
//! | 10 | `returns::judge` | ends the return, or notes its failure, and notes which vector may answer |
//! | 11 | `drift::tend` | notes what people have changed, and whether Flux is to leave that |
//!
//! If the record has changed, the pass writes only that. Otherwise it aborts the vector, or writes the objects of Flux and the
//! live ones. A report that a vector is not ready comes before the write that takes it away, and one that it is ready comes
//! after the record has the evidence. So delivery never activates a vector that does not run.
//!
//! A module imports only from the rows below its own, which `cargo xtask check` enforces.
//!
//! | modules | decide |
//! |---|---|
//! | `reports` | the conditions of each VectorDeployment |
//! | `attempt` `returns` `watch` `remarks` `leaving` | the transitions of a release and of a return; the rollback after a crash; the conditions that only inform; what follows the end of a Stage |
//! | `drift` | what becomes of changes by hand |
//! | `waits` `impact` `install` `hooks` | what a phase waits for; whether findings stop it; what Flux is given; when hooks start |
//! | `handover` `cleanup` `copies` | the changes of live objects before an installation, and after it; the life of a copy |
//! | `precautions` `restarts` `migrations` `gates` | what stays as it runs; what restarts a copy; which Jobs run; what policies allow |
//! | `stores` `secrets` `ownership` `namespaces` `observation` `selectors` | the order of stores; generated values; neighbours; where a vector may run; what serves; where Services lead |
//! | `objects` | the writes that make the objects of Flux what the stored record says |
//! | `pass` | what all rules share: the next record, the time, and the live objects |

mod attempt;
mod cleanup;
mod copies;
mod drift;
mod gates;
mod handover;
mod hooks;
mod impact;
mod install;
mod leaving;
mod migrations;
mod namespaces;
mod objects;
mod observation;
mod ownership;
mod pass;
mod precautions;
mod remarks;
mod reports;
mod restarts;
mod returns;
mod secrets;
mod selectors;
mod stores;
mod waits;
mod watch;

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::event::Severity;
use konfidence_sdk_core::kernel::{Facts, Plan};
use konfidence_sdk_core::marks::{ABORTED, Abort, Marked};
use konfidence_sdk_core::store::Version;
use konfidence_types::deployer::DeployerEvent;
use konfidence_types::deployer::DeployerReason::{InvalidLandscape, WriteRefused};

use self::pass::{Draft, Pass};
use super::Applications;
use super::load::Subject;
use super::steps::{self, Action, Effect, Step, Write};

/// How long after it was asked for a look at live objects counts.
const SURVEY_LASTS: SignedDuration = SignedDuration::from_secs(15);

pub(super) fn decide(facts: &Facts<'_, Applications>) -> Plan<Applications> {
    let mut draft = Draft { facts, plan: Plan::default(), refusal: None };
    match &facts.snapshot.0 {
        Subject::Nothing => draft.plan.gone = true,
        Subject::Left(stored) => leaving::after_stage(&mut draft, stored),
        // A pass has failed between a look and this decision. The next one looks again.
        Subject::Stage(view) if view.survey.asked_at.is_some_and(|time| after(time, SURVEY_LASTS) < facts.now) => {
            draft.plan.wake_at(facts.now);
        }
        Subject::Stage(view) => {
            let mut pass = Pass::new(draft, view);
            plan(&mut pass);
            let missing = pass.missing.take();
            if !missing.is_empty() {
                let look =
                    Step::effect(Action::Look, Effect::Look(facts.key.clone(), view.place.clone(), missing, facts.now));
                return Plan { steps: vec![look], ..Plan::default() };
            }
            draft = pass.draft;
        }
    }
    draft.plan
}

fn apply_rules(pass: &mut Pass<'_>) {
    attempt::follow_stage(pass);
    observation::note_readiness(pass);
    migrations::follow_unfinished(pass);
    if !attempt::advance(pass) {
        returns::return_to_active(pass);
    }
    copies::tend(pass);
    install::adjust(pass);
    hooks::tend(pass);
    cleanup::tend(pass);
    returns::judge(pass);
    drift::tend(pass);
    remarks::tend(pass);
    pass.next.tidy();
}

fn plan(pass: &mut Pass<'_>) {
    let view = pass.view;
    if let Some(hindrance) = &view.hindrance {
        pass.holdup = Some((InvalidLandscape, hindrance.clone()));
        let (withdrawals, _) = reports::due(pass);
        let suspension = leaving::suspension(&view.stored).filter(|_| view.is_orphaned);
        let suspension = pass.draft.permitted(suspension);
        return pass.draft.push([], suspension.into_iter().chain(withdrawals).collect());
    }
    // Its migrations have run on data that went with the namespace (D82).
    if let Some(map) = view.stored.map.as_ref().filter(|_| view.is_record_outlived) {
        let deletion = steps::write(Action::ForgetNamespace, Write::delete(&view.stored.key, Version::of(&**map)));
        let deletion = pass.draft.permitted([deletion]);
        return pass.draft.push([], deletion);
    }
    apply_rules(pass);
    let moves_record = pass.next != view.stored.record;
    let wanted = match pass.failure.take() {
        _ if moves_record => vec![steps::write_record(&view.stored, &pass.next).with_events(pass.events.drain(..))],
        Some(reason) => vec![abort(pass, reason)],
        None => objects::writes(pass).into_iter().chain(watch::step(pass)).chain(pass.changes.drain(..)).collect(),
    };
    let writes = pass.draft.permitted(wanted);
    if let Some(refusal) = pass.draft.refusal.take() {
        pass.next.clone_from(&view.stored.record);
        pass.holdup = Some((WriteRefused, format!("{refusal}; correct the role or the policy that refuses it")));
    }
    let (mut steps, confirmations) = reports::due(pass);
    // Delivery writes the VectorDeployments too. If a report is refused, what it announces must not follow.
    if pass.draft.refusal.is_none() {
        steps.extend(writes);
    }
    if !moves_record {
        steps.extend(confirmations);
    }
    let guards = [steps::confirm_stage(pass.draft.facts.key, Some(&view.stage)), steps::confirm_record(&view.stored)];
    pass.draft.push(guards, steps);
}

/// Aborts the vector as a failed check does, so that it stays failed until a user retries it in the same way (D34).
fn abort(pass: &Pass<'_>, reason: String) -> Step {
    let stage = &*pass.view.stage;
    let abort = Abort { vector: stage.spec.vector.clone(), reason, by: String::new() };
    let warning = pass.event(Severity::Warning, DeployerEvent::RolloutAborted, format!("{}: {abort}", abort.vector));
    steps::write(Action::Abort, Write::edit(stage, |it| it.put(&ABORTED, Some(&abort)))).event(warning)
}
