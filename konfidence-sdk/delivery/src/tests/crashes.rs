//! The second half of I9: a process that crashes after every write arrives where one that never crashes does.

use jiff::SignedDuration;
use konfidence_sdk_core::kernel::Task;

use super::world::*;
use crate::vector_id;

/// Runs the controller until it has nothing to write, with a new process for each write.
fn crashing(world: &World) {
    loop {
        let steps = world.decided_elsewhere().steps;
        let Some(write) = steps.iter().position(|step| matches!(step.task, Task::Write(_))) else { return };
        assert!(world.resume(&steps[..=write]));
        world.store.engine().collect_garbage();
    }
}

fn report(world: &World, is_resolved: bool, reason: &str) {
    world.gateway_writes(&condition("ResolvedRefs", if is_resolved { "True" } else { "False" }, reason));
}

/// Takes a Stage through a first vector, a flip, a vector that is rejected with `reason`, and a flip to another Gateway.
/// Returns all that is stored after each second, without the fields that count writes.
fn history(reason: &str, run: fn(&World)) -> Vec<Value> {
    let (world, mut history) = (World::new(), Vec::new());
    world.add_gateway("other", "Same");
    let mut ids = Vec::new();
    for number in 1..=4 {
        let vector = format!("menu:{number}");
        ids.push(vector_id("dev", &vector, number + 1));
        world.patch::<Stage>("dev", json!({"spec": {"vector": vector}}));
        run(&world);
        world.deploy(ids.last().unwrap());
        if number == 4 {
            world.add_target("main", "example.com/a", &json!({"ingress": {"gatewayRef": {"name": "other"}}}));
        }
        for seconds in [1, 1, 1, 31, 1, 31] {
            run(&world);
            report(&world, number != 3 || world.backends().as_array().unwrap().len() == 1, reason);
            run(&world);
            let children =
                ids.iter().map(|id| json!([world.get::<StageVersion>(id), world.get::<VectorActivation>(id)]));
            let stored = children.chain([world.get::<Stage>("dev"), world.get::<HttpRoute>(ROUTE)]).collect();
            history.push(without_versions(stored));
            world.clock.advance(SignedDuration::from_secs(seconds));
        }
    }
    assert_eq!((world.active(), world.backends()), (ids[3].clone(), json!([[ids[3], 1]])));
    assert!(ids[..3].iter().all(|id| world.get::<StageVersion>(id).is_null()));
    history
}

fn without_versions(value: Value) -> Value {
    match value {
        Value::Array(items) => items.into_iter().map(without_versions).collect(),
        Value::Object(fields) => {
            let kept = fields.into_iter().filter(|(name, _)| name != "resourceVersion");
            kept.map(|(name, field)| (name, without_versions(field))).collect()
        }
        other => other,
    }
}

#[test]
fn i9_a_crash_after_every_write_leads_to_the_same_states() {
    for (reason, refusal) in [("BackendNotFound", "RouteRejected"), ("UnsupportedValue", "WarmUpRejected")] {
        let undisturbed = history(reason, |world| _ = world.pass());
        let mut objects = undisturbed.iter().flat_map(|state| state.as_array().unwrap());
        assert!(objects.any(|object| object["status"]["refused"]["reason"] == refusal), "{reason}");
        for (undisturbed, crashed) in undisturbed.iter().zip(history(reason, crashing)) {
            assert_eq!(crashed, *undisturbed);
        }
    }
}
