//! Tolerance for arbitrary values in fields that no decision reads (P59).

use std::sync::Arc;

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{JSONSchemaProps, JSONSchemaPropsOrArray};
use konfidence_types::{
    Landscape, SourceRef, Stage, TargetRef, VectorPromotion, VectorPromotionConfig, VectorTemplate,
};
use kube::CustomResourceExt;
use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};
use serde_json::{Value, json};

use super::fixture::{AUTO, Fixture, MANAGED, PROJECT, plan_of, promotion};
use crate::kernel::Seen;
use crate::promotion::steps::Step;
use crate::promotion::{Action, Snapshot};
use crate::store::{Object, narrowed};

/// The fields that decisions read. The test replaces neither them, their children nor their parents.
const DECIDED_ON: &[(&str, &[&str])] = &[
    ("Stage", &["/spec/vector", "/status/active"]),
    ("VectorTemplate", &["/spec/verifyArtifacts", "/spec/verifyVector", "/status/latestVector"]),
    ("Landscape", &["/spec/namespace", "/status/namespace"]),
    ("VectorPromotionConfig", &["/spec", "/status/sequence"]),
    (
        "VectorPromotion",
        &["/spec", "/status/conditions", "/status/promotedStageRef/name", "/status/promotedStageRef/namespace"],
    ),
];

/// Collects the paths of a schema, with `0` for an item of a list.
fn paths(schema: &JSONSchemaProps, at: &str, found: &mut Vec<String>) {
    for (field, schema) in
        schema.properties.iter().flatten().filter(|(field, _)| !at.is_empty() || *field != "metadata")
    {
        let path = format!("{at}/{field}");
        paths(schema, &path, found);
        found.push(path);
    }
    if let Some(JSONSchemaPropsOrArray::Schema(item)) = &schema.items {
        let path = format!("{at}/0");
        paths(item, &path, found);
        found.push(path);
    }
}

fn undecided<K: Object + CustomResourceExt>() -> Vec<String> {
    let kind = K::kind(&()).into_owned();
    let decided = DECIDED_ON.iter().find(|(name, _)| *name == kind).unwrap().1;
    let crd = K::crd();
    let schema = crd.spec.versions[0].schema.as_ref().unwrap().open_api_v3_schema.as_ref().unwrap();
    let mut found = Vec::new();
    paths(schema, "", &mut found);
    let below = |path: &str, other: &str| path == other || path.starts_with(&format!("{other}/"));
    found.retain(|path| {
        !["/apiVersion", "/kind"].contains(&path.as_str())
            && !decided.iter().any(|decided| below(path, decided) || below(decided, path))
    });
    found
}

/// Sets `value` at `path`, creating its parents.
fn put(object: &mut Value, path: &str, value: Value) {
    let path = path.trim_start_matches('/');
    let (field, rest) = path.split_once('/').unwrap_or((path, ""));
    if field.is_empty() {
        *object = value;
    } else if field == "0" {
        if object.as_array().is_none_or(Vec::is_empty) {
            *object = json!([{}]);
        }
        put(&mut object[0], rest, value);
    } else {
        if !object.is_object() {
            *object = json!({});
        }
        put(&mut object[field], rest, value);
    }
}

fn any_json() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::from),
        any::<i64>().prop_map(Value::from),
        any::<f64>().prop_map(Value::from),
        ".{0,12}".prop_map(Value::from),
    ];
    leaf.prop_recursive(3, 12, 3, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..3).prop_map(Value::from),
            prop::collection::btree_map("[a-zA-Z]{0,6}", inner, 0..3)
                .prop_map(|fields| fields.into_iter().collect::<serde_json::Map<_, _>>().into()),
        ]
    })
}

fn read<K: Object>(raw: &Value) -> Option<Arc<K>> {
    K::deserialize(raw).ok().or_else(|| narrowed(raw)).map(Arc::new)
}

/// Returns the plan without writes of the config's status, which is rewritten if it does not parse.
fn acts(snapshot: &Snapshot, fixture: &Fixture) -> (Vec<Step>, Option<jiff::Timestamp>) {
    let plan = plan_of(snapshot, fixture.now());
    let own = |step: &Step| matches!(step.action.kind, Action::ReportReady | Action::WriteConfigStatus);
    (plan.steps.into_iter().filter(|step| !own(step)).collect(), plan.wake_up)
}

/// Returns a fixture with a terminal, a running and a waiting promotion, and with drift.
fn busy() -> Fixture {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 0);
    fixture.settle(AUTO);
    fixture.config("other", SourceRef::stage("eu", "test"), TargetRef::stage("eu", "dev"), |_| {});
    let config = fixture.stored_config(AUTO);
    promotion(AUTO, 1).owned_by(&config).failed("PromotionRejected").into(&fixture);
    promotion(AUTO, 2).owned_by(&config).in_progress().into(&fixture);
    promotion(AUTO, 3).owned_by(&config).gated().into(&fixture);
    fixture.publish("menu:9");
    fixture
}

fn holds_for<K: Object + CustomResourceExt>(
    fixture: &Fixture,
    (namespace, name): (&str, &str),
    replace: impl Fn(&mut Snapshot, Arc<K>),
) {
    let stored = fixture.memory().collection::<K>().get(namespace, name).unwrap().json().clone();
    let mut paths = undecided::<K>();
    // A reference without a name can be neither followed nor ruled out.
    let reference = "/status/promotedStageRef";
    paths.retain(|path| !path.starts_with(reference) || stored.pointer(reference).is_some());
    assert!(!paths.is_empty());
    let before = fixture.snapshot(AUTO);
    let wanted = acts(&before, fixture);
    assert!(wanted.0.len() > 3, "{wanted:?}");
    let mut runner = TestRunner::new_with_rng(
        Config { cases: 300, failure_persistence: None, ..Config::default() },
        proptest::test_runner::TestRng::deterministic_rng(proptest::test_runner::RngAlgorithm::ChaCha),
    );
    let input = (0..paths.len(), any_json());
    let checked = runner.run(&input, |(path, value)| {
        let path = &paths[path];
        let mut raw = stored.clone();
        put(&mut raw, path, value.clone());
        let Some(object) = read::<K>(&raw) else {
            return Err(TestCaseError::fail(format!("{} with {value} at {path} does not parse", K::kind(&()))));
        };
        let mut snapshot = before.clone();
        replace(&mut snapshot, object);
        prop_assert_eq!(&acts(&snapshot, fixture), &wanted, "{} at {}", value, path);
        Ok(())
    });
    checked.unwrap_or_else(|error| panic!("{error}"));
}

#[test]
fn p59_unread_fields_neither_stop_nor_change_a_decision() {
    let fixture = busy();
    holds_for::<Stage>(&fixture, (MANAGED, "dev"), |snapshot, stage| {
        snapshot.stages.insert(crate::store::Key::of(&*stage), Seen::Found(stage));
    });
    holds_for::<VectorTemplate>(&fixture, (PROJECT, "menu"), |snapshot, menu| snapshot.template = Seen::Found(menu));
    holds_for::<Landscape>(&fixture, (PROJECT, "eu"), |snapshot, landscape| {
        snapshot.landscapes.insert("eu".into(), Seen::Found(landscape));
    });
    holds_for::<VectorPromotionConfig>(&fixture, (PROJECT, AUTO), |snapshot, config| {
        snapshot.config = Seen::Found(config);
    });
    for name in ["menu-to-dev-1", "menu-to-dev-2", "menu-to-dev-3"] {
        holds_for::<VectorPromotion>(&fixture, (PROJECT, name), |snapshot, promotion| {
            let place = snapshot.promotions.iter_mut().find(|it| it.metadata.name == promotion.metadata.name);
            *place.unwrap() = promotion;
        });
    }
}

#[test]
fn p59_an_unknown_routing_value_does_not_stop_promotion() {
    let fixture = Fixture::initialised();
    let active = json!({"active": {"rules": [{"name": "shop", "rewrite": "Regex"}]}});
    let key = crate::store::Key::<Stage>::new(MANAGED, "dev");
    let version = crate::store::Version::of(&*fixture.stage("dev"));
    let patch = crate::store::Patch::new(version, json!({ "status": active }));
    futures::executor::block_on(crate::store::ObjectStore::patch_status(fixture.memory(), &key, &patch)).unwrap();
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:1");
    let raw = fixture.memory().collection::<Stage>().get(MANAGED, "dev").unwrap();
    assert_eq!(raw.json()["status"], active, "what is not read is not touched");
}

#[test]
fn p59_a_field_that_decisions_read_must_parse() {
    let no_stage = json!({
        "metadata": {"namespace": PROJECT, "name": "a"},
        "spec": {
            "vectorPromotionConfigName": AUTO, "vector": "menu:1", "sequence": 1,
            "source": {"kind": "VectorTemplate", "name": "menu"},
            "target": {"kind": "Stage", "landscape": "eu", "name": "dev"},
        },
        "status": {"promotedStageRef": {"kind": "Stage", "name": 7, "namespace": MANAGED}},
    });
    assert!(read::<VectorPromotion>(&no_stage).is_none(), "that Stage may have been written");
    assert!(read::<Stage>(&json!({"metadata": {"name": "dev"}, "spec": {"vector": 7}})).is_none());
    assert!(read::<VectorTemplate>(&json!({"metadata": {"name": "menu"}, "status": {"latestVector": 7}})).is_none());
    let number = json!({"metadata": {"name": AUTO}, "spec": no_stage["spec"], "status": {"sequence": "two"}});
    assert!(read::<VectorPromotionConfig>(&number).is_none());
}
