//! Life cycles of Landscapes over a store, driven by watch events alone.

use std::collections::BTreeSet;

use konfidence_sdk_core::naming::managed_namespace;
use konfidence_sdk_core::store::{Fault, MemoryStore, ObjectStore, RecordingStore, StoreError, Verb};
use konfidence_types::LandscapeSpec;

use super::fixture::{Fixture, eu};
use super::*;

const PROJECT: &str = "konfidence.cloud/project";
const PARENT: &str = "konfidence.cloud/parent";
const MANAGED_BY: &str = "konfidence.cloud/managed-by";

/// Returns a fixture in which `bakery/eu` is ready.
async fn ready() -> Fixture {
    let mut fixture = Fixture::new();
    fixture.create_landscape("bakery", "eu", None).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&eu()).await, "True/LandscapeReconciled");
    fixture.events.take();
    fixture
}

fn holding(finalizers: &[&str]) -> Value {
    json!({ "finalizers": finalizers })
}

#[tokio::test]
async fn r61_a_landscape_costs_three_writes_and_then_none() {
    let store = RecordingStore::new(MemoryStore::new());
    let mut new = Landscape::new("eu", LandscapeSpec::default());
    new.metadata.namespace = Some("bakery".into());
    store.inner().create(&new).await.unwrap();
    let events = konfidence_sdk_core::event::RecordedEvents::default();
    let settings = crate::Settings::default();
    let landscapes = Landscapes::over(store.clone(), settings).with_clock(at(0)).with_events(events.clone());
    let resync = async || landscapes.reconcile(&eu()).await;

    resync().await.unwrap();
    let writes: Vec<_> = store.take().iter().filter(|r| r.verb.is_write()).map(ToString::to_string).collect();
    assert_eq!(
        writes,
        ["Patch Landscape bakery eu", "Create Namespace kden-l-eu-qzrh65pn", "PatchStatus Landscape bakery eu"]
    );
    assert_eq!(events.reasons(), ["NamespaceCreated"]);

    for _ in 0..10 {
        resync().await.unwrap();
    }
    assert_eq!((store.writes(), store.live_reads()), (Vec::new(), Vec::new()));
    assert_eq!(events.take().len(), 1);
}

#[tokio::test]
async fn r60_the_project_is_the_parents_label_until_recorded() {
    let mut fixture = Fixture::new();
    fixture.create_namespace("team-7", json!({ PROJECT: "bakery" })).await;
    fixture.create_landscape("team-7", "eu", None).await;
    fixture.settle().await;
    assert_eq!(fixture.label(DERIVED, PROJECT).await.as_deref(), Some("bakery"));

    fixture.edit(&Key::<Namespace>::cluster("team-7"), json!({ "labels": { PROJECT: "confectionery" } })).await;
    fixture.settle().await;
    assert_eq!(fixture.label(DERIVED, PROJECT).await.as_deref(), Some("bakery"));
    assert_eq!(fixture.ready(&Key::new("team-7", "eu")).await, "True/LandscapeReconciled");
}

#[tokio::test]
async fn r60_a_late_project_label_applies_if_none_is_recorded() {
    let mut fixture = Fixture::new();
    fixture.create_namespace("bakery", json!({})).await;
    fixture.create_namespace(DERIVED, json!({})).await;
    fixture.create_landscape("bakery", "eu", None).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&eu()).await, "False/NamespaceConflict");

    fixture.edit(&Key::<Namespace>::cluster("bakery"), json!({ "labels": { PROJECT: "ovens" } })).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&eu()).await, "True/LandscapeReconciled");
    assert_eq!(fixture.label(&managed_namespace("ovens", "eu"), PROJECT).await.as_deref(), Some("ovens"));
}

#[tokio::test]
async fn r60_an_explicit_namespace_name_is_used_unchanged() {
    let mut fixture = Fixture::new();
    fixture.create_landscape("bakery", "eu", Some("menu-eu")).await;
    fixture.create_landscape("bakery", "us", Some("konfidence-system")).await;
    fixture.settle().await;
    assert_eq!(fixture.label("menu-eu", MANAGED_BY).await.as_deref(), Some("landscape-controller"));
    assert_eq!(fixture.ready(&Key::new("bakery", "us")).await, "False/InvalidNamespace");
    assert!(fixture.namespace("konfidence-system").await.is_none());
}

#[tokio::test]
async fn r61_drift_is_repaired_and_foreign_labels_survive() {
    let mut fixture = ready().await;
    let labels = json!({ "konfidence.cloud/type": "other", "example.com/team": "ovens" });
    fixture.edit(&Key::<Namespace>::cluster(DERIVED), json!({ "labels": labels })).await;
    fixture.settle().await;
    assert_eq!(fixture.label(DERIVED, "konfidence.cloud/type").await.as_deref(), Some("landscape"));
    assert_eq!(fixture.label(DERIVED, "example.com/team").await.as_deref(), Some("ovens"));
    assert_eq!(fixture.events.reasons(), ["NamespaceRepaired"]);
}

#[tokio::test]
async fn r62_a_namespace_is_untouched_while_our_label_is_missing() {
    let mut fixture = ready().await;
    let namespace = Key::<Namespace>::cluster(DERIVED);
    fixture.edit(&namespace, json!({ "labels": { MANAGED_BY: null } })).await;
    let before = fixture.namespace(DERIVED).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&eu()).await, "False/NamespaceConflict");
    assert_eq!(fixture.namespace(DERIVED).await, before);
    assert_eq!(fixture.events.reasons(), ["NamespaceConflict"]);

    fixture.edit(&namespace, json!({ "labels": { MANAGED_BY: "landscape-controller" } })).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&eu()).await, "True/LandscapeReconciled");
}

#[tokio::test]
async fn r62_deleting_a_foreign_namespace_wakes_the_landscape() {
    for named in [None, Some("menu-eu")] {
        let mut fixture = Fixture::new();
        let wanted = named.unwrap_or(DERIVED);
        fixture.create_namespace(wanted, json!({ "example.com/team": "ovens" })).await;
        fixture.create_landscape("bakery", "eu", named).await;
        fixture.settle().await;
        assert_eq!(fixture.ready(&eu()).await, "False/NamespaceConflict");
        let finalizers = fixture.landscape(&eu()).await.unwrap().metadata.finalizers.clone();
        assert_eq!(finalizers, None, "nothing of ours holds it");

        fixture.delete(&Key::<Namespace>::cluster(wanted)).await;
        fixture.settle().await;
        assert_eq!(fixture.ready(&eu()).await, "True/LandscapeReconciled");
    }
}

#[tokio::test]
async fn r62_a_deleted_namespace_is_recreated_once_it_is_gone() {
    let mut fixture = ready().await;
    let namespace = Key::<Namespace>::cluster(DERIVED);
    fixture.edit(&namespace, holding(&["example.com/slow"])).await;
    fixture.delete(&namespace).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&eu()).await, "False/NamespaceTerminating");

    fixture.edit(&namespace, holding(&[])).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&eu()).await, "True/LandscapeReconciled");
    assert!(fixture.namespace(DERIVED).await.is_some());
}

#[tokio::test]
async fn r63_a_landscape_is_removed_only_after_its_namespace() {
    let mut fixture = ready().await;
    let namespace = Key::<Namespace>::cluster(DERIVED);
    fixture.edit(&namespace, holding(&["example.com/slow"])).await;
    fixture.delete(&eu()).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&eu()).await, "False/Terminating");
    assert!(fixture.namespace(DERIVED).await.unwrap().metadata.deletion_timestamp.is_some());
    assert_eq!(fixture.writes_of_a_resync().await, [""; 0]);

    fixture.edit(&namespace, holding(&[])).await;
    fixture.settle().await;
    assert_eq!((fixture.landscape(&eu()).await, fixture.namespace(DERIVED).await), (None, None));
    assert_eq!(fixture.events.reasons(), ["NamespaceDeleted"]);
}

#[tokio::test]
async fn r63_deleting_a_landscape_spares_a_foreign_namespace() {
    let mut fixture = ready().await;
    fixture.edit(&Key::<Namespace>::cluster(DERIVED), json!({ "labels": { PARENT: "confectionery" } })).await;
    fixture.delete(&eu()).await;
    let before = fixture.namespace(DERIVED).await;
    fixture.settle().await;
    assert_eq!(fixture.landscape(&eu()).await, None);
    assert_eq!(fixture.namespace(DERIVED).await, before);
}

#[tokio::test]
async fn r63_a_namespace_created_before_a_crash_is_deleted_too() {
    let mut fixture = Fixture::new();
    fixture.create_landscape("bakery", "eu", None).await;
    fixture.cache().catch_up::<Landscape>();
    fixture.store.inner().fail_next::<Landscape>(Verb::PatchStatus, Fault::Unavailable);
    fixture.reconcile(&eu()).await.unwrap_err();
    assert!(fixture.namespace(DERIVED).await.is_some());

    fixture.delete(&eu()).await;
    fixture.settle().await;
    assert_eq!((fixture.landscape(&eu()).await, fixture.namespace(DERIVED).await), (None, None));
}

async fn assert_namespace_outlasts_its_landscape(mut fixture: Fixture, because: &str) {
    fixture.delete(&eu()).await;
    fixture.settle().await;
    assert!(fixture.landscape(&eu()).await.is_none());
    assert!(fixture.namespace(DERIVED).await.unwrap().metadata.deletion_timestamp.is_none());
    assert!(format!("{:?}", fixture.events).contains(because), "{:?}", fixture.events);
}

#[tokio::test]
async fn r63_a_namespace_with_a_claim_or_a_secret_stays() {
    use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Secret};
    use konfidence_sdk_core::store::ObjectStore;
    let object = json!({"metadata": {"namespace": DERIVED, "name": "data"}});

    let fixture = ready().await;
    fixture.server.create(&serde_json::from_value::<PersistentVolumeClaim>(object.clone()).unwrap()).await.unwrap();
    assert_namespace_outlasts_its_landscape(fixture, "because it has the PVC data").await;

    let fixture = ready().await;
    fixture.server.create(&serde_json::from_value::<Secret>(object).unwrap()).await.unwrap();
    assert_namespace_outlasts_its_landscape(fixture, "because it has the Secret data").await;
}

#[tokio::test]
async fn r63_a_namespace_stays_if_its_secrets_may_not_be_listed() {
    let fixture = ready().await;
    // The decision is made twice, the second time on live reads alone.
    for _ in 0..2 {
        fixture.store.inner().fail_next::<k8s_openapi::api::core::v1::Secret>(Verb::ListLive, Fault::Forbidden);
    }
    assert_namespace_outlasts_its_landscape(fixture, "may not list its Secrets").await;
}

#[tokio::test]
async fn r63_a_recreated_landscape_waits_for_the_old_namespace() {
    let mut fixture = ready().await;
    let namespace = Key::<Namespace>::cluster(DERIVED);
    fixture.edit(&namespace, holding(&["example.com/slow"])).await;
    fixture.delete(&namespace).await;
    // The predecessor is force-deleted by removing its finalizer.
    fixture.edit(&eu(), holding(&[])).await;
    fixture.delete(&eu()).await;
    fixture.create_landscape("bakery", "eu", None).await;
    let old = fixture.namespace(DERIVED).await.unwrap().metadata.uid.clone();
    fixture.settle().await;
    assert_eq!(fixture.ready(&eu()).await, "False/NamespaceTerminating");

    fixture.edit(&namespace, holding(&[])).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&eu()).await, "True/LandscapeReconciled");
    assert_ne!(fixture.namespace(DERIVED).await.unwrap().metadata.uid, old);
}

#[tokio::test]
async fn r62_a_second_claim_to_a_namespace_waits_for_the_first() {
    let mut fixture = Fixture::new();
    let us = Key::new("bakery", "us");
    fixture.create_landscape("bakery", "eu", Some("menu")).await;
    fixture.settle().await;
    fixture.create_landscape("bakery", "us", Some("menu")).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&eu()).await, "True/LandscapeReconciled");
    assert_eq!(fixture.ready(&us).await, "False/NamespaceConflict");

    fixture.delete(&Key::<Namespace>::cluster("menu")).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&us).await, "False/NamespaceConflict", "the first recreates it");

    fixture.delete(&eu()).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&us).await, "True/LandscapeReconciled");
    assert_eq!(fixture.label("menu", "konfidence.cloud/landscape").await.as_deref(), Some("us"));
}

#[tokio::test]
async fn r62_two_projects_of_one_label_do_not_share_a_namespace() {
    let mut fixture = Fixture::new();
    let twin = Key::new("confectionery", "eu");
    fixture.create_namespace("confectionery", json!({ PROJECT: "bakery" })).await;
    fixture.create_landscape("bakery", "eu", None).await;
    fixture.settle().await;
    fixture.create_landscape("confectionery", "eu", None).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&twin).await, "False/NamespaceConflict");

    // Deleting the Landscape that lost leaves the namespace alone.
    fixture.delete(&twin).await;
    fixture.settle().await;
    assert_eq!(fixture.landscape(&twin).await, None);
    assert_eq!(fixture.ready(&eu()).await, "True/LandscapeReconciled");

    fixture.create_landscape("confectionery", "eu", None).await;
    fixture.settle().await;
    fixture.delete(&eu()).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&twin).await, "True/LandscapeReconciled");
}

#[tokio::test]
async fn r62_an_orphaned_namespace_is_not_taken_by_a_namesake() {
    let mut fixture = ready().await;
    let twin = Key::new("confectionery", "eu");
    fixture.create_namespace("confectionery", json!({ PROJECT: "bakery" })).await;
    fixture.edit(&eu(), holding(&[])).await;
    fixture.delete(&eu()).await;
    let before = fixture.namespace(DERIVED).await;
    fixture.create_landscape("confectionery", "eu", None).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&twin).await, "False/NamespaceConflict");
    assert_eq!(fixture.namespace(DERIVED).await, before);
}

#[tokio::test]
async fn r60_a_forged_record_is_removed_and_never_followed() {
    let mut fixture = ready().await;
    let victim = Key::new("confectionery", "eu");
    fixture.create_landscape("confectionery", "eu", Some("sweets")).await;
    fixture.create_namespace("payroll", json!({})).await;
    fixture.settle().await;
    for target in ["sweets", "payroll", "kube-system", "not-there"] {
        let before = (fixture.namespace("sweets").await, fixture.namespace("payroll").await);
        fixture.events.take();
        fixture.forge(&eu(), json!({ "namespace": target, "projectName": "confectionery" })).await;
        fixture.settle().await;
        assert_eq!(fixture.events.reasons(), ["NamespaceConflict"], "{target}");
        let status = fixture.landscape(&eu()).await.unwrap().status.clone().unwrap();
        assert_eq!((status.namespace.as_deref(), status.project_name.as_deref()), (Some(DERIVED), Some("bakery")));
        assert_eq!((fixture.namespace("sweets").await, fixture.namespace("payroll").await), before, "{target}");
    }
    let namespace = Key::<Namespace>::cluster(DERIVED);
    fixture.edit(&namespace, holding(&["example.com/slow"])).await;
    fixture.forge(&eu(), json!({ "namespace": "sweets", "projectName": "confectionery" })).await;
    fixture.delete(&eu()).await;
    fixture.settle().await;
    fixture.edit(&namespace, holding(&[])).await;
    fixture.settle().await;
    assert!(fixture.namespace("sweets").await.is_some_and(|it| it.metadata.deletion_timestamp.is_none()));
    assert_eq!((fixture.landscape(&eu()).await, fixture.namespace(DERIVED).await), (None, None));
    assert_eq!(fixture.ready(&victim).await, "True/LandscapeReconciled");
}

#[tokio::test]
async fn r62_a_forged_record_cannot_claim_an_upstream_namespace() {
    let mut fixture = Fixture::new();
    let mut upstream = our_labels();
    upstream.as_object_mut().unwrap().remove(PARENT);
    fixture.create_namespace("team-7", json!({ PROJECT: "bakery" })).await;
    fixture.create_namespace(DERIVED, upstream).await;
    let owner = Key::new("team-7", "eu");
    fixture.create_landscape("team-7", "eu", None).await;
    fixture.forge(&owner, json!({ "namespace": DERIVED, "projectName": "bakery" })).await;
    // This one sorts first by name, so it is reconciled first.
    fixture.create_namespace("bakery", json!({})).await;
    fixture.create_landscape("bakery", "eu", None).await;
    fixture.settle().await;
    for _ in 0..2 {
        assert_eq!(fixture.label(DERIVED, PARENT).await, None);
        assert_eq!(fixture.ready(&owner).await, "False/NamespaceConflict");
        assert_eq!(fixture.ready(&eu()).await, "False/NamespaceConflict");
        fixture.forge(&eu(), json!({ "namespace": DERIVED, "projectName": "bakery" })).await;
        fixture.settle().await;
    }
    fixture.edit(&Key::<Namespace>::cluster(DERIVED), json!({ "labels": { PARENT: "team-7" } })).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&owner).await, "True/LandscapeReconciled");
    fixture.delete(&eu()).await;
    fixture.settle().await;
    assert!(fixture.namespace(DERIVED).await.is_some_and(|it| it.metadata.deletion_timestamp.is_none()));
}

#[tokio::test]
async fn an_unreadable_landscape_gets_its_conditions_once() {
    let mut fixture = ready().await;
    fixture.rewrite(&eu(), json!({ "spec": { "namespace": ["of a newer shape"] } })).await;
    fixture.settle().await;
    let raw = || async {
        let Err(StoreError::Unreadable(it)) = ObjectStore::<Landscape>::get(&fixture.server, &eu()).await else {
            panic!("it parses")
        };
        it.raw.pointer("/status/conditions").cloned().unwrap()
    };
    let conditions: Vec<Condition> = from(raw().await);
    let [ready, namespace, stalled] = &*conditions else { panic!("{conditions:?}") };
    assert_eq!((&*stalled.type_, &stalled.message), ("Stalled", &ready.message));
    for condition in [ready, namespace] {
        assert_eq!((&*condition.status, &*condition.reason), ("False", "ObjectUnreadable"));
        assert!(condition.message.contains("Landscape bakery/eu"), "{}", condition.message);
        assert!(condition.message.contains("sequence, expected a string"), "{}", condition.message);
    }
    fixture.reconcile(&eu()).await.unwrap();
    assert_eq!(from::<Vec<Condition>>(raw().await), conditions);

    fixture.rewrite(&eu(), json!({ "spec": { "namespace": null } })).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&eu()).await, "True/LandscapeReconciled");
}

#[tokio::test]
async fn r63_a_refused_namespace_is_reported_and_retried() {
    let mut fixture = Fixture::new();
    fixture.create_landscape("bakery", "eu", None).await;
    fixture.cache().catch_up::<Landscape>();
    fixture.store.inner().fail_next::<Namespace>(Verb::Create, Fault::Forbidden);
    let outcome = fixture.reconcile(&eu()).await.unwrap();
    assert!(outcome.retry, "no watch reports a quota that was changed");
    assert_eq!(fixture.ready(&eu()).await, "False/NamespaceCreateFailed");
    assert_eq!(fixture.events.reasons(), ["NamespaceCreateFailed"]);
    let explained = fixture.landscapes().explain(&eu()).await.unwrap().to_string();
    assert!(explained.contains("last reported NamespaceCreateFailed"), "{explained}");

    fixture.settle().await;
    assert_eq!(fixture.ready(&eu()).await, "True/LandscapeReconciled");
}

#[tokio::test]
async fn a_stale_cache_never_releases_the_finalizer_early() {
    let fixture = Fixture::new();
    fixture.create_landscape("bakery", "eu", None).await;
    let cache = fixture.cache();
    cache.catch_up::<Landscape>();
    // The cache shows no namespace, and will not for the rest of this test.
    fixture.reconcile(&eu()).await.unwrap();
    fixture.edit(&Key::<Namespace>::cluster(DERIVED), holding(&["example.com/slow"])).await;
    fixture.delete(&eu()).await;
    cache.catch_up::<Landscape>();
    fixture.reconcile(&eu()).await.unwrap();
    assert!(fixture.namespace(DERIVED).await.unwrap().metadata.deletion_timestamp.is_some());
    assert_eq!(fixture.ready(&eu()).await, "False/Terminating");
}

#[tokio::test]
async fn a_life_cycle_needs_exactly_the_declared_permissions() {
    let mut fixture = Fixture::new();
    fixture.create_landscape("bakery", "eu", None).await;
    fixture.settle().await;
    fixture.edit(&Key::<Namespace>::cluster(DERIVED), json!({ "labels": { "konfidence.cloud/type": null } })).await;
    fixture.settle().await;
    fixture.delete(&eu()).await;
    fixture.settle().await;

    let asked = fixture.store.take().into_iter().map(|request| {
        let resource = format!("{}s", request.kind.to_lowercase());
        match request.verb {
            Verb::Get | Verb::GetLive => (resource, "get"),
            Verb::List | Verb::ListLive => (resource, "list"),
            Verb::Watch => (resource, "watch"),
            Verb::Create => (resource, "create"),
            Verb::Patch => (resource, "patch"),
            Verb::PatchStatus => (format!("{resource}/status"), "patch"),
            Verb::Delete => (resource, "delete"),
        }
    });
    // The runtime lists and watches to fill the caches.
    let caches = ["landscapes", "namespaces"].map(|kind| ["list", "watch"].map(|verb| (kind.to_owned(), verb)));
    let asked: BTreeSet<_> = asked.chain(caches.into_iter().flatten()).collect();
    let permissions = konfidence_sdk_core::kernel::permissions(&crate::Landscapes::default());
    let granted =
        permissions.iter().flat_map(|access| access.verbs.iter().map(|verb| (access.resource.clone(), verb.as_str())));
    // The chart grants this one only on request (R63).
    assert_eq!(asked, granted.chain([("secrets".to_owned(), "list")]).collect::<BTreeSet<_>>());
}

#[tokio::test]
async fn a_crash_at_any_write_leads_to_the_same_end() {
    let writes = [
        (Verb::Patch, true),
        (Verb::Create, false),
        (Verb::PatchStatus, true),
        (Verb::Patch, false),
        (Verb::Delete, false),
    ];
    for fault in [Fault::Unavailable, Fault::AnswerLost, Fault::Conflict] {
        for (verb, is_of_landscape) in writes {
            if !fault.is_possible(verb) {
                continue;
            }
            let mut fixture = Fixture::new();
            let fail = |fixture: &Fixture| {
                let store = fixture.store.inner();
                if is_of_landscape {
                    store.fail_next::<Landscape>(verb, fault);
                } else {
                    store.fail_next::<Namespace>(verb, fault);
                }
            };
            fail(&fixture);
            fixture.create_landscape("bakery", "eu", None).await;
            fixture.settle().await;
            fail(&fixture);
            fixture
                .edit(&Key::<Namespace>::cluster(DERIVED), json!({ "labels": { "konfidence.cloud/type": null } }))
                .await;
            fixture.settle().await;
            assert_eq!(fixture.ready(&eu()).await, "True/LandscapeReconciled", "{verb:?} {fault:?}");
            let namespace = fixture.namespace(DERIVED).await.unwrap();
            assert_eq!(serde_json::to_value(&namespace.metadata.labels).unwrap(), our_labels(), "{verb:?} {fault:?}");

            fixture.delete(&eu()).await;
            fixture.settle().await;
            assert_eq!((fixture.landscape(&eu()).await, fixture.namespace(DERIVED).await), (None, None));
            assert!(!fixture.store.inner().injected().is_empty(), "{verb:?} {fault:?}: nothing failed");
        }
    }
}

#[tokio::test]
async fn explain_reports_obstacle_and_next_steps_without_writing() {
    let mut fixture = Fixture::new();
    fixture.create_landscape("bakery", "eu", None).await;
    fixture.cache().catch_up::<Landscape>();
    assert_eq!(
        fixture.landscapes().explain(&eu()).await.unwrap().to_string(),
        "Landscape bakery/eu of project bakery, namespace kden-l-eu-qzrh65pn\n  \
         LandscapeReconciled: namespace kden-l-eu-qzrh65pn of project bakery is ready\n  \
         next: add the finalizer, create namespace kden-l-eu-qzrh65pn, write the status"
    );
    assert_eq!((fixture.store.writes(), fixture.events.take()), (Vec::new(), Vec::new()));

    fixture.create_namespace(DERIVED, json!({})).await;
    fixture.settle().await;
    let blocked = fixture.landscapes().explain(&eu()).await.unwrap();
    let [ready] = &*blocked.facts else { panic!("{blocked}") };
    assert_eq!(ready.reason, "NamespaceConflict");
    assert!(ready.text.contains("label konfidence.cloud/managed-by is absent"), "{blocked}");
}

#[tokio::test]
async fn d20_d21_an_offered_namespace_is_adopted_and_outlasts_its_landscape() {
    let (mut fixture, live) = (Fixture::new(), Key::<Namespace>::cluster("live"));
    let offer = |project: Value| json!({ "labels": { "konfidence.cloud/adoptable-by": project } });
    fixture.create_namespace("live", offer("confectionery".into())["labels"].clone()).await;
    fixture.create_landscape("bakery", "eu", Some("live")).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&eu()).await, "False/NamespaceConflict");

    fixture.edit(&live, offer("bakery".into())).await;
    fixture.settle().await;
    assert_eq!(fixture.ready(&eu()).await, "True/LandscapeReconciled");

    fixture.edit(&live, offer(Value::Null)).await;
    fixture.delete(&eu()).await;
    fixture.settle().await;
    assert!(fixture.landscape(&eu()).await.is_none());
    let labels = fixture.namespace("live").await.unwrap().metadata.labels.clone().unwrap();
    assert_eq!(labels.keys().filter(|it| it.starts_with("konfidence")).collect::<Vec<_>>(), ["konfidence.cloud/keep"]);
}
