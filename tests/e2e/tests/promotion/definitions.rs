//! P57: a definition that loses a field opens no gate.

use std::panic::{AssertUnwindSafe, resume_unwind};

use futures::FutureExt;
use k8s_openapi::api::events::v1::Event;
use konfidence_sdk::promotion::Refusal;
use konfidence_sdk::store::Key;
use konfidence_types::{SourceRef, VectorPromotionConfig, VectorTemplate};
use kube::api::ListParams;
use kube::{Api, CustomResourceExt};
use serde_json::json;

use crate::cases;
use crate::fixture::{Fixture, until};

cases!(p57_the_domain_stops_while_its_definition_lacks_gates);

async fn p57_the_domain_stops_while_its_definition_lacks_gates(fixture: &Fixture) {
    fixture.gated().await;
    fixture.stage("test").await;
    fixture
        .config("written-meanwhile", SourceRef::template("menu"), "test", |it| it.require_approval = Some(true))
        .await;
    fixture.await_reason("written-meanwhile", "TargetResolved").await;
    fixture.rest().await;

    let whole = VectorPromotionConfig::crd();
    let mut older = whole.clone();
    for version in &mut older.spec.versions {
        let schema = version.schema.as_mut().unwrap().open_api_v3_schema.as_mut().unwrap();
        let spec = schema.properties.as_mut().unwrap().get_mut("spec").unwrap();
        spec.properties.as_mut().unwrap().retain(|field, _| !["requireApproval", "suspend"].contains(&field.as_str()));
    }
    e2e::redefine(&fixture.server.admin, &older).await;
    let without = AssertUnwindSafe(without_the_fields(fixture)).catch_unwind().await;
    // Later tests use the same server.
    e2e::redefine(&fixture.server.admin, &whole).await;
    without.unwrap_or_else(|panic| resume_unwind(panic));

    until("they go on by themselves", async || fixture.health().is_ready().0).await;
    fixture.await_states("menu-to-dev", &["Waiting"]).await;
    fixture.rest().await;
    assert_eq!(fixture.vector("test").await, "", "written while the field was missing: no permission either");
    fixture.approve("menu-to-dev-1").await.unwrap();
    fixture.await_vector("dev", "menu:1").await;
}

async fn without_the_fields(fixture: &Fixture) {
    // At once: the watch of the definitions may not have delivered the change yet.
    fixture.assemble("menu:1").await;
    until("readiness names the fields", async || {
        let (ready, text) = fixture.health().is_ready();
        !ready && text.contains("vectorpromotionconfigs.konfidence.cloud lacks spec.requireApproval, spec.suspend")
    })
    .await;
    let events: Api<Event> = Api::namespaced(fixture.server.admin.clone(), "default");
    until("an event on the definition says so", async || {
        let reported = events.list(&ListParams::default()).await.unwrap().items;
        reported.iter().any(|event| {
            event.reason.as_deref() == Some("FieldsMissing")
                && event.regarding.as_ref().is_some_and(|it| it.kind.as_deref() == Some("CustomResourceDefinition"))
        })
    })
    .await;
    let flow = Key::<VectorPromotionConfig>::new(&fixture.project, "written-meanwhile");
    let refused = fixture.operations().suspend(&flow).await.unwrap_err();
    assert!(matches!(&refused, Refusal::NotStored { field, .. } if field == "spec.suspend"), "{refused}");
    let noise = json!({"metadata": {"annotations": {"bakery.example/seen": "now"}}});
    fixture.change::<VectorTemplate>(&fixture.project, "menu", noise).await;
    fixture.rest().await;
    assert_eq!((fixture.vector("dev").await, fixture.vector("test").await), (String::new(), String::new()));
    assert!(fixture.promotions("menu-to-dev").await.iter().all(|it| it.spec.require_approval), "none without its gate");
}
