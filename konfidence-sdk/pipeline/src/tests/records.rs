//! What the signed records state, and how they are stored.

use futures::executor::block_on;
use konfidence_sdk_core::registry::{Outage, RegistryError, RegistryExt, referrers};
use serde_json::json;

use super::world::{World, after, manual};
use crate::{DEPLOYMENT_RECORD, PROMOTION_RECORD};

#[test]
fn k66_k67_k68_k72_records_state_the_gates_and_the_clusters() {
    let mut world = World::with_soak(60);
    world.healthy("dev");
    world.wait(60);
    let (dev, prod) = (world.entry("dev"), world.entry("prod"));
    let named = |entry: &konfidence_types::pipeline::HistoryEntry| json!({"name": entry.preparation_name, "digest": entry.digest});
    assert_eq!(
        world.record(&dev, dev.deployment_record.as_ref(), DEPLOYMENT_RECORD).predicate,
        json!({
            "order": "bakery/dev",
            "preparation": named(&dev),
            "productRevision": prod.product_revision,
            "promotion": dev.promotion_record,
            "healthyTime": "2026-03-02T05:00:00Z",
            "targets": [{"cluster": "here", "server": "https://kubernetes.default.svc", "namespace": "bakery"}],
        })
    );
    assert!(dev.healthy_clusters.is_empty());
    let promotion = world.record(&prod, prod.promotion_record.as_ref(), PROMOTION_RECORD);
    let deployment = json!({"preparation": named(&dev), "ociRef": dev.oci_ref, "healthyTime": dev.healthy_time, "record": dev.deployment_record});
    assert_eq!(promotion.name.as_ref(), Some(&prod.oci_ref));
    assert_eq!(
        promotion.predicate,
        json!({
            "order": "bakery/prod",
            "environment": "prod",
            "preparation": named(&prod),
            "productRevision": prod.product_revision,
            "mode": "Automatic",
            "time": "2026-03-02T05:01:00Z",
            "gates": {"after": [{"order": "bakery/dev", "soakSeconds": 60, "deployment": deployment}]},
        })
    );
    let record = prod.promotion_record.as_ref().unwrap().parse::<konfidence_sdk_core::registry::Digest>().unwrap();
    let (_, manifest) = block_on(world.registry.read_manifest(&World::at(&prod.oci_ref), &record.into())).unwrap();
    assert_eq!(manifest.annotations["org.opencontainers.image.created"], "2026-03-02T05:01:00Z");

    world.change();
    world.healthy("dev");
    world.wait(60);
    let newer = world.entry("prod");
    world.stage("prod", manual(after(&[("dev", 60)])));
    world.promote("prod", 1);
    let rollback = world.record(&prod, world.entry("prod").promotion_record.as_ref(), PROMOTION_RECORD).predicate;
    assert_eq!(rollback["previous"], named(&newer));
    assert_eq!(
        rollback["gates"]["after"],
        json!([{"order": "bakery/dev", "soakSeconds": 60, "promotion": prod.promotion_record}])
    );
}

#[test]
fn k77_a_deployment_record_is_stored_even_after_its_entry_has_ended() {
    let mut world = World::with_soak(60);
    world.outage(Some(RegistryError::unavailable(Outage::Connect)));
    world.healthy("dev");
    world.wait(60);
    world.assert("dev", "Recorded=False/Recording", "connect");
    world.assert("prod", "UpstreamDeployed=False/SignatureMissing", "is not written yet");
    world.argo("dev", "Degraded");
    world.outage(None);
    world.wait(120);
    assert!(world.entry("dev").deployment_record.is_some());
}

#[test]
fn k74_each_write_of_the_index_restores_the_records_that_were_lost() {
    let mut world = World::new();
    world.registry.configure("registry.example", |behaviour| behaviour.lacks_referrers = true);
    world.stage("dev", after(&[]));
    let (at, subject) = (World::at(&world.entry("dev").oci_ref), world.entry("dev").digest.parse().unwrap());
    world.registry.remove_tag(&at.repository, &referrers::fallback_tag(subject));
    world.healthy("dev");
    let listed = block_on(referrers::list(&world.registry, &at, subject)).unwrap();
    let (entry, preparation) = (world.entry("dev"), world.newest("dev"));
    let signature = preparation.status.as_ref().unwrap().attestations[0].digest.clone();
    let mut expected = [signature, entry.promotion_record.unwrap(), entry.deployment_record.unwrap()];
    let mut listed: Vec<_> = listed.iter().map(|entry| entry.digest.to_string()).collect();
    listed.sort();
    expected.sort();
    assert_eq!(listed, expected);
}
