//! The pods behind the one Service `web` of an application. Whatever Flux applies, that Service has to lead to one version.

use konfidence_sdk_sim::internal::flux;
use konfidence_types::delivery::{EndpointSlice, Service};
use konfidence_types::deployer::{COPY_LABEL, Deployment, Kustomization};

use crate::releases::world::*;

#[derive(Default)]
pub(super) struct Pods {
    /// The value of the copy's label that the Service selects.
    pub(super) selected: Option<String>,
    /// Whether ready pods run in place with that label.
    is_labelled: bool,
    /// The most pods that a candidate gets.
    pub(super) room: Option<i64>,
}

fn patch(spec: &Value, kind: &str, name: &str) -> Value {
    let patches = [&spec["patches"], &spec["postRenderers"][0]["kustomize"]["patches"]];
    let mut patches = patches.into_iter().filter_map(Value::as_array).flatten();
    let found = patches.find(|it| it["target"]["kind"] == kind && it["target"]["name"] == name);
    found.map(|it| it["patch"].as_str().unwrap().lines().next().unwrap().parse().unwrap()).unwrap_or_default()
}

pub(super) fn scale(world: &World, name: &str, replicas: i64, ready: i64) {
    world.write::<Deployment>(name, json!({"spec": {"replicas": replicas}}));
    world.write::<Deployment>(name, json!({"status": {"readyReplicas": ready}}));
}

pub(super) fn running(world: &World) -> Vec<String> {
    let names = world.all::<Deployment>().into_iter().map(|it| it["metadata"]["name"].as_str().unwrap().to_owned());
    names.filter_map(|name| Some(name.strip_prefix("web-")?.to_owned())).collect()
}

impl Pods {
    /// Applies an object of Flux. For that of the application, it returns what the Service then selects.
    pub(super) fn apply(&mut self, world: &World, object: &Value, has_failed: bool) -> Option<String> {
        let (name, spec) = (object["metadata"]["name"].as_str().unwrap(), &object["spec"]);
        if let Some(id) = name.strip_prefix("konfidence-copy-").filter(|_| !has_failed) {
            assert!(flux::prunes_on_deletion(object), "the pods of {id} would outlast their copy");
            let (own, labels) = (format!("web-{id}"), json!({COPY_LABEL: id}));
            let service = json!({"clusterIP": format!("10.0.0.{}", &id[7..]), "ports": [{"port": 80}]});
            world.write::<Service>(&own, json!({"metadata": {"labels": labels}, "spec": service}));
            let mut started = patch(spec, "Deployment", &own);
            let minimum = patch(spec, "HorizontalPodAutoscaler", &own)["spec"]["minReplicas"].as_i64();
            if let Some(replicas) = minimum.or(started["spec"]["replicas"].as_i64()) {
                assert_eq!(started["spec"]["template"]["spec"]["hostAliases"][0]["ip"], service["clusterIP"]);
                started["metadata"]["labels"] = labels;
                world.write::<Deployment>(&own, json!({"metadata": started["metadata"]}));
                scale(
                    world,
                    &own,
                    replicas,
                    replicas.min(self.room.filter(|_| self.selected.as_deref() != Some(id)).unwrap_or(replicas)),
                );
                let slice = json!({"metadata": {"labels": {"kubernetes.io/service-name": own}}, "endpoints": [{}], "ports": [{}]});
                world.write::<EndpointSlice>(&own, slice);
            }
        } else if name == "konfidence" {
            self.selected = patch(spec, "Service", "web")[0]["value"][COPY_LABEL].as_str().map(str::to_owned);
            let in_place = patch(spec, "Deployment", "web");
            let is_labelled = !in_place["metadata"]["labels"].is_null();
            self.is_labelled &= is_labelled;
            self.check(world);
            self.is_labelled |= is_labelled && !has_failed;
            return self.selected.clone();
        }
        self.check(world);
        None
    }

    /// Removes the Deployments whose `Kustomization` is gone.
    pub(super) fn prune(&self, world: &World) {
        for id in
            running(world).iter().filter(|id| world.get::<Kustomization>(&format!("konfidence-copy-{id}")).is_null())
        {
            world.delete::<Deployment>(&format!("web-{id}"));
            self.check(world);
        }
    }

    /// D55, D58, D62
    fn check(&self, world: &World) {
        match self.selected.as_deref() {
            None => assert_eq!(running(world), [""; 0], "the Service selects the pods of a copy too"),
            Some("in-place") => assert!(self.is_labelled, "the Service selects a label that no ready pod has"),
            Some(id) => assert!(running(world).iter().any(|it| it == id), "the Service selects {id}, which is gone"),
        }
    }
}
