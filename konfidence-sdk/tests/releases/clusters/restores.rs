//! What a restore or a replacement of the hub can take back without a change of the vector.

use konfidence_sdk::store::Namespace;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::gateway::Gateway;

use super::{canary, remote};
use crate::releases::world::*;

type Change = fn(&World);

/// L30, L31
#[test]
fn a_restore_that_takes_a_setting_back_holds_the_stage_until_that_is_set_again() {
    let changes: [(Change, &str); 2] = [
        (
            |world| {
                world.write::<Namespace>(
                    "bakery",
                    yaml("metadata: {annotations: {konfidence.cloud/allowed-hosts: '*'}}"),
                );
                world.write::<Stage>("prod", yaml("metadata: {annotations: {konfidence.cloud/hosts: shop.example}}"));
            },
            "konfidence.cloud/hosts is shop.example in its cluster, and absent on the hub",
        ),
        (
            |world| {
                let gateway = world.get::<Gateway>("konfidence-router");
                world.write::<Gateway>("second", json!({"spec": gateway["spec"], "status": gateway["status"]}));
                world.write::<DeploymentTarget>("oven", yaml("spec: {ingress: {gatewayRef: {name: second}}}"));
            },
            "the spec of the DeploymentTarget oven",
        ),
    ];
    for (change, difference) in changes {
        let mut world = remote();
        let (backup, before) = (world.backup(), world.route()["spec"].clone());
        change(&world);
        world.live(20);
        let running = world.route()["spec"].clone();
        assert_ne!(running, before);

        world.restore(backup);
        assert_has(&world.condition::<Stage>("prod", "Ready"), "Unknown/HubDiffers");
        assert_has(&world.resume(false).unwrap_err(), difference);
        change(&world);
        world.resume(false).unwrap();
        assert_has(&world.condition::<Stage>("prod", "Ready"), "True/Active");
        assert_eq!(world.route()["spec"], running);
    }
}

#[test]
fn l30_a_restore_revives_no_aborted_canary_and_one_that_takes_nothing_back_holds_nothing() {
    let mut world = remote();
    canary(&mut world, "0");
    let backup = world.backup();
    world.restore(backup.clone());
    assert_eq!((world.state(), &*world.condition::<Stage>("prod", "Held")), ((1, 2, 10), "/: "));
    world.abort().unwrap();
    world.live(10);
    world.restore(backup);
    assert_eq!(world.state(), (1, 2, 0));
    assert_has(&world.condition::<Stage>("prod", "Ready"), "Unknown/HubDiffers");
}

#[test]
fn l31_a_replaced_hub_learns_what_has_served_and_what_was_rolled_back_from_the_admin_who_resumes() {
    let mut world = remote();
    world.release(2);
    world.roll_back();
    world.live(60);
    world.release(3);
    world.release(4);
    world.roll_back();
    world.live(60);
    world.delete::<Stage>("prod");
    world.write::<Stage>("prod", yaml("spec: {}"));
    world.live(20);
    world.promote(3, "olga", "it serves");
    assert_has(&world.roll_back_to(None).unwrap_err(), "the stage's history has no");
    world.resume(false).unwrap();
    assert_eq!(world.roll_back_to(None).unwrap().promotion.spec.vector, vector(1));
}
