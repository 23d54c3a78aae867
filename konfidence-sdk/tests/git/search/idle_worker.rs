//! Soaks of an app whose worker is scaled to zero in dev, beside a service that has pods.

use jiff::SignedDuration;
use serde_json::json;

use super::events::Event::*;
use super::facts::{Images, Settings, Writer};
use super::setup::STAGES;
use super::starts::APPROVAL;
use super::world::World;

/// The two ways to ask for a soak of an hour.
const SOAKS: [fn(&World); 2] = [
    |world| world.give_prod(&json!({"name": "soak", "servedIn": [{"landscape": "dev", "for": "1h"}]})),
    |world| {
        let annotations = json!({"konfidence.cloud/require-source-active": "1h"});
        let metadata = json!({"namespace": "shop", "name": "cart-to-prod", "annotations": annotations});
        world.apply(&json!({"kind": "VectorPromotionConfig", "metadata": metadata}));
    },
];

fn world_with(in_dev: &str) -> World {
    let world = World::empty();
    for stage in STAGES {
        world.host.set_version(stage, "0.9.0+1.0.0", Writer::Person);
        world.host.set_version(stage, if stage == "dev" { in_dev } else { "1.0.0+1.0.0" }, Writer::Person);
    }
    world.facts().cluster("dev").workers = Some(0);
    let stages = vec!["dev".into(), "prod".into()];
    world.run(|running| {
        running.tick().unwrap();
        running.set_up(Settings { stages, prod: APPROVAL.into(), images: Images::Two, ..Settings::default() }).unwrap();
        running.settle().unwrap();
    });
    world
}

fn in_prod_after(world: &World, minutes: i64) -> String {
    world.run(|running| running.settle()).unwrap();
    world.clock.advance(SignedDuration::from_mins(minutes));
    world.run(|running| running.settle()).unwrap();
    world.facts().present("prod").version.clone()
}

#[test]
fn v49_an_unchanged_worker_without_pods_holds_no_soak() {
    // The worker's version is that of the set-up, or has come later.
    for (earlier, worker) in [(&[][..], "1.0.0"), (&[ReleaseWorker, Approve], "1.1.0")] {
        for soak in SOAKS {
            let world = world_with("1.0.0+1.0.0");
            world.play(earlier);
            soak(&world);
            world.play(&[Release, Approve]);
            let expected = [format!("1.0.0+{worker}"), format!("1.1.0+{worker}")];
            assert_eq!([in_prod_after(&world, 40), in_prod_after(&world, 20)], expected, "{}", world.told());
        }
    }
    let world = world_with("1.1.0+1.0.0");
    SOAKS[0](&world);
    world.play(&[Approve]);
    assert_eq!([in_prod_after(&world, 40), in_prod_after(&world, 20)], ["1.0.0+1.0.0", "1.1.0+1.0.0"]);
}

#[test]
fn v49_a_changed_worker_soaks_from_its_first_pod() {
    for (soak, text) in SOAKS.into_iter().zip(["has worker scaled to zero", "waits for the stage before"]) {
        let world = world_with("1.0.0+1.0.0");
        soak(&world);
        world.play(&[ReleaseWorker, Release, Approve]);
        assert_eq!(in_prod_after(&world, 90), "1.0.0+1.0.0");
        assert!(world.told().contains(text), "{}", world.told());
        world.facts().cluster("dev").workers = Some(1);
        assert_eq!([in_prod_after(&world, 50), in_prod_after(&world, 10)], ["1.0.0+1.0.0", "1.1.0+1.1.0"]);
    }
}
