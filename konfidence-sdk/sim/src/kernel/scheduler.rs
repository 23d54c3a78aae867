//! The random choice of the next step. The order of the draws defines which world a seed stands for.

use konfidence_sdk_core::store::{Fault, Verb};

use super::random::Random;
use super::view::Task;
use super::{FaultProfile, InjectedFault, Plug, SimStep, World};

#[derive(Clone, Copy)]
enum Choice {
    Turn,
    Begin,
    Deliver,
    Repeat,
    Relist,
    Resync,
    Crash,
    Pause,
    Time,
    Collect,
    Act,
    Tick,
    Sprint,
    Port,
}

/// Proposes the next step, which need not be possible.
pub(crate) fn propose<P: Plug>(world: &World<P>, faults: &FaultProfile, random: &mut Random) -> SimStep<P::Action> {
    let has_requests = world.controllers.iter().any(|controller| controller.ports.pending().len() > 0);
    let choices = [
        (Choice::Turn, faults.turn),
        (Choice::Begin, faults.begin),
        (Choice::Deliver, faults.deliver),
        (Choice::Repeat, faults.repeat),
        (Choice::Relist, faults.relist),
        (Choice::Resync, faults.resync),
        (Choice::Crash, faults.crash),
        (Choice::Pause, faults.pause),
        (Choice::Time, faults.time),
        (Choice::Collect, faults.collect),
        (Choice::Act, faults.act),
        (Choice::Tick, if world.is_tick_due() { faults.begin } else { 0 }),
        (Choice::Sprint, faults.sprint),
        (Choice::Port, if has_requests { faults.turn } else { 0 }),
    ];
    let choice = random.weighted(choices.into_iter()).unwrap_or(Choice::Turn);
    let controller = random.below(world.controllers.len());
    let key = random.below(world.keys.len());
    let kind = |random: &mut Random| random.weighted(world.kinds.iter().map(|it| it.weight).enumerate()).unwrap_or(0);
    match choice {
        Choice::Turn => match world.pending(controller, key).map(|request| request.verb) {
            None => SimStep::Begin { controller, key },
            Some(verb) if !verb.is_live() && !random.one_in(8) => SimStep::Read { controller, key },
            Some(verb) => {
                let fails = verb.is_live() && random.one_in(faults.failed_one_in);
                SimStep::Turn { controller, key, fault: fails.then(|| fault::<P>(verb, random)).flatten() }
            }
        },
        Choice::Begin => SimStep::Begin { controller, key },
        Choice::Deliver => {
            SimStep::Deliver { controller, queued: !random.one_in(faults.lost_one_in), kind: kind(random) }
        }
        Choice::Repeat => SimStep::Repeat { controller, kind: kind(random), back: random.below(6) },
        Choice::Relist => SimStep::Relist { controller, kind: kind(random) },
        Choice::Resync => SimStep::Resync { controller, key },
        Choice::Crash => {
            let reach = random.pick(&[1, 2, 4, 30]).unwrap_or(1);
            let ages = world.kinds.iter().map(|_| u8::try_from(random.below(reach)).unwrap_or(0)).collect();
            SimStep::Crash { controller, ages }
        }
        Choice::Pause if random.one_in(2) => SimStep::Pause { controller },
        Choice::Pause => SimStep::Continue { controller },
        Choice::Time if random.one_in(3) => {
            SimStep::Wait { seconds: random.pick(&[1, 10, 60, 290, 301, 700, 4000]).unwrap_or(1) }
        }
        Choice::Time => SimStep::WakeUp,
        Choice::Collect => SimStep::CollectGarbage,
        Choice::Act if random.one_in(2) => {
            let (user, fails) = (key % world.operations.len(), random.one_in(faults.failed_one_in));
            let request = world.operations[user].as_ref().and_then(Task::pending).filter(|_| fails);
            SimStep::UserTurn { user, fault: request.and_then(|request| fault::<P>(request.verb, random)) }
        }
        Choice::Act => match random.weighted(world.scenario.actions.iter().copied()) {
            Some(action) => SimStep::Act { action, key, pick: random.below(1000) },
            None => SimStep::CollectGarbage,
        },
        Choice::Sprint if random.one_in(2) => SimStep::Sprint { controller, kind: kind(random) },
        Choice::Sprint => SimStep::Sprint { controller, kind: world.kinds.len() },
        Choice::Port => {
            let fault = random.one_in(faults.failed_one_in).then(|| random.below(1000));
            SimStep::Port { controller, pick: random.below(1000), fault }
        }
        Choice::Tick => SimStep::Tick { pick: random.below(1000) },
    }
}

/// Draws a failure that a server, a network or a client library can cause.
fn fault<P: Plug>(verb: Verb, random: &mut Random) -> Option<InjectedFault> {
    let lost = |fault| InjectedFault { fault, applied: false };
    let done = |fault| InjectedFault { fault, applied: true };
    let mut of = vec![lost(Fault::Unavailable), lost(Fault::Forbidden)];
    of.extend(verb.is_write().then_some(done(Fault::Unavailable)));
    // A client that repeats a request whose answer was lost conflicts with its own first attempt.
    match verb {
        Verb::ListLive => of.push(lost(Fault::Expired)),
        Verb::Create => of.extend([lost(Fault::AlreadyExists), done(Fault::AlreadyExists), lost(Fault::Invalid)]),
        Verb::Patch | Verb::PatchStatus => {
            of.extend([lost(Fault::Conflict), done(Fault::Conflict), lost(Fault::Invalid)]);
            of.extend(P::PATCH_FAULTS);
        }
        Verb::Delete => of.extend([lost(Fault::Conflict), done(Fault::NotFound)]),
        _ => {}
    }
    random.pick(&of)
}
