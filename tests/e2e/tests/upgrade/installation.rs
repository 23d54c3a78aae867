//! Roles and definitions: what the controller needs of a cluster, and what it does without.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::atomic::{AtomicUsize, Ordering};

use e2e::{Call, Fault, granted, redefine, until};
use futures::FutureExt;
use http::StatusCode;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::api::rbac::v1::RoleBinding;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_kube::election::Election;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::store::{ObjectStore, Query, StoreError};
use konfidence_sdk_sim::kratix;
use konfidence_types::upgrade::{RolloutGroup, UpgradePlan, UpgradePlanSpec, UpgradeRun};
use kube::api::{DeleteParams, ListParams};
use kube::{Api, CustomResourceExt, ResourceExt};
use serde_json::json;

use crate::fleet::{Fleet, KRATIX, PLAN};

/// Returns the permissions that a request needs where owner references are subject to admission.
fn rights(call: &Call) -> impl Iterator<Item = String> {
    let owners = call.body["metadata"]["ownerReferences"].as_array().into_iter().flatten();
    let blocked = owners.filter(|owner| owner["blockOwnerDeletion"] == true).filter_map(|owner| owner["kind"].as_str());
    blocked.map(|kind| format!("update platform.syntasso.io/{}s/finalizers", kind.to_lowercase())).chain([call.right()])
}

pub(crate) async fn u16_a_schedule_takes_exactly_the_generated_roles(fleet: &Fleet) {
    let controller = fleet.controller(Some(Election::new(e2e::NAMESPACE, "upgrades"))).await;
    // After two conflicts a binding is read live (U48).
    let patches = AtomicUsize::new(0);
    fleet.wire.inject(move |call| {
        let conflicts =
            call.writes() && call.resource == "resourcebindings" && patches.fetch_add(1, Ordering::SeqCst) < 2;
        conflicts.then_some(Fault::Refused(StatusCode::CONFLICT))
    });
    fleet.oven("east/dev-1", &[]).await;
    fleet.plan(json!({})).await;
    let daily = (fleet.clock.now() + SignedDuration::from_hours(12)).strftime("%-M %-H * * *").to_string();
    fleet.change::<UpgradePlan>(PLAN, json!({"spec": {"upgradeExecutionPolicy": {"repeatSchedule": daily}}})).await;
    let trigger: Timestamp = fleet.plan_status("/nextRunAt").await.parse().unwrap();
    fleet.advance(SignedDuration::from_hours(12)).await;
    let run = fleet.await_run("Completed/RunCompleted").await;
    assert_eq!(run.name_any(), trigger.strftime("ovens-%Y%m%d-%H%M").to_string());
    assert_eq!(fleet.plan_status("/lastScheduledAt").await, trigger.to_string());
    assert_eq!(fleet.versions().await, ["v2"]);
    fleet.change::<UpgradePlan>(PLAN, json!({"spec": {"successfulRunsHistoryLimit": 0}})).await;
    until("the run is cleared away", async || fleet.all::<UpgradeRun>().await.is_empty()).await;
    controller.stop().await;

    let calls = fleet.wire.calls();
    assert_eq!(calls.iter().flat_map(rights).collect::<BTreeSet<_>>(), granted(&["promotion", "landscape"]));
    assert!(calls.iter().all(|call| call.resource != "configmaps" || call.namespace == KRATIX));
    assert_eq!(fleet.wire.forbidden(), []);
    assert_eq!(may_list_config_maps(fleet, "east").await, !fleet.server.enforces_rights);
}

async fn may_list_config_maps(fleet: &Fleet, namespace: &str) -> bool {
    Api::<ConfigMap>::namespaced(fleet.server.controllers.clone(), namespace).list(&ListParams::default()).await.is_ok()
}

pub(crate) async fn u106_nothing_starts_while_a_field_is_undefined(fleet: &Fleet) {
    const PROBLEM: &str = "upgraderuns.platform.syntasso.io lacks spec.skip: install the CRDs of this release";
    let controller = fleet.controller(None).await;
    fleet.oven("east/dev-1", &[]).await;
    fleet.plan(json!({})).await;
    let other = json!(UpgradeRun::crd()).to_string().replace(r#""skip":"#, r#""omit":"#);
    redefine(&fleet.server.admin, &serde_json::from_str(&other).unwrap()).await;
    let meanwhile = async {
        until("readiness names the field", async || controller.health.is_ready().1.contains(PROBLEM)).await;
        let names_it = |event: &Event| event.note.as_ref().is_some_and(|note| note.contains(PROBLEM));
        until("an event names it", async || fleet.all().await.iter().any(|event| names_it(event))).await;
        fleet.run(None).await;
        tokio::time::sleep(std::time::Duration::from_secs(2)).await;
        // The definition gives a status that no controller has written a default (U116).
        assert_eq!(fleet.all::<UpgradeRun>().await[0].status, Some(<_>::default()));
        assert_eq!(fleet.versions().await, ["v1"]);
    };
    let meanwhile = AssertUnwindSafe(meanwhile).catch_unwind().await;
    redefine(&fleet.server.admin, &UpgradeRun::crd()).await;
    meanwhile.unwrap_or_else(|panic| resume_unwind(panic));
    fleet.await_run("Completed/RunCompleted").await;
}

pub(crate) async fn u31_kratix_may_be_installed_later(fleet: &Fleet) {
    fleet.clear().await;
    let definitions = fleet.api::<CustomResourceDefinition>();
    for name in kratix::definitions().iter().map(ResourceExt::name_any) {
        definitions.delete(&name, &DeleteParams::default()).await.unwrap();
        until("it is gone", async || definitions.get_opt(&name).await.unwrap().is_none()).await;
    }
    if fleet.server.enforces_rights {
        // Without Kratix' namespace there is no role in it either.
        fleet.delete_all(Query::<RoleBinding>::within(KRATIX)).await;
        until("the role has ended", async || !may_list_config_maps(fleet, KRATIX).await).await;
    }
    let controller = fleet.controller(None).await;
    fleet.plan(json!({})).await;
    fleet.run(None).await;
    fleet.await_run("/KindNotServed").await;
    assert!(controller.health.is_ready().0, "{}", controller.health.is_ready().1);

    // The snapshot has to wait for the oven.
    fleet.change::<UpgradePlan>(PLAN, json!({"spec": {"upgradePath": {"to": "v3"}}})).await;
    fleet.install_kratix().await;
    fleet.oven("east/dev-1", &[]).await;
    fleet.admin.create(&kratix::revision("oven", "v3")).await.unwrap();
    fleet.await_run("Completed/RunCompleted").await;
    assert_eq!(fleet.versions().await, ["v3"]);
}

pub(crate) async fn u2_ten_thousand_groups_are_refused(fleet: &Fleet) {
    let groups = (0..10_000).map(|n| RolloutGroup::rest(&format!("shop-{n}")));
    let plan = UpgradePlan::new(PLAN, UpgradePlanSpec::new("oven", ["v1"], "v2", groups));
    let mut refused = fleet.admin.create(&plan).await;
    // On a busy machine the server can need longer for so large a body than the store waits.
    for _ in 0..5 {
        if matches!(refused, Err(StoreError::Unavailable { .. })) {
            refused = fleet.admin.create(&plan).await;
        }
    }
    let Err(StoreError::Invalid { message, .. }) = refused else { panic!("{:?}", refused.err()) };
    assert!(message.len() < 1000, "{} bytes", message.len());
    assert!(message.contains("spec.rolloutGroups: Too many") && message.contains("64 items"), "{message}");
}
