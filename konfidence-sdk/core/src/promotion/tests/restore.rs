//! Restores from a backup, which never promote backwards (R5). Objects have new uids, old annotations and no status.

use futures::executor::block_on;
use konfidence_types::{Stage, VectorPromotion, VectorPromotionConfig, annotation};
use kube::core::ResourceExt;
use serde_json::{Value, json};

use super::fixture::{AUTO, Fixture, GATED, MANAGED, PROJECT, promotion};
use super::hold::{release, rolling_back, settled};
use crate::promotion::Phase;
use crate::store::{Key, Object};

/// The treatment of owner references by a restore.
#[derive(Clone, Copy, PartialEq)]
enum Owner {
    /// Owner references are left out.
    Lost,
    /// They keep the uid of the deleted config.
    Kept,
    /// They get the uid of the restored config.
    Renewed,
}

/// Returns an object as a backup holds it: names, labels, annotations and spec.
fn manifest<K: Object>(object: &K, keeps_status: bool) -> Value {
    let mut json = serde_json::to_value(object).unwrap();
    let metadata = json["metadata"].as_object_mut().unwrap();
    metadata.retain(|field, _| ["name", "namespace", "labels", "annotations", "ownerReferences"].contains(&&**field));
    if !keeps_status {
        json.as_object_mut().unwrap().remove("status");
    }
    json
}

/// Deletes config and promotions and restores them from `backup`. The Stages stay.
fn restore(fixture: &Fixture, backup: &(Vec<Value>, Value), owner: Owner) {
    for promotion in fixture.promotions() {
        fixture.delete::<VectorPromotion>(PROJECT, &promotion.name_any());
    }
    let (promotions, config) = backup;
    let name = config["metadata"]["name"].as_str().unwrap();
    fixture.delete::<VectorPromotionConfig>(PROJECT, name);
    fixture.insert::<VectorPromotionConfig>(config.clone());
    let uid = fixture.stored_config(name).metadata.uid.clone();
    for promotion in promotions {
        let mut promotion = promotion.clone();
        match owner {
            Owner::Lost => {
                promotion["metadata"].as_object_mut().unwrap().remove("ownerReferences");
            }
            Owner::Kept => {}
            Owner::Renewed => promotion["metadata"]["ownerReferences"][0]["uid"] = json!(uid),
        }
        fixture.insert::<VectorPromotion>(promotion);
    }
}

fn backup(fixture: &Fixture, config: &str, keeps_status: bool) -> (Vec<Value>, Value) {
    let promotions = fixture.promotions().iter().map(|it| manifest(&**it, keeps_status)).collect();
    (promotions, manifest(&*fixture.stored_config(config), keeps_status))
}

/// Approves all waiting promotions, oldest first, so that each can start.
fn approve_all(fixture: &Fixture, config: &str) {
    for _ in 0..10 {
        let waiting = fixture.promotions().into_iter().find(|it| Phase::of_promotion(it) == Phase::Waiting);
        let Some(waiting) = waiting else { return };
        fixture.approve(&waiting.name_any());
        fixture.settle(config);
    }
}

/// Returns a fixture with three executed promotions from dev to test.
fn three_executed() -> Fixture {
    let fixture = Fixture::gated();
    for vector in ["menu:1", "menu:2", "menu:3"] {
        fixture.set_vector("dev", vector);
        fixture.settle(GATED);
        approve_all(&fixture, GATED);
    }
    assert_eq!(fixture.vector("test"), "menu:3");
    fixture
}

/// Recreates the source with a new uid.
fn renew_source(fixture: &Fixture) {
    let vector = fixture.vector("dev");
    fixture.delete::<Stage>(MANAGED, "dev");
    fixture.insert::<Stage>(json!({"metadata": {"namespace": MANAGED, "name": "dev"}, "spec": {"vector": vector}}));
}

#[test]
fn r5_a_success_restored_without_status_does_not_roll_back() {
    for owner in [Owner::Lost, Owner::Kept, Owner::Renewed] {
        let fixture = three_executed();
        let backup = backup(&fixture, GATED, false);
        renew_source(&fixture);
        restore(&fixture, &backup, owner);
        fixture.settle(GATED);
        approve_all(&fixture, GATED);
        assert_eq!(fixture.vector("test"), "menu:3");
        // A new vector is promoted as usual, with a sequence above all earlier ones.
        fixture.set_vector("dev", "menu:4");
        fixture.settle(GATED);
        approve_all(&fixture, GATED);
        assert_eq!(fixture.vector("test"), "menu:4");
    }
}

#[test]
fn r5_a_backup_older_than_the_stage_does_not_roll_it_back() {
    for (owner, keeps_status) in [(Owner::Lost, false), (Owner::Lost, true), (Owner::Renewed, false)] {
        let fixture = Fixture::awaiting_approval("menu:1");
        // At the time of the backup the first is approved but not executed.
        fixture.approve("dev-to-test-1");
        let backup = backup(&fixture, GATED, keeps_status);
        fixture.settle(GATED);
        for vector in ["menu:2", "menu:3"] {
            fixture.set_vector("dev", vector);
            fixture.settle(GATED);
            approve_all(&fixture, GATED);
        }
        renew_source(&fixture);
        restore(&fixture, &backup, owner);
        fixture.settle(GATED);
        approve_all(&fixture, GATED);
        assert_eq!(fixture.vector("test"), "menu:3");
    }
}

#[test]
fn r5_restored_automatic_promotions_do_not_start() {
    let fixture = Fixture::automatic();
    for vector in ["menu:1", "menu:2"] {
        fixture.publish(vector);
        fixture.settle(AUTO);
    }
    let backup = backup(&fixture, AUTO, false);
    fixture.publish("menu:3");
    fixture.settle(AUTO);
    restore(&fixture, &backup, Owner::Lost);
    let before = fixture.stage("dev");
    fixture.settle(AUTO);
    assert_eq!(fixture.stage("dev"), before, "it went on to menu:3 after the backup");
}

/// The promotions are restored before their config.
#[test]
fn r5_promotions_restored_without_a_config_do_not_start() {
    let fixture = Fixture::automatic();
    for vector in ["menu:1", "menu:2"] {
        fixture.publish(vector);
        fixture.settle(AUTO);
    }
    let backup = backup(&fixture, AUTO, false);
    restore(&fixture, &backup, Owner::Lost);
    fixture.delete::<VectorPromotionConfig>(PROJECT, AUTO);
    let before = fixture.stage("dev");
    fixture.settle(AUTO);
    assert_eq!(fixture.stage("dev"), before);
}

#[test]
fn p52_r5_a_rollback_by_hand_still_holds_after_a_restore() {
    for promotions_back in [2, 0] {
        let fixture = rolling_back();
        fixture.settle(AUTO);
        let mut backup = backup(&fixture, AUTO, false);
        backup.0.truncate(promotions_back);
        restore(&fixture, &backup, Owner::Lost);
        assert_eq!(settled(&fixture), "menu:1", "{promotions_back}");
        assert!(fixture.ready(AUTO).2.contains("held by ada"), "{}", fixture.ready(AUTO).2);
        release(&fixture);
        assert_eq!(settled(&fixture), "menu:2");
    }
}

#[test]
fn p52_a_release_survives_a_restore() {
    for keeps_status in [false, true] {
        let fixture = rolling_back();
        fixture.settle(AUTO);
        release(&fixture);
        restore(&fixture, &backup(&fixture, AUTO, keeps_status), Owner::Lost);
        assert_eq!(settled(&fixture), "menu:2", "{keeps_status}");
    }
}

#[test]
fn p12_a_recreated_config_continues_above_the_record() {
    let fixture = Fixture::automatic();
    for vector in ["menu:1", "menu:2"] {
        fixture.publish(vector);
        fixture.settle(AUTO);
    }
    let config = manifest(&*fixture.stored_config(AUTO), false);
    restore(&fixture, &(Vec::new(), config), Owner::Lost);
    fixture.publish("menu:3");
    fixture.settle(AUTO);
    assert_eq!((fixture.phase("menu-to-dev-3"), fixture.vector("dev").as_str()), (Phase::Succeeded, "menu:3"));
    assert!(fixture.promotion("menu-to-dev-3").annotations().contains_key(annotation::SOURCE_VERSION));
    assert_eq!(fixture.annotation("menu-to-dev-3", annotation::CORRECTIONS), None);
}

#[test]
fn r5_s3_no_order_of_a_restore_rolls_the_stage_back() {
    // The letters are the initials of Stage, config and promotions.
    for order in ["scp", "spc", "csp", "cps", "psc", "pcs"] {
        let old = three_executed();
        let (promotions, config) = backup(&old, GATED, false);
        let fixture = Fixture::empty();
        // Uids are deterministic: this uses up those of the backup.
        (0..4).for_each(|_| renew_source(&fixture));
        fixture.delete::<Stage>(MANAGED, "test");
        fixture.set_vector("dev", "menu:4");
        for kind in order.chars() {
            match kind {
                's' => fixture.insert::<Stage>(manifest(&*old.stage("test"), false)),
                'c' => fixture.insert::<VectorPromotionConfig>(config.clone()),
                _ => {
                    for mut promotion in promotions.iter().skip(1).cloned() {
                        promotion["metadata"]["ownerReferences"] = json!([]);
                        fixture.insert::<VectorPromotion>(promotion);
                    }
                }
            }
            fixture.settle(GATED);
            approve_all(&fixture, GATED);
        }
        assert_eq!(["dev-to-test-2", "dev-to-test-3"].map(|it| fixture.phase(it)), [Phase::Superseded; 2], "{order}");
        assert_eq!((&*fixture.vector("test"), fixture.record("test", GATED).sequence), ("menu:4", 4), "{order}");
    }
}

#[test]
fn r5_a_restored_hand_made_promotion_does_not_run_again() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).named("by-hand").into(&fixture);
    fixture.settle(AUTO);
    fixture.publish("menu:2");
    fixture.settle(AUTO);
    restore(&fixture, &backup(&fixture, AUTO, false), Owner::Lost);
    let before = fixture.stage("dev");
    fixture.settle(AUTO);
    assert_eq!((fixture.phase("by-hand"), fixture.stage("dev")), (Phase::Superseded, before));
}

#[test]
fn p63_a_late_old_candidate_does_not_outrank_a_newer_vector() {
    let fixture = Fixture::gated();
    for vector in ["menu:1", "menu:2"] {
        fixture.set_vector("dev", vector);
        fixture.settle(GATED);
    }
    let (mut promotions, config) = backup(&fixture, GATED, false);
    fixture.set_vector("dev", "menu:3");
    restore(&fixture, &(Vec::new(), config), Owner::Lost);
    fixture.settle(GATED);
    approve_all(&fixture, GATED);
    promotions[1]["metadata"]["ownerReferences"] = json!([]);
    fixture.insert::<VectorPromotion>(promotions.remove(1));
    fixture.settle(GATED);
    assert_eq!((fixture.phase("dev-to-test-2"), &*fixture.vector("test")), (Phase::Superseded, "menu:3"));
}

#[test]
fn p63_a_rejected_rollback_does_not_run_after_a_restore() {
    let fixture = Fixture::automatic();
    fixture.publish("menu:2");
    fixture.settle(AUTO);
    block_on(fixture.client().promote(&Key::new(PROJECT, AUTO), "menu:1", "ada")).unwrap();
    block_on(fixture.client().reject(&Key::new(PROJECT, "menu-to-dev-2"), "ada", "")).unwrap();
    restore(&fixture, &backup(&fixture, AUTO, false), Owner::Lost);
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:2");
}

#[test]
fn p63_a_restored_vector_runs_only_if_the_source_has_it() {
    for (source, last_executed) in [("menu:1", 1), ("menu:2", 3)] {
        let fixture = Fixture::promoted("menu:1");
        fixture.publish(source);
        promotion(AUTO, 2).of("menu:2").annotated(annotation::CONFIG_GENERATION, "1").into(&fixture);
        restore(&fixture, &backup(&fixture, AUTO, false), Owner::Lost);
        assert_eq!((&*settled(&fixture), fixture.record("dev", AUTO).sequence), (source, last_executed));
    }
}

#[test]
fn p63_an_approved_promotion_waits_for_its_config() {
    let fixture = Fixture::awaiting_approval("menu:1");
    let backup = backup(&fixture, GATED, false);
    restore(&fixture, &backup, Owner::Lost);
    fixture.approve("dev-to-test-1");
    fixture.delete::<VectorPromotionConfig>(PROJECT, GATED);
    fixture.settle(GATED);
    assert_eq!(fixture.phase("dev-to-test-1"), Phase::Ready);
    fixture.insert::<VectorPromotionConfig>(backup.1);
    fixture.settle(GATED);
    assert_eq!(fixture.phase("dev-to-test-1"), Phase::Succeeded);
}
