//! Schemas, columns and names of the custom resource definitions.

// clippy's exception for tests does not reach the functions that tests share.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeSet;

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_types::{GROUP, VERSION, crds};
use serde_json::Value;

fn crd(kind: &str) -> CustomResourceDefinition {
    crds::including_optional().into_iter().find(|crd| crd.spec.names.kind == kind).unwrap()
}

/// Records of what has happened have no state, and neither has what an agent remembers.
fn has_status(kind: &str) -> bool {
    !["Anchor", "GateRecord", "StageHistory"].contains(&kind)
}

#[test]
fn u1_kinds_have_their_group_scope_and_categories() {
    let mut names = BTreeSet::new();
    for crd in crds::all() {
        let [version] = crd.spec.versions.as_slice() else { panic!("{} has several versions", crd.spec.names.kind) };
        let expected = match crd.spec.names.plural.as_str() {
            "upgradeplans" | "upgraderuns" => ["platform.syntasso.io", "v1alpha1", "Cluster"],
            "anchors" => ["agent.konfidence.cloud", VERSION, "Namespaced"],
            _ => [GROUP, VERSION, "Namespaced"],
        };
        assert_eq!([&crd.spec.group, &version.name, &crd.spec.scope], expected);
        let categories: &[&str] = if crd.spec.names.kind == "Anchor" { &[] } else { &["konfidence", "kden"] };
        assert_eq!(crd.spec.names.categories.unwrap_or_default(), categories);
        assert_eq!(
            version.subresources.as_ref().is_some_and(|it| it.status.is_some()),
            has_status(&crd.spec.names.kind)
        );
        for name in crd.spec.names.short_names.unwrap_or_default() {
            assert!(names.insert(name.clone()), "two kinds have the short name {name}");
        }
    }
    assert_eq!(names.len(), 5);
}

/// R73
#[test]
fn columns_are_those_of_the_specification() {
    for (kind, columns) in [
        ("VectorPromotionConfig", "Source Target Ready Last Message Age"),
        ("VectorPromotion", "Config Source Target State Sequence Reason Vector Age"),
        ("VectorTemplate", "Ready Reason Upload-Target Latest-Vector Age"),
        ("Landscape", "Display Name Project Namespace Ready Age"),
        ("StageVersion", "Stage Stage-Generation Ready Vector Age"),
        ("VectorDeployment", "Ready Reason Deployer Vector Age"),
        ("VectorActivation", "Stage Phase Reason Vector Age"),
        ("DeploymentTarget", "Type Gateway Ready Reason Age"),
        ("Stage", "Vector Active Ready Serving Reason Age"),
        ("Product", "Source Version Revision Ready Reason Age"),
        ("Order", "Product Environment Latest Preparation Promotion Ready Reason Age"),
        ("Preparation", "Order Approved Revision Digest Ready Reason Age"),
        ("Approval", "Preparation Approver Decision Counted Reason Age"),
        ("Serving", "Order Target Queued Upstream Approved Verified Clusters Healthy Ready Reason Age"),
    ] {
        let shown = crd(kind).spec.versions[0].additional_printer_columns.clone().unwrap();
        assert_eq!(shown.iter().map(|column| column.name.as_str()).collect::<Vec<_>>().join(" "), columns);
        let wide: Vec<_> =
            shown.iter().filter(|column| column.priority == Some(1)).map(|column| &column.name).collect();
        let expected: &[&str] = match kind {
            "VectorPromotionConfig" => &["Message"],
            "VectorPromotion" | "StageVersion" | "VectorDeployment" | "VectorActivation" => &["Vector"],
            "Product" => &["Revision"],
            "Order" => &["Promotion"],
            "Preparation" => &["Revision", "Digest"],
            "Serving" => &["Clusters", "Healthy"],
            _ => &[],
        };
        assert_eq!(wide, expected, "wide columns of {kind}");
    }
}

#[test]
fn c3_live_lists_are_narrowed_by_fields() {
    for (kind, selectable) in [
        (
            "VectorPromotion",
            &[
                ".spec.vectorPromotionConfigName",
                ".status.state",
                ".spec.source.name",
                ".spec.target.name",
                ".status.promotedStageRef.name",
            ] as &[_],
        ),
        ("VectorPromotionConfig", &[".spec.source.name", ".spec.target.name"]),
        ("Landscape", &[".status.namespace"]),
        ("UpgradeRun", &[".spec.upgradePlanRef.name"]),
    ] {
        let fields = crd(kind).spec.versions[0].selectable_fields.clone().unwrap();
        let fields: Vec<_> = fields.iter().map(|field| field.json_path.as_str()).collect();
        assert_eq!(fields, selectable, "{kind}");
    }
}

#[test]
fn every_rule_has_a_message() {
    for crd in crds::including_optional() {
        for_each(&schema(&crd), &mut |path, node| {
            for rule in node["x-kubernetes-validations"].as_array().into_iter().flatten() {
                assert!(rule["message"].is_string(), "{} {path}: {} has no message", crd.spec.names.kind, rule["rule"]);
            }
        });
    }
}

#[test]
fn fields_are_described_and_absent_rather_than_null() {
    for crd in crds::including_optional() {
        for_each(&schema(&crd), &mut |path, node| {
            let field = format!("{} {path}", crd.spec.names.kind);
            // The derive makes these nullable, and `null` there means the same as none.
            let is_derived = path == "status" || node["x-kubernetes-int-or-string"] == true;
            assert!(node["nullable"].is_null() || is_derived, "{field} may be null");
            let described = node["description"].is_string() || path.is_empty() || path.ends_with("[]");
            assert!(described, "{field} has no description");
        });
    }
}

#[test]
fn no_status_field_is_required_and_reasons_are_open() {
    for crd in crds::including_optional() {
        let status = &schema(&crd)["properties"]["status"];
        assert!(status["required"].is_null(), "{}: {}", crd.spec.names.kind, status["required"]);
        for_each(status, &mut |path, node| {
            let is_open = ["reason", "change"].iter().any(|field| path.ends_with(field));
            assert!(!is_open || node["enum"].is_null(), "{} status.{path} is a closed list", crd.spec.names.kind);
        });
    }
}

#[test]
fn no_vector_that_is_stored_has_control_characters() {
    let mut fields = Vec::new();
    // These two hold only the controllers' copies, and one refused entry would stop all later ones.
    for crd in crds::including_optional()
        .into_iter()
        .filter(|it| !["Notifier", "StageHistory"].contains(&&*it.spec.names.kind))
    {
        for_each(&schema(&crd), &mut |path, node| {
            let named = path.rsplit('.').next().unwrap_or_default().to_lowercase();
            if named.ends_with("vector") && node["type"] == "string" || named == "vectorhistory[]" {
                fields.push(format!("{} {path}", crd.spec.names.kind));
                let pattern = jsonschema::validator_for(node).unwrap();
                for good in ["registry.example/shop//example.com/shop:1", "bäckerei//menü:1 \u{a0}"] {
                    assert!(pattern.is_valid(&good.into()), "{path}: {good:?}");
                }
                for bad in ["a\n", "\u{0}", "a\u{1b}[2J", "\u{1f}a", "a\u{7f}a", "\u{80}", "\u{9b}2J", "a\u{9f}"] {
                    assert!(!pattern.is_valid(&bad.into()), "{path}: {bad:?}");
                }
            }
        });
    }
    assert_eq!(
        fields,
        [
            "Anchor spec.active.kept.vector",
            "Anchor spec.active.vector",
            "Anchor spec.rollbacks[].vector",
            "Anchor spec.vector",
            "Anchor spec.vectorHistory[]",
            "GateRecord spec.vector",
            "Stage spec.vector",
            "Stage status.active.kept.vector",
            "Stage status.active.vector",
            "Stage status.agent.rollbacks[].vector",
            "Stage status.vectorHistory[]",
            "StageVersion spec.vector",
            "VectorActivation spec.vector",
            "VectorDeployment spec.vector",
            "VectorPromotion spec.vector",
            "VectorTemplate status.changes.previousVector",
            "VectorTemplate status.latestVector",
            "VectorTemplate status.origins[].vector",
        ]
    );
}

#[test]
fn conditions_are_list_maps_by_type() {
    for crd in crds::including_optional() {
        let mut lists = 0;
        for_each(&schema(&crd)["properties"]["status"], &mut |path, node| {
            if path.to_lowercase().ends_with("conditions") {
                lists += 1;
                assert_eq!(node["x-kubernetes-list-type"], "map", "{path}");
                assert_eq!(node["x-kubernetes-list-map-keys"], serde_json::json!(["type"]), "{path}");
            }
        });
        assert_eq!(lists > 0, has_status(&crd.spec.names.kind), "the conditions of {}", crd.spec.names.kind);
    }
}

fn schema(crd: &CustomResourceDefinition) -> Value {
    serde_json::to_value(crd.spec.versions[0].schema.as_ref().unwrap().open_api_v3_schema.as_ref().unwrap()).unwrap()
}

/// Calls `visit` with a schema and each one below it, with their paths.
fn for_each(schema: &Value, visit: &mut dyn FnMut(&str, &Value)) {
    fn walk(path: &str, node: &Value, visit: &mut dyn FnMut(&str, &Value)) {
        visit(path, node);
        for (name, property) in node["properties"].as_object().into_iter().flatten() {
            let path = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
            walk(&path, property, visit);
        }
        if node["items"].is_object() {
            walk(&format!("{path}[]"), &node["items"], visit);
        }
    }
    walk("", schema, visit);
}
