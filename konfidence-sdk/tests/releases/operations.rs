//! Choosing the vector of a rollback and of an override.

use konfidence_sdk::policy::OverrideFor;
use konfidence_types::GoDuration;

use super::world::*;

#[test]
fn d102_a_rollback_to_a_version_skips_gates_steps_and_later_vectors() {
    let mut world = World::new();
    (1..6).for_each(|version| world.publish("prod", version));
    world.policy(
        "main",
        "gates: [{name: ticket, reported: {users: [ci]}}], rollout: {steps: [{traffic: 0, approval: true}]}",
    );
    let endorsed = world.roll_back_to(Some("2")).unwrap();
    assert_eq!((endorsed.overridden.len(), world.state()), (0, (2, 2, 100)));
    assert_has(&world.roll_back_to(Some("2")).unwrap_err(), "is already set to registry.example/bakery//menu:2");
    world.roll_back_to(None).unwrap();
    world.wait(HOUR);
    assert_eq!(world.state(), (1, 1, 100));
}

#[test]
fn d102_an_unknown_or_ambiguous_version_lists_the_choices() {
    let mut world = World::new();
    (1..13).for_each(|version| world.publish("prod", version));
    assert_has(&world.roll_back_to(Some("2")).unwrap_err(), "choose one of 11, 10, 9, 8, 7, 6, 5, 4, 3, or use");
    let moved = "mirror.example/bakery//menu:11";
    block_on(world.promotions.publish(&world.key("prod"), moved)).unwrap();
    world.wait(1);
    world.publish("prod", 13);
    assert_has(&world.roll_back_to(Some("11")).unwrap_err(), &format!("choose one of {moved}, {}", vector(11)));
    assert_eq!(world.roll_back_to(Some(moved)).unwrap().promotion.spec.vector, moved);
}

#[test]
fn d104_an_override_is_not_mistaken_for_the_vector_that_waits() {
    let mut world = World::with("rollout: {steps: [{traffic: 10, approval: true}]}");
    let warning = |world: &World| block_on(world.policies.override_warning(&prod())).unwrap();
    let skip_steps = |world: &World, meant: &str| {
        let (gates, hour) = (["steps".into()], GoDuration::from_secs(3600));
        block_on(world.policies.override_gates(
            &prod(),
            OverrideFor::Stage(Some(meant)),
            &gates,
            hour,
            &user("olga"),
            "a hotfix",
        ))
    };
    world.publish("prod", 2);
    assert_eq!(warning(&world), None);
    world.publish("prod", 3);
    assert_has(&warning(&world).unwrap(), &format!("lets {} through, and not the newer {}", vector(2), vector(3)));
    assert_has(&skip_steps(&world, "3").unwrap_err(), "`konfidence abort stage/eu/prod -n bakery`");
    assert_has(&skip_steps(&world, "4").unwrap_err(), "menu:2 through, and not 4");
    assert_eq!(world.state(), (1, 2, 10));
    world.abort().unwrap();
    world.wait(1);
    skip_steps(&world, "3").unwrap();
    assert_eq!(world.state(), (3, 3, 100));
}
