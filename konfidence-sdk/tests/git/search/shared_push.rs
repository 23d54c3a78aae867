//! Two apps are approved together, so that their commits share a push. Something happens to `cart` between any two steps of that.

use konfidence_sdk::project::Place;

use super::events::Event;
use super::facts::Writer;
use super::ready;
use super::starts::TWO_APPS;
use super::world::{Saved, World};

fn start() -> Saved {
    let world = World::restore(TWO_APPS.world());
    world.host.commit("dev/web.yaml", "tag: 1.1.0\n", Writer::Person);
    world.run(|running| running.settle()).unwrap();
    world.save()
}

/// What a run has seen.
struct Run {
    /// For each step of the host, the number of commits that have arrived in it.
    pushes: Vec<usize>,
    cart: String,
}

/// Releases both apps under the judge. The event of `disturbance` comes before the step with that number.
fn release(start: &Saved, disturbance: Option<(Event, usize)>) -> Result<Run, String> {
    let world = World::restore(start.clone());
    world.run(|running| {
        running.reconcile()?;
        let web = ready(world.project().candidates(Place { landscape: "prod", name: "web" })).unwrap().remove(0);
        ready(world.project().approve(&web.promotion, &konfidence_sdk::project::Request::by("ben"))).unwrap();
        assert!(running.apply(Event::Approve)?);
        world.host.steps.begin();
        let mut pushes = Vec::new();
        loop {
            running.reconcile()?;
            if let Some((event, _)) = disturbance.filter(|(_, step)| *step == pushes.len()) {
                assert!(running.apply(event)?);
                running.reconcile()?;
            }
            let Some(arrived) = world.host.step() else { break };
            pushes.push(arrived);
        }
        running.settle()?;
        if world.facts().neighbour["prod"] != "1.1.0" {
            return Err("the other app does not arrive".into());
        }
        let cart = world.facts().present("prod").version.clone();
        running.finish().map(|()| Run { pushes, cart })
    })
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v89_a_shared_push_is_safe_at_every_moment() {
    let start = start();
    let calm = release(&start, None).unwrap();
    let push = calm.pushes.iter().position(|arrived| *arrived > 0).unwrap();
    assert_eq!((calm.pushes[push], &*calm.cart), (2, "1.1.0"));
    for &event in TWO_APPS.searched {
        for step in 0..=calm.pushes.len() {
            let run =
                release(&start, Some((event, step))).unwrap_or_else(|fault| panic!("{event:?} at {step}: {fault}"));
            assert!(step > push || run.cart != "1.1.0", "{event:?} at {step}");
        }
    }
}
