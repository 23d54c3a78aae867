//! Permissions: the generated roles grant exactly what the controllers request.

use std::collections::BTreeSet;

use e2e::{Call, Fault, granted};
use http::StatusCode;
use jiff::SignedDuration;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Namespace, Secret};
use konfidence_types::{Landscape, LandscapeSpec, Stage, VectorPromotion};
use kube::Api;
use kube::api::{DeleteParams, ListParams, Patch, PatchParams, PostParams};
use serde_json::{Value, json};

use crate::cases;
use crate::fixture::{Fixture, until};

cases!(
    the_requests_of_a_whole_life_are_the_generated_roles,
    requests_beyond_a_role_are_forbidden,
    r62_the_controllers_reach_only_managed_namespaces,
);

async fn the_requests_of_a_whole_life_are_the_generated_roles(fixture: &Fixture) {
    fixture.stop().await;
    fixture.without_leases().await;
    fixture.start_with(&fixture.wire, &fixture.clock, Some(fixture.election("controllers"))).await;
    fixture.automatic().await;
    for n in 1..=12 {
        fixture.assemble(&format!("menu:{n}")).await;
        fixture.await_vector("dev", &format!("menu:{n}")).await;
    }
    fixture.rest().await;
    // The newest success is gone: the views do not vouch for each other, so the next one is made after live reads (R11).
    fixture.delete::<VectorPromotion>(&fixture.project, "menu-to-dev-12").await;
    // The deletion and the next vector arrive by different watches.
    fixture.rest().await;
    fixture.assemble("menu:13").await;
    fixture.await_vector("dev", "menu:13").await;
    // A Stage that cannot be written: attempts, the fence at the deadline, and the next try (P36, P37).
    fixture.disturb_stage_writes(Fault::Refused(StatusCode::SERVICE_UNAVAILABLE));
    fixture.assemble("menu:14").await;
    until("the attempt is on record", async || {
        fixture.calls().iter().any(|call| call.summary() == "patch vectorpromotions menu-to-dev-14")
    })
    .await;
    fixture.rest().await;
    fixture.wire.clear_faults();
    fixture.advance("menu-to-dev", SignedDuration::from_secs(301)).await;
    fixture.rest().await;
    fixture.advance("menu-to-dev", SignedDuration::from_secs(61)).await;
    fixture.await_vector("dev", "menu:14").await;
    // A Landscape whose namespace drifts, and which is then deleted.
    let mut landscape = Landscape::new("us", LandscapeSpec::default());
    landscape.metadata.namespace = Some(fixture.project.clone());
    fixture.create(&landscape).await;
    let managed = async || {
        let us = fixture.find::<Landscape>(&fixture.project, "us").await?;
        us.status.as_ref()?.namespace.clone()
    };
    until("it has its namespace", async || managed().await.is_some()).await;
    let namespace = managed().await.unwrap();
    let drifted = json!({"metadata": {"labels": {"konfidence.cloud/type": "bread"}}});
    fixture.change::<Namespace>("", &namespace, drifted).await;
    until("the label is back", async || {
        let namespace = fixture.get::<Namespace>("", &namespace).await;
        namespace.metadata.labels.as_ref().and_then(|it| it.get("konfidence.cloud/type").cloned()).as_deref()
            == Some("landscape")
    })
    .await;
    fixture.delete::<Landscape>(&fixture.project, "us").await;
    until("it is gone", async || fixture.find::<Landscape>(&fixture.project, "us").await.is_none()).await;
    fixture.stop().await;

    let asked: BTreeSet<_> = fixture.wire.calls().iter().map(Call::right).collect();
    // The manifests let nobody list Secrets, and without that list no namespace is deleted (R63).
    let mut expected = granted(&["upgrade"]);
    assert!(expected.insert("list /secrets".into()));
    if fixture.server.enforces_rights {
        assert!(expected.remove("delete /namespaces"));
    }
    assert_eq!(asked, expected);
}

/// Applies only where the server enforces RBAC.
async fn requests_beyond_a_role_are_forbidden(fixture: &Fixture) {
    fixture.candidates(1).await;
    if !fixture.server.enforces_rights {
        return;
    }
    let controllers = fixture.server.controllers.clone();
    let approver = fixture.server.approver.clone();
    let refused = |what: &str, result: Result<(), kube::Error>| match result {
        Err(kube::Error::Api(status)) if status.code == 403 => {}
        other => panic!("{what}: {other:?}"),
    };
    let secrets: Api<Secret> = Api::namespaced(controllers.clone(), &fixture.project);
    refused("read a Secret", secrets.list(&ListParams::default()).await.map(drop));
    for (namespace, name) in [("kube-system", "kube-scheduler"), ("konfidence-system", "another")] {
        let leases: Api<Lease> = Api::namespaced(controllers.clone(), namespace);
        let taken = Patch::Merge(json!({"spec": {"holderIdentity": "konfidence"}}));
        refused("patch a lease of others", leases.patch(name, &PatchParams::default(), &taken).await.map(drop));
    }
    let leases: Api<Lease> = Api::namespaced(controllers.clone(), "kube-system");
    refused("create a lease elsewhere", leases.create(&PostParams::default(), &lease("mine")).await.map(drop));
    let stages: Api<Stage> = Api::namespaced(controllers, &fixture.managed());
    refused("delete a Stage", stages.delete("dev", &DeleteParams::default()).await.map(drop));
    let stages: Api<Stage> = Api::namespaced(approver.clone(), &fixture.managed());
    let vector = Patch::Merge(json!({"spec": {"vector": "menu:9"}}));
    refused("write a Stage", stages.patch("dev", &PatchParams::default(), &vector).await.map(drop));
    let promotions: Api<VectorPromotion> = Api::namespaced(approver, &fixture.project);
    refused("delete a promotion", promotions.delete("menu-to-dev-1", &DeleteParams::default()).await.map(drop));
    fixture.approve("menu-to-dev-1").await.unwrap();
    fixture.await_states("menu-to-dev", &["Succeeded"]).await;
}

fn lease(name: &str) -> Lease {
    serde_json::from_value(json!({"metadata": {"name": name}})).unwrap()
}

/// The admission policy in `deploy/manifests`, where the server has it.
async fn r62_the_controllers_reach_only_managed_namespaces(fixture: &Fixture) {
    if !fixture.server.enforces_rights {
        return;
    }
    let namespaces: Api<Namespace> = Api::all(fixture.server.controllers.clone());
    let refused = |what: &str, message: &str, result: Result<(), kube::Error>| match result {
        Err(kube::Error::Api(status)) if status.code == 403 && status.message.contains(message) => {}
        other => panic!("{what}: {other:?}"),
    };
    let made = |name: &str, labels: &Value| -> Namespace {
        serde_json::from_value(json!({"metadata": {"name": name, "labels": labels}})).unwrap()
    };
    let patch = async |name: &str, metadata: Value| {
        let merge = Patch::Merge(json!({"metadata": metadata}));
        namespaces.patch(name, &PatchParams::default(), &merge).await.map(drop)
    };
    let delete = async |name: &str| namespaces.delete(name, &DeleteParams::default()).await.map(drop);
    let label = |name: &str, value: Value| json!({"labels": {format!("konfidence.cloud/{name}"): value}});
    let proof = json!({
        "konfidence.cloud/managed-by": "landscape-controller",
        "konfidence.cloud/landscape": "eu",
        "konfidence.cloud/parent": fixture.project,
    });
    let (create, change, whose) = (
        "may create only namespaces of landscapes",
        "may change only namespaces of landscapes",
        "may set and change only labels of konfidence.cloud",
    );
    let new = format!("{}-new", fixture.project);
    let create_result = namespaces.create(&PostParams::default(), &made(&new, &json!({}))).await.map(drop);
    refused("create a namespace", create, create_result);
    let mut loose = proof.clone();
    loose["pod-security.kubernetes.io/enforce"] = json!("privileged");
    let create_result = namespaces.create(&PostParams::default(), &made(&new, &loose)).await.map(drop);
    refused("create one with labels of others", whose, create_result);
    refused("label a foreign one", change, patch(&fixture.project, label("type", json!("landscape"))).await);
    refused("make a foreign one ours", change, patch(&fixture.project, json!({"labels": proof})).await);
    refused("delete a foreign one", "may delete only namespaces of landscapes", delete(&fixture.project).await);
    for name in ["default", "kube-system", e2e::NAMESPACE] {
        let claimed = patch(name, json!({"labels": proof})).await;
        refused("claim one that no landscape may own", "no landscape may own this namespace", claimed);
    }
    let ours = fixture.managed();
    refused("give ours away", change, patch(&ours, label("parent", json!("another"))).await);
    refused("take a proof away", change, patch(&ours, label("landscape", Value::Null)).await);
    let security = json!({"labels": {"pod-security.kubernetes.io/enforce": "privileged"}});
    refused("change labels of others", whose, patch(&ours, security).await);
    patch(&ours, label("type", json!("landscape"))).await.unwrap();

    // An unparented namespace may get the label `parent`; no other label of the proof may change.
    let upstream = format!("{}-upstream", fixture.project);
    fixture.namespace(&upstream).await;
    let mut labels = proof.clone();
    labels["konfidence.cloud/parent"].take();
    labels["konfidence.cloud/project"] = json!("bakery");
    fixture.change::<Namespace>("", &upstream, json!({"metadata": {"labels": labels}})).await;
    refused("delete one without parent", "may delete only", delete(&upstream).await);
    let claimed = json!({"labels": {
        "konfidence.cloud/parent": "another", "konfidence.cloud/project": "ovens",
    }});
    refused("claim it for another project", change, patch(&upstream, claimed).await);
    patch(&upstream, label("parent", json!("another"))).await.unwrap();
    refused("add it twice", change, patch(&upstream, label("parent", json!("ovens"))).await);
    delete(&upstream).await.unwrap();

    // R63: a namespace that may hold data stays when its Landscape is deleted, and is then out of reach.
    namespaces.create(&PostParams::default(), &made(&new, &proof)).await.unwrap();
    let none = proof.as_object().unwrap().keys().map(|name| (name.clone(), Value::Null));
    patch(&new, json!({"labels": Value::from_iter(none)})).await.unwrap();
    refused("take it back", change, patch(&new, json!({"labels": proof})).await);
    refused("delete it", "may delete only", delete(&new).await);
}
