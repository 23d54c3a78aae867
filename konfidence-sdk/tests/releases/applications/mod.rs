//! Applications that are updated in place, under all domains that take part.

mod behind_an_agent;
mod cluster;
mod data;
mod flux;
mod operations;
mod pods;
mod returns;
mod side_by_side;

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk::outgoing::{Destination, Response};
use konfidence_sdk::store::Namespace;
use konfidence_types::delivery::{DeploymentTarget, EndpointSlice, VectorDeployment};
use konfidence_types::deployer::{HelmRelease, Kustomization, OciRepository};

use self::flux::{Landscape, MIGRATING, chart};
use super::world::*;

const NOTHING: [&str; 0] = [];
const CHECK: &str = "rollout: {timeout: 3h, steps: [{traffic: 100, checks: [it]}], checks: [{name: it, http: {service: web, path: /up}}]}";

fn assert_reported(landscape: &Landscape, text: &str) {
    assert_has(&json!(landscape.world.all::<VectorDeployment>()), text);
}

/// D23, D27, D31, D33, D34, D35
#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn a_release_ends_the_same_way_if_the_controllers_are_killed_after_any_write() {
    let all = ["2 stores", "2 migration-1", "2 migration-2", "2 all", "1 all"];
    for (failing, status, applied, active) in
        [("", 200, &all[..4], 2), ("2 migration-2", 200, &all[..3], 1), ("2 all", 200, &all, 1), ("", 500, &all, 1)]
    {
        for writes in 0.. {
            let mut landscape = Landscape::running();
            landscape.world.policy("main", CHECK);
            landscape.world.answer(move |_| Ok(Response::new(status, "")));
            (landscape.failing, *landscape.world.invariants.fuse.lock().unwrap()) = (failing, Some(writes));
            assert_eq!(
                [landscape.push(2, MIGRATING), landscape.wait(HOUR)].concat(),
                applied,
                "killed after {writes} writes"
            );
            // The previous release keeps its source (D281).
            let sources = if active == 2 { 2 } else { 1 };
            assert_eq!((landscape.active(), landscape.world.all::<OciRepository>().len()), (active, sources));
            // The version that returns gets the same status, and so fails its check too.
            let serving = if status == 200 { "True/InPlace" } else { "False/ReturnFailed" };
            assert_has(&landscape.world.condition::<Stage>("prod", "Serving"), serving);
            if landscape.world.invariants.fuse.lock().unwrap().is_some() {
                break;
            }
        }
    }
}

#[test]
fn d27_a_retry_goes_on_at_the_failed_migration_and_a_rollback_runs_none() {
    let mut landscape = Landscape::new();
    landscape.push(1, MIGRATING);
    landscape.failing = "2 migration-2";
    landscape.push(2, MIGRATING);
    assert_has(&landscape.ready(), "logs job/second-");
    landscape.failing = "";
    landscape.world.retry().unwrap();
    assert_eq!(landscape.wait(60), ["2 stores", "2 migration-2", "2 all"]);
    assert_eq!(landscape.world.get::<Kustomization>("konfidence-migration")["spec"]["suspend"], true);
    landscape.world.roll_back();
    assert_eq!((landscape.wait(60), landscape.active()), (vec!["1 all".into()], 1));
}

#[test]
fn d154_a_composed_vector_skips_only_the_job_that_was_the_last_to_succeed() {
    let mut landscape = Landscape::running();
    let pushes = [("a", false, true), ("a", true, false), ("b", true, true), ("a", true, true), ("a", false, true)];
    for (version, (image, is_composed, migrates)) in (2..).zip(pushes) {
        landscape.migration = Some(
            yaml(&format!("apiVersion: batch/v1, kind: Job, metadata: {{name: first}}, spec: {{image: {image}}}"))
                .to_string(),
        );
        let applied = landscape.push(version, &format!("migrations: [first], isComposed: {is_composed}"));
        assert_eq!((applied.contains(&format!("{version} migration-1")), landscape.active()), (migrates, version));
    }
}

#[test]
fn d125_a_failed_job_after_the_update_aborts_the_vector_and_the_way_back_runs_none() {
    let (mut landscape, hooks) = (Landscape::running(), "afterUpdate: [smoke], afterFailure: [alarm]");
    assert_eq!((landscape.push(2, hooks), landscape.active()), (vec!["2 all".into(), "2 after-update-1".into()], 2));
    landscape.failing = "3 after-update-1";
    let mut applied = landscape.push(3, hooks);
    applied.sort();
    assert_eq!(applied, ["2 all", "3 after-failure", "3 after-update-1", "3 all"]);
    landscape.failing = "4 all";
    assert!(landscape.push(4, hooks).contains(&"4 after-failure".into()));
    assert_eq!(landscape.active(), 2);
}

#[test]
fn d140_d123_flux_gets_the_clouds_identity_and_the_keys_of_sops() {
    let mut landscape = Landscape::running();
    for (version, identity, account) in [(2, "Flux", Value::Null), (3, "Stage", json!("konfidence-deployer"))] {
        let spec = json!({"registryLogin": {"provider": "aws", "identity": identity}, "sopsSecret": "keys"});
        landscape.world.write::<DeploymentTarget>("own", json!({"spec": spec}));
        landscape.push(version, "");
        let source = &landscape.world.all::<OciRepository>()[0]["spec"];
        assert_eq!((&source["provider"], &source["serviceAccountName"]), (&json!("aws"), &account));
    }
    assert_eq!(landscape.world.get::<Kustomization>("konfidence")["spec"]["decryption"]["secretRef"]["name"], "keys");
}

#[test]
fn d23_a_newer_vector_waits_for_a_migration_that_runs() {
    let mut landscape = Landscape::running();
    landscape.hanging = "2 migration-1";
    assert_eq!([landscape.push(2, MIGRATING), landscape.push(3, "")].concat(), ["2 stores"]);
    landscape.hanging = "";
    assert_eq!(landscape.wait(60), ["2 migration-1", "3 all"]);
}

#[test]
fn d34_d40_an_update_that_never_ends_is_given_up_without_a_policy() {
    let mut landscape = Landscape::running();
    landscape.hanging = "2 all";
    landscape.push(2, "");
    assert_has(&landscape.world.condition::<Stage>("prod", "Serving"), "True/Updating: both versions may serve");
    assert_eq!((landscape.wait(240), landscape.wait(60)), (vec![], vec!["1 all".into()]));
    assert_has(&landscape.ready(), "timeout of 5m");
}

#[test]
fn d40_a_service_without_a_pod_of_either_version_is_not_serving() {
    let mut landscape = Landscape::running();
    let add = |landscape: &mut Landscape, name: &str, endpoints: Value| {
        let id = &landscape.world.get::<Stage>("prod")["status"]["active"]["vectorDeployment"];
        let labels = json!({"konfidence.cloud/vector-deployment-name": id, "kubernetes.io/service-name": name,
            "konfidence.cloud/expects-pods": "true"});
        landscape.world.write::<EndpointSlice>(name, json!({"metadata": {"labels": labels}, "endpoints": endpoints}));
        landscape.wait(2);
    };
    add(&mut landscape, "web", json!([{}]));
    landscape.hanging = "2 all";
    landscape.push(2, "");
    add(&mut landscape, "added", json!([]));
    assert_has(&landscape.world.condition::<Stage>("prod", "Serving"), "True/Updating");
    landscape.world.write::<EndpointSlice>("web", json!({"endpoints": []}));
    landscape.wait(1);
    assert_has(&landscape.world.condition::<Stage>("prod", "Serving"), "False/BackendNotReady: Service web has no");
}

#[test]
fn d25_d35_a_chart_keeps_its_release_and_returns_without_hooks() {
    let mut landscape = Landscape::new();
    landscape.failing = "1 chart";
    assert_eq!([landscape.push(1, &chart(1, "shop")), landscape.wait(HOUR)].concat(), ["1 chart"]);
    assert_reported(&landscape, "it stays installed");
    assert_eq!(landscape.push(2, &chart(2, "shop")), ["2 chart"]);
    landscape.failing = "3 chart";
    assert_eq!(landscape.push(3, &chart(3, "shop")), ["3 chart", "2 chart without hooks"]);
    for (version, fields) in [(4, chart(4, "other")), (5, String::new())] {
        assert_eq!(landscape.push(version, &fields), NOTHING);
        assert_has(&landscape.ready(), "runs as the Helm release shop");
    }
}

#[test]
fn d30_d32_a_deleted_stage_leaves_its_application() {
    let mut landscape = Landscape::new();
    landscape.push(1, &chart(1, "shop"));
    let mut release = landscape.world.get::<HelmRelease>("konfidence");
    assert!(release["metadata"]["ownerReferences"].is_null());
    landscape.world.delete::<Stage>("prod");
    assert_eq!(landscape.wait(HOUR), NOTHING);
    release["spec"]["suspend"] = true.into();
    assert_eq!(landscape.world.get::<HelmRelease>("konfidence")["spec"], release["spec"]);
    assert_eq!(landscape.world.all::<OciRepository>().len(), 1);
}

#[test]
fn d32_an_object_of_our_name_that_is_not_ours_stays_as_it_is() {
    let mut landscape = Landscape::new();
    landscape.world.write::<Kustomization>("konfidence", yaml("spec: {path: theirs}"));
    assert_eq!(landscape.push(1, ""), NOTHING);
    assert_has(&landscape.ready(), "is not Konfidence's");
    assert_eq!(landscape.world.get::<Kustomization>("konfidence")["spec"], yaml("path: theirs"));
}

#[test]
fn d31_a_lost_record_is_rebuilt_without_migrations_and_an_unreadable_one_stops_all() {
    let mut landscape = Landscape::new();
    landscape.push(1, MIGRATING);
    let record = format!("{}.application", landscape.world.namespace);
    landscape.world.delete::<ConfigMap>(&record);
    assert!(landscape.wait(60).iter().all(|it| it == "1 all"));
    assert_has(&landscape.ready(), "True/Active");
    landscape.world.write::<ConfigMap>(&record, json!({"data": {"record.json": r#"{"sideBySide": []}"#}}));
    assert_eq!(landscape.push(2, ""), NOTHING);
    assert_has(&landscape.ready(), "cannot be read");
}

#[test]
fn d21_d22_only_one_stage_of_a_kept_namespace_runs() {
    let mut landscape = Landscape::running();
    assert_eq!(landscape.push_to("test", 2, ""), NOTHING);
    assert_reported(&landscape, "give each Stage a landscape of its own");
    landscape
        .world
        .write::<Namespace>(&landscape.world.namespace, yaml("metadata: {labels: {konfidence.cloud/keep: null}}"));
    assert_eq!(landscape.push(3, ""), NOTHING);
    assert_has(&landscape.ready(), "has not consented");
}

#[test]
fn d10_d36_a_vector_names_no_other_namespace_account_or_kubeconfig() {
    let mut landscape = Landscape::running();
    for (version, field) in
        (2..).zip(["namespace: other", "serviceAccountName: admin", "kubeConfig: {secretRef: {name: admin}}"])
    {
        assert_eq!(landscape.push(version, field), NOTHING);
        assert_has(&landscape.ready(), field.split(':').next().unwrap());
    }
}

#[test]
fn d41_a_window_has_to_be_open_before_the_migration_and_checks_call_the_service() {
    let mut landscape = Landscape::running();
    landscape.world.policy("main", &format!("gates: [{{name: hours, window: {{kind: allow, schedule: '0 6 * * *', duration: 1h, timeZone: UTC}}}}], {CHECK}"));
    landscape.world.down.push("application");
    landscape.push(2, MIGRATING);
    landscape.wait(HOUR);
    landscape.world.down.pop();
    assert_eq!((landscape.wait(22 * HOUR), landscape.world.sent().len()), (vec![], 0));
    assert_eq!((landscape.wait(HOUR).len(), landscape.active()), (4, 2));
    let service = format!("web.{}.svc:80", landscape.world.namespace);
    assert!(matches!(&landscape.world.sent()[0].destination, Destination::Service(host, _) if *host == service));
}

#[test]
fn d42_a_weighted_step_in_place_and_a_service_behind_a_route_are_mistakes() {
    let mut landscape = Landscape::running();
    landscape.world.policy("main", "rollout: {steps: [{traffic: 10}]}");
    assert_has(&landscape.world.condition::<StagePolicy>("main", "Ready"), "write 100");
    assert_eq!(landscape.push(2, ""), NOTHING);
    assert_has(&World::with(CHECK).condition::<StagePolicy>("main", "Ready"), "has no pushed application");
}
