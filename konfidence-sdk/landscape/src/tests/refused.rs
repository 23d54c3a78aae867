//! Reports of writes that fail (R63).

use konfidence_sdk_core::store::{Fault, Object, Verb};

use super::fixture::{Fixture, eu};
use super::*;
use crate::decide::judge;

/// Runs a pass on current caches in which one write fails. Returns whether the pass is retried.
async fn fail<K: Object>(fixture: &Fixture, verb: Verb, fault: Fault) -> bool {
    fixture.cache().catch_up::<Landscape>();
    fixture.cache().catch_up::<Namespace>();
    fixture.events.take();
    fixture.store.inner().fail_next::<K>(verb, fault);
    fixture.reconcile(&eu()).await.map_or(true, |outcome| outcome.retry)
}

/// Asserts that a refusal is reported once and that a second one changes nothing, then lets the write succeed.
async fn assert_reported<K: Object>(fixture: &mut Fixture, verb: Verb, step: &str) {
    assert!(fail::<K>(fixture, verb, Fault::Forbidden).await);
    assert_eq!(fixture.ready(&eu()).await, "False/WriteRefused", "{step}");
    assert_eq!(fixture.events.reasons(), ["WriteRefused"]);
    let reported = fixture.landscape(&eu()).await;

    assert!(fail::<K>(fixture, verb, Fault::Forbidden).await);
    assert_eq!(fixture.landscape(&eu()).await, reported, "{step}");
    let explained = fixture.landscapes().explain(&eu()).await.unwrap().to_string();
    assert!(explained.contains(&format!("refuses to {step}")) && explained.contains("injected fault"), "{explained}");

    fixture.reconcile(&eu()).await.unwrap();
    fixture.settle().await;
    assert_ne!(fixture.ready(&eu()).await, "False/WriteRefused", "{step}");
}

#[tokio::test]
async fn r63_each_refused_step_is_reported_and_retried() {
    let (mut fixture, namespace) = (Fixture::new(), Key::<Namespace>::cluster(DERIVED));
    fixture.create_landscape("bakery", "eu", None).await;
    assert_reported::<Landscape>(&mut fixture, Verb::Patch, "add the finalizer").await;

    let drift = json!({ "labels": { "konfidence.cloud/type": null }, "finalizers": ["example.com/slow"] });
    fixture.edit(&namespace, drift).await;
    assert_reported::<Namespace>(&mut fixture, Verb::Patch, "repair label").await;

    fixture.edit(&eu(), json!({ "finalizers": [konfidence_types::LANDSCAPE_FINALIZER, "example.com/slow"] })).await;
    fixture.delete(&eu()).await;
    assert_reported::<Namespace>(&mut fixture, Verb::Delete, "delete namespace").await;

    fixture.edit(&namespace, json!({ "finalizers": null })).await;
    assert_reported::<Landscape>(&mut fixture, Verb::Patch, "remove the finalizer").await;
}

#[tokio::test]
async fn r63_a_failure_that_no_condition_shows_is_a_warning() {
    let fixture = Fixture::new();
    fixture.create_landscape("bakery", "eu", None).await;
    assert!(fail::<Namespace>(&fixture, Verb::Create, Fault::Unavailable).await);
    assert_eq!(fixture.events.reasons(), ["WriteFailed"]);
    assert!(fail::<Landscape>(&fixture, Verb::PatchStatus, Fault::Forbidden).await);
    assert_eq!(fixture.events.reasons(), ["NamespaceCreated", "WriteFailed"]);
}

#[test]
fn r63_another_text_of_the_same_refusal_writes_nothing() {
    let report = |snapshot, text| judge(&snapshot, Some((LandscapeAction::CreateNamespace, text)), at(0)).steps;
    let status = body(&report(snapshot(), "request 1")[0], "/status");
    assert_eq!(report(snapshot().change(|landscape| landscape.status = from(status)), "request 2"), []);
}
