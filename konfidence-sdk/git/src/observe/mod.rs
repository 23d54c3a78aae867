//! The objects that a stage observes, and the workloads that those have applied.
//!
//! | module | has |
//! |---|---|
//! | `read` | the requests, which stay within what an admin has granted |
//! | `cache`, `apps` | the same for apps, from one cache for each cluster |
//! | `argocd`, `flux` | what the status of each applier says |
//! | `namespace` | which workloads an applier has, for both ways of reading |
//! | `workloads` | what is kept of a workload and its pods |
//! | `canaries` | the same with Argo Rollouts and Flagger |

pub(crate) mod apps;
pub(crate) mod argocd;
pub(crate) mod cache;
mod canaries;
pub(crate) mod flux;
pub mod kinds;
mod namespace;
pub(crate) mod read;
pub(crate) mod workloads;

use std::collections::BTreeSet;
use std::fmt;

use kinds::Body;
use konfidence_sdk_core::condition::foreign;
use konfidence_types::git::GitTarget;
use serde::Deserialize;
use serde_json::Value;
use workloads::{Workload, WorkloadKind, WorkloadName};

use crate::fault::Fault;
use crate::record::Before;

/// The kinds of Argo CD and of the Flux Operator that generate appliers from a template.
pub(crate) const GENERATORS: [&str; 2] = ["ApplicationSet", "ResourceSet"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub(crate) enum Kind {
    Application,
    HelmRelease,
    Kustomization,
    Deployment,
    StatefulSet,
}

#[derive(Clone, Debug)]
pub(crate) struct Name {
    /// Empty: that of the controllers.
    pub(crate) cluster: String,
    pub(crate) kind: Kind,
    pub(crate) namespace: String,
    pub(crate) object: String,
}

impl Name {
    pub(crate) fn parse(text: &str) -> Result<Self, Fault> {
        let is_name = |name: &str| {
            name.starts_with(char::is_alphanumeric)
                && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-'))
        };
        if let [kind, namespace, object] = text.split('/').collect::<Vec<_>>()[..]
            && let Ok(kind) = serde_json::from_value(kind.into())
            && is_name(namespace)
            && is_name(object)
        {
            return Ok(Self { cluster: String::new(), kind, namespace: namespace.into(), object: object.into() });
        }
        Err(Fault::Target(format!(
            "{text:?} does not name an object that Konfidence can observe; write KIND/NAMESPACE/NAME, where KIND is \
             Application, HelmRelease, Kustomization, Deployment or StatefulSet"
        )))
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} {}/{}{}", self.kind, self.namespace, self.object, in_cluster(&self.cluster))
    }
}

/// The kind of an object that an applier lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct GroupKind<'a> {
    kind: &'a str,
    group: &'a str,
}

impl<'a> GroupKind<'a> {
    /// Returns that of a resource in an Application's status.
    pub(crate) fn of(resource: &'a Value) -> Self {
        Self { kind: text(&resource["kind"]), group: text(&resource["group"]) }
    }
}

impl fmt::Display for GroupKind<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.kind, self.group)
    }
}

/// Returns what follows the name of an object in `cluster`.
pub(crate) fn in_cluster(cluster: &str) -> String {
    if cluster.is_empty() { String::new() } else { format!(" in the cluster {cluster}") }
}

/// Returns the last part of an image's name, which a mirror keeps.
pub(crate) fn image_name(image: &str) -> &str {
    image.rsplit('/').next().and_then(|last| last.split([':', '@']).next()).unwrap_or(image)
}

/// The state of the other apps' workloads in an object that they share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Neighbours {
    Settled,
    Troubled,
}

/// Whether the pods of an observed object were read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Sight {
    Pods,
    /// They run in another cluster.
    Elsewhere,
    /// The project or the controllers may not read this namespace.
    NotGranted(String),
}

/// One object of a stage's list, with what it has applied.
#[derive(Clone, Debug)]
pub(crate) struct Observed {
    pub(crate) name: Name,
    /// `None`: it does not exist.
    pub(crate) body: Option<Body>,
    /// Another stage that observes it too. It then shows neither a version nor a failure of this one.
    pub(crate) shared_with: Option<String>,
    /// `None`: it applies no other app.
    pub(crate) neighbours: Option<Neighbours>,
    pub(crate) sight: Sight,
    pub(crate) workloads: Vec<Workload>,
    /// The workloads that it lists, and that do not exist.
    pub(crate) missing: Vec<WorkloadName>,
    /// Whether it lists a Rollout, and its pods may be read but Rollouts may not.
    has_unread_rollout: bool,
}

impl Observed {
    fn new(name: Name, body: Option<Body>) -> Self {
        Self {
            name,
            body,
            shared_with: None,
            neighbours: None,
            sight: Sight::Pods,
            workloads: Vec::new(),
            missing: Vec::new(),
            has_unread_rollout: false,
        }
    }

    /// Returns the commit of our branch that the object has fetched, which may be empty. `None`: it does not read that branch.
    pub(crate) fn revision(&self, target: &GitTarget) -> Option<&str> {
        let body = self.body.as_ref()?;
        match self.name.kind {
            // Argo CD reports no commit if it cannot render that.
            Kind::Application if argocd::cannot_compare(body) => None,
            Kind::Application => argocd::revision(body, &body.status["sync"], target),
            Kind::Kustomization => flux::revision(body, "lastAttemptedRevision", target),
            _ => None,
        }
    }

    /// Returns the commit of our branch that the object has last synced or applied.
    pub(crate) fn synced_revision(&self, target: &GitTarget) -> Option<&str> {
        let body = self.body.as_ref()?;
        let revision = match self.name.kind {
            Kind::Application => argocd::revision(body, argocd::result(body), target),
            Kind::Kustomization => flux::revision(body, "lastAppliedRevision", target),
            _ => None,
        };
        revision.filter(|commit| !commit.is_empty())
    }

    pub(crate) fn before(&self) -> Before {
        match (&self.body, self.name.kind) {
            (Some(body), Kind::Application) => argocd::before(body),
            (Some(body), Kind::HelmRelease | Kind::Kustomization) => flux::before(body),
            _ => Before::default(),
        }
    }

    /// Returns whether it is degraded, where it applies only this app and no pod that is read could show the cause.
    pub(crate) fn is_degraded_without_pods(&self) -> bool {
        let pods_decide = self.sight == Sight::Pods && !self.workloads.is_empty() && !self.has_unseen_rollout();
        !pods_decide && self.neighbours.is_none() && self.before().health == crate::record::Health::Degraded
    }

    /// Returns whether it has a Rollout that is not among its `workloads`.
    pub(crate) fn has_unseen_rollout(&self) -> bool {
        let is_listed = || self.inventory().iter().any(|workload| workload.kind == WorkloadKind::Rollout);
        self.has_unread_rollout || (self.sight != Sight::Pods && is_listed())
    }

    /// Returns the kinds among its objects that may start pods, and that are not read as workloads (V110).
    pub(crate) fn unknown_kinds(&self) -> BTreeSet<GroupKind<'_>> {
        let kinds: Vec<_> = match (&self.body, self.name.kind) {
            (Some(body), Kind::Application) => argocd::resources(body).map(GroupKind::of).collect(),
            (Some(body), _) => flux::applied(body).map(|[group, kind, ..]| GroupKind { kind, group }).collect(),
            (None, _) => Vec::new(),
        };
        let is_unknown = |GroupKind { kind, group }: &GroupKind<'_>| match WorkloadName::new(group, kind, "", "") {
            Some(workload) => workload.kind == WorkloadKind::Rollout && self.has_unread_rollout,
            None => kinds::may_start_pods(group, kind),
        };
        kinds.into_iter().filter(is_unknown).collect()
    }

    /// Returns the kinds among its objects that deploy something in turn. Its own status does not say whether that runs.
    pub(crate) fn installers(&self) -> Vec<&str> {
        let mut kinds: Vec<_> = match (&self.body, self.name.kind) {
            (Some(body), Kind::Application) => argocd::resources(body).map(|it| text(&it["kind"])).collect(),
            (Some(body), Kind::Kustomization) => flux::applied(body).map(|[_, kind, ..]| kind).collect(),
            _ => Vec::new(),
        };
        kinds
            .retain(|kind| GENERATORS.contains(kind) || ["Application", "HelmRelease", "Kustomization"].contains(kind));
        kinds
    }

    /// Returns all that it applies, as `KIND NAMESPACE/NAME`. `None`: it has no list of only this stage's resources.
    pub(crate) fn resources(&self) -> Option<BTreeSet<String>> {
        let body = self.body.as_ref().filter(|_| self.neighbours.is_none() && self.shared_with.is_none())?;
        let listed: BTreeSet<_> = match self.name.kind {
            Kind::Application if argocd::cannot_compare(body) => return None,
            Kind::Application => argocd::resources(body).map(argocd::title).collect(),
            // Flux renews the list of a HelmRelease only after an upgrade that has succeeded.
            Kind::HelmRelease if condition(body, "Ready")["status"] != "True" => return None,
            Kind::HelmRelease | Kind::Kustomization => {
                flux::applied(body).map(|[_, kind, namespace, name]| format!("{kind} {namespace}/{name}")).collect()
            }
            Kind::Deployment | Kind::StatefulSet => return None,
        };
        (!listed.is_empty()).then_some(listed)
    }

    /// Returns the namespace to which it deploys, if that is in this cluster.
    pub(crate) fn pod_namespace(&self) -> Option<&str> {
        let body = self.body.as_ref()?;
        match self.name.kind {
            Kind::Application => body.spec["destination"]["namespace"].as_str().filter(|_| argocd::is_local(body)),
            _ if !body.spec["kubeConfig"].is_null() => None,
            Kind::Kustomization => body.spec["targetNamespace"].as_str(),
            _ => body.spec["targetNamespace"].as_str().or(Some(&self.name.namespace)),
        }
    }

    /// Returns the workloads that its status lists.
    pub(crate) fn inventory(&self) -> Vec<WorkloadName> {
        let Name { kind, namespace, object, .. } = &self.name;
        match (&self.body, kind) {
            (None, _) => Vec::new(),
            (Some(body), Kind::Application) => argocd::inventory(body),
            (Some(body), Kind::HelmRelease | Kind::Kustomization) => flux::inventory(body),
            (Some(_), _) => Vec::from_iter(WorkloadName::new("apps", &format!("{kind:?}"), namespace, object)),
        }
    }

    /// Returns the namespaces in this cluster that have its workloads. `None`: it deploys to another cluster.
    pub(crate) fn workload_namespaces(&self) -> Option<BTreeSet<String>> {
        let is_local = |body: &Body| match self.name.kind {
            Kind::Application => argocd::is_local(body),
            _ => body.spec["kubeConfig"].is_null(),
        };
        let listed = self.inventory().into_iter().map(|workload| workload.namespace);
        let own = self.pod_namespace().filter(|_| self.name.kind == Kind::HelmRelease).map(str::to_owned);
        self.body.as_ref().is_none_or(is_local).then(|| listed.chain(own).collect())
    }
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub(crate) fn condition<'a>(body: &'a Body, type_: &str) -> &'a Value {
    items(&body.status["conditions"]).iter().find(|condition| condition["type"] == type_).unwrap_or(&Value::Null)
}

/// Returns the `message` of another program as one line after a colon, or nothing.
pub(crate) fn cause(parent: &Value) -> String {
    let message = text(&parent["message"]).split_whitespace().collect::<Vec<_>>().join(" ");
    if message.is_empty() { message } else { format!(": {}", foreign(&message)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn v46_the_appliers_health_counts_where_no_pod_is_found() {
        for (health, sight, expected) in
            [("Degraded", Sight::Pods, true), ("Degraded", Sight::Elsewhere, true), ("Progressing", Sight::Pods, false)]
        {
            let body = serde_json::json!({"metadata": {}, "spec": {}, "status": {"health": {"status": health}}});
            let name = Name::parse("Application/argocd/web").unwrap();
            let object = Observed { sight, ..Observed::new(name, serde_json::from_value(body).ok()) };
            assert_eq!(object.is_degraded_without_pods(), expected, "{object:?}");
        }
    }
}
