//! Tests of the loop, with a domain that records the keys that it loads.

use std::sync::Mutex;

use futures::FutureExt;
use jiff::SignedDuration;
use k8s_openapi::api::core::v1::ConfigMap;
use serde_json::json;

use super::*;
use crate::clock::{Clock, ManualClock};
use crate::event::NoEvents;
use crate::kernel::{
    Background, CheckResult, Decision, Facts, JobState, KindUse, KindVisitor, NoCheck, NoEffect, Plan, Reader,
    domain_store, keys,
};
use crate::store::{Fault, FaultyStore, Key, MemoryStore, ObjectStore, Patch, StoreError, Verb, Version};

domain_store! {
    /// The store of [`Bakers`].
    trait Recipes: ConfigMap
}

/// A domain whose keys are the bakers that recipes name. It looks at each again after an hour.
#[derive(Default)]
struct Bakers(Mutex<Vec<String>>, Background<String>);

const HOUR: SignedDuration = SignedDuration::from_hours(1);

impl Domain for Bakers {
    const NAME: &'static str = "bakers";
    type Store = dyn Recipes;
    type Key = String;
    type Snapshot = ();
    type Action = ();
    type Check = NoCheck;
    type Effect = NoEffect;
    type Memory = ();

    async fn load(&self, read: &Reader<'_, dyn Recipes>, baker: &String, (): &()) -> Result<(), StoreError> {
        read.get(&recipe("rye")).await?;
        self.0.lock().unwrap().push(baker.clone());
        Ok(())
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        Ok(Plan { wake_up: Some(facts.now + HOUR), ..Plan::default() })
    }

    async fn verify(
        &self,
        _: &Reader<'_, dyn Recipes>,
        _: &String,
        (): &mut (),
        check: &NoCheck,
    ) -> Result<CheckResult, StoreError> {
        match *check {}
    }

    fn background(&self) -> Option<&Background<String>> {
        Some(&self.1)
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        kinds.kind::<ConfigMap>(KindUse::watched(|_, recipe| keys(recipe.text("/data/baker"))));
    }
}

fn recipe(name: &str) -> Key<ConfigMap> {
    Key::new("bakery", name)
}

fn fixture() -> (FaultyStore<MemoryStore>, ManualClock, Reconciler<Bakers>) {
    let (store, clock) = (FaultyStore::new(MemoryStore::new(), 0), ManualClock::new(Timestamp::UNIX_EPOCH));
    for (name, baker) in [("rye", "anna"), ("spelt", "ben")] {
        let recipe = json!({"metadata": {"namespace": "bakery", "name": name}, "data": {"baker": baker}});
        store.inner().insert_raw::<ConfigMap>(recipe).unwrap();
    }
    let reconciler = Reconciler::over(Bakers::default(), store.clone(), Arc::new(clock.clone()), Arc::new(NoEvents));
    (store, clock, reconciler)
}

async fn reconciled(runner: &mut Runner<'_, Bakers>) -> Vec<String> {
    runner.run_until_idle().await.unwrap();
    std::mem::take(&mut runner.reconciler.domain().0.lock().unwrap())
}

#[tokio::test]
async fn a_change_queues_the_keys_of_both_states() {
    let (store, clock, reconciler) = fixture();
    let mut runner = Runner::new(&reconciler, store.clone());
    assert_eq!(reconciled(&mut runner).await, ["anna", "ben"]);
    assert_eq!(runner.changed().now_or_never(), None);

    clock.advance(HOUR / 2);
    let rye = store.get(&recipe("rye")).await.unwrap().unwrap();
    store.patch(&recipe("rye"), &Patch::new(Version::of(&*rye), json!({"data": {"baker": "cleo"}}))).await.unwrap();
    assert_eq!(runner.changed().now_or_never(), Some(()));
    assert_eq!(reconciled(&mut runner).await, ["anna", "cleo"]);

    clock.set(runner.wake_up().unwrap());
    assert_eq!(reconciled(&mut runner).await, ["ben"]);
}

#[tokio::test]
async fn a_deletion_is_found_after_the_watch_expired() {
    let (store, _, reconciler) = fixture();
    let mut runner = Runner::new(&reconciler, store.clone());
    reconciled(&mut runner).await;
    let spelt = store.get(&recipe("spelt")).await.unwrap().unwrap();
    store.delete(&recipe("spelt"), &Version::of(&*spelt).into()).await.unwrap();
    store.inner().engine().compact(store.inner().engine().revision());

    store.fail_next::<ConfigMap>(Verb::List, Fault::Unavailable);
    runner.run_until_idle().await.unwrap_err();
    assert_eq!(reconciled(&mut runner).await, ["ben"]);
}

#[tokio::test]
async fn a_failing_key_backs_off_and_others_continue() {
    let (store, clock, reconciler) = fixture();
    let mut runner = Runner::new(&reconciler, store.clone());
    for (seconds, others) in [(1, vec!["ben"]), (2, vec![])] {
        store.fail_next::<ConfigMap>(Verb::Get, Fault::Unavailable);
        runner.run_until_idle().await.unwrap_err();
        assert_eq!(reconciled(&mut runner).await, others);
        clock.advance(SignedDuration::from_secs(seconds));
        assert_eq!(runner.wake_up(), Some(clock.now()));
    }
    assert_eq!(reconciled(&mut runner).await, ["anna"]);
}

#[tokio::test]
async fn k_j_a_job_wakes_its_key_unless_it_is_cancelled() {
    let (store, _, reconciler) = fixture();
    let mut runner = Runner::new(&reconciler, store);
    reconciled(&mut runner).await;
    let start = |baker: &str| {
        let (done, baking) = futures::channel::oneshot::channel::<u8>();
        (done, reconciler.domain().1.spawn([baker.to_owned()], baking))
    };
    let ((done, anna), (cancelled, ben), (_never, cleo)) = (start("anna"), start("ben"), start("cleo"));
    assert_eq!((runner.changed().now_or_never(), anna.state()), (None, JobState::Running));

    drop(ben);
    done.send(7).unwrap();
    assert_eq!(runner.changed().now_or_never(), Some(()));
    assert_eq!(reconciled(&mut runner).await, ["anna"]);
    assert_eq!((anna.state(), cancelled.is_canceled()), (JobState::Done(Ok(7)), true));

    drop(runner);
    assert_eq!(cleo.state(), JobState::Lost);
}
