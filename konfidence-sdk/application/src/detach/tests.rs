//! Handovers over objects in memory. The tests on a real node show that Helm and kubectl accept the result.

use konfidence_types::deployer::COPY_LABEL;
use serde_json::{Value, json};

use super::ownership::LAST_APPLIED;
use super::{Installation, Verb, Write, release};
use crate::format::StagePlan;
use crate::object::json::{fields, items, remove, text};
use crate::object::{Object, Patching};

const VECTOR: &str = "registry.test/shop/vector:2";
const PINNED: &str = "postgres:18@sha256:abc";

fn object(api_version: &str, kind: &str, name: &str, spec: &Value) -> Value {
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"namespace": "shop", "name": name}, "spec": spec})
}

fn workload(kind: &str, name: &str, labels: &Value, image: &str) -> Value {
    let template = json!({"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": image}]}});
    object("apps/v1", kind, name, &json!({"replicas": 1, "template": template}))
}

fn merge(value: &mut Value, patch: &Value) {
    if !patch.is_object() {
        return value.clone_from(patch);
    }
    for (name, field) in fields(patch) {
        if field.is_null() {
            remove(value, name);
        } else {
            merge(&mut value[name], field);
        }
    }
}

fn with(mut value: Value, patch: &Value) -> Value {
    merge(&mut value, patch);
    value
}

fn flux(kind: &str, name: &str, spec: &Value) -> Value {
    let labels = json!({"konfidence.cloud/managed-by": "application-controller", "konfidence.cloud/stage-name": "dev"});
    with(object("any.toolkit.fluxcd.io/v1", kind, name, spec), &json!({"metadata": {"labels": labels}}))
}

/// Returns `object` as the `tool` of Flux has applied it for its object `name`.
fn applied(tool: &str, name: &str, object: Value) -> Value {
    let group = format!("{tool}.toolkit.fluxcd.io");
    let labels = json!({format!("{group}/name"): name, format!("{group}/namespace"): "shop"});
    let container = json!({"k:{\"name\":\"main\"}": {".": {}, "f:name": {}, "f:image": {}}});
    let owned = json!({"f:spec": {"f:replicas": {}, "f:template": {"f:spec": {"f:containers": container}}}});
    let entry = json!({"manager": format!("{tool}-controller"), "operation": "Apply", "fieldsV1": owned});
    with(object, &json!({"metadata": {"labels": labels, "managedFields": [entry]}}))
}

struct World {
    stage: Option<Value>,
    objects: Vec<Value>,
}

impl World {
    /// Returns a stage whose `web` serves from the copy `new`, beside the copy `old` of an earlier vector.
    fn side_by_side(tool: &str) -> Self {
        let images = json!([{"name": "postgres:18$", "newName": "postgres", "newTag": "18", "digest": "sha256:abc"}]);
        let application = match tool {
            "helm" => {
                let spec = json!({"releaseName": "shop", "postRenderers": [{"kustomize": {"images": images}}]});
                flux("HelmRelease", "konfidence", &spec)
            }
            _ => flux("Kustomization", "konfidence", &json!({"images": images})),
        };
        let entries = json!([{"id": "shop_web__Service", "v": "v1"}, {"id": "shop_db_apps_StatefulSet", "v": "v1"}]);
        let service = object("v1", "Service", "web", &json!({"selector": {"app": "web", COPY_LABEL: "new"}}));
        let kept =
            json!({"metadata": {"annotations": {"konfidence.cloud/kept": "true", "helm.sh/resource-policy": "keep"}}});
        let manifest = json!({"manifest": format!("---\n{service}\n")});
        let revision = json!({"data": {"release": release::encode(&manifest)},
            "metadata": {"labels": {"owner": "helm", "name": "shop", "status": "deployed"}}});
        let mut objects = vec![
            with(application, &json!({"status": {"inventory": {"entries": entries}}})),
            flux(
                "OCIRepository",
                "source",
                &json!({"url": "oci://registry.test/shop/application", "ref": {"digest": "d"}}),
            ),
            with(object("v1", "Secret", "revision", &Value::Null), &revision),
            applied(tool, "konfidence", service),
            applied(tool, "konfidence", with(workload("StatefulSet", "db", &json!({}), PINNED), &kept)),
            applied(tool, "konfidence", with(workload("StatefulSet", "dropped", &json!({}), "db:1"), &kept)),
            applied(tool, "of-the-team", workload("Deployment", "foreign", &json!({}), "other:1")),
            object(
                "gateway.networking.k8s.io/v1",
                "HTTPRoute",
                "konfidence-stage-dev",
                &json!({"hostnames": ["shop.example"]}),
            ),
        ];
        for id in ["old", "new"] {
            let name = format!("konfidence-copy-{id}");
            let copy = workload("Deployment", &format!("web-{id}"), &json!({"app": "web", COPY_LABEL: id}), "web:2");
            let scaled = json!({"spec": {"replicas": 3}, "status": {"availableReplicas": 3}});
            objects.push(applied("kustomize", &name, with(copy, &scaled)));
            objects.push(flux("Kustomization", &name, &json!({"sourceRef": {"name": "source"}})));
        }
        let active = json!({"vector": VECTOR, "vectorDeployment": "dev-2", "stageVersion": "dev-2",
            "stageGeneration": 2, "activatedAt": "2026-01-01T00:00:00Z"});
        let stage = object("konfidence.cloud/v1alpha1", "Stage", "dev", &json!({"vector": VECTOR}));
        Self { stage: Some(with(stage, &json!({"status": {"active": active}}))), objects }
    }

    /// Reads it as a run does that knows nothing of an earlier one.
    fn read(&self) -> Installation {
        let web = workload("Deployment", "web", &json!({"app": "web"}), "web:2");
        let copy =
            json!({"id": "new", "deployments": {"web": {}}, "patches": [Object::new(web.clone(), "").removal()]});
        let layout =
            json!({"services": {"web": {"workloads": ["Deployment web"]}}, "paths": {"/": ["web", 80]}, "copy": copy});
        let plan = StagePlan { layout: serde_json::from_value(layout).unwrap(), ..StagePlan::default() };
        let mut installation = Installation::new("shop", "dev", false);
        installation.observe(self.stage.clone().map(|it| serde_json::from_value(it).unwrap()), self.objects.clone());
        if installation.source().is_some() {
            installation.supply(plan, vec![web]);
        }
        installation
    }

    fn get(&self, name: &str, kind: &str) -> Option<&Value> {
        self.objects.iter().find(|object| object["kind"] == kind && object["metadata"]["name"] == name)
    }

    fn perform(&mut self, write: &Write) {
        let is_target =
            |object: &Value| object["kind"] == *write.resource.kind && object["metadata"]["name"] == *write.name;
        match write.verb {
            Verb::Delete if write.is_for_hub => {
                self.stage = None;
                self.objects.retain(|object| object["metadata"]["name"] != "konfidence-stage-dev");
            }
            Verb::Delete => self.objects.retain(|object| !is_target(object)),
            Verb::Merge => merge(self.objects.iter_mut().find(|object| is_target(object)).unwrap(), &write.body),
            Verb::Apply => {
                let managed = json!({"metadata": {"managedFields": [{"manager": write.manager}]}});
                self.objects.push(with(write.body.clone(), &managed));
            }
        }
    }

    /// Makes one write at a time, each in a new run, and calls `check` after it. Pods start only while a run waits.
    fn detach(&mut self, check: impl Fn(&Self)) {
        for _ in 0..50 {
            self.read().check().unwrap();
            let Some(step) = self.read().steps().into_iter().next() else { return };
            if let Some(write) = step.writes.first() {
                self.perform(write);
            } else {
                let web = self.objects.iter_mut().rfind(|object| object["kind"] == "Deployment").unwrap();
                web["status"] = json!({"availableReplicas": web["spec"]["replicas"]});
            }
            check(self);
        }
        panic!("it does not end");
    }

    /// Returns the names of the Deployments with available pods that the Service selects.
    fn serving(&self) -> Vec<&str> {
        let service = Object::new(self.get("web", "Service").unwrap().clone(), "");
        let available = self.objects.iter().filter(|object| object["status"]["availableReplicas"] == 3);
        let selected = available.filter(|workload| service.selects(&Object::new((*workload).clone(), "")));
        selected.map(|workload| text(&workload["metadata"]["name"])).collect()
    }
}

fn managers(object: &Value) -> Vec<&str> {
    items(&object["metadata"]["managedFields"]).iter().map(|entry| text(&entry["manager"])).collect()
}

#[test]
fn d105_after_any_write_one_version_serves_in_full() {
    for tool in ["helm", "kustomize"] {
        let mut world = World::side_by_side(tool);
        let kind = if tool == "helm" { "HelmRelease" } else { "Kustomization" };
        world.detach(|world| {
            assert!(matches!(world.serving()[..], ["web-new" | "web"]), "{:?}", world.serving());
            let routes = ["konfidence-stage-dev", "dev-detached"].map(|name| world.get(name, "HTTPRoute"));
            assert!(routes.iter().any(Option::is_some));
            // The deployer would create it again for a Stage, and Flux would uninstall one that is not suspended.
            let application = world.get("konfidence", kind);
            assert!(application.map_or(world.stage.is_none(), |it| it["spec"]["suspend"] == true));
        });
        let names: Vec<_> = world.objects.iter().map(|object| text(&object["metadata"]["name"])).collect();
        assert_eq!(names, ["revision", "web", "db", "dropped", "foreign", "web", "dev-detached"]);
        assert_eq!(world.get("web", "Service").unwrap()["spec"]["selector"], json!({"app": "web"}));
        assert_eq!(managers(world.get("foreign", "Deployment").unwrap()), [format!("{tool}-controller")]);
    }
}

#[test]
fn d169_the_vector_is_noted_before_its_stage_is_deleted() {
    let writes = World::side_by_side("helm").read().with_target("application").steps();
    let mut of_hub = writes.iter().flat_map(|step| &step.writes).filter(|write| write.is_for_hub);
    let noted = &of_hub.next().unwrap().body["metadata"]["annotations"]["konfidence.cloud/detached"];
    assert!(text(noted).contains(VECTOR) && of_hub.next().unwrap().verb == Verb::Delete, "{noted}");
}

#[test]
fn d106_helm_gets_the_fields_and_a_manifest_of_what_runs() {
    let mut world = World::side_by_side("helm");
    world.detach(|_| {});
    let store = world.get("db", "StatefulSet").unwrap();
    assert_eq!(managers(store), ["helm"]);
    assert_eq!(store["metadata"]["annotations"], json!({}));
    let owned = &store["metadata"]["managedFields"][0]["fieldsV1"]["f:spec"];
    assert_eq!(fields(owned).map(|(name, _)| name).collect::<Vec<_>>(), ["f:template"]);
    assert_eq!(world.get("web", "Deployment").unwrap()["metadata"]["annotations"]["meta.helm.sh/release-name"], "shop");

    let stored = release::decode(text(&world.get("revision", "Secret").unwrap()["data"]["release"])).unwrap();
    let manifest = Object::parse_all(text(&stored["manifest"]), "").unwrap();
    assert_eq!(manifest.iter().map(Object::title).collect::<Vec<_>>(), ["Service web", "Deployment web"]);
    assert_eq!(manifest[0].json()["spec"]["selector"], json!({"app": "web"}));
}

#[test]
fn d106_kubectl_learns_what_was_applied_but_not_what_was_left() {
    let mut world = World::side_by_side("kustomize");
    world.detach(|_| {});
    let annotations = |name| &world.get(name, "StatefulSet").unwrap()["metadata"]["annotations"];
    let spec = json!({"template": {"spec": {"containers": [{"name": "main", "image": PINNED}]}}});
    assert_eq!(
        serde_json::from_str::<Value>(text(&annotations("db")[LAST_APPLIED])).unwrap(),
        json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"}, "spec": spec})
    );
    assert_eq!(*annotations("dropped"), json!({"konfidence.cloud/kept": "true", "helm.sh/resource-policy": "keep"}));
}

#[test]
fn d105_it_names_restarts_and_the_only_way_in_first() {
    let notes = World::side_by_side("helm").read().notes();
    let expected =
        ["restarts StatefulSet db,", "the only way in through its Gateway to shop.example", "StatefulSet dropped"];
    assert_eq!(notes.len(), expected.len(), "{notes:?}");
    assert!(notes.iter().zip(expected).all(|(note, part)| note.contains(part)), "{notes:?}");
}

#[test]
fn d105_a_release_under_way_and_another_cluster_are_refused() {
    let mut world = World::side_by_side("helm");
    let mut remote = Installation { is_remote: true, ..world.read() };
    remote.stage.as_mut().unwrap().metadata.uid = Some("of-the-hub".into());
    assert!(remote.check().unwrap_err().to_string().contains("no agent in that cluster"));

    world.stage.as_mut().unwrap()["spec"]["vector"] = "registry.test/shop/vector:3".into();
    assert!(world.read().check().unwrap_err().to_string().contains("vector:3 is being released"));
}
