//! The objects that a `konfidence.yaml` stands for.

use std::collections::BTreeSet;

use k8s_openapi::api::rbac::v1::ClusterRoleBinding;
use konfidence_sdk_core::store::Namespace;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::{GIT_ACCESS, GIT_TYPE, GitTarget, RECORD_TAGS};
use konfidence_types::{annotation, label};
use kube::ResourceExt;
use serde_json::{Value, json};

use super::Project;
use crate::access;
use crate::observe::{Kind, Name};
use crate::settings::config::{CHART, DEFAULT_INSTALLATION, Stage};
use crate::settings::stages::{namespace_of, rules_of};

/// The name of a project's VectorTemplate and of its DeploymentTargets.
pub const TEMPLATE: &str = "git";
pub(super) const RBAC: &str = "rbac.authorization.k8s.io";
const PUSHER: &str = "konfidence-pusher";

/// Returns the name of the VectorPromotionConfig that leads to a stage.
pub fn flow_to(stage: &str) -> String {
    format!("to-{stage}")
}

pub(super) fn object(kind: &str, namespace: &str, name: &str, mut body: Value) -> Value {
    body["apiVersion"] = match kind {
        "Namespace" | "ServiceAccount" => "v1".into(),
        "Role" | "RoleBinding" | "ClusterRole" | "ClusterRoleBinding" => format!("{RBAC}/v1").into(),
        _ => "konfidence.cloud/v1alpha1".into(),
    };
    body["kind"] = kind.into();
    body["metadata"]["name"] = name.into();
    if !namespace.is_empty() {
        body["metadata"]["namespace"] = namespace.into();
    }
    body
}

/// Returns the namespace of a stage and its Landscape.
pub(super) fn landscape(project: &str, stage: &str) -> [Value; 2] {
    let namespace = namespace_of(project, stage);
    [
        object("Namespace", "", &namespace, json!({"metadata": {"labels": {label::ADOPTABLE_BY: project}}})),
        object("Landscape", project, stage, json!({"spec": {"namespace": namespace}})),
    ]
}

pub(super) fn deployment_target(namespace: &str, name: &str, target: &GitTarget) -> Value {
    let spec = json!({"type": GIT_TYPE, "connection": {"type": "local"}, "git": target});
    object("DeploymentTarget", namespace, name, json!({"spec": spec}))
}

/// Returns the VectorPromotionConfig with the rules of `target`. `stage_in` gives the name of the Stage in a Landscape.
pub(super) fn flow(
    project: &str,
    name: &str,
    (landscape, target): (&str, &GitTarget),
    stage_in: impl Fn(&str) -> String,
) -> Value {
    let rules = rules_of(target);
    let reference = |landscape: &str| json!({"kind": "Stage", "landscape": landscape, "name": stage_in(landscape)});
    let source = rules.source.as_deref().map_or(json!({"kind": "VectorTemplate", "name": TEMPLATE}), reference);
    let mut body =
        json!({"spec": {"source": source, "target": reference(landscape), "requireApproval": rules.require_approval}});
    if rules.source.is_some() {
        body["metadata"]["annotations"][annotation::REQUIRE_SOURCE_ACTIVE] = "0s".into();
    }
    object("VectorPromotionConfig", project, name, body)
}

fn accounts_in(home: &str, names: &[String]) -> Vec<Value> {
    names.iter().map(|name| json!({"kind": "ServiceAccount", "namespace": home, "name": name})).collect()
}

pub(super) fn grant(namespace: &str, name: &str, rules: &Value, subjects: &[Value]) -> [Value; 2] {
    let binding = json!({"roleRef": {"apiGroup": RBAC, "kind": "Role", "name": name}, "subjects": subjects});
    [object("Role", namespace, name, json!({"rules": rules})), object("RoleBinding", namespace, name, binding)]
}

impl Project {
    /// Returns the namespace of a stage's Landscape. It has no pods, so it is not one of the team's own.
    pub fn namespace_of(&self, stage: &Stage) -> String {
        namespace_of(&self.name, &stage.name)
    }

    /// Returns the name of the Secret with the repository's credentials.
    pub fn secret(&self) -> String {
        format!("git-{}", self.name)
    }

    /// Returns the admin's list, which allows exactly what the stages name, and the pods in `namespaces`.
    fn access(&self, namespaces: &BTreeSet<String>) -> Value {
        let mut entries = Vec::new();
        for own in self.stages.iter().map(|stage| &stage.target) {
            let targets = self.stages.iter().map(|stage| &stage.target).filter(|target| target.branch == own.branch);
            let paths: BTreeSet<_> =
                targets.clone().flat_map(|target| &target.fields).map(|field| &field.file).collect();
            let observe: Vec<_> = targets
                .flat_map(|target| target.observe.clone())
                .chain(namespaces.iter().map(|it| access::pods_of(it)))
                .collect();
            let entry = json!({"url": own.url, "branch": own.branch, "paths": paths, "observe": observe, "secret": self.secret()});
            entries.extend((!entries.contains(&entry)).then_some(entry));
        }
        entries.into()
    }

    /// Returns the VectorTemplate.
    pub fn template(&self) -> Value {
        let (charts, images): (Vec<_>, Vec<_>) = self.components.iter().partition(|(_, component)| *component == CHART);
        let images: Value = images.into_iter().map(|(name, image)| json!({"name": image, "as": name})).collect();
        let mut spec =
            json!({"uploadTarget": format!("{}/vector", self.registry.trim_end_matches('/')), "components": images});
        for (name, _) in charts {
            spec["vectorConfig"]["authored"]["charts"][name] = "".into();
        }
        let annotations = json!({annotation::MODE: "assemble", RECORD_TAGS.name(): "true"});
        object("VectorTemplate", &self.name, TEMPLATE, json!({"metadata": {"annotations": annotations}, "spec": spec}))
    }

    /// Returns all objects but the Stages and the flows, in the order in which they are applied.
    pub fn objects(&self) -> Vec<Value> {
        self.objects_with_pods(&BTreeSet::new())
    }

    /// Returns the same, and lets the controllers list the workloads and pods in `namespaces` for this project (V19).
    pub fn objects_with_pods(&self, namespaces: &BTreeSet<String>) -> Vec<Value> {
        let project = &self.name;
        let reading = json!({"apiGroups": ["konfidence.cloud"], "resources": ["*"], "verbs": ["get", "list", "watch"]});
        let own_namespace = json!({"apiGroups": [""], "resources": ["namespaces"], "verbs": ["get"]});
        let naming = json!({"apiGroups": ["konfidence.cloud"], "resources": ["vectortemplates/status"], "resourceNames": [TEMPLATE], "verbs": ["patch"]});
        let mut pushers = accounts_in(project, &[PUSHER.into()]);
        pushers.extend(self.pushers.iter().map(|name| json!({"apiGroup": RBAC, "kind": "User", "name": name})));
        let mut objects = vec![
            object(
                "Namespace",
                "",
                project,
                json!({"metadata": {"annotations": {GIT_ACCESS.name(): self.access(namespaces).to_string()}}}),
            ),
            self.template(),
            object("ServiceAccount", project, PUSHER, json!({})),
        ];
        objects.extend(grant(project, PUSHER, &json!([reading, own_namespace, naming]), &pushers));
        for stage in &self.stages {
            let namespace = self.namespace_of(stage);
            objects.extend(landscape(project, &stage.name));
            objects.push(deployment_target(&namespace, TEMPLATE, &stage.target));
            objects.extend(grant(&namespace, PUSHER, &json!([reading, own_namespace]), &pushers));
        }
        let release = &self.installation.1;
        let rules = json!([
            {"apiGroups": [""], "resources": ["pods"], "verbs": ["list"]},
            {"apiGroups": ["apps"], "resources": ["daemonsets", "deployments", "statefulsets"], "verbs": ["list"]},
            {"apiGroups": ["batch"], "resources": ["cronjobs", "jobs"], "verbs": ["list"]},
            {"apiGroups": ["argoproj.io"], "resources": ["rollouts"], "verbs": ["list"]},
            {"apiGroups": ["flagger.app"], "resources": ["canaries"], "verbs": ["list"]},
        ]);
        for namespace in namespaces {
            objects.extend(grant(namespace, &format!("{release}-list-pods"), &rules, &self.accounts()));
        }
        objects
    }

    /// Returns the ServiceAccounts that the domain may run as, one for each layout of the chart.
    pub(super) fn accounts(&self) -> Vec<Value> {
        let (home, release) = &self.installation;
        accounts_in(home, &["controllers", "git-controller"].map(|account| format!("{release}-{account}")))
    }

    /// Returns whether the file has the credentials stored in the namespace that the chart uses by default.
    pub fn has_default_installation(&self) -> bool {
        DEFAULT_INSTALLATION.split('/').next() == Some(&self.installation.0)
    }

    /// Refuses an `installation` without controllers. Anyone who can edit the file could otherwise have the credentials stored in
    /// a namespace of their own. They could make a ServiceAccount there too, but none of the cluster's `bindings`.
    pub fn require_installed(&self, bindings: &[ClusterRoleBinding]) -> Result<(), String> {
        let accounts = self.accounts();
        let mut subjects = bindings.iter().flat_map(|binding| binding.subjects.iter().flatten());
        if subjects.any(|it| accounts.contains(&json!({"kind": it.kind, "namespace": it.namespace, "name": it.name}))) {
            return Ok(());
        }
        let (namespace, release) = &self.installation;
        Err(format!(
            "`installation` in konfidence.yaml names the Helm release {release} in the namespace {namespace}, but no \
             controllers of Konfidence are installed there, so the git credentials are not stored; correct that key"
        ))
    }

    /// Returns the line of a plan that says where the credentials go.
    pub fn describe_secret(&self) -> String {
        format!("the git credentials are stored in the Secret {}/{}", self.installation.0, self.secret())
    }

    /// Refuses a live namespace that the project would use, if it belongs to another project or to another stage.
    ///
    /// The project `shop` with the stage `eu-prod` and the project `shop-eu` with the stage `prod` would have the same one.
    pub fn require_own(&self, namespace: &Namespace) -> Result<(), String> {
        let name = namespace.name_any();
        let owners = [label::PARENT, label::ADOPTABLE_BY].map(|label| namespace.labels().get(label));
        let other = match owners.into_iter().flatten().find(|owner| **owner != self.name) {
            Some(owner) => format!("a Landscape of the project {owner}"),
            None if name != self.name && GIT_ACCESS.read(&namespace.metadata).is_some() => {
                format!("the project {name}")
            }
            None => return Ok(()),
        };
        Err(format!(
            "this project needs the namespace {name}, which already belongs to {other}; \
             rename this project or its stage"
        ))
    }

    /// Refuses a field that one of the `live` targets of other projects writes too.
    pub fn require_unshared(&self, live: &[DeploymentTarget]) -> Result<(), String> {
        let is_own = |namespace: &String| self.stages.iter().any(|stage| self.namespace_of(stage) == *namespace);
        let others = live.iter().filter_map(|it| it.namespace().filter(|it| !is_own(it)).zip(it.spec.git.as_ref()));
        for (namespace, other) in others {
            if let Some(field) = self.stages.iter().find_map(|stage| access::shared_field(&stage.target, other)) {
                let field = crate::fields::key(field);
                return Err(format!(
                    "the Stage in the namespace {namespace} already writes the field `{field}`; \
                     run `konfidence detach` for that Stage first"
                ));
            }
        }
        Ok(())
    }

    /// Returns the images that are in the project's registry, but not below its path. The controllers read those without its login.
    pub fn images_outside(&self) -> impl Iterator<Item = &str> {
        let own = self.registry.trim_end_matches('/');
        let host = |text: &str| text.trim_start_matches("http://").split('/').next().map(str::to_owned);
        let images = self.components.values().map(String::as_str);
        images.filter(move |image| host(image) == host(own) && !image.starts_with(&format!("{own}/")))
    }

    /// Returns the Roles with which the controllers ask Argo CD or Flux for a refresh, and end a sync (V16).
    pub fn optional_grants(&self) -> Vec<Value> {
        let accounts = self.accounts();
        let names =
            self.stages.iter().flat_map(|stage| &stage.target.observe).filter_map(|name| Name::parse(name).ok());
        let grants = names.filter_map(|name| {
            let (group, resource, role) = match name.kind {
                Kind::Application => ("argoproj.io", "applications", "konfidence-refresh"),
                Kind::HelmRelease => ("helm.toolkit.fluxcd.io", "helmreleases", "konfidence-reconcile"),
                _ => return None,
            };
            let rules = json!([{"apiGroups": [group], "resources": [resource], "resourceNames": [name.object], "verbs": ["patch"]}]);
            Some(grant(&name.namespace, &format!("{role}-{}", name.object), &rules, &accounts))
        });
        grants.flatten().collect()
    }

    /// Returns the flow that leads to `stage`.
    pub fn flow(&self, stage: &Stage) -> Value {
        flow(&self.name, &flow_to(&stage.name), (&stage.name, &stage.target), str::to_owned)
    }
}
