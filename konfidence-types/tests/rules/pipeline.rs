//! The kinds of promotion pipelines.

use konfidence_types::{crds, pipeline};
use serde_json::{Value, json};

use crate::rules::admission::{assert_accepted, assert_immutable, assert_refused};
use crate::rules::example::{letters, named, set};

fn object(kind: &str, name: &str, spec: Value) -> Value {
    set(json!({"apiVersion": "delivery.kokumi.dev/v1alpha1", "kind": kind, "metadata": {"name": name}}), "/spec", spec)
}

fn product() -> Value {
    object("Product", "till", json!({"source": {"url": "oci://registry.example/charts/till", "version": "1.0.0+b7"}}))
}

fn order() -> Value {
    let promotion = json!({"mode": "Automatic", "after": [{"order": "till-lab"}]});
    let refs = json!({"productRef": {"name": "till"}, "environmentRef": {"name": "eu"}, "promotion": promotion});
    set(object("Order", "till-eu", refs), "/spec/values", json!({"ui": {"message": "hello"}}))
}

#[test]
fn k116_only_those_who_ask_get_the_kinds_of_kokumi() {
    assert!(crds::all().iter().all(|crd| crd.spec.group != pipeline::GROUP));
    let definitions = pipeline::definitions();
    assert_eq!((definitions.len(), crds::including_optional().len() - crds::all().len()), (9, 9));
    for crd in definitions {
        assert_eq!((&*crd.spec.group, &*crd.spec.scope), (pipeline::GROUP, "Namespaced"));
        assert_eq!(crd.spec.names.categories.unwrap(), ["kokumi"]);
    }
}

#[test]
fn k120_settings_that_are_not_built_are_refused() {
    let kitchen = object("Kitchen", "default", json!({"signing": {}}));
    for (good, pointer, value) in [
        (product(), "/spec/source/verify", json!({"provider": "cosign"})),
        (product(), "/spec/vendor", json!({})),
        (product(), "/spec/images/policy", json!("Vendor")),
        (order(), "/spec/vendor", json!({})),
        (kitchen, "/spec/signing/requireSourceVerification", json!(true)),
    ] {
        assert_refused(&good, &set(good.clone(), pointer, value), "is not supported");
    }
}

#[test]
fn a_product_has_one_renderer_and_lists_only_for_listed() {
    let with = |pointer, value| set(product(), pointer, value);
    assert_accepted(&product(), &with("/spec/render/helm", json!({"values": {"replicas": 2}})));
    assert_accepted(&product(), &with("/spec/overrides/values", json!({"policy": "Listed", "paths": ["ui"]})));
    assert_refused(&product(), &with("/spec/render", json!({"helm": {}, "manifest": {}})), "exactly one");
    assert_refused(&product(), &with("/spec/overrides/values", json!({"paths": ["ui"]})), "Listed");
    assert_refused(&product(), &with("/spec/overrides/patches", json!({"policy": "Listed"})), "Listed");
    assert_refused(&product(), &with("/spec/source/url", json!("https://example.com/till")), "source.url");
}

#[test]
fn k83_an_order_keeps_its_product_and_environment() {
    assert_immutable(&order(), &set(order(), "/spec/environmentRef/name", "us"), "immutable");
    assert_immutable(&order(), &set(order(), "/spec/productRef/name", "oven"), "immutable");
    assert_accepted(&order(), &set(order(), "/spec/promotion/after", json!([])));
}

#[test]
fn names_and_upstream_stages_are_bounded() {
    assert_refused(
        &order(),
        &set(order(), "/spec/promotion/after/0/order", "till-eu"),
        "spec.promotion.after: an Order cannot run after itself",
    );
    assert_refused(&order(), &set(order(), "/spec/promotion/after/0/soakSeconds", -1), "soakSeconds");
    assert_refused(&order(), &named(order(), &letters(64)), "at most 63");
    let serving = object("Serving", "till-eu", json!({"orderName": "till-eu"}));
    assert_refused(&serving, &named(serving.clone(), "other"), "orderName");
    let cluster = object("Cluster", "here", json!({"connection": "InCluster"}));
    assert_refused(&cluster, &set(cluster.clone(), "/spec/connection", "Kubeconfig"), "set kubeconfig");
}

#[test]
fn a_vote_is_immutable() {
    let preparation = json!({"name": "till-eu-r1", "uid": "u", "artifactDigest": format!("sha256:{}", letters(64))});
    let approver = json!({"issuer": "kubernetes", "subject": "ada"});
    let spec =
        json!({"orderName": "till-eu", "preparationRef": preparation, "approver": approver, "decision": "Reject"});
    let vote = object("Approval", "ada", spec);
    assert_immutable(&vote, &set(vote.clone(), "/spec/decision", "Approve"), "immutable");
}
