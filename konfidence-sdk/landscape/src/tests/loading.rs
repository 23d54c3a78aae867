//! Loading of a snapshot from an untrusted status and from other Landscapes.

use konfidence_sdk_core::kernel::Reader;
use konfidence_sdk_core::store::{MemoryStore, ObjectStore, Precondition};

use super::*;
use crate::LandscapeStore;

/// Returns a Landscape with `spec` as `spec.namespace` and `record` as `status.namespace`.
fn landscape(parent: &str, name: &str, spec: Option<&str>, record: Option<&str>, project: &Value) -> Value {
    json!({
        "metadata": { "namespace": parent, "name": name },
        "spec": { "namespace": spec },
        "status": { "namespace": record, "projectName": project },
    })
}

fn namespace(name: &str, labels: &Value) -> Value {
    json!({ "metadata": { "name": name, "labels": labels } })
}

async fn loaded(store: &MemoryStore, parent: &str) -> LandscapeSnapshot {
    let read = Reader::cached(store as &dyn LandscapeStore);
    match Landscapes::default().load(&read, &Key::new(parent, "eu"), &()).await.unwrap() {
        LandscapeView::Readable(snapshot) => *snapshot,
        other => panic!("{other:?}"),
    }
}

/// Returns the rivals of `parent/eu`, each as key and seniority.
async fn rivals(store: &MemoryStore, parent: &str) -> Vec<String> {
    let snapshot = loaded(store, parent).await;
    let rivals = snapshot.rivals.iter();
    rivals.map(|rival| format!("{} {}", rival.key, rival.is_senior)).collect()
}

fn store() -> (konfidence_sdk_core::clock::ManualClock, MemoryStore) {
    let clock = konfidence_sdk_core::clock::ManualClock::new(at(0));
    (clock.clone(), MemoryStore::with_clock(Arc::new(clock)))
}

#[tokio::test]
async fn r60_a_record_counts_only_if_the_labels_confirm_it() {
    let (_, store) = store();
    store.insert_raw::<Namespace>(namespace("renamed", &our_labels())).unwrap();
    store.insert_raw::<Namespace>(namespace("foreign", &json!({}))).unwrap();
    for (record, wanted, disowned) in
        [("renamed", "renamed", None), ("foreign", DERIVED, Some("foreign")), ("gone", DERIVED, Some("gone"))]
    {
        store.insert_raw::<Landscape>(landscape("bakery", "eu", None, Some(record), &json!("ovens"))).unwrap();
        let snapshot = loaded(&store, "bakery").await;
        assert_eq!((&*snapshot.wanted, snapshot.disowned.as_deref()), (wanted, disowned), "{record}");
        assert_eq!(snapshot.project, "bakery", "no label says ovens");
        store.delete(&Key::<Landscape>::new("bakery", "eu"), &Precondition::NONE).await.unwrap();
    }
}

#[tokio::test]
async fn r60_a_record_never_overrides_spec_namespace() {
    let (_, store) = store();
    for name in ["menu", "attic"] {
        store.insert_raw::<Namespace>(namespace(name, &our_labels())).unwrap();
    }
    store.insert_raw::<Landscape>(landscape("bakery", "eu", Some("menu"), Some("attic"), &json!("bakery"))).unwrap();
    let snapshot = loaded(&store, "bakery").await;
    assert_eq!((&*snapshot.wanted, snapshot.disowned.as_deref()), ("menu", Some("attic")));
}

#[tokio::test]
async fn r62_rivals_for_a_free_name_recorded_it_and_may_want_it() {
    let (clock, store) = store();
    for (second, parent, spec, record, project) in [
        (0, "team-b", Some("menu"), Some("menu"), json!("bakery")),
        (1, "team-a", Some("menu"), Some("menu"), json!("bakery")),
        (2, "team-c", Some("menu"), None, json!("bakery")),
        (3, "team-d", None, Some("menu"), json!("forged")),
    ] {
        clock.set(at(second));
        store.insert_raw::<Landscape>(landscape(parent, "eu", spec, record, &project)).unwrap();
    }
    let mut newer_shape = landscape("team-e", "eu", None, Some("menu"), &json!("bakery"));
    newer_shape["spec"]["namespace"] = json!(["of a newer shape"]);
    store.insert_raw::<Landscape>(newer_shape).unwrap();
    assert_eq!(rivals(&store, "team-b").await, ["team-a/eu false"]);
    assert_eq!(rivals(&store, "team-a").await, ["team-b/eu true"]);
}

#[tokio::test]
async fn r62_equally_old_rivals_are_ordered_by_name() {
    let (_, store) = store();
    for parent in ["team-b", "team-a"] {
        store.insert_raw::<Landscape>(landscape(parent, "eu", Some("menu"), Some("menu"), &json!("bakery"))).unwrap();
    }
    assert_eq!(rivals(&store, "team-a").await, ["team-b/eu false"]);
    assert_eq!(rivals(&store, "team-b").await, ["team-a/eu true"]);
}

#[tokio::test]
async fn r62_rivals_for_an_unparented_namespace_share_the_project() {
    let (_, store) = store();
    let mut upstream = our_labels();
    upstream.as_object_mut().unwrap().remove("konfidence.cloud/parent");
    store.insert_raw::<Namespace>(namespace(DERIVED, &upstream)).unwrap();
    store.insert_raw::<Namespace>(namespace("team-7", &json!({ "konfidence.cloud/project": "bakery" }))).unwrap();
    store.insert_raw::<Landscape>(landscape("team-7", "eu", None, Some(DERIVED), &json!("bakery"))).unwrap();
    // Its namespace has the name of the other Landscape's project.
    store.insert_raw::<Landscape>(landscape("bakery", "eu", None, None, &json!("bakery"))).unwrap();
    store.insert_raw::<Landscape>(landscape("ovens", "eu", None, None, &json!("bakery"))).unwrap();
    assert_eq!(rivals(&store, "bakery").await, ["team-7/eu false"]);
    assert_eq!(rivals(&store, "team-7").await, ["bakery/eu true"]);

    let mut newer_shape = landscape("team-9", "eu", None, Some(DERIVED), &json!("bakery"));
    newer_shape["spec"]["namespace"] = json!(["of a newer shape"]);
    store.insert_raw::<Landscape>(newer_shape).unwrap();
    assert_eq!(rivals(&store, "team-7").await, ["team-9/eu true", "bakery/eu true"]);
}
