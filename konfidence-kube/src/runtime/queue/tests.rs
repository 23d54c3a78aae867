//! Tests of the queue, in virtual time.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::state::TENANTS;
use super::*;

type Names = Queue<&'static str>;

fn names() -> Names {
    Queue::new(Tuning { concurrency: 16, ..Tuning::DEFAULT })
}

const FIRST_WAIT: Duration = Tuning::DEFAULT.min_backoff;
const LONGEST_WAIT: Duration = Tuning::DEFAULT.max_backoff;
const RESYNC: Duration = Tuning::DEFAULT.resync;
const FAILED: Done = Done::Failed { progressed: false, conflict: false };

/// Takes the key that is due now, if any.
async fn due_now(queue: &Names) -> Option<&'static str> {
    tokio::time::timeout(Duration::ZERO, queue.next()).await.ok()
}

/// Takes the next key, and returns how long that took.
async fn next(queue: &Names) -> (Duration, &'static str) {
    let start = Instant::now();
    let key = queue.next().await;
    (start.elapsed(), key)
}

#[tokio::test(start_paused = true)]
async fn a_key_that_is_asked_for_often_is_worked_on_once() {
    let queue = names();
    for _ in 0..100 {
        queue.add(&"menu");
    }
    assert_eq!(due_now(&queue).await, Some("menu"));
    assert_eq!(due_now(&queue).await, None);
}

#[tokio::test(start_paused = true)]
async fn a_key_added_during_its_pass_runs_afterwards() {
    let queue = names();
    queue.add(&"menu");
    queue.add(&"soup");
    assert_eq!(due_now(&queue).await, Some("menu"));
    queue.add(&"menu");
    assert_eq!(due_now(&queue).await, Some("soup"));
    assert_eq!(due_now(&queue).await, None);
    queue.done(&"menu", Done::Rest(None));
    assert_eq!(due_now(&queue).await, Some("menu"));
}

#[tokio::test(start_paused = true)]
async fn a_renewed_pass_answers_only_what_was_due_before() {
    let queue = names();
    let later = Duration::from_secs(5);
    queue.add(&"menu");
    for is_added_again in [true, false] {
        let key = queue.next().await;
        queue.add(&key);
        queue.add_noise(&key, Duration::ZERO);
        queue.add_after(&key, later);
        queue.renew(&key);
        if is_added_again {
            queue.add(&key);
        }
        queue.done(&key, Done::Rest(None));
        assert_eq!(queue.stats().waiting, usize::from(is_added_again));
    }
    assert_eq!(next(&queue).await, (later, "menu"));
}

#[tokio::test(start_paused = true)]
async fn the_key_due_longest_is_next() {
    let queue = names();
    queue.add(&"soup");
    queue.add(&"menu");
    queue.add(&"cake");
    assert_eq!(due_now(&queue).await, Some("soup"));
    queue.done(&"soup", Done::Rest(Some(Instant::now())));
    for expected in ["menu", "cake", "soup"] {
        assert_eq!(due_now(&queue).await, Some(expected));
    }
}

#[tokio::test(start_paused = true)]
async fn p33_a_wake_up_is_exact_and_an_event_comes_before_it() {
    let queue = names();
    queue.add(&"menu");
    let key = queue.next().await;
    queue.done(&key, Done::Rest(Some(Instant::now() + Duration::from_mins(5))));
    assert_eq!(next(&queue).await, (Duration::from_mins(5), "menu"));

    queue.done(&key, Done::Rest(Some(Instant::now() + Duration::from_mins(5))));
    queue.add(&"menu");
    assert_eq!(due_now(&queue).await, Some("menu"));
    // The new wake-up replaces the old one.
    queue.done(&key, Done::Rest(Some(Instant::now() + Duration::from_mins(10))));
    assert_eq!(next(&queue).await, (Duration::from_mins(10), "menu"));
}

#[tokio::test(start_paused = true)]
async fn a_sleeping_worker_wakes_for_what_is_due_earlier() {
    let queue = Arc::new(names());
    queue.add(&"menu");
    let key = queue.next().await;
    queue.done(&key, Done::Rest(None));
    let worker = tokio::spawn({
        let queue = queue.clone();
        async move { next(&queue).await }
    });
    tokio::time::sleep(Duration::from_secs(5)).await;
    queue.add(&"soup");
    assert_eq!(worker.await.unwrap(), (Duration::from_secs(5), "soup"));
}

#[tokio::test(start_paused = true)]
async fn failures_back_off_exponentially_and_success_forgets_them() {
    let queue = names();
    queue.add(&"menu");
    let key = queue.next().await;
    let mut waits = Vec::new();
    for _ in 0..12 {
        queue.done(&key, FAILED);
        waits.push(next(&queue).await.0);
    }
    for (n, wait) in waits.iter().enumerate() {
        let step = FIRST_WAIT.saturating_mul(1 << n).min(LONGEST_WAIT);
        assert!(*wait >= step && *wait <= step * 2 + Duration::from_millis(2), "{n}: {wait:?}");
    }
    queue.done(&key, Done::Rest(Some(Instant::now())));
    assert_eq!(due_now(&queue).await, Some("menu"));
    queue.done(&key, FAILED);
    assert!(next(&queue).await.0 <= FIRST_WAIT * 2 + Duration::from_millis(2));
}

#[tokio::test(start_paused = true)]
async fn progress_resets_the_back_off() {
    let queue = names();
    queue.add(&"menu");
    let key = queue.next().await;
    for _ in 0..8 {
        queue.done(&key, FAILED);
        queue.next().await;
    }
    queue.done(&key, Done::Failed { progressed: true, conflict: false });
    assert!(next(&queue).await.0 <= FIRST_WAIT * 2 + Duration::from_millis(2));
    queue.done(&key, FAILED);
    let (second, _) = next(&queue).await;
    assert!(second >= FIRST_WAIT * 2 && second <= FIRST_WAIT * 4 + Duration::from_millis(2), "{second:?}");
}

#[tokio::test(start_paused = true)]
async fn recovery_retries_only_failed_keys() {
    let queue = names();
    for key in ["menu", "soup"] {
        queue.add(&key);
        queue.next().await;
    }
    queue.done(&"soup", Done::Rest(None));
    for _ in 0..8 {
        queue.done(&"menu", FAILED);
        queue.next().await;
    }
    queue.done(&"menu", FAILED);
    queue.retry_failed();
    assert_eq!(next(&queue).await, (FIRST_WAIT, "menu"));
    queue.retry_failed();
    assert_eq!(due_now(&queue).await, None, "it is being worked on");
}

#[tokio::test(start_paused = true)]
async fn a_change_shortens_the_back_off_to_its_first_step() {
    let queue = names();
    queue.add(&"menu");
    let key = queue.next().await;
    for _ in 0..8 {
        queue.done(&key, FAILED);
        queue.next().await;
    }
    queue.add(&"menu");
    queue.done(&key, FAILED);
    queue.add(&"menu");
    assert_eq!(next(&queue).await, (FIRST_WAIT, "menu"));
}

#[tokio::test(start_paused = true)]
async fn noise_shortens_a_back_off_only_after_a_conflict() {
    let queue = names();
    queue.add(&"menu");
    let key = queue.next().await;
    for n in 0..8 {
        queue.add_noise(&"menu", Duration::ZERO);
        queue.done(&key, FAILED);
        queue.add_noise(&"menu", Duration::ZERO);
        let (wait, _) = next(&queue).await;
        assert!(wait >= FIRST_WAIT.saturating_mul(1 << n).min(LONGEST_WAIT), "{n}: {wait:?}");
    }
    // A conflict is about versions, and noise makes new ones.
    queue.done(&key, Done::Failed { progressed: false, conflict: true });
    queue.add_noise(&"menu", Duration::ZERO);
    assert_eq!(next(&queue).await, (FIRST_WAIT, "menu"));
    queue.add_noise(&"menu", Duration::ZERO);
    queue.done(&key, Done::Rest(None));
    assert_eq!(due_now(&queue).await, Some("menu"), "noise while it was worked on");
    queue.done(&key, Done::Rest(None));
    queue.add_noise(&"menu", Duration::ZERO);
    assert_eq!(due_now(&queue).await, Some("menu"), "noise at rest");
}

/// Drains the due keys and returns their namespaces in order.
async fn begun(queue: &Names) -> String {
    let mut order = String::new();
    while let Some(key) = due_now(queue).await {
        order.push_str(key.tenant());
        queue.done(&key, Done::Forget);
    }
    order
}

#[tokio::test(start_paused = true)]
async fn p61_namespaces_take_turns_however_many_keys_they_have() {
    let queue = names();
    for key in ["a/1", "a/2", "a/3", "a/4", "a/5", "b/1", "b/2", "c/1"] {
        queue.add(&key);
    }
    assert_eq!(begun(&queue).await, "abcabaaa");

    // A newly due namespace goes before the backlog of another.
    for key in ["a/1", "a/2", "a/3"] {
        queue.add(&key);
    }
    assert_eq!(due_now(&queue).await, Some("a/1"));
    queue.add(&"b/1");
    assert_eq!(begun(&queue).await, "baa");
}

#[tokio::test(start_paused = true)]
async fn p61_a_namespace_has_at_most_a_quarter_of_the_workers() {
    let queue = Names::new(Tuning { concurrency: 8, ..Tuning::DEFAULT });
    for key in ["a/1", "a/2", "a/3", "a/4"] {
        queue.add(&key);
    }
    assert_eq!((due_now(&queue).await, due_now(&queue).await), (Some("a/1"), Some("a/2")));
    assert_eq!(due_now(&queue).await, None, "its share is used up");
    queue.add(&"b/1");
    assert_eq!(due_now(&queue).await, Some("b/1"));
    queue.done(&"a/2", Done::Forget);
    assert_eq!(due_now(&queue).await, Some("a/3"));
    assert_eq!(due_now(&queue).await, None);
}

#[tokio::test(start_paused = true)]
async fn p61_a_requeued_key_goes_behind_all_due_keys() {
    let queue = names();
    for key in ["a/1", "a/2", "b/1"] {
        queue.add(&key);
    }
    let mut order = Vec::new();
    for _ in 0..6 {
        let key = queue.next().await;
        order.push(key);
        // As after a pass that a budget has ended.
        queue.done(&key, if key == "a/1" { Done::Rest(Some(Instant::now())) } else { Done::Forget });
    }
    assert_eq!(order, ["a/1", "b/1", "a/2", "a/1", "a/1", "a/1"]);
}

#[tokio::test(start_paused = true)]
async fn p64_a_key_waits_until_its_namespace_is_listed() {
    let queue = names();
    for key in ["b/1", "a/1"] {
        queue.add(&key);
    }
    for (coverage, expected) in [(Coverage::Nothing, ""), (Coverage::Before("b".into()), "a"), (Coverage::All, "b")] {
        queue.admit(coverage);
        assert_eq!(begun(&queue).await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn idle_namespaces_are_pruned() {
    let queue = Queue::<String>::new(Tuning { concurrency: 16, ..Tuning::DEFAULT });
    for n in 0..1_000 {
        let key = format!("tenant-{n}/menu");
        queue.add(&key);
        assert_eq!(queue.next().await, key);
        queue.done(&key, Done::Forget);
    }
    let state = queue.state();
    assert!(state.tenants.len() <= 2 * TENANTS && state.slots.is_empty(), "{}", state.tenants.len());
}

#[tokio::test(start_paused = true)]
async fn resyncs_are_hourly_and_spread_out() {
    let queue = names();
    let mut waits = BTreeSet::new();
    for key in ["menu", "soup", "cake", "bread"] {
        queue.add(&key);
        assert_eq!(due_now(&queue).await, Some(key));
        queue.done(&key, Done::Rest(None));
        let (wait, woken) = next(&queue).await;
        assert_eq!(woken, key);
        assert!(wait >= RESYNC * 3 / 4 && wait <= RESYNC * 5 / 4, "{wait:?}");
        queue.done(&key, Done::Forget);
        waits.insert(wait);
    }
    assert_eq!(waits.len(), 4);
}

#[tokio::test(start_paused = true)]
async fn a_forgotten_key_is_gone_unless_it_is_asked_for_again() {
    let queue = names();
    queue.add(&"menu");
    let key = queue.next().await;
    queue.done(&key, Done::Forget);
    assert!(tokio::time::timeout(RESYNC * 3, queue.next()).await.is_err());
    assert!(queue.state().slots.is_empty());

    queue.add(&"menu");
    let key = queue.next().await;
    queue.add(&"menu");
    queue.done(&key, Done::Forget);
    assert_eq!(due_now(&queue).await, Some("menu"));
}

#[tokio::test(start_paused = true)]
async fn all_keys_can_be_woken_at_once() {
    let queue = names();
    for key in ["menu", "soup"] {
        queue.add(&key);
        queue.next().await;
    }
    queue.done(&"menu", Done::Rest(None));
    queue.done(&"soup", FAILED);
    assert_eq!(due_now(&queue).await, None);
    queue.wake_all();
    assert_eq!(BTreeSet::from_iter([due_now(&queue).await, due_now(&queue).await]).len(), 2);
}

#[tokio::test(start_paused = true)]
async fn stats_distinguish_stuck_work_from_a_long_queue() {
    let (queue, seven) = (Names::new(Tuning { concurrency: 4, ..Tuning::DEFAULT }), Duration::from_secs(7));
    queue.add(&"a/1");
    queue.add(&"a/2");
    queue.next().await;
    tokio::time::sleep(seven).await;
    // `a/2` waits for its namespace's share, not for a worker.
    let stats = QueueStats { waiting: 1, stalled: Duration::ZERO, working: 1, silent: seven };
    assert_eq!(queue.stats(), stats);
    queue.touch(&"a/1");
    assert_eq!(queue.stats().silent, Duration::ZERO);
    queue.add(&"b/1");
    tokio::time::sleep(seven).await;
    assert_eq!(queue.stats(), QueueStats { waiting: 2, stalled: seven, ..stats });
    queue.done(&"a/1", Done::Forget);
    assert_eq!(queue.stats().stalled, Duration::ZERO, "something has moved");
}
