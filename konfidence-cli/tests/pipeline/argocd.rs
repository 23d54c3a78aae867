//! One story with the simulated and with the real Argo CD, so that the two cannot drift apart (K80).

use std::collections::BTreeSet;
use std::env;
use std::sync::{Arc, Mutex};

use futures::StreamExt;
use konfidence_controllers::domains::{self, Context, Flags};
use konfidence_kube::CancellationToken;
use konfidence_kube::process::Process;
use konfidence_sdk_pipeline::application_name;
use konfidence_sdk_sim::argocd::HEALTH;
use konfidence_types::pipeline::argocd::Application;
use kube::Api;
use kube::runtime::{WatchStreamExt, watcher};
use real_apiserver::argocd::{self, ArgoCd};
use real_apiserver::registry::Options;
use real_apiserver::{Disk, Role, Server, tools};
use serde_json::{Value, json};

use crate::pipeline::world::{World, dev, has_programs, text};
use crate::support::{eventually, folder, konfidence, run};

/// Set in the copy of the test that runs in a network namespace.
const INSIDE: &str = "KONFIDENCE_IN_NETWORK_NAMESPACE";
/// An address that exists only there. Without a route, the API server does not start unless it is given one.
const ADDRESS: &str = "192.0.2.1";

#[test]
fn k80_the_simulated_argo_cd_shows_every_row() {
    if has_programs() {
        let dev = dev(&[]);
        Story { world: &World::on(&dev.folder.join("kubeconfig"), Options::default()), is_real: false }.tell();
    }
}

#[test]
#[ignore = "Argo CD takes minutes to build; `cargo xtask test --full` runs it"]
fn k80_the_real_argo_cd_shows_every_row() {
    with_real_argocd("k80_the_real_argo_cd_shows", |world| Story { world, is_real: true }.tell());
}

/// The checks of `deploy/argocd`, on a Registry whose Secret is missing, then wrong, then right.
#[test]
#[ignore = "Argo CD takes minutes to build; `cargo xtask test --full` runs it"]
fn the_real_argo_cd_runs_the_health_checks() {
    with_real_argocd("the_real_argo_cd_runs", |world| {
        world.sh(r#"kubectl -n argocd patch configmap argocd-cm --patch-file $ROOT/deploy/argocd/health.yaml
cat > mill.json <<END
{"apiVersion": "delivery.kokumi.dev/v1alpha1", "kind": "Registry", "metadata": {"name": "mill"},
 "spec": {"url": "oci://$HOST", "scheme": "HTTP", "secretRef": {"name": "login"}}}
END
tar -czf mill.tgz mill.json; oras push --plain-http $HOST/mill:1 mill.tgz:application/vnd.oci.image.layer.v1.tar+gzip
kubectl -n argocd create -f - <<END
{"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": {"name": "mill"},
 "spec": {"project": "default", "source": {"repoURL": "oci://$HOST/mill", "targetRevision": "1", "path": "."},
  "destination": {"server": "https://kubernetes.default.svc", "namespace": "shop"}, "syncPolicy": {"automated": {}}}}
END"#);
        let login = r#"--from-literal ".dockerconfigjson={\"auths\": {\"$HOST\": {\"auth\": \"YTpi\"}}}""#;
        for (change, reason, health) in [
            ("true".into(), "SecretNotFound", "Progressing"),
            ("kubectl create secret generic login".into(), "SecretInvalid", "Degraded"),
            (
                format!("kubectl delete secret login; kubectl create secret generic login {login}"),
                "Connected",
                "Healthy",
            ),
        ] {
            world.sh(&change);
            world.until_reason("registries/mill", &format!("Ready={reason}"), "");
            let application = "/apis/argoproj.io/v1alpha1/namespaces/argocd/applications/mill";
            eventually(health, || world.read(application)["status"]["health"]["status"] == health);
        }
    });
}

#[test]
#[ignore = "Argo CD takes minutes to build; `cargo xtask test --full` runs it"]
fn k80_the_real_argo_cd_refuses_objects_that_another_stage_has() {
    with_real_argocd("k80_the_real_argo_cd_refuses", |world| {
        world.apply_example();
        world.until_entry("till-dev", 1, "digest");
        let story = Story { world, is_real: true };
        story.edit("product till", &json!({"render": {"helm": {"releaseName": "till-dev"}}}));
        story.roll_out("till-dev", 2, "1.0.0", "healthy");
        story.until_target("till-staging", "Degraded", "own targetNamespace");
        assert_eq!(world.read("/apis/apps/v1/namespaces/shop/deployments/till-dev")["spec"]["replicas"], 1);
    });
}

#[test]
#[ignore = "Argo CD takes minutes to build; `cargo xtask test --full` runs it"]
fn k124_the_real_argo_cd_keeps_a_renamed_pvc() {
    with_real_argocd("k124_the_real_argo_cd_keeps", |world| {
        let read = |object: &str| world.read(&format!("/api/v1/namespaces/shop/{object}"));
        world.sh("kubectl apply -k $ROOT/examples/promotion-pipeline/platform");
        for (sequence, name) in [(1, "flour"), (2, "meal")] {
            let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
            let claim =
                json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": spec});
            let config = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}});
            world.clients.write("mill.yaml", format!("---\n{claim}\n---\n{config}\n"));
            world.sh(&format!(
                "tar -czf mill.tgz mill.yaml
                oras push --plain-http $HOST/shop/mill:{name} mill.tgz:application/vnd.oci.image.layer.v1.tar+gzip"
            ));
            world.apply(&[
                &format!("Product mill source: {{url: 'oci://$HOST/shop/mill', version: {name}}}"),
                "Order mill productRef: {name: mill}, environmentRef: {name: dev}, promotion: {mode: Automatic}",
            ]);
            // Nothing provisions volumes here, and Argo CD reports a PVC as healthy only once it is bound.
            eventually("Argo CD has created the PVC", || !read(&format!("persistentvolumeclaims/{name}")).is_null());
            let bound = json!({"status": {"phase": "Bound"}});
            world.sh(&format!("kubectl patch pvc {name} --subresource status --type merge -p '{bound}'"));
            world.until_entry("mill", sequence, "healthyTime");
        }
        world.until_reason("servings/mill", "Ready=Deployed", "PersistentVolumeClaim flour");
        assert!(read("configmaps/flour").is_null(), "Argo CD prunes what has no data");
        let kept = read("persistentvolumeclaims/flour");
        assert!(!kept.is_null() && kept["metadata"]["deletionTimestamp"].is_null(), "{kept}");
        let explanation = world.sh("konfidence explain order/mill");
        assert!(explanation.contains("PersistentVolumeClaim flour"), "{explanation}");
    });
}

/// Runs `check` in a copy of `test` that has a network namespace, an API server, the controllers and Argo CD.
fn with_real_argocd(test: &str, check: impl FnOnce(&World)) {
    if !has_programs() || !tools::has(&["ip", "unshare"], "the real Argo CD") || !real_apiserver::is_available() {
        return;
    }
    // Nothing can be downloaded in the namespace, where these calls find everything in the cache.
    let (_, programs) = (real_apiserver::build().unwrap(), argocd::build().unwrap());
    if env::var_os(INSIDE).is_none() {
        let mut unshare = tools::command("unshare");
        unshare
            .args(["--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"])
            .env(INSIDE, "true");
        unshare.arg(env::current_exe().unwrap()).args(["--ignored", "--nocapture", test]);
        return assert!(unshare.status().unwrap().success());
    }
    run(tools::command("sh").args(["-c", &format!("ip link set lo up && ip address add {ADDRESS}/32 dev lo")])).ok();
    let (server, logs) = (
        Server::start_with(Disk::Unsynced, &[&format!("--advertise-address={ADDRESS}")]).unwrap(),
        folder().join(test),
    );
    // Both tests are process 1 in their namespaces, so `folder` gives them the same one.
    std::fs::create_dir_all(&logs).unwrap();
    eprintln!("the logs of Argo CD are in {}", logs.display());
    let _argocd = ArgoCd::start(&programs, &server, &logs).unwrap();
    let (kubeconfig, definitions) = (server.kubeconfig(Role::Admin), logs.join("crds.yaml"));
    std::fs::write(&definitions, run(konfidence().args(["crds", "--with-pipeline"])).ok()).unwrap();
    let install =
        "kubectl create -f $0; kubectl wait --for condition=Established -f $0; kubectl create namespace kokumi";
    run(tools::command("sh").env("KUBECONFIG", &kubeconfig).env("HOME", &logs).args(["-ec", install]).arg(definitions))
        .ok();

    let world = World::on(&kubeconfig, Options::default());
    world.sh(r#"kubectl -n argocd create -f - <<END
{"apiVersion": "argoproj.io/v1alpha1", "kind": "AppProject", "metadata": {"name": "default"},
 "spec": {"sourceRepos": ["*"], "sourceNamespaces": ["*"], "destinations": [{"server": "*", "namespace": "shop"}]}}
{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "registry", "labels": {"argocd.argoproj.io/secret-type": "repo-creds"}},
 "stringData": {"url": "oci://$HOST", "type": "oci", "insecureOCIForceHttp": "true"}}
END"#);
    let client = world.client.clone();
    world.runtime.spawn(async move {
        let parts = Flags::default().assemble(domains::named("pipeline"), &Context::default());
        parts.join(Process::new(client)).run(&CancellationToken::new()).await;
    });
    check(&world);
}

/// Returns the row of K80 for an Application that has the wanted spec.
fn row(application: &Value) -> &'static str {
    let (spec, status) = (&application["spec"], &application["status"]);
    let (sync, operation, digest) = (&status["sync"], &status["operationState"], &spec["source"]["targetRevision"]);
    let is_synced = sync["status"] == "Synced" && sync["revision"] == *digest;
    match text(&status["health"]["status"]) {
        _ if status["conditions"].to_string().contains("InvalidSpecError") => "rejected",
        "Healthy" if sync["status"] == "Synced" && sync["comparedTo"]["source"]["targetRevision"] != *digest => "stale",
        _ if !application["operation"].is_null() || operation["phase"] == "Running" => "syncing",
        _ if operation["phase"] == "Failed" && operation["syncResult"]["revision"] == *digest => "failed",
        "Degraded" if is_synced => "degraded",
        "Healthy" if is_synced => "healthy",
        "Progressing" if is_synced => "progressing",
        "Healthy" if status["conditions"].to_string().contains("ComparisonError") => "uncompared",
        _ => "other",
    }
}

struct Story<'a> {
    world: &'a World,
    is_real: bool,
}

impl Story<'_> {
    fn tell(&self) {
        let (world, rows) = (self.world, Arc::new(Mutex::new(BTreeSet::new())));
        let (seen, applications) = (rows.clone(), Api::<Application>::all(world.client.clone()));
        world.runtime.spawn(watcher(applications, watcher::Config::default()).applied_objects().for_each(
            move |application| {
                seen.lock().unwrap().extend(application.map(|it| row(&json!(it))));
                async {}
            },
        ));
        world.apply_example();
        self.one_change_passes_three_stages(1, "1.0.0");
        world.push_chart("1.1.0");
        self.edit("product till", &json!({"source": {"version": "1.1.0"}}));
        self.one_change_passes_three_stages(2, "1.1.0");
        self.a_degraded_stage_is_rolled_back();
        self.a_failed_sync_degrades();
        self.a_failed_sync_is_tried_again();
        self.what_fails_upstream_is_held();
        self.errors_of_argo_cd_are_not_health();
        let rows = rows.lock().unwrap().iter().copied().filter(|row| *row != "other").collect::<Vec<_>>();
        assert_eq!(
            rows,
            ["degraded", "failed", "healthy", "progressing", "rejected", "stale", "syncing", "uncompared"]
        );
    }

    fn one_change_passes_three_stages(&self, sequence: u64, version: &str) {
        let world = self.world;
        world.until_reason("orders/till-prod", "Ready=Ready", &format!("-r{sequence}-"));
        world.sh("konfidence pipeline promote till-prod");
        for (stage, next) in
            [("till-dev", Some("till-staging")), ("till-staging", Some("till-prod")), ("till-prod", None)]
        {
            if sequence > 1 {
                // Argo CD has gone through the states in which it still showed the old health.
                self.until_row(stage, sequence, "progressing");
                assert!(world.until_entry(stage, sequence, "digest")["healthyTime"].is_null());
                next.map(|next| {
                    world.until_reason(&format!("servings/{next}"), "UpstreamDeployed=NotDeployedUpstream", stage)
                });
            }
            self.roll_out(stage, sequence, version, "healthy");
            world.until_entry(stage, sequence, "deploymentRecord");
            self.script(stage, "1h healthy");
        }
    }

    fn a_degraded_stage_is_rolled_back(&self) {
        let world = self.world;
        self.roll_out("till-prod", 2, "1.1.0", "degraded");
        assert_eq!(world.until_entry("till-prod", 2, "endReason")["endReason"], "Degraded");
        self.script("till-prod", "1h healthy");
        world.sh("konfidence pipeline promote till-prod r1");
        self.until_row("till-prod", 1, "progressing");
        // The old `Degraded` stays for a moment as well, and must not end the new entry.
        assert!(world.until_entry("till-prod", 1, "digest")["endedTime"].is_null());
        self.roll_out("till-prod", 1, "1.0.0", "healthy");
        world.until_entry("till-prod", 1, "deploymentRecord");
        world.sh("konfidence pipeline history till-prod --verify --chain");
    }

    fn a_failed_sync_degrades(&self) {
        self.script("till-dev", "1h fails");
        self.edit("order till-dev", &json!({"values": {"replicas": -1}}));
        self.until_row("till-dev", 3, "syncing");
        self.script("till-dev", "0s fails");
        assert_eq!(self.world.until_entry("till-dev", 3, "endReason")["endReason"], "Degraded");
        self.until_target("till-dev", "Degraded", "the sync failed");
    }

    fn a_failed_sync_is_tried_again(&self) {
        self.edit("order till-dev", &json!({"promotion": {"mode": "Manual"}}));
        self.world.sh("konfidence pipeline promote till-dev r2");
        self.roll_out("till-dev", 2, "1.1.0", "healthy");
        self.world.until_entry("till-dev", 2, "healthyTime");
        self.script("till-dev", "1h fails");
        self.world.sh("konfidence pipeline promote till-dev r3");
        self.until_row("till-dev", 3, "syncing");
        assert!(self.world.until_entry("till-dev", 3, "digest")["endedTime"].is_null());
    }

    /// K46
    fn what_fails_upstream_is_held(&self) {
        self.edit("order till-staging", &json!({"values": {"replicas": 4}}));
        self.world.until_reason(
            "servings/till-staging",
            "UpstreamDeployed=NotDeployedUpstream",
            "not healthy with it now",
        );
        self.world.sh("konfidence pipeline promote till-dev r2");
        self.roll_out("till-dev", 2, "1.1.0", "healthy");
        self.until_row("till-staging", 3, "progressing");
        self.roll_out("till-staging", 3, "1.1.0", "healthy");
        self.world.until_entry("till-staging", 3, "healthyTime");
    }

    fn errors_of_argo_cd_are_not_health(&self) {
        let world = self.world;
        self.script("till-staging", "0s unreachable");
        if self.is_real {
            world.sh("kubectl -n argocd delete secret registry");
        }
        self.edit("order till-staging", &json!({"values": {"replicas": 5}}));
        self.until_row("till-staging", 4, "uncompared");
        self.until_target("till-staging", "Progressing", "ComparisonError");
        assert!(world.until_entry("till-staging", 4, "digest")["healthyTime"].is_null());

        self.script("till-staging", "0s rejected");
        self.edit("order till-staging", &json!({"targetNamespace": "forbidden"}));
        self.until_target("till-staging", "Rejected", "");

        // While the project admits no namespace, a deleted Application is not written again.
        self.edit("-n argocd appproject default", &json!({"sourceNamespaces": null}));
        world.until_reason("servings/till-prod", "Ready=ProjectNotPermitted", "");
        world.sh(&format!(
            "kubectl -n argocd delete application {}",
            application_name("shop", "till-prod", "in-cluster")
        ));
        world.until_entry("till-prod", 1, "pausedSince");
        self.edit("-n argocd appproject default", &json!({"sourceNamespaces": ["sho?"]}));
        world.until("applications/till-prod", |application| !application.is_null());
    }

    fn edit(&self, object: &str, spec: &Value) {
        self.world.sh(&format!("kubectl patch {object} --type merge -p '{}'", json!({"spec": spec})));
    }

    /// Tells the simulated Argo CD what the real one finds out by itself.
    fn script(&self, stage: &str, script: &str) {
        if !self.is_real {
            let name = application_name("shop", stage, "in-cluster");
            self.world.sh(&format!("kubectl -n argocd annotate --overwrite application {name} '{HEALTH}={script}'"));
        }
    }

    /// Ends the rollout of a stage. There is no kubelet, so the test writes the status of the real Deployment.
    fn roll_out(&self, stage: &str, sequence: u64, version: &str, health: &str) {
        self.world.until_entry(stage, sequence, "digest");
        self.world.until(&format!("applications/{stage}"), |application| !application.is_null());
        self.script(stage, &format!("0s {health}"));
        if self.is_real {
            let read = || self.world.read(&format!("/apis/apps/v1/namespaces/shop/deployments/{stage}"));
            eventually("Argo CD has applied the version", || {
                read()["spec"]["template"]["metadata"]["labels"]["app.kubernetes.io/version"] == version
            });
            let (deployment, stalled) =
                (read(), json!([{"type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded"}]));
            let mut status = json!({"observedGeneration": deployment["metadata"]["generation"]});
            status["conditions"] = if health == "degraded" { stalled } else { Value::Null };
            for count in ["replicas", "updatedReplicas", "readyReplicas", "availableReplicas"] {
                status[count] = deployment["spec"]["replicas"].clone();
            }
            self.world.sh(&format!(
                "kubectl patch deployment {stage} --subresource status --type merge -p '{}'",
                json!({"status": status})
            ));
        }
    }

    #[track_caller]
    fn until_row(&self, stage: &str, sequence: u64, wanted: &str) {
        let digest = self.world.until_entry(stage, sequence, "digest")["digest"].take();
        self.world.until(&format!("applications/{stage}"), |it| {
            it["spec"]["source"]["targetRevision"] == digest && row(it) == wanted
        });
    }

    #[track_caller]
    fn until_target(&self, stage: &str, reason: &str, part: &str) {
        self.world.until(&format!("servings/{stage}"), |serving| {
            let ready = &serving["status"]["targets"][0]["conditions"][0];
            ready["reason"] == reason && text(&ready["message"]).contains(part)
        });
    }
}
