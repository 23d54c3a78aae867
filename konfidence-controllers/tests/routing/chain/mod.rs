//! The whole chain: an image is pushed, assembled into a vector and served by dev. After a soak and an approval, test
//! serves it too. Then test is rolled back. The same is repeated with faults at random moments.
//!
//! Clients send requests to both stages all the time, and none may fail. At the end the history of all writes must show
//! that each vector passed its gates. `KONFIDENCE_FAULTS=full` runs more rounds, and `KONFIDENCE_SEED` repeats the choices
//! of an earlier run.

mod faults;
mod history;
mod user;

use std::env;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use fastrand::Rng;
use jiff::SignedDuration;
use konfidence_sdk::registry::Keyring;

use self::faults::Fault;
use self::history::History;
use self::user::{APPROVER, Approval, User};
use crate::routing::clients::Clients;
use crate::routing::flux::{Flux, Workload};
use crate::routing::world::World;

const SOAK: SignedDuration = SignedDuration::from_secs(3);

pub(crate) async fn run(world: World) {
    let seed = env::var("KONFIDENCE_SEED").map_or_else(|_| fastrand::u64(..), |seed| seed.parse().unwrap());
    let rounds = if env::var("KONFIDENCE_FAULTS").as_deref() == Ok("full") { 8 } else { 1 };
    eprintln!("KONFIDENCE_SEED={seed}");
    let (world, mut dice) = (Arc::new(world), Rng::with_seed(seed));
    let history = History::record(&world.cluster.server().etcd_url());
    world.declare().await;
    let mut logins = Keyring::default();
    logins.add_docker_config("", world.registry.docker_config().to_string().as_bytes()).unwrap();
    let flux = Flux::start(world.admin.clone(), Workload::HelmRelease(logins));
    let mut user = User::start(&world, &history).await;

    an_approval_does_not_replace_the_soak(&mut user, &history, &flux).await;
    user.clients = vec![("dev", Clients::start("dev", 2)), ("test", Clients::start("test", 2))];
    user.release(Approval::AfterTheSoak).await;
    user.roll_back().await;

    tokio::spawn(faults::retry_rejected_activations(world.admin.clone()));
    let mut kills = 0;
    for _ in 0..rounds {
        let [first, second] = [(); 2].map(|()| if dice.bool() { Approval::AtOnce } else { Approval::AfterTheSoak });
        Fault::Registry.during(&world, &history, dice.fork(), user.release(Approval::Never)).await;
        Fault::ApiServer.during(&world, &history, dice.fork(), user.release(first)).await;
        kills += Fault::Kills.during(&world, &history, dice.fork(), user.release(second)).await;
        kills += Fault::Kills.during(&world, &history, dice.fork(), user.roll_back()).await;
    }

    let mut requests = 0;
    for (stage, clients) in std::mem::take(&mut user.clients) {
        for mut versions in clients.finish().await {
            requests += versions.len();
            versions.dedup();
            assert_eq!(versions, user.versions_for(stage), "the answers of {stage}");
        }
    }
    history.catch_up().await;
    assert_eq!(history.published(), user.vectors, "each image gives one vector");
    for stage in ["dev", "test"] {
        let wanted: Vec<_> = user.versions_for(stage).into_iter().map(|it| user.vectors[it].clone()).collect();
        assert_eq!(history.promoted_to(stage), wanted, "the vectors of {stage}");
        assert_eq!(history.deployed_for(stage), wanted, "the deployments of {stage}");
    }
    assert_eq!(history.promoted_to("prod"), [""; 0], "nothing was approved for prod");
    assert_eq!(history.check_gates(APPROVER, SOAK, &user.rollbacks), Ok(()));
    // The check can fail.
    assert!(history.check_gates("another", SOAK, &user.rollbacks).is_err());
    assert!(history.check_gates(APPROVER, SignedDuration::from_mins(10), &user.rollbacks).is_err());
    assert!(history.check_gates(APPROVER, SOAK, &[]).is_err());
    eprintln!("{requests} requests over {kills} kills and {rounds} restarts of each server, none failed");
}

/// Afterwards dev and test serve the version 0.
async fn an_approval_does_not_replace_the_soak(user: &mut User<'_>, history: &History, flux: &Flux) {
    flux.is_paused.store(true, Ordering::Relaxed);
    let promotion = user.push().await;
    user.approve(&promotion).await;
    user.until_explained(&promotion, "SourceNotActive").await;
    history.catch_up().await;
    assert_eq!(history.promoted_to("test"), [""; 0], "dev asks for the vector, but does not serve it");

    flux.is_paused.store(false, Ordering::Relaxed);
    user.until_served("dev", 0).await;
    user.until_served("test", 0).await;
}
