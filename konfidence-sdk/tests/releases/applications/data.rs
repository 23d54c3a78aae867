//! Edits that endanger data, and the way back from them.

use konfidence_sdk::clock::Clock;
use konfidence_types::delivery::{DeploymentTarget, VectorDeployment};
use konfidence_types::deployer::{HelmRelease, Kustomization};

use super::NOTHING;
use super::flux::{Landscape, MIGRATING, chart};
use crate::releases::world::*;

pub(super) const SHOP: &str = "
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {resources: {requests: {storage: 1}}}}
---
{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {template: {spec: {
  containers: [{name: it, image: 'postgres:16', args: [fine]}], volumes: [{persistentVolumeClaim: {claimName: data}}]}}}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: config-a}}
---
{apiVersion: v1, kind: Service, metadata: {name: front}, spec: {selector: {app: web}}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {template: {metadata: {labels: {app: web}}, spec: {
  containers: [{name: it, image: web}], volumes: [{configMap: {name: config-a}}]}}}}
";
const IMAGE: &str = "/spec/template/spec/containers/0/image";

/// Returns a landscape that runs the shop as version 1 with these fields of its plan.
fn shop(fields: &str) -> Landscape {
    let mut landscape = Landscape::new();
    landscape.world.live = Some(landscape.cluster.clone());
    landscape.world.restart();
    landscape.files = SHOP.into();
    landscape.push(1, fields);
    landscape
}

fn edit(landscape: &mut Landscape, edits: &[(&str, &str)]) {
    landscape.files = edits.iter().fold(SHOP.into(), |files, (old, new)| files.replace(old, new));
}

#[test]
fn d291_a_vector_that_keeps_crashing_in_its_first_minutes_is_rolled_back_unless_it_has_changed_a_database() {
    let web = ("image: web}", "image: 'web:2'}");
    for (edits, delay, active, is_held) in [
        (vec![web], 60, 1, false),
        (vec![web], 660, 2, false),
        (vec![web, ("postgres:16", "postgres:16.2")], 60, 2, true),
    ] {
        let mut landscape = shop("");
        edit(&mut landscape, &edits);
        landscape.push(2, "");
        landscape.wait(delay);
        assert_eq!(landscape.active(), 2);
        let mut pod = landscape.cluster.state().objects["Pod web-0"].clone();
        let ended = json!({"exitCode": 137, "reason": "OOMKilled", "finishedAt": landscape.world.clock.now()});
        let container = json!({"name": "it", "restartCount": 3, "state": {"terminated": ended}});
        pod["status"] = json!({"containerStatuses": [container], "conditions": [{"type": "Ready", "status": "False"}]});
        landscape.cluster.state().put(pod);
        landscape.cluster.run_pods();
        landscape.world.restart();
        landscape.world.wait(1);
        let stage = landscape.world.get::<Stage>("prod");
        assert_eq!(stage["spec"]["vector"].as_str().unwrap().rsplit(':').next(), Some(&*active.to_string()), "{stage}");
        assert_eq!(stage.to_string().contains("not rolled back, because the release may have changed data"), is_held);
    }
}

fn accept(landscape: &mut Landscape) -> Vec<String> {
    let message = landscape.ready();
    let hash = &message.split_once("--accept ").unwrap().1[..8];
    block_on(landscape.world.policies.retry_rollout(&prod(), None, Some(hash), "anna")).unwrap();
    landscape.wait(60)
}

fn reported(landscape: &Landscape) -> String {
    json!(landscape.world.all::<VectorDeployment>()).to_string()
}

/// D72, D73, D75, D78, D90, D91
#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn no_edit_costs_data_if_the_controllers_are_killed_after_any_write() {
    let edits = [
        ("name: db}", "name: pg}"),
        ("name: web}", "name: site}"),
        ("config-a", "config-b"),
        ("storage: 1", "storage: 2"),
    ];
    for (failing, stores, front) in [("", "db=0 pg=1", "site=1"), ("2 all", "db=1 pg=0", "web=1")] {
        for writes in 0.. {
            let mut landscape = shop("");
            edit(&mut landscape, &edits);
            assert_eq!(landscape.push(2, ""), NOTHING);
            (landscape.failing, *landscape.world.invariants.fuse.lock().unwrap()) = (failing, Some(writes));
            accept(&mut landscape);
            let cluster = landscape.cluster.clone();
            let shown = ["StatefulSet", "Deployment"].map(|kind| cluster.show(kind, "/spec/replicas"));
            assert_eq!(shown, [stores, front], "killed after {writes} writes");
            assert_eq!(
                cluster.show("ConfigMap", "/metadata/annotations/konfidence.cloud~1spared").matches("=null").count(),
                1
            );
            assert_has(&landscape.world.condition::<Stage>("prod", "Serving"), "True/InPlace");
            let written = cluster.state().writes;
            landscape.world.restart();
            // Workloads are read once a minute (D282).
            landscape.wait(HOUR);
            assert_eq!(cluster.state().writes, written, "a write at rest");
            if landscape.world.invariants.fuse.lock().unwrap().is_some() {
                break;
            }
        }
    }
}

#[test]
fn d73_an_acceptance_counts_for_its_findings_and_a_rollback_needs_none() {
    let mut landscape = shop("");
    edit(&mut landscape, &[("name: db}", "name: pg}")]);
    landscape.push(2, MIGRATING);
    assert_has(&landscape.ready(), "StatefulSet pg replaces StatefulSet db, and shares its PVC data");
    assert!(block_on(landscape.world.policies.retry_rollout(&prod(), None, Some("bbbbbbbb"), "anna")).is_err());
    landscape.cluster.state().objects.get_mut("StatefulSet db").unwrap()["spec"]["template"]["spec"]["containers"][0]
        ["image"] = "postgres:17".into();
    assert_eq!(accept(&mut landscape), NOTHING, "another finding has come up since");
    assert_eq!(accept(&mut landscape).len(), 4);
    assert_has(&landscape.world.get::<Kustomization>("konfidence-stores"), r#"{"kind":"StatefulSet","name":"pg"}"#);
    landscape.world.roll_back();
    landscape.wait(60);
    assert_eq!((landscape.active(), landscape.cluster.show("StatefulSet", "/spec/replicas")), (1, "db=1 pg=0".into()));
}

#[test]
fn d72_a_dry_run_refuses_only_for_a_right_or_a_fixed_field_and_quotes_nothing() {
    let mut landscape = shop("");
    for (version, refusal, is_refused) in [
        (2, (403, "cannot patch resource hunter2"), true),
        (3, (422, "hunter2: field is immutable"), true),
        (4, (422, "hunter2 is odd"), false),
    ] {
        edit(&mut landscape, &[("image: web", "image: other")]);
        landscape.cluster.state().refusal = Some(refusal);
        assert_eq!(landscape.push(version, "").is_empty(), is_refused);
        assert!(!reported(&landscape).contains("hunter2") && !landscape.ready().contains("--accept"));
    }
}

#[test]
fn d74_without_the_grant_the_stored_vectors_decide_and_no_store_is_replaced() {
    let mut landscape = shop("");
    landscape.cluster.state().is_denied = true;
    edit(&mut landscape, &[("name: db}", "name: pg}")]);
    assert_eq!(landscape.push(2, ""), NOTHING);
    assert_has(&landscape.ready(), "--setup-only");
    edit(&mut landscape, &[("storage: 1", "storage: 2")]);
    landscape.failing = "3 all";
    assert_eq!(landscape.push(3, ""), ["3 all", "1 all"]);
    assert_has(&landscape.world.condition::<Stage>("prod", "Serving"), "True/InPlace");
    assert_has(&reported(&landscape), "stored vectors alone");
}

#[test]
fn d24_the_deployer_compares_an_installation_that_it_takes_over() {
    let mut landscape = Landscape::new();
    landscape.world.live = Some(landscape.cluster.clone());
    landscape.world.restart();
    landscape.cluster.state().put(yaml(
        "kind: Deployment, metadata: {name: web}, spec: {template: {spec: {containers: [{env: [{name: TOKEN}]}]}}}",
    ));
    landscape.files = SHOP.into();
    assert_eq!(landscape.push(1, ""), NOTHING);
    assert_has(&landscape.ready(), "Deployment web has the variable TOKEN");
}

#[test]
fn d77_a_database_keeps_its_digest_and_other_workloads_follow_their_tags() {
    let pins = |digest: &str| {
        let pin = |image: &str| {
            format!("{{from: '{image}', to: '{image}@sha256:{digest}', onlyPinsStore: {}}}", image != "web")
        };
        format!("images: [{}, {}]", pin("postgres:16"), pin("web"))
    };
    for is_denied in [false, true] {
        let mut landscape = shop(&pins("a"));
        landscape.cluster.state().is_denied = is_denied;
        landscape.push(2, &pins("b"));
        landscape.push(3, &pins("c"));
        assert_eq!(
            ["StatefulSet", "Deployment"].map(|kind| landscape.cluster.show(kind, IMAGE)),
            ["db=postgres:16@sha256:a", "web=web@sha256:c"]
        );
        assert_has(&reported(&landscape), "although its tag has moved");
    }
}

#[test]
fn d91_d92_a_database_returns_only_if_its_new_image_has_not_started() {
    for (arguments, image) in [("fine", "postgres:16.1"), ("typo", "postgres:16")] {
        let mut landscape = shop("");
        edit(&mut landscape, &[("postgres:16", "postgres:16.1"), ("fine", arguments), ("image: web", "image: bad")]);
        landscape.failing = "2 all";
        landscape.push(2, "");
        assert_eq!(landscape.cluster.show("StatefulSet", IMAGE), format!("db={image}"));
        assert_eq!(landscape.cluster.show("Deployment", IMAGE), "web=web");
        assert_eq!(reported(&landscape).contains("ReturnIncomplete"), arguments == "fine");
    }
}

#[test]
fn d91_a_return_waits_a_while_for_a_database_whose_new_image_is_starting() {
    for (calls, is_running, arguments, image) in [
        (20, false, "fine", "db=postgres:16.1"),
        (usize::MAX, false, "fine", "db=postgres:16"),
        (10, true, "typo", "db=postgres:16"),
    ] {
        let mut landscape = shop("");
        edit(&mut landscape, &[("postgres:16", "postgres:16.1"), ("fine", arguments)]);
        let running = json!({"running": {"startedAt": landscape.world.clock.now()}});
        let status = json!({"containerStatuses": [{"name": "it", "ready": true, "state": running}]});
        (landscape.failing, landscape.cluster.state().start_up) =
            ("2 all", (calls, json!(is_running.then_some(status))));
        assert_eq!(landscape.push(2, ""), ["2 all", "1 all"]);
        assert_eq!(landscape.cluster.show("StatefulSet", IMAGE), image);
    }
}

#[test]
fn d91_a_database_that_a_late_apply_has_taken_back_keeps_the_image_that_runs() {
    for (arguments, image) in [("typo", "postgres:16.1"), ("fine", "postgres:16")] {
        let mut landscape = shop("");
        edit(&mut landscape, &[("postgres:16", "postgres:16.1")]);
        (landscape.failing, landscape.hanging) = ("2 all", "1 all");
        landscape.push(2, "");
        landscape.cluster.state().objects.get_mut("StatefulSet db").unwrap()["spec"]["template"]["spec"]["containers"] =
            json!([{"name": "it", "image": "postgres:16", "args": [arguments]}]);
        landscape.wait(5);
        landscape.hanging = "";
        landscape.wait(60);
        assert_eq!(landscape.cluster.show("Pod", "/spec/containers/0/image"), format!("db-0={image} web-0=web"));
        assert_eq!(reported(&landscape).contains("ReturnIncomplete"), arguments == "typo");
    }
}

#[test]
fn d91_an_operators_database_keeps_its_size_and_a_version_that_runs() {
    let database = |spec: &str, status: &str| {
        format!(
            "{SHOP}---\n{{apiVersion: postgresql.cnpg.io/v1, kind: Cluster, metadata: {{name: pg}}, spec: {{{spec}}}{status}}}"
        )
    };
    let failing = ", status: {conditions: [{type: Ready, status: 'False'}]}";
    for (edited, status, kept) in [
        ("size: 1Gi, imageName: a, mode: b", "", "pg=a pg=1Gi"),
        ("size: 2Gi, imageName: a, mode: b", "", "pg=b pg=2Gi"),
        ("size: 1Gi, imageName: b, mode: b", "", "pg=b pg=1Gi"),
        ("size: 2Gi, imageName: b, mode: b", failing, "pg=a pg=2Gi"),
    ] {
        let mut landscape = shop("");
        landscape.failing = "3 all";
        for (version, spec, status) in [(2, "size: 1Gi, imageName: a, mode: a", ""), (3, edited, status)] {
            landscape.files = database(spec, status);
            landscape.push(version, "");
        }
        assert_eq!(["/spec/mode", "/spec/size"].map(|field| landscape.cluster.show("Cluster", field)).join(" "), kept);
    }
}

#[test]
fn d92_a_pod_that_crashes_with_an_outdated_revision_is_deleted() {
    let mut landscape = shop("");
    edit(&mut landscape, &[("fine", "typo")]);
    landscape.failing = "2 all";
    assert_eq!(landscape.push(2, ""), ["2 all", "1 all"]);
    assert_has(&landscape.cluster.show("Pod", "/spec/containers/0/args/0"), "db-0=fine");
}

#[test]
fn d90_d93_helm_does_not_roll_back_a_store_and_config_hooks_return() {
    let hook =
        "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: early, annotations: {helm.sh/hook: pre-upgrade}}}";
    let mut landscape = Landscape::new();
    let mut upgrade = |version, files: String| {
        landscape.files = files + hook;
        landscape.push(version, &chart(version, "shop"));
        landscape.world.get::<HelmRelease>("konfidence")["spec"]["upgrade"].clone()
    };
    upgrade(1, SHOP.into());
    assert!(upgrade(2, SHOP.replace("image: web", "image: other"))["remediation"].is_object());
    let delicate = upgrade(3, SHOP.replace("fine", "better"));
    assert!(delicate["remediation"].is_null() && delicate["serverSideApply"] == "enabled");
    landscape.world.roll_back();
    assert_eq!(landscape.wait(60), ["2 chart"]);
    assert_has(&landscape.world.get::<HelmRelease>("konfidence"), r#""kind":"Job|Pod""#);
}

#[test]
fn d94_a_return_that_fails_or_is_suspended_says_so_and_names_what_runs() {
    let mut landscape = shop("");
    landscape.hanging = "2 all";
    landscape.push(2, "");
    (landscape.failing, landscape.hanging) = ("1 all", "");
    landscape.world.abort().unwrap();
    landscape.wait(60);
    assert!(
        ["ReturnFailed", r#""displacedBy":"registry.example/bakery/vector:2""#]
            .iter()
            .all(|it| reported(&landscape).contains(it))
    );
    landscape.world.write::<Kustomization>("konfidence", yaml("spec: {suspend: true}"));
    landscape.wait(1);
    assert_has(&reported(&landscape), "resume kustomization konfidence");
    landscape.world.roll_back();
    landscape.wait(1);
    assert_has(&landscape.ready(), "ReturnFailed: Kustomization konfidence is suspended");
    landscape.failing = "";
    landscape.world.write::<Kustomization>("konfidence", yaml("spec: {suspend: false}"));
    landscape.wait(60);
    assert!(!reported(&landscape).contains("displacedBy"));
}

#[test]
fn d79_a_migration_that_outlives_its_timeout_is_awaited_unless_it_never_started() {
    let twice_the_timeout = 600;
    for has_started in [true, false] {
        let mut landscape = shop("");
        landscape.hanging = "2 migration-1";
        landscape.push(2, MIGRATING);
        let name = format!(
            "first{}",
            landscape.world.get::<Kustomization>("konfidence-migration")["spec"]["nameSuffix"].as_str().unwrap()
        );
        let mut job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "status": {"failed": u8::from(has_started)}});
        landscape.cluster.state().put(job.clone());
        landscape.wait(twice_the_timeout);
        assert_eq!(landscape.cluster.show("Job", "").is_empty(), !has_started);
        landscape.hanging = "";
        landscape.world.retry().unwrap();
        if has_started {
            assert_eq!(landscape.wait(twice_the_timeout), NOTHING);
            assert_has(&reported(&landscape), &format!("delete job {name}"));
            job["status"]["conditions"] = json!([{"type": "Complete", "status": "True"}]);
            landscape.cluster.state().put(job);
        }
        assert_eq!(landscape.wait(60).contains(&"2 migration-1".into()), !has_started);
        assert_eq!(landscape.active(), 2);
    }
}

#[test]
fn d34_a_correction_is_not_aborted_for_the_failure_of_the_vector_before_it() {
    let mut landscape = Landscape::new();
    (landscape.failing, landscape.hanging) = ("1 all", "2 all");
    landscape.push(1, "");
    landscape.push(2, "");
    landscape.hanging = "";
    assert_eq!((landscape.wait(60), landscape.active()), (vec!["2 all".into()], 2));
}

#[test]
fn d83_the_deployer_switches_a_strategy_before_the_apply_in_both_directions() {
    let mut landscape = shop("");
    edit(&mut landscape, &[("name: web}, spec: {", "name: web}, spec: {strategy: {type: Recreate}, ")]);
    landscape.hanging = "2 all";
    landscape.push(2, "");
    assert_eq!(landscape.cluster.show("Deployment", "/spec/strategy/type"), "web=Recreate");
    landscape.hanging = "1 all";
    landscape.world.abort().unwrap();
    landscape.wait(10);
    assert_eq!(landscape.cluster.show("Deployment", "/spec/strategy/type"), "web=RollingUpdate");
}

#[test]
fn d83_an_account_that_a_vector_has_added_is_cleared_on_the_way_back() {
    let mut landscape = shop("");
    let account =
        |landscape: &Landscape| landscape.cluster.show("Deployment", "/spec/template/spec/serviceAccountName");
    assert_eq!(account(&landscape), "web=null");
    edit(&mut landscape, &[("{app: web}}, spec: {", "{app: web}}, spec: {serviceAccountName: ghost,")]);
    landscape.hanging = "2 all";
    landscape.push(2, "");
    landscape.world.abort().unwrap();
    landscape.wait(10);
    assert_eq!(account(&landscape), "web=default");
}

#[test]
fn d76_flux_waits_for_no_claim_if_one_has_no_starting_pod() {
    let mut landscape = shop("");
    landscape.cluster.state().is_denied = true;
    assert!(landscape.world.get::<Kustomization>("konfidence")["spec"]["healthCheckExprs"].is_null());
    landscape.files += "---\n{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: backups}}";
    landscape.push(2, "");
    assert_has(
        &landscape.world.get::<Kustomization>("konfidence")["spec"]["healthCheckExprs"],
        "PersistentVolumeClaim",
    );
}

#[test]
fn d82_an_emptied_namespace_gets_its_migrations_again() {
    let mut landscape = shop(MIGRATING);
    landscape.world.down.push("application");
    landscape.world.delete::<Kustomization>("konfidence");
    landscape
        .world
        .delete::<k8s_openapi::api::core::v1::ConfigMap>(&format!("{}.application", landscape.world.namespace));
    landscape.cluster.state().objects.clear();
    landscape.world.down.pop();
    assert_eq!(landscape.wait(60), ["1 stores", "1 migration-1", "1 migration-2", "1 all"]);
}

#[test]
fn d163_an_operators_object_is_waited_for_and_a_stalled_one_aborts_the_vector() {
    let mut landscape = shop("");
    for (version, condition, said) in
        [(2, "Reconciling", "Oven big is not ready (hot)"), (3, "Stalled", "Oven big has failed (hot)")]
    {
        let status = format!("status: {{conditions: [{{type: {condition}, status: 'True', message: hot}}]}}");
        landscape.files =
            format!("{SHOP}---\n{{apiVersion: example.com/v1, kind: Oven, metadata: {{name: big}}, {status}}}");
        _ = landscape.world.abort();
        landscape.push(version, "");
        assert_has(&landscape.ready(), said);
        assert_eq!(landscape.active(), 1);
    }
}

#[test]
fn d160_an_object_without_an_owner_is_taken_only_with_an_acceptance() {
    let mut landscape = shop("");
    landscape.cluster.state().put(yaml("apiVersion: v1, kind: ConfigMap, metadata: {name: config-b}"));
    edit(&mut landscape, &[("config-a", "config-b")]);
    assert_eq!(landscape.push(2, ""), NOTHING);
    assert_has(&landscape.ready(), "ConfigMap config-b exists, and is no part of this application");
    assert!(!landscape.explained().contains("try again"), "a retry without the acceptance would be stopped again");
    assert_eq!(accept(&mut landscape), ["2 all"]);
}

#[test]
fn d169_the_vector_of_before_a_detach_does_not_come_back_by_itself() {
    let mut landscape = Landscape::new();
    landscape.world.live = Some(landscape.cluster.clone());
    landscape.world.restart();
    landscape.cluster.state().put(yaml("apiVersion: apps/v1, kind: Deployment, metadata: {name: web}"));
    let detached = yaml("metadata: {annotations: {konfidence.cloud/detached: 'registry.example/bakery/vector:1'}}");
    landscape.world.write::<DeploymentTarget>("own", detached);
    landscape.files = SHOP.into();
    assert_eq!(landscape.push(1, ""), NOTHING);
    assert_has(&landscape.ready(), "was detached from this vector");
    assert_eq!(landscape.push(2, ""), ["2 all"]);
}
