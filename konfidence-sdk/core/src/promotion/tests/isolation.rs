//! Tenant isolation: a forged status never leads to a Stage other than the promotion's target (P1, P53).

use k8s_openapi::api::core::v1::Namespace;
use konfidence_types::{Landscape, SourceRef, Stage, TargetRef, VectorPromotion, label};
use kube::core::ResourceExt;
use serde_json::{Value, json};

use super::fixture::{AUTO, Fixture, GATED, MANAGED, PROJECT, at};
use crate::promotion::{Action, Phase, WritePhase};

const FIRST: &str = "menu-to-dev-1";

fn reference(namespace: &str, name: &str) -> Value {
    json!({"promotedStageRef": {"apiGroup": "konfidence.cloud", "kind": "Stage", "namespace": namespace, "name": name}})
}

/// Returns a fixture with a promotion in progress to dev whose status was edited to name another Stage.
fn edited(namespace: &str, name: &str) -> Fixture {
    let fixture = Fixture::executing();
    fixture.insert::<Stage>(json!({"metadata": {"namespace": "other", "name": "prod"}, "spec": {"vector": "other:1"}}));
    fixture.edit_status::<VectorPromotion>(PROJECT, FIRST, reference(namespace, name));
    fixture
}

fn message(fixture: &Fixture) -> String {
    let promotion = fixture.promotion(FIRST);
    promotion.status.as_ref().unwrap().conditions.iter().find(|it| it.type_ == "Succeeded").unwrap().message.clone()
}

#[test]
fn p53_a_reference_to_another_stage_is_reported_not_followed() {
    for (namespace, name) in [("other", "prod"), (MANAGED, "test"), ("other", "dev")] {
        let fixture = edited(namespace, name);
        let before = ["prod", "dev"].map(|name| fixture.get::<Stage>("other", name));
        let rest = fixture.settle(AUTO);
        assert_eq!(rest.wake_up, Some(at("12:05:00")));
        assert_eq!(["prod", "dev"].map(|name| fixture.get::<Stage>("other", name)), before);
        assert_eq!((fixture.vector("dev"), fixture.vector("test")), (String::new(), String::new()));
        let reported = message(&fixture);
        assert!(reported.contains(&format!("{namespace}/{name}")) && reported.contains("bakery-eu/dev"), "{reported}");
        let explained = fixture.explain(AUTO).to_string();
        assert!(explained.contains(&reported), "{explained}");
        assert_eq!(fixture.settle(AUTO).steps, 0, "it is reported once");
    }
}

#[test]
fn p53_no_retirement_while_the_referenced_stage_exists() {
    let fixture = edited("other", "prod");
    fixture.settle(AUTO);
    fixture.wait(301);
    assert_eq!(fixture.settle(AUTO).steps, 0);
    assert_eq!(fixture.phase(FIRST), Phase::InProgress);

    fixture.delete::<Stage>("other", "prod");
    fixture.done();
    fixture.settle(AUTO);
    let actions = fixture.done();
    // The target is fenced: a write to it may be in flight, whatever the edited reference says (S2).
    assert_eq!(actions[..2], [Action::Fence, Action::Fail]);
    assert_eq!(fixture.phase(FIRST), Phase::TimedOut);
}

#[test]
fn p53_execution_continues_once_the_reference_is_corrected() {
    let fixture = edited("other", "prod");
    fixture.settle(AUTO);
    fixture.edit_status::<VectorPromotion>(PROJECT, FIRST, reference(MANAGED, "dev"));
    fixture.settle(AUTO);
    assert_eq!((fixture.phase(FIRST), fixture.vector("dev").as_str()), (Phase::Succeeded, "menu:1"));
}

#[test]
fn p53_s5_a_stage_written_before_the_edit_means_success() {
    let fixture = Fixture::promoted("menu:1");
    // The process died after the Stage write, and a user edited the status.
    let mut status = reference("other", "prod");
    status["conditions"] = json!([{
        "type": "Succeeded", "status": "False", "reason": "PromotionRunning", "message": "",
        "lastTransitionTime": fixture.now().to_string(),
    }]);
    fixture.edit_status::<VectorPromotion>(PROJECT, FIRST, status);
    fixture.settle(AUTO);
    assert_eq!(fixture.phase(FIRST), Phase::Succeeded);
}

#[test]
fn p53_an_invalid_name_is_not_looked_up() {
    let fixture = edited("../../namespaces/kube-system", "x/status");
    fixture.settle(AUTO);
    fixture.wait(301);
    fixture.settle(AUTO);
    assert_eq!(fixture.phase(FIRST), Phase::TimedOut);
}

/// A writer of the status marks a waiting promotion as started on another project's Stage.
#[test]
fn p53_a_forged_start_writes_nothing() {
    let fixture = Fixture::awaiting_approval("menu:1");
    fixture.insert::<Stage>(json!({"metadata": {"namespace": "other", "name": "prod"}, "spec": {"vector": "other:1"}}));
    let mut status = reference("other", "prod");
    status["conditions"] = json!([{
        "type": "Succeeded", "status": "False", "reason": "PromotionRunning", "message": "",
        "lastTransitionTime": fixture.now().to_string(),
    }]);
    fixture.edit_status::<VectorPromotion>(PROJECT, "dev-to-test-1", status);
    let before = fixture.get::<Stage>("other", "prod");
    for _ in 0..3 {
        fixture.settle(GATED);
        fixture.wait(200);
    }
    assert_eq!((fixture.get::<Stage>("other", "prod"), fixture.vector("test")), (before, String::new()));
}

#[test]
fn p53_r9_execution_continues_when_the_landscape_moves_back() {
    let fixture = Fixture::executing();
    fixture.namespace("elsewhere", PROJECT, "eu");
    fixture.insert::<Stage>(json!({"metadata": {"namespace": "elsewhere", "name": "dev"}, "spec": {"vector": ""}}));
    fixture.edit_status::<Landscape>(PROJECT, "eu", json!({"namespace": "elsewhere"}));
    fixture.settle(AUTO);
    assert_eq!((fixture.phase(FIRST), fixture.vector("dev").as_str()), (Phase::InProgress, ""));
    let moved = fixture.get::<Stage>("elsewhere", "dev").unwrap();
    assert_eq!(moved.spec.vector, "", "a write from before the move may be in flight");

    fixture.edit_status::<Landscape>(PROJECT, "eu", json!({"namespace": MANAGED}));
    let actions: Vec<_> = fixture.steps(AUTO).into_iter().map(|(action, _)| action).collect();
    assert_eq!(actions[..2], [Action::Attempt, Action::WriteStage(WritePhase::Resumption)]);
}

#[test]
fn p1_a_namespace_counts_only_if_labelled_for_the_landscape() {
    let labelled = |landscape: &str, parent: &str| json!({label::LANDSCAPE: landscape, label::PARENT: parent});
    let foreign = [json!({}), labelled("eu", "other"), labelled("us", PROJECT), json!({label::LANDSCAPE: "eu"})];
    for labels in foreign {
        let fixture = Fixture::empty();
        fixture.insert::<Namespace>(json!({"metadata": {"name": "other-eu", "labels": labels}}));
        fixture.insert::<Stage>(json!({"metadata": {"namespace": "other-eu", "name": "prod"}, "spec": {"vector": ""}}));
        fixture.edit_status::<Landscape>(PROJECT, "eu", json!({"namespace": "other-eu"}));
        fixture.config(AUTO, SourceRef::template("menu"), TargetRef::stage("eu", "prod"), |_| {});
        fixture.publish("menu:1");
        fixture.settle(AUTO);
        let (_, reason, message) = fixture.ready(AUTO);
        assert_eq!(reason, "LandscapeNotReady", "{labels}");
        assert!(message.contains("other-eu") && message.contains(label::PARENT), "{message}");
        let stage = fixture.get::<Stage>("other-eu", "prod").unwrap();
        assert_eq!((stage.spec.vector.as_str(), stage.annotations().len()), ("", 0), "{labels}");
    }
}

#[test]
fn p1_the_status_cannot_override_a_landscapes_spec_namespace() {
    let fixture = Fixture::automatic();
    let labels = json!({label::LANDSCAPE: "eu", label::PARENT: PROJECT});
    fixture.insert::<Namespace>(json!({"metadata": {"name": "attic", "labels": labels}}));
    fixture.insert::<Stage>(json!({"metadata": {"namespace": "attic", "name": "dev"}, "spec": {"vector": ""}}));
    fixture.edit::<Landscape>(PROJECT, "eu", json!({"spec": {"namespace": MANAGED}}));
    fixture.edit_status::<Landscape>(PROJECT, "eu", json!({"namespace": "attic"}));
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    assert_eq!(fixture.ready(AUTO).1, "LandscapeNotReady");
    assert_eq!(fixture.get::<Stage>("attic", "dev").unwrap().spec.vector, "");

    fixture.edit_status::<Landscape>(PROJECT, "eu", json!({"namespace": MANAGED}));
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:1");
}

#[test]
fn p1_a_source_in_a_namespace_without_the_labels_is_not_read() {
    let fixture = Fixture::gated();
    fixture.set_vector("dev", "menu:1");
    fixture.edit::<Namespace>("", MANAGED, json!({"metadata": {"labels": {label::PARENT: "other"}}}));
    fixture.settle(GATED);
    assert_eq!(fixture.ready(GATED).1, "LandscapeNotReady");
    assert!(fixture.promotions().is_empty());
}

#[test]
fn p3_a_relabelled_namespace_affects_its_landscapes_configs() {
    let fixture = Fixture::automatic();
    fixture.edit::<Namespace>("", MANAGED, json!({"metadata": {"labels": {label::PARENT: null}}}));
    fixture.settle(AUTO);
    assert_eq!(fixture.ready(AUTO).1, "LandscapeNotReady");

    let namespace = fixture.edit::<Namespace>("", MANAGED, json!({"metadata": {"labels": {label::PARENT: PROJECT}}}));
    assert_eq!(fixture.affected(&namespace), [AUTO]);
    fixture.settle(AUTO);
    assert_eq!(fixture.ready(AUTO).1, "TargetResolved");
}
