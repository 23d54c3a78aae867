//! The objects that have to exist in place of a copy and of the stage's route.

use konfidence_types::deployer::COPY_LABEL;
use konfidence_types::gateway::Filter;
use serde_json::{Value, json};

use super::{IN_PLACE, Installation};
use crate::format::layout::PathOptions;
use crate::object::json::retain;
use crate::object::{GENERATED, Kind, Object, Patching, Routing};

impl Installation {
    /// Returns the Deployments of the copy, with their autoscalers and disruption budgets, under their own names.
    pub(super) fn workloads_in_place(&self) -> Vec<Object> {
        let Some(copy) = &self.layout.copy else { return Vec::new() };
        let is_taken_out = |object: &&Object| {
            let is_copied_kind = matches!(object.kind, Kind::Deployment | Kind::Autoscaler | Kind::DisruptionBudget);
            is_copied_kind && copy.patches.contains(&object.removal())
        };
        self.stored.iter().filter(is_taken_out).map(|object| self.as_installed(object.json().clone())).collect()
    }

    /// Gives a Deployment as many replicas as its copy has, which an autoscaler or a user may have changed.
    pub(super) fn with_replicas_of_copy(&self, mut wanted: Object) -> Object {
        let copy = self.layout.copy.as_ref().filter(|_| wanted.is(Kind::Deployment));
        let copied = copy.and_then(|copy| self.find("Deployment", &copy.name_of(wanted.name())));
        if let Some(replicas) = copied.and_then(|copied| copied.pods.replicas) {
            wanted.edit(|json| json["spec"]["replicas"] = replicas.into());
        }
        wanted
    }

    /// Returns the application's HTTPRoutes that the stage's route has replaced.
    pub(super) fn own_routes(&self) -> Vec<Object> {
        let is_replaced = |object: &&Object| {
            object.is(Kind::HttpRoute) && self.layout.replaced_routes.iter().any(|name| name == object.name())
        };
        self.stored.iter().filter(is_replaced).map(|route| self.as_installed(route.json().clone())).collect()
    }

    /// Returns the hosts of the stage's route that none of those has.
    pub(super) fn hosts_without_own_route(&self) -> Vec<String> {
        let hosts_of = |route: &Object| route.routing.iter().flat_map(Routing::host_names).collect::<Vec<_>>();
        let covered: Vec<_> = self.own_routes().iter().flat_map(hosts_of).collect();
        self.route().into_iter().flat_map(hosts_of).filter(|host| !covered.contains(host)).collect()
    }

    /// Returns a plain route for those hosts, which leads to the application's own Services.
    pub(super) fn successor_of_route(&self) -> Option<Object> {
        let hosts = self.hosts_without_own_route();
        let route = self.route().filter(|_| !hosts.is_empty() && !self.layout.paths.is_empty())?;
        let mut rules = Vec::new();
        for (prefix, (service, port)) in &self.layout.paths {
            let path = json!({"type": "PathPrefix", "value": prefix});
            let mut rule = json!({"matches": [{"path": path}], "backendRefs": [{"name": service, "port": port}]});
            if self.separate_landscape().is_some() {
                rule["backendRefs"][0]["namespace"] = self.application_namespace().into();
            }
            if let Some(PathOptions { strips, rule: options }) = self.layout.path_options.get(prefix).cloned() {
                let headers = options.headers.iter().map(|(name, value)| json!({"name": name, "value": value}));
                let setting = json!({"type": "RequestHeaderModifier", "requestHeaderModifier": {"set": headers.collect::<Value>()}});
                let others =
                    Filter::rewrite(strips, options.hostname).into_iter().chain(options.cors.map(Filter::cors));
                rule["filters"] =
                    others.map(|it| json!(it)).chain((!options.headers.is_empty()).then_some(setting)).collect();
                if let Some(timeout) = options.timeout {
                    rule["timeouts"] = json!({"request": timeout});
                }
            }
            rules.push(rule);
        }
        let successor = json!({
            "apiVersion": route.api_version(),
            "kind": route.kind_name(),
            "metadata": {"namespace": self.namespace, "name": format!("{}-detached", self.name)},
            "spec": {"parentRefs": route.json()["spec"]["parentRefs"], "hostnames": hosts, "rules": rules},
        });
        // The Gateway admits the landscape, and need not admit a shared namespace.
        Some(if self.separate_landscape().is_some() {
            Object::new(successor, "")
        } else {
            self.as_installed(successor)
        })
    }

    /// Returns an object as its tool would have installed it. Helm adopts only what names its release.
    fn as_installed(&self, mut json: Value) -> Object {
        for pointer in ["/metadata/annotations", "/spec/template/metadata/annotations"] {
            retain(&mut json, pointer, |_, value| value != GENERATED);
        }
        if json["kind"] == "Deployment" {
            json["spec"]["template"]["metadata"]["labels"][COPY_LABEL] = IN_PLACE.into();
        }
        let metadata = &mut json["metadata"];
        metadata["namespace"] = self.application_namespace().into();
        if let Some(release) = self.helm_release() {
            metadata["labels"]["app.kubernetes.io/managed-by"] = "Helm".into();
            metadata["annotations"]["meta.helm.sh/release-name"] = release.into();
            metadata["annotations"]["meta.helm.sh/release-namespace"] = self.application_namespace().into();
        }
        Object::new(json, "")
    }
}
