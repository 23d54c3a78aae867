//! The roles of a team whose project is released through git. Each is bound in the project's namespace and in those of its stages.

use std::collections::BTreeSet;

use k8s_openapi::api::rbac::v1::RoleBinding;
use kube::Api;
use kube::api::ListParams;

use crate::cluster::Cluster;

const ROLES: [&str; 5] = ["viewer", "editor", "approver", "gatekeeper", "admin"];

/// The bindings of a project, as far as they can be read.
pub(crate) struct Roles {
    project: String,
    /// The namespaces of its stages.
    namespaces: Vec<String>,
    has_bindings: bool,
    /// A sentence about each of those that lacks a binding of the project's namespace.
    pub(crate) gaps: Vec<String>,
}

/// Returns each subject in `bindings` that has a role of the Helm `release`, as in `the role approver for Group ops`.
fn grants(bindings: &[RoleBinding], release: &str) -> BTreeSet<String> {
    let grants = bindings.iter().filter(|it| it.role_ref.kind == "ClusterRole").filter_map(|binding| {
        let (prefix, role) = binding.role_ref.name.rsplit_once('-')?;
        let subjects = binding.subjects.as_ref().filter(|_| prefix.starts_with(release) && ROLES.contains(&role))?;
        Some(subjects.iter().map(move |subject| format!("the role {role} for {} {}", subject.kind, subject.name)))
    });
    grants.flatten().collect()
}

impl Roles {
    pub(crate) async fn read(cluster: &Cluster, project: &str, release: &str, namespaces: Vec<String>) -> Self {
        let read = async |namespace: &str| {
            let api = Api::<RoleBinding>::namespaced(cluster.client.clone(), namespace);
            Some(grants(&api.list(&ListParams::default()).await.ok()?.items, release))
        };
        let wanted = read(project).await.unwrap_or_default();
        let mut gaps = Vec::new();
        for namespace in namespaces.iter().filter(|_| !wanted.is_empty()) {
            let Some(present) = read(namespace).await else { continue };
            let missing: Vec<_> = wanted.difference(&present).map(String::as_str).collect();
            gaps.extend((!missing.is_empty()).then(|| {
                format!(
                    "the namespace {namespace} lacks {}, so they cannot see or release that stage; add the namespace \
                     to the chart's value projects.{project}.namespaces",
                    missing.join(" and ")
                )
            }));
        }
        Self { project: project.into(), namespaces, has_bindings: !wanted.is_empty(), gaps }
    }

    /// Returns the values of the chart that give the project its roles, unless it has those in all its namespaces.
    pub(crate) fn lines(&self) -> Vec<String> {
        let project = &self.project;
        if self.has_bindings && self.gaps.is_empty() {
            return Vec::new();
        }
        // A name such as `123` would be a number in YAML.
        let quoted =
            |name: &String| if name.starts_with(char::is_numeric) { format!("{name:?}") } else { name.clone() };
        let namespaces: Vec<_> = [project].into_iter().chain(&self.namespaces).map(quoted).collect();
        let mut lines = vec![
            "to give the team its roles, save these values as roles.yaml, and run `konfidence install --values roles.yaml`:"
                .into(),
            "projects:".into(),
            format!("  {}:", quoted(project)),
            format!("    namespaces: [{}]", namespaces.join(", ")),
        ];
        if !self.has_bindings {
            lines.push("    roles:  # put in the names of your own groups".into());
            let roles = [("viewer", "developers"), ("approver", "approvers"), ("gatekeeper", "on-call")];
            lines
                .extend(roles.map(|(role, group)| format!("      {role}: [{{kind: Group, name: {project}-{group}}}]")));
        }
        lines
    }
}
