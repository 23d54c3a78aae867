//! How objects are parsed.

use serde_json::json;

use super::*;

#[test]
fn unknown_fields_and_wrong_types_survive_an_edit() {
    let volume = json!({"persistentVolumeClaim": {"claimName": "data"}, "future": GENERATED});
    let pod = json!({"containers": [{"image": "shop", "ports": GENERATED}], "volumes": [volume]});
    let mut written =
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"replicas": "2", "template": {"spec": pod}}});
    let mut object = Object::new(written.clone(), "");
    assert!(object.is_store());

    let drop_volumes = |json: &mut Value| json["spec"]["template"]["spec"]["volumes"] = json!([]);
    object.edit(drop_volumes);
    drop_volumes(&mut written);
    assert_eq!((object.is_store(), object.json()), (false, &written));
}

#[test]
fn a_label_without_a_value_is_absent_and_an_empty_one_is_not() {
    let pods = json!({"template": {"metadata": {"labels": {"app": "web", "tier": null}}}});
    let web = Object::new(json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": pods}), "");
    for (selector, fits) in [
        (json!({"app": "web", "tier": null, "zone": null}), true),
        (json!({"app": "web", "zone": ""}), false),
        (json!({"app": "web", "zone": 2}), false),
    ] {
        let service = json!({"apiVersion": "v1", "kind": "Service", "spec": {"selector": selector}});
        let spec = json!({"selector": {"matchLabels": selector}});
        let budget = json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "spec": spec});
        assert_eq!(Object::new(service, "").selects(&web), fits, "{selector}");
        assert_eq!(Object::new(budget, "").protects(&web), fits, "{selector}");
    }
}

#[test]
fn a_kind_of_another_group_is_not_taken_for_stateless() {
    let of = |api_version, kind| Object::new(json!({"apiVersion": api_version, "kind": kind}), "");
    assert!(of("v1", "Service").has(Property::Stateless));
    let foreign = of("serving.knative.dev/v1", "Service");
    assert!(!foreign.has(Property::Stateless) && foreign.service.is_none() && foreign.may_be_managed_store());
    assert!(of("extensions/v1beta1", "PodSecurityPolicy").is_cluster_wide());
    assert!(of("cert-manager.io/v1", "ClusterIssuer").is_cluster_wide());
    assert!(!of("postgresql.cnpg.io/v1", "Cluster").is_cluster_wide());
}
