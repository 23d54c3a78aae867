//! The bot with the store and git in memory, and with a store that fails.

mod shop;

use std::sync::Arc;

use futures::executor::block_on;
use konfidence_sdk::project::{Place, Project, ProjectError, ProjectOverlay};
use konfidence_sdk::store::{MockObjectStore, ObjectRef, StoreError};

use self::shop::Shop;
use super::{approve_harmless, is_harmless};

#[test]
fn a_version_is_approved_once_prod_has_its_configuration() {
    let shop = Shop::new();
    shop.commit("dev", "tag: v2\nqueue: orders");
    assert!(block_on(approve_harmless(&shop.project, "prod")).unwrap().is_empty());

    shop.commit("prod", "tag: v1\nqueue: sales");
    assert_eq!(block_on(approve_harmless(&shop.project, "prod")).unwrap(), ["cart v1 → v2"]);
    shop.wait();
    assert_eq!(shop.values("prod"), "tag: v2\nqueue: sales");
}

#[test]
fn the_bot_waits_for_the_whole_comparison() {
    let shop = Shop::new();
    shop.commit("dev", "tag: v2");
    let mut review = block_on(shop.project.candidate(Place { landscape: "prod", name: "cart" }, "v2")).unwrap();
    review.configuration.as_mut().unwrap().is_complete = false;
    assert!(!is_harmless(&review));
    review.configuration = None;
    assert!(!is_harmless(&review));
}

#[test]
fn nothing_is_approved_while_a_guard_cannot_read() {
    let shop = Shop::new();
    shop.commit("dev", "tag: v2");
    let mut targets = MockObjectStore::new();
    let outage = || StoreError::Unavailable {
        object: ObjectRef::default(),
        message: "no route".into(),
        outage: true,
        source: None,
    };
    targets.expect_get().returning(move |_| Err(outage()));
    let failing = Project::open(Arc::new(ProjectOverlay::over(shop.project.store().clone()).targets(targets)), "shop");

    let result = block_on(approve_harmless(&failing, "prod"));
    assert!(matches!(result, Err(ProjectError::Store(StoreError::Unavailable { .. }))));
    shop.wait();
    assert_eq!(shop.values("prod"), "tag: v1");
}
