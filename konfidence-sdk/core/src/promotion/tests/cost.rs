//! Cost in requests to the store (section 12).

use konfidence_types::{SourceRef, Stage, TargetRef};

use super::fixture::{AUTO, Fixture, GATED, MANAGED, promotion};
use crate::store::Verb;

#[test]
fn c1_an_automatic_promotion_costs_five_writes_and_no_live_read() {
    let fixture = Fixture::promoted("menu:1");
    fixture.publish("menu:2");
    fixture.store.inner().take();
    fixture.settle(AUTO);
    let requests = fixture.store.inner().take();
    let writes: Vec<_> = requests.iter().filter(|request| request.verb.is_write()).map(ToString::to_string).collect();
    assert_eq!(
        writes,
        [
            "Create VectorPromotion bakery menu-to-dev-2",
            "PatchStatus VectorPromotion bakery menu-to-dev-2",
            "Patch Stage bakery-eu dev",
            "PatchStatus VectorPromotion bakery menu-to-dev-2",
            "PatchStatus VectorPromotionConfig bakery menu-to-dev",
        ]
    );
    let live =
        requests.iter().filter(|request| request.verb == Verb::GetLive || request.verb == Verb::ListLive).count();
    assert_eq!(live, 0);
}

#[test]
fn r11_a_recreated_stage_costs_no_live_list() {
    let fixture = Fixture::promoted("menu:1");
    fixture.delete::<Stage>(MANAGED, "dev");
    fixture.publish("menu:2");
    fixture.create_stage("dev");
    fixture.store.inner().take();
    fixture.settle(AUTO);
    assert!(fixture.store.inner().take().iter().all(|request| request.verb != Verb::ListLive));
    assert_eq!(fixture.vector("dev"), "menu:2");
}

#[test]
fn c1_at_the_cap_a_clean_up_delete_is_the_sixth() {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 1);
    for number in 1..=3 {
        fixture.publish(&format!("menu:{number}"));
        fixture.writes();
        fixture.settle(AUTO);
    }
    assert_eq!(fixture.writes().len(), 6);
}

#[test]
fn c1_an_approved_promotion_costs_seven_writes_of_ours() {
    let fixture = Fixture::initialised_gated();
    fixture.writes();
    fixture.set_vector("dev", "menu:1");
    fixture.settle(GATED);
    fixture.approve("dev-to-test-1");
    fixture.settle(GATED);
    assert_eq!(fixture.writes().len(), 7);
}

#[test]
fn c2_a_superseded_promotion_costs_one_status_write() {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 1000);
    fixture.settle(AUTO);
    for sequence in 1..=7 {
        promotion(AUTO, sequence).into(&fixture);
    }
    fixture.publish("menu:last");
    fixture.writes();
    fixture.settle(AUTO);
    // Seven are superseded, one is created and executed, and the config's status is written once.
    let writes = fixture.writes();
    assert_eq!(writes.len(), 7 + 5);
    assert_eq!(writes.iter().filter(|write| write.kind == "VectorPromotionConfig").count(), 1);
}

#[test]
fn c2_the_config_status_waits_for_a_deferred_creation() {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 1000);
    fixture.settle(AUTO);
    for sequence in 1..=8 {
        promotion(AUTO, sequence).into(&fixture);
    }
    fixture.publish("menu:last");
    fixture.writes();
    fixture.settle(AUTO);
    let config_writes = fixture.writes().into_iter().filter(|write| write.kind == "VectorPromotionConfig").count();
    assert_eq!((config_writes, fixture.vector("dev").as_str()), (1, "menu:last"));
}

#[test]
fn c3_work_per_event_does_not_grow_with_configs_or_promotions() {
    let requests_with = |others: usize| {
        let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 1000);
        for other in 0..others {
            let name = format!("other-{other}");
            fixture.config(&name, SourceRef::template("soup"), TargetRef::stage("eu", "test"), |_| {});
            promotion(&name, 1).succeeded().into(&fixture);
            let sequence = i64::try_from(other).unwrap() + 1;
            promotion(AUTO, sequence).failed("PromotionSuperseded").into(&fixture);
        }
        fixture.publish("menu:0");
        fixture.settle(AUTO);
        fixture.store.inner().take();
        fixture.publish("menu:1");
        fixture.settle(AUTO);
        fixture.store.inner().take().len()
    };
    assert_eq!(requests_with(0), requests_with(200));
}

#[test]
fn p50_ten_resyncs_at_rest_write_nothing() {
    let fixture = Fixture::promoted("menu:1");
    fixture.wait(1_000_000);
    fixture.assert_quiet(AUTO);
}
