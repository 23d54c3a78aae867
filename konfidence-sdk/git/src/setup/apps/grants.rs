//! What an admin grants a project with apps, and the objects that all its apps share (V10, V59).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_types::extension::Extension;
use konfidence_types::git::{GIT_ACCESS, GitTarget};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Changes, Expansion};
use crate::observe::apps::{OWN_CLUSTER, clusters_of, observed_in};
use crate::observe::{Kind, Name};
use crate::settings::entry::{GROUP, fill};
use crate::setup::objects::{RBAC, grant, landscape, object};
use crate::{ClusterCache, glob};

/// With more namespaces of observed objects, the admin's list names only their kinds, so that it fits an annotation.
const MAX_NAMESPACES: usize = 64;

/// On a project's namespace, which only an admin may write: the choices of its last set-up.
pub const GIT_SETUP: Extension<SetupRecord> = Extension::new("konfidence.cloud/git-setup");

/// The label of the namespaces in which admission lets the controllers create the objects of new apps, and of the configs that
/// they have created.
pub const AUTO_JOIN: &str = "konfidence.cloud/auto-join";

/// The choices of an admin that the controllers and the next set-up follow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SetupRecord {
    /// The namespaces that are searched for the objects that apply an app. `*` stands for all.
    pub search_namespaces: BTreeSet<String>,
    /// Whether new apps join by themselves.
    pub auto_join: bool,
    /// Whether the controllers were not granted pods.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub hides_pods: bool,
    /// The applied file of a project whose template does not have it yet. No set-up writes this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) file: Option<String>,
    /// The apps that the set-up of that file has left out.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) left_out: BTreeSet<String>,
}

impl Default for SetupRecord {
    fn default() -> Self {
        let search_namespaces = ["argocd".into(), "flux-system".into()].into();
        Self { search_namespaces, auto_join: false, hides_pods: false, file: None, left_out: BTreeSet::new() }
    }
}

/// Returns the name of the ClusterRole with which the controllers of a Helm release observe a project's apps.
pub fn observer_role(release: &str, project: &str) -> String {
    format!("{release}-observe-{project}")
}

/// Returns the name of the Roles with which they refresh its `applications` or `helmreleases`.
pub fn refresh_role(project: &str, resource: &str) -> String {
    format!("konfidence-{project}-{resource}")
}

/// Returns the patterns of an app's files. With `{group}`, each dash of its name may be the one after the group.
fn files_of_app(file: &str, name: &str, stage: &str) -> Vec<String> {
    let mut parts = vec![("*", name)];
    if file.contains(GROUP) {
        parts.extend(name.match_indices('-').map(|(dash, _)| (&name[..dash], &name[dash + 1..])));
        parts.extend(name.ends_with('*').then_some((name, "*")));
    }
    parts.into_iter().map(|(group, app)| fill(&file.replace(GROUP, group), app, stage)).collect()
}

impl Expansion<'_> {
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

    /// Returns the patterns of the files in a branch that belong to the apps of `except`. Another project may write those.
    fn excepted(&self, branch: &str) -> BTreeSet<String> {
        let has_own_entry = |name: &&String| self.apps.entries.iter().any(|entry| entry.name.as_ref() == Some(*name));
        let mut patterns = BTreeSet::new();
        for stage in self.apps.environments.iter().filter(|stage| stage.target.branch == branch) {
            for entry in self.apps.entries.iter().filter(|entry| entry.name.is_none()) {
                let files = entry.fields.iter().map(|field| field.file_in.get(&stage.name).unwrap_or(&field.file));
                for file in files.filter(|file| file.contains(glob::APP)).map(|file| file.trim_start_matches("./")) {
                    for name in entry.except.iter().filter(|name| !has_own_entry(name)) {
                        patterns.extend(files_of_app(file, name, &stage.name));
                    }
                }
            }
        }
        patterns
    }

    /// Returns the entries of the admin's list that let the apps which join later be observed.
    pub fn observable_by_new_apps(&self, record: &SetupRecord) -> BTreeSet<String> {
        let mut entries = BTreeSet::new();
        if !record.auto_join {
            return entries;
        }
        for entry in &self.apps.entries {
            for stage in &self.apps.environments {
                let mut patterns = entry.observed(entry.name.as_deref().unwrap_or("*"), &stage.name);
                if patterns.is_empty() {
                    for namespace in &record.search_namespaces {
                        patterns.extend(["Application", "Kustomization"].map(|kind| format!("{kind}/{namespace}/*")));
                    }
                    // A Kustomization in one of those may apply a HelmRelease anywhere.
                    patterns.push("HelmRelease/*".into());
                }
                // The list knows a star only at the end of an entry.
                entries.extend(
                    patterns.iter().filter_map(|pattern| pattern.split_inclusive('*').next()).map(str::to_owned),
                );
            }
        }
        entries
    }

    fn access(&self, changes: &Changes, may_read_pods: bool, record: &SetupRecord) -> Value {
        let targets = self.stages.iter().map(|stage| &stage.target).chain(&changes.kept);
        let names: Vec<_> = targets.flat_map(|target| &target.observe).flat_map(|name| Name::parse(name)).collect();
        let mut observe: BTreeSet<_> =
            names.iter().map(|name| format!("{:?}/{}/*", name.kind, name.namespace)).collect();
        if observe.len() > MAX_NAMESPACES {
            observe = names.iter().map(|name| format!("{:?}/*", name.kind)).collect();
        }
        observe.extend(self.observable_by_new_apps(record));
        observe.extend((may_read_pods && self.uses_own_cluster()).then(|| "Pod/*".into()));
        let kept: BTreeSet<_> =
            changes.kept.iter().flat_map(|target| &target.fields).map(|field| &field.file).collect();
        let branches: BTreeSet<_> =
            self.apps.environments.iter().map(|stage| (&stage.target.url, &stage.target.branch)).collect();
        let secret = self.apps.project.secret();
        let entries = branches.into_iter().map(|(url, branch)| {
            let except = self.excepted(branch);
            let on_branch = self.stages.iter().filter(|stage| stage.target.branch == *branch);
            let own = on_branch.flat_map(|stage| &stage.target.fields).map(|field| &field.file);
            let mut paths = kept.clone();
            paths.extend(own.filter(|file| except.iter().any(|pattern| glob::find(pattern, file).is_some())));
            let patterns = self.writable(branch);
            let mut entry = json!({
                "url": url, "branch": branch, "paths": paths, "patterns": patterns, "observe": observe, "secret": secret,
            });
            if !except.is_empty() {
                entry["except"] = json!(except);
            }
            entry
        });
        entries.collect()
    }

    fn namespace(&self, changes: &Changes, may_read_pods: bool, record: &SetupRecord) -> Value {
        let access = self.access(changes, may_read_pods, record);
        let mut metadata = json!({"annotations": {GIT_ACCESS.name(): access.to_string(), GIT_SETUP.name(): json!(record).to_string()}});
        if record.auto_join {
            metadata["labels"][AUTO_JOIN] = "true".into();
        }
        object("Namespace", "", &self.apps.project.name, json!({"metadata": metadata}))
    }

    /// Returns the objects that all apps share, in the order in which they are applied.
    pub fn common_objects(&self, changes: &Changes, may_read_pods: bool, record: &SetupRecord) -> Vec<Value> {
        let project = &self.apps.project.name;
        let record = &SetupRecord { file: None, left_out: BTreeSet::new(), ..record.clone() };
        let mut objects = vec![self.namespace(changes, may_read_pods, record), self.template(None, false)];
        for stage in &self.apps.environments {
            let [mut namespace, landscape] = landscape(project, &stage.name);
            if record.auto_join {
                namespace["metadata"]["labels"][AUTO_JOIN] = "true".into();
            }
            objects.extend([namespace, landscape]);
        }
        if self.uses_own_cluster() {
            let name = observer_role(&self.apps.project.installation.1, project);
            let kinds = ClusterCache::kinds().into_iter().filter(|kind| may_read_pods || kind.kind != "Pod");
            let mut rules: Vec<_> = kinds
                .map(|kind| json!({"apiGroups": [kind.group], "resources": [kind.plural], "verbs": ["list", "watch"]}))
                .collect();
            if record.auto_join {
                rules.push(json!({"apiGroups": ["source.toolkit.fluxcd.io"], "resources": ["gitrepositories"], "verbs": ["list"]}));
                rules.push(json!({"apiGroups": ["source.extensions.fluxcd.io"], "resources": ["artifactgenerators"], "verbs": ["list"]}));
            }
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
    pub fn optional_grants(&self, record: &SetupRecord) -> Vec<Value> {
        let mut objects = BTreeMap::<_, BTreeSet<_>>::new();
        for name in
            self.local_targets().flat_map(|target| observed_in(target, OWN_CLUSTER)).flat_map(|name| Name::parse(name))
        {
            let resource = match name.kind {
                Kind::Application => ("argoproj.io", "applications"),
                Kind::HelmRelease => ("helm.toolkit.fluxcd.io", "helmreleases"),
                _ => continue,
            };
            objects.entry((name.namespace, resource)).or_default().insert(name.object);
        }
        let project = &self.apps.project;
        let grants = objects.into_iter().flat_map(|((namespace, (group, resource)), names)| {
            let mut rule = json!({"apiGroups": [group], "resources": [resource], "verbs": ["patch"]});
            // The names of the apps that join later are not known yet.
            if !record.auto_join {
                rule["resourceNames"] = json!(names);
            }
            grant(&namespace, &refresh_role(&project.name, resource), &json!([rule]), &project.accounts())
        });
        grants.collect()
    }
}
