//! The stand-in for Flux beside the real controllers: both get the same specs, and have to report the same.

use std::thread;
use std::time::Duration;

use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk_sim::internal::flux::{self, Outcome};
use serde_json::{Value, json};

use crate::shell::{attempt, run};

/// Maximum number of looks at a real object, a second apart.
const LOOKS: usize = 90;
const FAILS: Outcome<'_> = Outcome::Fails("it fails");

/// A namespace with an artifact of manifests and a chart in the registry.
///
/// Both have the ConfigMap `applied`. The path `unhealthy` and the value `unhealthy` add a claim that is never bound.
struct Namespace {
    name: String,
    /// The sources as the stand-in has them.
    sources: Vec<Value>,
}

impl Namespace {
    fn new(case: &str) -> Self {
        let name = format!("stand-in-{case}");
        run(&format!(
            r#"cd $(mktemp -d); mkdir -p manifests/{{healthy,unhealthy,malformed}} chart/templates
            printf 'apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: applied}}\n' |
                tee manifests/{{healthy,unhealthy}}/map.yaml >chart/templates/map.yaml
            claim='apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: unbound}}
spec: {{storageClassName: none, accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Mi}}}}}}'
            echo "$claim" >manifests/unhealthy/claim.yaml
            printf '%s\n' '{{{{ if .Values.unhealthy }}}}' "$claim" '{{{{ end }}}}' >chart/templates/claim.yaml
            echo 'resources: [missing.yaml]' >manifests/malformed/kustomization.yaml
            echo '{{apiVersion: v2, name: chart, version: 1.0.0}}' >chart/Chart.yaml
            flux push artifact oci://$REGISTRY/{name}/manifests:1.0.0 --path manifests --source test --revision 1
            helm package chart; helm push chart-1.0.0.tgz oci://$REGISTRY/{name}
            kubectl create namespace {name}
            kubectl -n {name} create secret generic authority --from-file ca.crt=$REGISTRY_CA
            kubectl -n {name} create secret docker-registry login \
                --docker-server $REGISTRY --docker-username $REGISTRY_USER --docker-password $REGISTRY_PASSWORD"#
        ));
        Self { name, sources: Vec::new() }
    }

    /// Adds the source of `manifests` or `chart`. If it is to fail, it names a digest that the registry does not have.
    fn add_source(&mut self, artifact: &str, outcome: Outcome<'_>) {
        let repository = format!("{}/{}/{artifact}", run("printf $REGISTRY"), self.name);
        let digest = match outcome {
            Outcome::Succeeds => run(&format!("oras resolve {repository}:1.0.0")),
            _ => format!("sha256:{:064}", 0),
        };
        let chart = json!({"mediaType": "application/vnd.cncf.helm.chart.content.v1.tar+gzip", "operation": "copy"});
        let mut source = self.object("source.toolkit.fluxcd.io/v1", "OCIRepository", artifact);
        source["spec"] = json!({
            "interval": "1h", "url": format!("oci://{repository}"), "ref": {"digest": digest.trim()},
            "secretRef": {"name": "login"}, "certSecretRef": {"name": "authority"},
            "layerSelector": (artifact == "chart").then_some(chart),
        });
        self.compare(&mut source, &json!({}), outcome);
        self.sources.push(source);
    }

    fn object(&self, api_version: &str, kind: &str, name: &str) -> Value {
        json!({"apiVersion": api_version, "kind": kind, "metadata": {"namespace": self.name, "name": name}})
    }

    fn kustomization(&self) -> Value {
        let mut object = self.object("kustomize.toolkit.fluxcd.io/v1", "Kustomization", "app");
        object["spec"] = json!({
            "interval": "1h", "timeout": "30s", "sourceRef": {"kind": "OCIRepository", "name": "manifests"},
            "path": "healthy", "targetNamespace": self.name, "wait": true, "prune": true,
        });
        object
    }

    fn helm_release(&self) -> Value {
        let mut object = self.object("helm.toolkit.fluxcd.io/v2", "HelmRelease", "app");
        object["spec"] = json!({
            "interval": "1h", "timeout": "30s", "chartRef": {"kind": "OCIRepository", "name": "chart"},
            "rollback": {"disableWait": true},
        });
        object
    }

    /// Merges `change` into the spec for both, and waits until Flux reports what the stand-in reports for `outcome`.
    #[track_caller]
    fn compare(&self, object: &mut Value, change: &Value, outcome: Outcome<'_>) {
        json_patch::merge(&mut object["spec"], change);
        let mut manifest = object.clone();
        manifest["status"].take();
        let stored: Value = run(&format!("kubectl apply -o json -f - <<<'{manifest}'")).parse().unwrap();
        object["metadata"]["generation"] = stored["metadata"]["generation"].clone();
        assert!(flux::is_due(object), "the stand-in overlooks {change}");
        if let Some(patch) = flux::reconcile(object, &self.sources, outcome, SystemClock.now()) {
            json_patch::merge(object, &patch);
        }

        // A state that Flux only passes through is no result, so it has to last for two looks.
        let expected = fields_read(object);
        let mut previous = Value::Null;
        for _ in 0..LOOKS {
            let real = fields_read(&run(&kubectl(object, "get -o json")).parse().unwrap());
            if real == expected && previous == expected {
                return;
            }
            previous = real;
            thread::sleep(Duration::from_secs(1));
        }
        assert_eq!(previous, expected, "Flux (left) and the stand-in differ on {} after {change}", object["kind"]);
    }

    /// Deletes the real object, and compares whether what it has applied is deleted too.
    #[track_caller]
    fn compare_deletion(&self, object: &Value) {
        run(&kubectl(object, "delete"));
        let is_pruned = attempt(&format!("kubectl -n {} delete configmap applied", self.name))
            .is_err_and(|output| output.contains("NotFound"));
        assert_eq!(is_pruned, flux::prunes_on_deletion(object), "Flux (left) and the stand-in differ on {object}");
    }
}

fn kubectl(object: &Value, verb: &str) -> String {
    let metadata = &object["metadata"];
    format!("kubectl -n {} {verb} {} {}", metadata["namespace"], object["kind"], metadata["name"])
}

/// Returns the fields of a status that Konfidence decides on.
fn fields_read(object: &Value) -> Value {
    let status = &object["status"];
    let revision = match object["kind"].as_str().unwrap() {
        "OCIRepository" => &status["artifact"]["revision"],
        "HelmRelease" => &status["lastAttemptedRevisionDigest"],
        _ => &status["lastAttemptedRevision"],
    };
    let mut fields = json!({
        // Flux's definitions have the default -1.
        "observedGeneration": status["observedGeneration"].as_i64().filter(|generation| *generation > 0),
        "lastAttemptedGeneration": status["lastAttemptedGeneration"],
        "failures": status["failures"],
        "revision": revision,
    });
    for condition in status["conditions"].as_array().into_iter().flatten() {
        let type_ = condition["type"].as_str().unwrap();
        if ["Ready", "Reconciling", "Stalled", "Released"].contains(&type_) {
            fields[type_] = json!([condition["status"], condition["reason"], condition["observedGeneration"]]);
        }
    }
    fields
}

#[test]
#[ignore = "runs on a node"]
fn a_kustomization_reports_the_same() {
    let mut namespace = Namespace::new("kustomize");
    namespace.add_source("manifests", Outcome::Succeeds);
    let mut object = namespace.kustomization();
    for (change, outcome) in [
        (json!({"path": "malformed"}), Outcome::DoesNotBuild("it fails")),
        (json!({"path": "healthy"}), Outcome::Succeeds),
        (json!({"path": "unhealthy", "suspend": true}), FAILS),
        (json!({"suspend": false}), Outcome::Runs),
        (json!({}), FAILS),
        (json!({"suspend": true}), FAILS),
        (json!({"path": "healthy", "suspend": false}), Outcome::Succeeds),
    ] {
        namespace.compare(&mut object, &change, outcome);
    }
}

#[test]
#[ignore = "runs on a node"]
fn a_helm_release_reports_the_same() {
    let mut namespace = Namespace::new("helm");
    namespace.add_source("chart", Outcome::Succeeds);
    let mut object = namespace.helm_release();
    let rolls_back = json!({"remediation": {"remediateLastFailure": true}});
    let retries = json!({"remediation": null, "strategy": {"name": "RetryOnFailure", "retryInterval": "1h"}});
    for (change, outcome) in [
        (json!({"values": {"unhealthy": 1}}), Outcome::Runs),
        (json!({}), FAILS),
        (json!({"values": {"unhealthy": 0}}), Outcome::Succeeds),
        (json!({"values": {"unhealthy": 2}, "suspend": true}), FAILS),
        (json!({"suspend": false, "timeout": "3s", "upgrade": rolls_back}), FAILS),
        (json!({"values": {"unhealthy": 3}, "upgrade": retries}), FAILS),
    ] {
        namespace.compare(&mut object, &change, outcome);
    }
}

#[test]
#[ignore = "runs on a node"]
fn a_missing_source_or_artifact_is_reported_the_same() {
    let mut namespace = Namespace::new("missing");
    for (artifact, mut object) in [("manifests", namespace.kustomization()), ("chart", namespace.helm_release())] {
        namespace.compare(&mut object, &json!({}), Outcome::Succeeds);
        namespace.add_source(artifact, FAILS);
        namespace.compare(&mut object, &json!({"interval": "2h"}), Outcome::Succeeds);
    }
}

#[test]
#[ignore = "runs on a node"]
fn a_deletion_prunes_the_same() {
    let mut namespace = Namespace::new("prune");
    namespace.add_source("manifests", Outcome::Succeeds);
    namespace.add_source("chart", Outcome::Succeeds);
    for (mut object, spec, is_suspended) in [
        (namespace.kustomization(), json!({}), false),
        (namespace.kustomization(), json!({}), true),
        (namespace.kustomization(), json!({"prune": false}), false),
        (namespace.kustomization(), json!({"prune": false, "deletionPolicy": "Delete"}), false),
        (namespace.kustomization(), json!({"deletionPolicy": "Orphan"}), false),
        (namespace.helm_release(), json!({}), false),
        (namespace.helm_release(), json!({}), true),
    ] {
        namespace.compare(&mut object, &spec, Outcome::Succeeds);
        if is_suspended {
            namespace.compare(&mut object, &json!({"suspend": true}), Outcome::Succeeds);
        }
        namespace.compare_deletion(&object);
    }
}
