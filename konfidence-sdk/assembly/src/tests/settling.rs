//! The wait for the rest of a build.

use futures::executor::block_on;
use jiff::SignedDuration;
use konfidence_sdk_core::clock::Clock;
use konfidence_sdk_core::release::vector_version::Version;

use super::world::*;
use crate::{Hint, refresh, relay_notification};

/// Returns a published template without `settle`, whose tags are checked only when something asks for it.
fn by_default() -> World {
    let mut world = World::published();
    world.change("dev", json!({"spec": {"settle": null, "reconcileInterval": "24h"}}));
    world.wait(1);
    world
}

fn notify_of_web(world: &mut World) {
    world.assembly().notify(&Hint::parse(HOST, br#"{"repository": "shop/web"}"#));
    world.run();
}

/// A33, A52
#[test]
fn the_images_of_one_build_give_one_vector() {
    let relay = |world: &mut World| {
        block_on(relay_notification(&world.store, &key("dev"), world.clock.now())).unwrap();
    };
    for notify in [notify_of_web, relay] {
        let mut world = by_default();
        let web = world.push("web:latest", "web 2");
        notify(&mut world);
        world.wait(59);
        // Nothing announces the second image.
        let cart = world.push("cart:latest", "cart 2");
        world.wait(62);
        assert_eq!((world.vectors(), world.digest("dev", "web"), world.digest("dev", "cart")), (2, web, cart));
    }
}

#[test]
fn a33_a_base_and_an_own_image_of_one_build_give_one_vector() {
    let mut world = World::new();
    world.template("base", json!({"components": components(&["web:latest"])}));
    world
        .template("dev", json!({"base": {"name": "base"}, "components": components(&["cart:latest"]), "settle": null}));
    world.wait(1);
    let pushed = [world.push("web:latest", "web 2"), world.push("cart:latest", "cart 2")];
    notify_of_web(&mut world);
    world.wait(180);
    assert_eq!(([world.digest("dev", "web"), world.digest("dev", "cart")], world.vectors()), (pushed, 2));
}

#[test]
fn a33_a_refresh_an_edit_and_a_single_tag_do_not_wait() {
    let mut world = by_default();
    let web = world.push("web:latest", "web 2");
    block_on(refresh(&world.store, &key("dev"), world.clock.now())).unwrap();
    world.wait(1);
    assert_eq!(world.digest("dev", "web"), web);

    let cart = world.push("cart:2.0.0", "cart 2");
    for reference in ["cart:2.0.0", &format!("cart@{cart}")] {
        world.change("dev", json!({"spec": {"components": components(&["web:latest", reference])}}));
        world.wait(1);
        assert_eq!(world.digest("dev", "cart"), cart);
    }

    let web = world.push("web:latest", "web 3");
    notify_of_web(&mut world);
    assert_eq!(world.digest("dev", "web"), web);
}

#[test]
fn a33_drift_settles_but_not_for_ever() {
    let mut world = World::published();
    world.change("dev", json!({"spec": {"settle": "30s"}}));
    let (begun, config) = (world.clock.now(), |n: i64| json!({"spec": {"vectorConfig": {"features": n}}}));
    for (n, seconds, vectors) in [(1, 20, 1), (2, 29, 1), (2, 1, 2)] {
        world.change("dev", config(n));
        world.wait(seconds);
        assert_eq!(world.vectors(), vectors);
    }
    for n in 3..19 {
        world.change("dev", config(n));
        world.wait(20);
    }
    assert_eq!(Version::parse(&world.version("dev")).unwrap().time(), begun + SignedDuration::from_secs(350));
}
