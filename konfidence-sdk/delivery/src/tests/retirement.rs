use jiff::SignedDuration;

use super::world::*;

#[test]
fn r56_the_drain_begins_with_the_programmed_clean_route() {
    let world = World::serving();
    let old = world.active();
    world.flip("menu:2");
    world.program();
    world.after(10);
    assert_eq!(world.after(20).wake_up, None, "the clean route is not programmed");
    assert_eq!(world.program().wake_up, Some(world.in_seconds(10)));
    assert!(!world.get::<VectorDeployment>(&old).is_null());
    world.after(10);
    assert!(world.get::<VectorDeployment>(&old).is_null() && world.get::<VectorActivation>(&old).is_null());
}

#[test]
fn r57_a_retirement_is_confirmed_on_the_live_route() {
    let world = World::serving();
    world.activate("menu:2");
    world.clock.advance(SignedDuration::from_secs(30));
    let retirement = world.decided_elsewhere();
    assert_eq!(retirement.actions(), [Action::ConfirmRoute, Action::ConfirmStage, Action::Retire]);
    world.patch::<HttpRoute>(ROUTE, json!({"spec": {"rules": []}}));
    assert!(!world.resume(&retirement.steps));
}

#[test]
fn r58_a_paused_process_cannot_route_to_a_deleted_vector() {
    let world = World::serving();
    let first = world.promote("menu:2");
    world.deploy(&first);
    world.resume(&world.decided_elsewhere().steps);
    // The process is paused after it has planned the activation and confirmed the Stage.
    let steps = world.decided_elsewhere().steps;
    assert!(world.resume(&steps[..2]) && steps[2].action == Action::Route(RouteWrite::Warm));

    let others = ["menu:3", "menu:4", "menu:5"].map(|vector| world.promote(vector));
    assert!(!world.writes().contains(&Action::Retire));
    world.promote("menu:6");
    assert_eq!(world.writes()[2..4], [Action::Fence, Action::Retire]);
    assert!(
        world.get::<StageVersion>(&first).is_null() && others.iter().all(|id| !world.get::<StageVersion>(id).is_null())
    );
    assert!(!world.resume(&steps[2..]));
}

#[test]
fn r78_a_time_in_the_future_counts_from_its_first_reading() {
    let world = World::serving();
    let old = world.active();
    world.activate("menu:2");
    world.clock.advance(SignedDuration::from_secs(100));
    world.patch::<Stage>("dev", json!({"status": {"active": {"activatedAt": "2030-01-01T00:00:00Z"}}}));
    assert_eq!(world.pass().wake_up, Some(world.in_seconds(30)));
    assert_eq!(world.after(20).wake_up, Some(world.in_seconds(10)));
    world.after(10);
    assert!(world.get::<StageVersion>(&old).is_null());
}

#[test]
fn r94_only_a_vector_that_never_became_active_is_superseded() {
    let world = World::serving();
    let (active, broken, next) = (world.active(), world.promote("menu:2"), world.promote("menu:3"));
    let marks = [&active, &broken, &next].map(|id| world.state::<VectorDeployment>(id, "Superseded"));
    assert_eq!(marks, ["/", "True/Superseded", "/"]);
    // As after a restore from backup.
    let status = world.get::<VectorDeployment>(&broken)["status"].take();
    world.patch::<VectorDeployment>(&next, json!({"status": status}));
    world.pass();
    assert_eq!(world.state::<VectorDeployment>(&next, "Superseded"), "/");
}
