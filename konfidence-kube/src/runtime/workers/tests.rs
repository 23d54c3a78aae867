//! Tests of the workers, in virtual time.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::Semaphore;

use crate::telemetry::NoTelemetry;

use super::*;

/// A domain whose behaviour is chosen by the key, and that logs its calls.
struct Scripted {
    log: Arc<Mutex<Vec<String>>>,
    busy: Arc<AtomicUsize>,
    busiest: Arc<AtomicUsize>,
    /// Keys that begin with `wait` need a permit to finish.
    gate: Arc<Semaphore>,
}

impl Reconcile for Scripted {
    fn name(&self) -> &'static str {
        "scripted"
    }

    fn elected(&self) {
        self.log.lock().unwrap().push("elected".into());
    }

    fn reconcile<'a>(&'a self, key: &'a QueueKey, _: &'a Renewal<'a>) -> BoxFuture<'a, PassEnd> {
        Box::pin(self.pass(key.typed::<String>()))
    }
}

impl Scripted {
    async fn pass(&self, key: &str) -> PassEnd {
        self.log.lock().unwrap().push(key.to_owned());
        let busy = self.busy.fetch_add(1, Ordering::SeqCst) + 1;
        self.busiest.fetch_max(busy, Ordering::SeqCst);
        tokio::time::sleep(Duration::from_millis(10)).await;
        if key.starts_with("wait") {
            self.gate.acquire().await.unwrap().forget();
        }
        for _ in 0..if key.ends_with("slow") { 48 } else { 0 } {
            // One request after another, each as slow as a write may be.
            tokio::time::sleep(Duration::from_secs(10)).await;
        }
        self.busy.fetch_sub(1, Ordering::SeqCst);
        self.log.lock().unwrap().push(format!("{key} done"));
        assert_ne!(key, "panics");
        Ok(Outcome::default())
    }
}

struct Fixture {
    log: Arc<Mutex<Vec<String>>>,
    busiest: Arc<AtomicUsize>,
    gate: Arc<Semaphore>,
    queue: Arc<Queue<QueueKey>>,
    leads: watch::Sender<bool>,
    complete: watch::Sender<bool>,
    stop: CancellationToken,
    task: tokio::task::JoinHandle<()>,
}

impl Fixture {
    fn new(leads: bool, concurrency: usize) -> Self {
        let (log, busiest, gate) = (Arc::default(), Arc::default(), Arc::new(Semaphore::new(0)));
        let domain =
            Scripted { log: Arc::clone(&log), busy: Arc::default(), busiest: Arc::clone(&busiest), gate: gate.clone() };
        let clock = Arc::new(Timestamp::UNIX_EPOCH);
        let tuning = Tuning { concurrency, ..Tuning::DEFAULT };
        let (queue, telemetry) = (Arc::new(Queue::new(tuning)), Arc::new(NoTelemetry));
        let workers = Workers { domain: Arc::new(domain), queue, clock, telemetry, tuning };
        let (queue, stop, leads) = (workers.queue.clone(), CancellationToken::new(), watch::Sender::new(leads));
        let complete = watch::Sender::new(true);
        let (led, whole, stopped) = (leads.subscribe(), complete.subscribe(), stop.clone());
        let task = tokio::spawn(async move { workers.run(led, whole, &stopped).await });
        Self { log, busiest, gate, queue, leads, complete, stop, task }
    }

    fn add(&self, keys: &[&str]) {
        for key in keys {
            self.queue.add(&QueueKey::new((*key).to_owned()));
        }
    }

    /// Waits briefly and takes the log.
    async fn log(&self) -> Vec<String> {
        tokio::time::sleep(Duration::from_millis(100)).await;
        std::mem::take(&mut *self.log.lock().unwrap())
    }
}

#[tokio::test(start_paused = true)]
async fn keys_wait_for_the_lease() {
    let fixture = Fixture::new(false, 4);
    fixture.add(&["menu"]);
    assert!(fixture.log().await.is_empty());
    fixture.leads.send_replace(true);
    assert_eq!(fixture.log().await, ["elected", "menu", "menu done"]);
}

#[tokio::test(start_paused = true)]
async fn losing_the_lease_drains_and_regaining_it_resyncs() {
    let fixture = Fixture::new(true, 4);
    fixture.add(&["menu", "wait"]);
    assert_eq!(fixture.log().await, ["elected", "menu", "wait", "menu done"]);
    fixture.leads.send_replace(false);
    fixture.add(&["soup"]);
    assert!(fixture.log().await.is_empty());
    fixture.gate.add_permits(1);
    assert_eq!(fixture.log().await, ["wait done"]);
    fixture.gate.add_permits(1);
    fixture.leads.send_replace(true);
    let log = fixture.log().await;
    assert_eq!(log[0], "elected");
    let begun: BTreeSet<_> = log.iter().map(String::as_str).collect();
    assert!(["menu", "soup", "wait"].iter().all(|key| begun.contains(key)), "{log:?}");
}

#[tokio::test(start_paused = true)]
async fn p57_an_incomplete_definition_cancels_and_blocks_work() {
    let fixture = Fixture::new(true, 4);
    fixture.add(&["wait"]);
    assert_eq!(fixture.log().await, ["elected", "wait"]);
    fixture.complete.send_replace(false);
    fixture.add(&["menu"]);
    fixture.gate.add_permits(2);
    assert!(fixture.log().await.is_empty());
    fixture.complete.send_replace(true);
    let done: BTreeSet<_> = fixture.log().await.into_iter().filter(|line| line.ends_with("done")).collect();
    assert_eq!(done, BTreeSet::from(["menu done".to_owned(), "wait done".to_owned()]));
}

#[tokio::test(start_paused = true)]
async fn a_panic_affects_only_its_key_which_is_retried() {
    let fixture = Fixture::new(true, 4);
    fixture.add(&["panics", "menu"]);
    let log = fixture.log().await;
    assert!(log.contains(&"menu done".to_owned()), "{log:?}");
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(fixture.log().await.contains(&"panics".to_owned()));
}

#[tokio::test(start_paused = true)]
async fn concurrency_is_bounded() {
    let fixture = Fixture::new(true, 3);
    let keys: Vec<_> = (0..50).map(|n| format!("key-{n}")).collect();
    for key in &keys {
        fixture.add(&[key]);
    }
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(fixture.busiest.load(Ordering::SeqCst), 3);
    assert_eq!(fixture.log.lock().unwrap().iter().filter(|line| line.ends_with("done")).count(), 50);
}

#[tokio::test(start_paused = true)]
async fn p61_slow_work_of_one_namespace_does_not_delay_another() {
    let fixture = Fixture::new(true, 16);
    let slow: Vec<_> = (0..48).map(|n| format!("bakery/{n}-slow")).collect();
    for key in &slow {
        fixture.add(&[key]);
    }
    fixture.log().await;
    fixture.add(&["annex/menu"]);
    assert_eq!(fixture.log().await, ["annex/menu", "annex/menu done"]);
}

#[tokio::test(start_paused = true)]
async fn p55_a_long_pass_of_many_requests_is_not_stuck() {
    let fixture = Fixture::new(true, 16);
    fixture.add(&["bakery/slow"]);
    for _ in 0..40 {
        tokio::time::sleep(Duration::from_secs(11)).await;
        let stats = fixture.queue.stats();
        assert!(stats.working == 1 && stats.silent <= Duration::from_secs(10), "{stats:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_stop_waits_for_work_but_not_for_ever() {
    let fixture = Fixture::new(true, 3);
    fixture.add(&["wait"]);
    fixture.log().await;
    let start = Instant::now();
    fixture.stop.cancel();
    fixture.task.await.unwrap();
    assert_eq!(start.elapsed(), Tuning::DEFAULT.drain_timeout);
}
