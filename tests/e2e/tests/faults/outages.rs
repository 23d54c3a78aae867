//! Faults of processes, of the network and of the server. Each scenario asserts that its fault took effect.

use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use e2e::{Call, Fault, until};
use http::StatusCode;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::Event;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::store::{Key, ObjectStore, Query};
use konfidence_sdk_core::promotion::Phase;
use konfidence_types::VectorPromotion;
use kube::ResourceExt;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep};

use crate::world::{TICK, World, executes};

/// Stops the leader while its writes of a Stage and of a binding are on their way, and delivers them after a standby
/// whose clock is `minutes` ahead has gone on. Then the standby hands the leases back.
pub(crate) async fn pause(world: &World, minutes: i64) {
    let first = world.candidate(0).await;
    let second = world.candidate(minutes).await;
    let scenario = async {
        world.interrupt(&first.proxy, Fault::Held).await;
        first.signal("-STOP").await;
        let (stopped, running) = (Instant::now(), world.promotions(Phase::InProgress));
        let answers = first.proxy.answers(executes);
        second.works().await;
        let taken = stopped.elapsed();
        let lists = second.proxy.answers(|call| call.verb == "list" && call.resource == "stages");
        assert_eq!(lists.len(), 1, "the caches were warm");
        let lease = world.admin.get(&Key::<Lease>::new(e2e::NAMESPACE, "konfidence-promotion")).await.unwrap().unwrap();
        let ahead = lease.spec.clone().unwrap().renew_time.unwrap().0.duration_since(SystemClock.now());
        assert!((ahead.as_mins() - minutes).abs() <= 2, "the clock is {ahead} ahead");
        let is_old = |it: &VectorPromotion| running.iter().any(|old| old.uid() == it.uid());
        until("the executions are over", async || !world.promotions(Phase::InProgress).iter().any(|it| is_old(it)))
            .await;
        world.progress().await;

        first.proxy.wire.clear_faults();
        until("the late writes are answered", async || !first.proxy.answers(executes).contains(&None)).await;
        let late = first.proxy.answers(executes).into_iter().zip(answers).filter(|(_, before)| before.is_none());
        let late: Vec<_> = late.filter_map(|(status, _)| status).collect();
        assert!(late.len() >= 2 && late.iter().all(|status| *status == 409), "{late:?}");
        first.signal("-CONT").await;
        until("it steps down", async || first.log().matches("leadership is lost").count() >= 3).await;
        world.progress().await;
        second.stop().await;
        world.progress().await;
        format!("standby at work after {taken:.1?}; {} late writes, all 409", late.len())
    };
    let evidence = world.under_load(scenario).await;
    world.settle(first, &format!("SIGSTOP, standby's clock {minutes:+} min"), &evidence).await;
}

/// Kills one process after the other within its first writes. They take no leases, which would only add waiting.
pub(crate) async fn kills(world: &World, count: usize) {
    let scenario = async {
        let (random, mut half_done) = (RandomState::new(), [0; 2]);
        for kill in 0..count {
            let process = world.unelected().await;
            if kill == 0 {
                world.interrupt(&process.proxy, Fault::Held).await;
            } else {
                let writes = usize::try_from(random.hash_one(kill) % 24).unwrap();
                until("it writes", async || process.proxy.writes() > writes).await;
            }
            process.kill().await;
            half_done.iter_mut().zip(world.half_done().await).for_each(|(sum, is)| *sum += usize::from(is));
        }
        format!("{} left a promotion in progress, {} a listed start", half_done[0], half_done[1])
    };
    let evidence = world.under_load(scenario).await;
    world.settle(world.unelected().await, &format!("{count} SIGKILLs"), &evidence).await;
}

/// Runs `fault` on the proxy of a working leader, which has to go on afterwards. `fault` returns its evidence.
async fn disturb(world: &World, name: &str, fault: impl AsyncFnOnce(&crate::proxy::Proxy) -> String) {
    let process = world.candidate(0).await;
    let scenario = async {
        world.progress().await;
        let evidence = fault(&process.proxy).await;
        let ended = Instant::now();
        world.progress().await;
        format!("{evidence}; progress {:.1?} later", ended.elapsed())
    };
    let evidence = world.under_load(scenario).await;
    world.settle(process, name, &evidence).await;
}

/// Delivers writes of a Stage and of a binding to a server that has not read its roles yet (P65).
pub(crate) async fn restart(world: &World) {
    disturb(world, "API server killed and restarted", async |proxy| {
        let watches = || proxy.answers(|call| call.verb == "watch" && call.resource == "stages").len();
        let address = world.server.lock().unwrap().url().replace("https://", "");
        world.interrupt(proxy, Fault::Held).await;
        let (server, before, killed) = (world.server.clone(), watches(), Instant::now());
        let restarted = tokio::task::spawn_blocking(move || server.lock().unwrap().restart().unwrap());
        until("the watch is opened again", async || watches() > before).await;
        // A killed process may close its connections before its listener.
        sleep(TICK).await;
        until("the server listens", async || TcpStream::connect(&address).await.is_ok()).await;
        proxy.wire.clear_faults();
        restarted.await.unwrap();
        let denied = proxy.answers(Call::writes).iter().filter(|status| **status == Some(403)).count();
        format!("down for {:.1?}; {denied} writes denied while it started", killed.elapsed())
    })
    .await;
    let events = world.admin.list(&Query::<Event>::all()).await.unwrap().items;
    let refusals = ["PromotionFailed", "WriteRefused", "StartRefused"].map(Some);
    assert_eq!(events.iter().find(|event| refusals.contains(&event.reason.as_deref())), None);
}

/// Compacts under open watches, and again while they are interrupted, so that they cannot be resumed.
pub(crate) async fn compaction(world: &World) {
    disturb(world, "etcd compacted", async |proxy| {
        world.history.compact().await;
        world.progress().await;
        proxy.wire.inject(|call| (call.verb == "watch").then_some(Fault::Held));
        proxy.cut.notify_waiters();
        let revision = world.history.catch_up().await;
        until("changes are missed", async || world.history.state().revision > revision + 5).await;
        world.history.compact().await;
        proxy.wire.clear_faults();
        let is_listed_again =
            |kind| proxy.answers(|call: &Call| call.verb == "list" && call.resource == kind).len() > 1;
        until("the watches expire", async || proxy.expired.load(SeqCst) >= 10 && is_listed_again("stages")).await;
        format!("{} watches ended with 410", proxy.expired.load(SeqCst))
    })
    .await;
}

/// Cuts all watches every second, or on a slow machine after each further write. After `seconds`, both domains have to make progress while that goes on.
pub(crate) async fn cuts(world: &World, seconds: u64) {
    disturb(world, &format!("watches cut every second for {seconds} s"), async |proxy| {
        let before = world.history.state().promoted;
        let cutting = async {
            loop {
                proxy.cut.notify_waiters();
                let writes = proxy.writes();
                sleep(Duration::from_secs(1)).await;
                until("it writes between two cuts", async || proxy.writes() > writes).await;
            }
        };
        let working = async {
            sleep(Duration::from_secs(seconds)).await;
            until("connections are broken", async || proxy.broken.load(SeqCst) >= 10).await;
            world.progress().await;
        };
        tokio::select! {
            () = cutting => {}
            () = working => {}
        }
        let (broken, promoted) = (proxy.broken.load(SeqCst), world.history.state().promoted - before);
        format!("{broken} connections broken, {promoted} promotions meanwhile")
    })
    .await;
}

/// Refuses every second request for half of the time, so that plans break off, and then all.
pub(crate) async fn errors(world: &World, seconds: u64) {
    const CODES: [u16; 5] = [429, 500, 502, 503, 504];
    disturb(world, &format!("429 and 5xx for {seconds} s"), async |proxy| {
        for every in [2, 1] {
            let count = AtomicUsize::new(0);
            proxy.wire.inject(move |_| {
                let number = count.fetch_add(1, SeqCst);
                number.is_multiple_of(every).then(|| Fault::Refused(StatusCode::from_u16(CODES[number % 5]).unwrap()))
            });
            sleep(Duration::from_secs(seconds / 2)).await;
        }
        let refused = || CODES.map(|code| proxy.answers(|_| true).iter().filter(|it| **it == Some(code)).count());
        until("each code was sent", async || !refused().contains(&0)).await;
        proxy.wire.clear_faults();
        format!("{} requests refused", refused().iter().sum::<usize>())
    })
    .await;
}
