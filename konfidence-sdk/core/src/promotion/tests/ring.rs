//! Rings of configs without approval (P60).

use konfidence_types::{SourceRef, TargetRef, VectorPromotionConfig};
use serde_json::json;

use super::fixture::{Fixture, GATED, PROJECT};
use crate::store::Verb;

/// Creates an automatic config from one Stage to another.
fn link(fixture: &Fixture, name: &str, from: &str, to: &str) {
    fixture.config(name, SourceRef::stage("eu", from), TargetRef::stage("eu", to), |config| {
        config.require_approval = Some(false);
    });
}

/// Creates `b` from dev to test, `c` from test to prod and `a` from prod to dev, with a different vector on each Stage.
fn ring() -> Fixture {
    let fixture = Fixture::empty();
    fixture.create_stage("prod");
    link(&fixture, "b", "dev", "test");
    link(&fixture, "c", "test", "prod");
    link(&fixture, "a", "prod", "dev");
    for stage in ["dev", "test", "prod"] {
        fixture.set_vector(stage, &format!("menu:{stage}"));
    }
    fixture
}

fn settle(fixture: &Fixture) {
    for config in ["a", "b", "c"] {
        fixture.settle(config);
    }
}

#[test]
fn p60_each_config_of_a_ring_reports_it_and_creates_nothing() {
    let fixture = ring();
    settle(&fixture);
    for config in ["a", "b", "c"] {
        let (status, reason, message) = fixture.ready(config);
        assert_eq!((status.as_str(), reason.as_str()), ("False", "PromotionRing"), "{config}");
        assert!(message.starts_with("a -> b -> c -> a promote into each other"), "{message}");
        let explanation = fixture.explain(config).to_string();
        assert!(explanation.contains("drift: a -> b -> c promote into each other"), "{explanation}");
        fixture.assert_quiet(config);
    }
    assert_eq!(fixture.overview(), []);
}

#[test]
fn p60_approval_or_a_cut_dissolves_the_ring() {
    for cut in [
        json!({"spec": {"requireApproval": true}}),
        json!({"spec": {"source": {"kind": "VectorTemplate", "name": "menu", "landscape": null}}}),
        json!({"spec": {"target": {"name": "elsewhere"}}}),
    ] {
        let fixture = ring();
        settle(&fixture);
        fixture.edit_config("a", cut);
        settle(&fixture);
        assert_eq!(
            (fixture.ready("b").1.as_str(), fixture.ready("c").1.as_str()),
            ("TargetResolved", "TargetResolved")
        );
        assert_eq!((fixture.vector("test"), fixture.vector("prod")), ("menu:dev".into(), "menu:dev".into()));
    }
}

#[test]
fn p60_a_config_downstream_of_a_ring_continues() {
    let fixture = ring();
    fixture.create_stage("copy");
    link(&fixture, "d", "prod", "copy");
    fixture.settle("d");
    assert_eq!((fixture.ready("d").1.as_str(), fixture.vector("copy").as_str()), ("TargetResolved", "menu:prod"));
}

#[test]
fn p60_suspension_keeps_a_ring_and_deletion_cuts_it() {
    let fixture = ring();
    fixture.edit_config("a", json!({"spec": {"suspend": true}}));
    settle(&fixture);
    assert_eq!(fixture.ready("b").1, "PromotionRing");
    fixture.delete::<VectorPromotionConfig>(PROJECT, "a");
    fixture.settle("b");
    assert_eq!(fixture.ready("b").1, "TargetResolved");
}

#[test]
fn p60_a_change_of_one_config_wakes_the_others_on_the_ring() {
    let fixture = ring();
    let all = ["a", "b", "c"];
    for name in all {
        assert_eq!(fixture.affected(&fixture.stored_config(name)), all);
    }
    // The last state of a deleted config leads to the others.
    let gone = fixture.stored_config("a");
    fixture.delete::<VectorPromotionConfig>(PROJECT, "a");
    assert_eq!(fixture.affected(&gone), all);
    // Two change at once: each config of the old ring is reached from one of them.
    let fixture = ring();
    let before = ["a", "c"].map(|name| fixture.stored_config(name));
    for name in ["a", "c"] {
        fixture.edit_config(name, json!({"spec": {"source": {"name": "x"}, "target": {"name": "y"}}}));
    }
    let woken: Vec<_> = before.iter().flat_map(|before| fixture.affected(before)).collect();
    assert!(all.iter().all(|name| woken.iter().any(|woken| woken == name)), "{woken:?}");
}

#[test]
fn c3_a_flow_that_can_be_on_no_ring_reads_no_other_config() {
    let fixture = Fixture::gated();
    for other in 0..50 {
        link(&fixture, &format!("other-{other}"), "test", "dev");
    }
    fixture.settle(GATED);
    fixture.store.inner().take();
    fixture.settle(GATED);
    let requests = fixture.store.inner().take();
    let lists = requests.iter().filter(|it| it.verb == Verb::List && it.kind == "VectorPromotionConfig").count();
    assert_eq!(lists, 0);
}
