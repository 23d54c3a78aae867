//! The objects that the apps stand for, and how those differ from a cluster's (V26, V28).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::internal::marks::apps::APP;
use konfidence_sdk_core::internal::stages::is_of_app;
use konfidence_sdk_core::store::Key;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::{GIT_ACCESS, GitTarget};
use konfidence_types::{Stage, annotation};
use kube::ResourceExt;
use serde_json::{Value, json};

use super::{AppStage, Expansion};
use crate::observe::apps::{OWN_CLUSTER, clusters_of};
use crate::observe::{Kind, Name};
use crate::project::TEMPLATE;
use crate::project::objects::{RBAC, deployment_target, flow, grant, landscape, object};
use crate::{ClusterCache, access, fields, glob};

/// With more namespaces of observed objects, the admin's list names only their kinds, so that it fits an annotation.
const MAX_NAMESPACES: usize = 64;

/// Returns the name of the VectorPromotionConfig that leads to an app in a stage.
pub fn flow_of(app: &str, stage: &str) -> String {
    format!("{app}-to-{stage}")
}

/// How the files differ from the cluster. Each Stage is named `STAGE/APP`.
#[derive(Default)]
pub struct Changes {
    /// The Stages that the cluster lacks.
    pub new: Vec<String>,
    /// Those whose target differs.
    pub changed: Vec<String>,
    /// Those that the files no longer have.
    pub gone: BTreeMap<String, Key<Stage>>,
    /// Those whose files have a fault.
    pub broken: Vec<String>,
    /// A sentence about each version that waits under rules that change.
    pub offered_again: Vec<String>,
    /// The targets that stay although the files do not give them.
    kept: Vec<GitTarget>,
}

impl Expansion<'_> {
    /// Compares the files with the `live` targets of any projects. `landscapes` has the project's own, by their namespaces.
    ///
    /// # Errors
    /// If another project writes one of the fields, or two stages would rest on one object.
    pub fn changes(&self, live: &[DeploymentTarget], landscapes: &BTreeMap<String, String>) -> Result<Changes, String> {
        self.require_own_objects()?;
        let mut wanted: BTreeMap<_, _> = self.stages.iter().map(|stage| (stage.to_string(), &stage.target)).collect();
        let files: BTreeSet<_> =
            self.stages.iter().flat_map(|stage| &stage.target.fields).map(|field| &field.file).collect();
        let mut changes = Changes::default();
        for (stored, target) in live.iter().filter_map(|stored| Some((stored, stored.spec.git.as_ref()?))) {
            let key = Key::<Stage>::new(stored.namespace().unwrap_or_default(), stored.name_any());
            let landscape = landscapes.get(key.namespace());
            let name = landscape.map(|landscape| format!("{landscape}/{}", key.name()));
            if let Some(landscape) = landscape.filter(|_| !is_of_app(stored)) {
                return Err(format!(
                    "{landscape} is released with `components`; run `konfidence detach stage/{landscape}` first"
                ));
            }
            if let Some((name, own)) = name.as_ref().and_then(|name| wanted.remove_entry(name)) {
                changes.changed.extend((own != target).then_some(name));
                continue;
            }
            let has_same_file = target.fields.iter().any(|field| files.contains(&field.file));
            if let Some(field) =
                self.stages.iter().take_while(|_| has_same_file).find_map(|it| access::shared_field(&it.target, target))
            {
                let owner = name.map_or(format!("a Stage of another project, in {},", key.namespace()), |name| {
                    format!("stage/{name}")
                });
                return Err(format!(
                    "{owner} writes `{}` already; run `konfidence detach` for it first",
                    fields::key(field)
                ));
            }
            changes.kept.extend(landscape.map(|_| target.clone()));
            if self.faulty.contains(key.name()) {
                changes.broken.extend(name);
            } else {
                changes.gone.extend(name.map(|name| (name, key)));
            }
        }
        changes.new = wanted.into_keys().collect();
        Ok(changes)
    }

    pub(super) fn require_own_objects(&self) -> Result<(), String> {
        for ((cluster, object), observers) in self.observers() {
            let mut pairs = observers.windows(2).map(|pair| [&self.stages[pair[0]], &self.stages[pair[1]]]);
            if let Some([one, other]) =
                pairs.find(|[one, other]| one.app == other.app && one.environment.name != other.environment.name)
            {
                return Err(format!(
                    "{one} and {other} both observe {object} in the cluster {cluster}; give each stage its `cluster`, or an object of its own"
                ));
            }
        }
        Ok(())
    }

    /// Returns whether an app is observed in the controllers' own cluster.
    pub fn uses_own_cluster(&self) -> bool {
        self.local_targets().next().is_some()
    }

    fn local_targets(&self) -> impl Iterator<Item = &GitTarget> {
        self.stages.iter().map(|stage| &stage.target).filter(|target| clusters_of(target).contains(&OWN_CLUSTER))
    }

    /// Returns the patterns of the files that the project may write in a branch.
    pub fn writable(&self, branch: &str) -> BTreeSet<String> {
        let stages = self.apps.environments.iter().filter(|stage| stage.target.branch == branch);
        let patterns = stages.flat_map(|stage| {
            self.apps
                .entries
                .iter()
                .flat_map(|entry| entry.fields.iter().map(|field| entry.files_of(field, &stage.name)))
        });
        patterns
            .map(|pattern| {
                pattern
                    .replace(&format!("*{}", glob::APP), "*")
                    .replace(&format!("{}*", glob::APP), "*")
                    .replace(glob::APP, "*")
            })
            .collect()
    }

    fn access(&self, changes: &Changes, may_read_pods: bool) -> Value {
        let targets = self.stages.iter().map(|stage| &stage.target).chain(&changes.kept);
        let names: Vec<_> = targets.flat_map(|target| &target.observe).flat_map(|name| Name::parse(name)).collect();
        let mut observe: BTreeSet<_> =
            names.iter().map(|name| format!("{:?}/{}/*", name.kind, name.namespace)).collect();
        if observe.len() > MAX_NAMESPACES {
            observe = names.iter().map(|name| format!("{:?}/*", name.kind)).collect();
        }
        observe.extend((may_read_pods && self.uses_own_cluster()).then(|| "Pod/*".into()));
        let paths: BTreeSet<_> =
            changes.kept.iter().flat_map(|target| &target.fields).map(|field| &field.file).collect();
        let branches: BTreeSet<_> =
            self.apps.environments.iter().map(|stage| (&stage.target.url, &stage.target.branch)).collect();
        let secret = self.apps.project.secret();
        let entries = branches.into_iter().map(|(url, branch)| {
json!({"url": url, "branch": branch, "paths": paths, "patterns": self.writable(branch), "observe": observe, "secret": secret})
});
        entries.collect()
    }

    /// Returns the objects that all apps share, in the order in which they are applied.
    pub fn common_objects(&self, changes: &Changes, may_read_pods: bool) -> Vec<Value> {
        let project = &self.apps.project.name;
        let annotations = json!({GIT_ACCESS.name(): self.access(changes, may_read_pods).to_string()});
        // A config needs a source, and this template never has a vector.
        let template = json!({
            "metadata": {"annotations": {annotation::MODE: annotation::MODE_EXTERNAL}},
            "spec": {"uploadTarget": "git//versions", "components": [{"name": "git//versions"}]},
        });
        let mut objects = vec![
            object("Namespace", "", project, json!({"metadata": {"annotations": annotations}})),
            object("VectorTemplate", project, TEMPLATE, template),
        ];
        objects.extend(self.apps.environments.iter().flat_map(|stage| landscape(project, &stage.name)));
        if self.uses_own_cluster() {
            let name = format!("{}-observe-{project}", self.apps.project.installation.1);
            let kinds = ClusterCache::kinds().into_iter().filter(|kind| may_read_pods || kind.kind != "Pod");
            let rules: Value = kinds
                .map(|kind| json!({"apiGroups": [kind.group], "resources": [kind.plural], "verbs": ["list", "watch"]}))
                .collect();
            let role = json!({"apiGroup": RBAC, "kind": "ClusterRole", "name": name});
            objects.push(object("ClusterRole", "", &name, json!({"rules": rules})));
            objects.push(object(
                "ClusterRoleBinding",
                "",
                &name,
                json!({"roleRef": role, "subjects": self.apps.project.accounts()}),
            ));
        }
        objects
    }

    /// Returns the Roles with which the controllers ask for a refresh in their own cluster (V16).
    pub fn optional_grants(&self) -> Vec<Value> {
        let mut objects = BTreeMap::<_, BTreeSet<_>>::new();
        for name in self.local_targets().flat_map(|target| &target.observe).flat_map(|name| Name::parse(name)) {
            let resource = match name.kind {
                Kind::Application => ("argoproj.io", "applications"),
                Kind::HelmRelease => ("helm.toolkit.fluxcd.io", "helmreleases"),
                _ => continue,
            };
            objects.entry((name.namespace, resource)).or_default().insert(name.object);
        }
        let project = &self.apps.project;
        let grants = objects.into_iter().flat_map(|((namespace, (group, resource)), names)| {
            let rules =
                json!([{"apiGroups": [group], "resources": [resource], "resourceNames": names, "verbs": ["patch"]}]);
            grant(&namespace, &format!("konfidence-{}-{resource}", project.name), &rules, &project.accounts())
        });
        grants.collect()
    }

    /// Returns the target, the Stage and the config of one app in one stage. The Stage is empty, and adopts what git has.
    pub fn objects_of(&self, stage: &AppStage<'_>) -> [Value; 3] {
        let AppStage { app, environment, target, .. } = stage;
        let name = flow_of(app, &environment.name);
        let mut flow = flow(&self.apps.project.name, &name, (&environment.name, target), |_| app.clone());
        flow["metadata"]["annotations"][APP.name()] = "true".into();
        // The target comes first. It has all rules, so no vector passes between an old rule and its replacement (V48).
        [
            deployment_target(&environment.namespace, app, target),
            object("Stage", &environment.namespace, app, json!({"spec": {}})),
            flow,
        ]
    }
}
