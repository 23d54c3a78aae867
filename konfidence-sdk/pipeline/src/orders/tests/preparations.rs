//! When Preparations are made, and what they are called.

use futures::executor::block_on;
use konfidence_sdk_core::kernel::is_controlled_by;
use konfidence_sdk_core::registry::{Digest, FakeCryptography, Outage, RegistryError, cosign, media_type};
use konfidence_sdk_core::store::{ObjectStore, Patch, Query, Version};
use konfidence_types::pipeline::{Conditions, Kitchen, Order, Preparation, Product, Serving, annotation};
use kube::core::ResourceExt;
use serde_json::{Value, json};

use super::fixture::{Bakery, SETTINGS, key};

fn after(orders: &[&str]) -> Value {
    json!({"promotion": {"after": orders.iter().map(|order| json!({"order": order})).collect::<Vec<_>>()}})
}

#[test]
fn k20_k23_an_order_gets_a_named_and_signed_preparation() {
    let mut bakery = Bakery::new();
    let spec = json!({"productRef": {"name": "till"}, "environmentRef": {"name": "lab"}});
    bakery.apply::<Order>(
        "dev",
        json!({"metadata": {"annotations": {annotation::COMMIT_MESSAGE: "more rye"}}, "spec": spec}),
    );
    let (order, preparation) = (bakery.get::<Order>("dev"), bakery.newest("dev"));
    let (id, digest) =
        (Digest::of(order.uid().unwrap()).hex(), preparation.spec.artifact.digest.parse::<Digest>().unwrap());
    assert_eq!(preparation.name_any(), format!("dev-r1-{}", &id[..8]));
    assert_eq!(preparation.spec.artifact.oci_ref, format!("oci://registry.example/stages/bakery/dev@{digest}"));
    let at = bakery.location("dev");
    assert_eq!(bakery.registry.tagged(&at.repository)[&format!("r1-{}-{}", &id[..8], &digest.hex()[..12])], digest);
    assert_eq!((preparation.spec.commit_message.as_deref(), order.annotations().len()), (Some("more rye"), 0));
    assert!(is_controlled_by(&*preparation, &*order) && order.is_ready() && preparation.is_ready());
    assert_eq!(bakery.events.reasons(), ["PreparationCreated"]);

    let kitchen_key = [FakeCryptography::key("generated-1").public, FakeCryptography::key("generated-0").public];
    block_on(cosign::verify(&bakery.registry, &at, &FakeCryptography::default(), &kitchen_key, digest)).unwrap();
}

#[test]
fn k18_k24_every_new_intent_is_rendered_and_kept() {
    let mut bakery = Bakery::new();
    bakery.order("dev", json!({}));
    bakery.order("eu", json!({"targetNamespace": "own"}));
    let mut counts_after = |product: Value, order: Value| {
        bakery.spec::<Product>("till", product);
        bakery.order("dev", order);
        ["dev", "eu"].map(|order| bakery.preparations(order).len())
    };
    assert_eq!(counts_after(json!({}), json!({"promotion": {"mode": "Automatic"}})), [1, 1]);
    assert_eq!(counts_after(json!({"targetNamespace": "shop"}), json!({})), [2, 1]);
    assert_eq!(counts_after(json!({"targetNamespace": null}), json!({})), [3, 1]);
    assert_eq!(counts_after(json!({"images": {"policy": "Pin"}}), json!({})), [4, 2]);
    assert_eq!(counts_after(json!({}), after(&["eu"])), [5, 2]);
}

#[test]
fn k19_a_change_of_the_product_costs_an_order_four_writes() {
    let mut bakery = Bakery::new();
    bakery.order("dev", json!({}));
    let revision = |bakery: &Bakery| {
        let listed = block_on(bakery.store.list(&Query::<Order>::all())).unwrap();
        listed.resource_version.parse::<u64>().unwrap()
    };
    let before = revision(&bakery);
    bakery.release(&[("new.yaml", SETTINGS)], json!({}));
    assert!(bakery.newest("dev").is_ready() && bakery.preparations("dev").len() == 2);
    assert_eq!(revision(&bakery) - before, 2 + 4, "two are the Product's own");
}

#[test]
fn k22_k84_a_source_is_resolved_once_and_failures_are_retried() {
    let mut bakery = Bakery::new();
    bakery.order("dev", json!({}));
    let resolved = |bakery: &Bakery| bakery.get::<Product>("till").status.clone().map(|it| (it.source, it.revision));
    let first = resolved(&bakery);
    bakery.publish("1.0.0", media_type::LAYER, &[("moved.yaml", SETTINGS)]);
    bakery.wait(3600);
    bakery.spec::<Product>("till", json!({"source": {"version": "1.1.0+b7"}}));
    bakery.assert_ready::<Product>("till", "Failed", "sources/till:1.1.0_b7: not found (404): push it");
    bakery.assert_ready::<Order>("dev", "ProductNotReady", "push it");
    assert_eq!(resolved(&bakery), first);

    let digest = bakery.publish("1.1.0_b7", media_type::LAYER, &[("new.yaml", SETTINGS)]);
    bakery.wait(1);
    assert_eq!(bakery.newest("dev").spec.source.base_digest, digest.to_string());
    bakery.delete::<Product>("till");
    bakery.assert_ready::<Order>("dev", "ProductNotFound", "create it");
}

#[test]
fn k21_a_begun_sequence_is_finished_with_the_current_intent() {
    let mut bakery = Bakery::new();
    bakery.registry.configure("registry.example", |it| it.outage = Some(RegistryError::unavailable(Outage::Connect)));
    bakery.order("dev", json!({}));
    for seconds in [1, 2, 4] {
        bakery.wait(seconds);
    }
    bakery.assert_ready::<Order>("dev", "ProcessingFailed", "registry.example: connect");
    assert_eq!(bakery.events.reasons(), ["ProcessingFailed"]);
    bakery.registry.configure("registry.example", |it| it.outage = None);
    bakery.order("dev", json!({"targetNamespace": "shop"}));
    let first = bakery.newest("dev");
    assert_eq!((first.spec.sequence, &*first.spec.target_namespace), (1, "shop"));

    // As after a crash between steps 3 and 4.
    let status = json!({"status": {"latestConfigHash": null, "render": {"configHash": first.spec.config_hash}}});
    let version = Version::of(&*bakery.get::<Order>("dev"));
    block_on(bakery.store.patch_status(&key::<Order>("dev"), &Patch::new(version, status))).unwrap();
    bakery.registry.take_requests();
    bakery.settle();
    bakery.assert_ready::<Order>("dev", "Ready", &first.name_any());
    assert!(bakery.registry.take_requests().is_empty());
}

#[test]
fn k4_k5_k6_cycles_and_foreign_stages_are_invalid_until_mended() {
    let mut bakery = Bakery::new();
    for (order, upstream) in [("a", "c"), ("b", "a"), ("behind", "b")] {
        bakery.order(order, after(&[upstream]));
        bakery.assert_ready::<Order>(order, "Ready", "");
    }
    bakery.order("c", after(&["b"]));
    bakery.assert_ready::<Order>("a", "InvalidPipeline", "a after c after b after a");
    bakery.assert_ready::<Order>("b", "InvalidPipeline", "b after a after c after b");
    bakery.assert_ready::<Order>("behind", "Ready", "");
    assert!(bakery.preparations("c").is_empty());

    bakery.delete::<Order>("c");
    bakery.assert_ready::<Order>("b", "Ready", "");
    bakery.order("c", json!({"productRef": "oven"}));
    bakery.assert_ready::<Order>("a", "InvalidPipeline", "Order c belongs to Product oven");
    bakery.assert_ready::<Order>("b", "Ready", "");
    bakery.delete::<Order>("c");
    bakery.assert_ready::<Order>("a", "Ready", "");
}

#[test]
fn k82_an_order_replaces_a_serving_that_it_does_not_own() {
    let mut bakery = Bakery::new();
    bakery.spec::<Serving>("dev", json!({"orderName": "dev", "preparationName": "forged"}));
    bakery.order("dev", json!({"productRef": "absent"}));
    let serving = bakery.get::<Serving>("dev");
    assert!(is_controlled_by(&*serving, &*bakery.get::<Order>("dev")) && serving.spec.preparation_name.is_none());
}

#[test]
fn k111_nothing_is_signed_while_a_trusted_key_is_unusable() {
    let mut bakery = Bakery::new();
    let trust = |keys| json!({"signing": {"trustedKeys": keys}});
    bakery.spec::<Kitchen>("kokumi/default", trust(json!([{"name": "scanner", "publicKey": "rye"}])));
    bakery.order("dev", json!({}));
    let name = bakery.newest("dev").name_any();
    bakery.assert_ready::<Preparation>(&name, "AwaitingSignature", "the trusted key scanner holds no public key");
    bakery.spec::<Kitchen>("kokumi/default", trust(json!([])));
    bakery.assert_ready::<Preparation>(&name, "Ready", "");
}
