//! Ownership of managed namespaces despite other writers (R60 to R63).

use std::sync::Arc;

use k8s_openapi::api::core::v1::Namespace;
use konfidence_types::{Landscape, condition, condition_type};
use kube::ResourceExt;
use serde_json::json;

use crate::cases;
use crate::fixture::{Fixture, until};

cases!(r60_a_forged_status_leads_to_no_namespace_of_others, r62_a_namespace_that_upstream_made_gets_its_parent_once,);

async fn reason(fixture: &Fixture, name: &str) -> String {
    let landscape: Arc<Landscape> = fixture.get(&fixture.project, name).await;
    let status = landscape.status.clone().unwrap_or_default();
    condition(&status.conditions, condition_type::READY).map(|it| it.reason.clone()).unwrap_or_default()
}

async fn r60_a_forged_status_leads_to_no_namespace_of_others(fixture: &Fixture) {
    let foreign = format!("{}-payroll", fixture.project);
    fixture.namespace(&foreign).await;
    let before: Arc<Namespace> = fixture.get("", &foreign).await;
    let ours = fixture.managed();
    fixture.change_status::<Landscape>("eu", json!({"namespace": foreign, "projectName": "payroll"})).await;
    until("the record is what it was", async || {
        let eu: Arc<Landscape> = fixture.get(&fixture.project, "eu").await;
        let status = eu.status.clone().unwrap_or_default();
        status.namespace.as_deref() == Some(&*ours) && status.project_name.as_deref() == Some(&*fixture.project)
    })
    .await;

    fixture.change_status::<Landscape>("eu", json!({"namespace": foreign, "projectName": "payroll"})).await;
    fixture.expected_refusal.set(Some("list /secrets"));
    fixture.delete::<Landscape>(&fixture.project, "eu").await;
    until("it is gone", async || fixture.find::<Landscape>(&fixture.project, "eu").await.is_none()).await;
    let after: Arc<Namespace> = fixture.get("", &foreign).await;
    assert_eq!((after.uid(), after.metadata.deletion_timestamp.clone()), (before.uid(), None));
    assert_eq!(after.labels(), before.labels());
    let gone = fixture.find::<Namespace>("", &ours).await.is_none_or(|it| it.metadata.deletion_timestamp.is_some());
    assert_eq!(gone, !fixture.server.enforces_rights, "{ours} goes only if its Secrets may be listed (R63)");
}

async fn r62_a_namespace_that_upstream_made_gets_its_parent_once(fixture: &Fixture) {
    let upstream = format!("{}-us", fixture.project);
    fixture.namespace(&upstream).await;
    let labels = json!({
        "konfidence.cloud/managed-by": "landscape-controller",
        "konfidence.cloud/type": "landscape",
        "konfidence.cloud/landscape": "us",
        "konfidence.cloud/project": fixture.project,
    });
    fixture.change::<Namespace>("", &upstream, json!({"metadata": {"labels": labels}})).await;
    fixture.landscape("us", Some(&upstream)).await;
    until("it is ready", async || reason(fixture, "us").await == "LandscapeReconciled").await;
    let namespace: Arc<Namespace> = fixture.get("", &upstream).await;
    assert_eq!(namespace.labels()["konfidence.cloud/parent"], fixture.project);

    // A foreign namespace with the same project name.
    fixture
        .change::<Namespace>("", &upstream, json!({"metadata": {"labels": {"konfidence.cloud/parent": "other"}}}))
        .await;
    until("it is not ours any more", async || reason(fixture, "us").await == "NamespaceConflict").await;
    fixture.delete::<Landscape>(&fixture.project, "us").await;
    until("it is gone", async || fixture.find::<Landscape>(&fixture.project, "us").await.is_none()).await;
    let namespace: Arc<Namespace> = fixture.get("", &upstream).await;
    assert_eq!(namespace.metadata.deletion_timestamp, None);
}
