//! The bot over a `MemoryStore`, with a clock that the test moves, and with a store that fails.

use std::sync::Arc;

use futures::executor::block_on;
use konfidence_sdk::SignedDuration;
use konfidence_sdk::clock::{Clock, ManualClock};
use konfidence_sdk::kernel::Runner;
use konfidence_sdk::project::{Project, ProjectError, ProjectOverlay};
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::store::{MemoryStore, MockObjectStore, ObjectRef, StoreError};
use konfidence_sdk::types::{SourceRef, TargetRef};

use super::approve_in_office_hours;

const MENU: &str = "registry.example/bakery//menu:1.4.0";

/// Does what the controllers do on a cluster.
fn reconcile(store: &MemoryStore, clock: &ManualClock) {
    let promotions = Promotions::over(store.clone()).with_clock(Arc::new(clock.clone()));
    block_on(Runner::new(&promotions, store.clone()).run_until_idle()).unwrap();
}

/// Returns a project in which a vector has waited for prod since 7:00.
fn bakery() -> (Project<MemoryStore>, ManualClock) {
    let clock = ManualClock::new("2027-03-01T07:00:00Z".parse().unwrap());
    let builder = Project::builder("bakery")
        .template("menu", "registry.example/bakery//menu", ["registry.example/bakery//bread:2.1.0"])
        .landscape("eu", ["prod"])
        .config_with_approval("to-prod", SourceRef::template("menu"), TargetRef::stage("eu", "prod"));
    let store = MemoryStore::with_clock(Arc::new(clock.clone()));
    let bakery = block_on(builder.create(store)).unwrap().with_clock(Arc::new(clock.clone()));
    block_on(bakery.publish("menu", MENU)).unwrap();
    reconcile(bakery.store(), &clock);
    (bakery, clock)
}

#[test]
fn a_vector_waits_for_the_office_hours() {
    let (bakery, clock) = bakery();
    assert_eq!(block_on(approve_in_office_hours(&bakery, "prod", clock.now())).unwrap(), None);

    clock.advance(SignedDuration::from_hours(2));
    assert_eq!(block_on(approve_in_office_hours(&bakery, "prod", clock.now())).unwrap().as_deref(), Some(MENU));
    reconcile(bakery.store(), &clock);
    assert_eq!(block_on(bakery.vector("eu", "prod")).unwrap().as_deref(), Some(MENU));
}

#[test]
fn nothing_is_approved_while_a_guard_cannot_read() {
    let (bakery, clock) = bakery();
    clock.advance(SignedDuration::from_hours(2));
    let mut targets = MockObjectStore::new();
    targets.expect_list_live().returning(|_| {
        Err(StoreError::Unavailable {
            object: ObjectRef::default(),
            message: "no route".into(),
            outage: true,
            source: None,
        })
    });
    let failing = Project::open(Arc::new(ProjectOverlay::over(bakery.store().clone()).targets(targets)), "bakery");

    let result = block_on(approve_in_office_hours(&failing, "prod", clock.now()));
    assert!(matches!(result, Err(ProjectError::Store(StoreError::Unavailable { .. }))));
    assert_eq!(block_on(bakery.status()).unwrap().awaiting_approval().count(), 1);
}
