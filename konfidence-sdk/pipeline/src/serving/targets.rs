//! The Clusters of a stage: the Application that each should have, and what Argo CD reports of it (K51, K78 to K80).

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use konfidence_sdk_core::condition::{cut, foreign};
use konfidence_sdk_core::registry::Digest;
use konfidence_sdk_core::store::Key;
use konfidence_types::pipeline::argocd::{Application, ApplicationStatus};
use konfidence_types::pipeline::{
    Cluster, Conditions, Environment, HealthyCluster, HistoryEntry, Serving, TargetReason, annotation, label,
};
use kube::core::ResourceExt;
use serde_json::{Value, json};

use crate::backend;
use crate::history::Health;
use crate::records::Subject;

/// Returns the name of the Application that deploys an Order to a Cluster (K78).
///
/// ```
/// let name = konfidence_sdk_pipeline::application_name("bakery", "till-eu", "in-cluster");
/// assert_eq!(name, "kokumi-bakery-till-eu-d2e8c465");
/// ```
pub fn application_name(namespace: &str, order: &str, cluster: &str) -> String {
    let (stem, hash) =
        (format!("kokumi-{namespace}-{order}"), Digest::of(format!("{namespace}/{order}/{cluster}")).hex());
    format!("{}-{}", cut(&stem, 54).trim_end_matches(['.', '-']), cut(&hash, 8))
}

/// Where a stage deploys to.
#[derive(Clone, Debug, Default)]
pub(super) struct Site {
    pub(super) environment: Option<Arc<Environment>>,
    /// All Clusters of the namespace.
    pub(super) clusters: Vec<Arc<Cluster>>,
    /// By name.
    pub(super) applications: BTreeMap<String, Arc<Application>>,
}

/// A selected Cluster, as it is for the deployed entry.
#[derive(Debug)]
pub(super) struct Target {
    pub(super) cluster: String,
    server: String,
    /// Why it is not healthy. The message is the same for all states that a sync passes through, which saves writes.
    pub(super) trouble: Option<(TargetReason, String)>,
    /// The revision that Argo CD compared, if it has a complaint.
    pub(super) revision: Option<String>,
    /// The objects with data that Argo CD has left in place, as `KIND NAME` (K124).
    pub(super) left: Vec<String>,
    /// The Application to write, if the stored one differs and may be written.
    pub(super) wanted: Option<Application>,
}

impl Target {
    pub(super) fn is(&self, reason: TargetReason) -> bool {
        self.trouble.as_ref().is_some_and(|trouble| trouble.0 == reason)
    }

    pub(super) fn is_held(&self) -> bool {
        self.trouble.is_some() && !self.is(TargetReason::Progressing) && !self.is(TargetReason::Degraded)
    }
}

/// Returns whether the Serving may change or delete the Application (K79).
pub(super) fn is_allowed(application: &Application, serving: &Key<Serving>) -> bool {
    ablate!(AnyApplicationIsOwn => return true);
    application.annotations().get(annotation::ALLOWED_ORDER) == Some(&serving.to_string())
}

/// Returns the health of a stage with these targets (K52).
pub(super) fn health(targets: &[Target]) -> Health {
    let ready: Vec<_> = targets.iter().filter(|target| !target.is(TargetReason::ClusterNotReady)).collect();
    if ready.iter().any(|target| target.is(TargetReason::Degraded)) {
        Health::Degraded
    } else if !ready.is_empty() && ready.iter().all(|target| target.trouble.is_none()) {
        Health::Healthy(ready.iter().map(|target| HealthyCluster::new(&*target.cluster, &*target.server)).collect())
    } else {
        Health::Neither
    }
}

impl Site {
    /// Returns the selected Clusters by name, or `None` if the Environment is missing or invalid.
    pub(super) fn selected(&self) -> Option<Vec<Arc<Cluster>>> {
        backend::selected(self.environment.as_ref()?, &self.clusters).ok()
    }

    /// Returns the state of each selected Cluster for the deployed `entry`. Applications are in `argocd`.
    pub(super) fn targets(&self, serving: &Key<Serving>, entry: Option<&HistoryEntry>, argocd: &str) -> Vec<Target> {
        let (Some(environment), Some(entry)) = (&self.environment, entry) else { return Vec::new() };
        let mut targets: Vec<Target> = Vec::new();
        for cluster in self.selected().unwrap_or_default() {
            let server = cluster.status.as_ref().and_then(|it| it.server.clone()).filter(|_| cluster.is_ready());
            let (cluster, server) = (cluster.name_any(), server.unwrap_or_default());
            let mut target = Target { cluster, server, trouble: None, revision: None, left: Vec::new(), wanted: None };
            let address = target.server.trim_end_matches('/');
            if address.is_empty() {
                target.trouble = Some((TargetReason::ClusterNotReady, "it is not Ready, and is left out".into()));
            } else if let Some(twin) = targets.iter().find(|other| other.server.trim_end_matches('/') == address) {
                let message = format!("Cluster {} has the same server: select only one of them", twin.cluster);
                target.trouble = Some((TargetReason::ClusterConflict, message));
            } else {
                let wanted = wanted(serving, entry, environment, &target, argocd);
                self.judge(&mut target, serving, wanted, entry);
            }
            targets.push(target);
        }
        targets
    }

    fn judge(&self, target: &mut Target, serving: &Key<Serving>, mut wanted: Application, entry: &HistoryEntry) {
        let name = wanted.name_any();
        let waiting = format!("Argo CD has not reported Application {name} as synced and healthy yet");
        let Some(stored) = self.applications.get(&name) else {
            (target.trouble, target.wanted) = (Some((TargetReason::Progressing, waiting)), Some(wanted));
            return;
        };
        if !is_allowed(stored, serving) {
            let remedy = format!("delete it, or set its annotation {} to {serving}", annotation::ALLOWED_ORDER);
            target.trouble =
                Some((TargetReason::OptInRequired, format!("Application {name} is not of this Order: {remedy}")));
            return;
        }
        let is_current = stored.spec == wanted.spec && includes(stored.annotations(), wanted.annotations());
        let is_present = stored.metadata.deletion_timestamp.is_none();
        let status = stored.status.as_ref().filter(|_| is_current && is_present);
        target.trouble = match status.map_or(Err(None), |status| reported(stored, status, entry)) {
            Ok(()) => None,
            Err(None) => Some((TargetReason::Progressing, waiting)),
            Err(Some((reason, complaint))) => {
                target.revision = status.map(|status| foreign(&status.sync.revision)).filter(|it| !it.is_empty());
                Some((reason, format!("Argo CD reports of Application {name}: {}", foreign(&complaint))))
            }
        };
        let left = status.into_iter().filter(|_| target.trouble.is_none()).flat_map(|status| &status.resources);
        target.left = left.map(|it| foreign(&format!("{} {}", it.kind, it.name))).collect();
        // Argo CD never repeats a failed sync by itself, and its old result would count for this promotion.
        let is_new =
            stored.annotations().get(annotation::DEPLOYMENT) != wanted.annotations().get(annotation::DEPLOYMENT);
        if is_new
            && stored.operation.is_none()
            && stored.status.as_ref().is_some_and(|it| has_failed(it, &entry.digest))
        {
            wanted.operation = Some(sync(&wanted, &entry.digest));
        }
        target.wanted = (is_present && !(is_current && includes(stored.labels(), wanted.labels()))).then_some(wanted);
    }
}

fn includes(stored: &BTreeMap<String, String>, wanted: &BTreeMap<String, String>) -> bool {
    wanted.iter().all(|(key, value)| stored.get(key) == Some(value))
}

fn has_failed(status: &ApplicationStatus, digest: &str) -> bool {
    let operation = status.operation_state.as_ref();
    operation.is_some_and(|it| matches!(&*it.phase, "Failed" | "Error") && it.sync_result.revision == digest)
}

/// Returns the request for a sync of `digest`, with the options of an automatic one.
fn sync(application: &Application, digest: &str) -> Value {
    let policy = application.spec.get("syncPolicy").unwrap_or(&Value::Null);
    json!({
        "initiatedBy": {"username": "konfidence"},
        "sync": {"revision": digest, "prune": true, "syncOptions": policy["syncOptions"]},
        "retry": policy["retry"],
    })
}

/// Applies the rows of K80 to an Application with the wanted spec. `Err(None)`: it is progressing without a complaint.
fn reported(
    application: &Application,
    status: &ApplicationStatus,
    entry: &HistoryEntry,
) -> Result<(), Option<(TargetReason, String)>> {
    let complaint = |reason, text: &str| Err(Some((reason, text.to_owned())));
    if let Some(invalid) = status.conditions.iter().find(|condition| condition.type_ == "InvalidSpecError") {
        return complaint(TargetReason::Rejected, &invalid.message);
    }
    ablate!(TrustsArgoHealth => return if status.health.status == "Healthy" { Ok(()) } else { Err(None) });
    let compared = &status.sync.compared_to;
    let is_stale = |part: &str| {
        let wanted = application.spec.get(part).and_then(Value::as_object).into_iter().flatten();
        wanted.into_iter().any(|(field, value)| compared.get(part).and_then(|it| it.get(field)) != Some(value))
    };
    if !compared.is_empty() && (is_stale("source") || is_stale("destination")) {
        return Err(None);
    }
    if let Some(shared) = status.conditions.iter().find(|condition| condition.type_ == "SharedResourceWarning") {
        let text = format!("give each Order its own targetNamespace, or its own names: {}", shared.message);
        return complaint(TargetReason::Degraded, &text);
    }
    let (health, sync) = (&*status.health.status, &*status.sync.status);
    let operation = status.operation_state.clone().unwrap_or_default();
    let is_syncing = application.operation.is_some() || matches!(&*operation.phase, "Running" | "Terminating");
    let is_synced = !is_syncing && sync == "Synced" && status.sync.revision == entry.digest;
    match health {
        _ if !is_syncing && has_failed(status, &entry.digest) => {
            complaint(TargetReason::Degraded, &format!("the sync failed: {}", operation.message))
        }
        // Before the entry was healthy, the health may still be that of the previous revision.
        "Degraded" if is_synced || entry.healthy_time.is_some() => {
            complaint(TargetReason::Degraded, "its workloads are degraded")
        }
        "Healthy" if is_synced => Ok(()),
        _ if is_syncing => Err(None),
        _ => {
            let errors = status.conditions.iter().filter(|condition| condition.type_.ends_with("Error"));
            let mut told: Vec<_> = errors.map(|error| format!("{}: {}", error.type_, error.message)).collect();
            if sync == "OutOfSync" || matches!(health, "Suspended" | "Missing") {
                told.push(format!("it is {sync} and {health}"));
            }
            if told.is_empty() { Err(None) } else { complaint(TargetReason::Progressing, &told.join("; ")) }
        }
    }
}

/// Returns the Application of `target`. It follows from the entry alone, so it needs no Preparation (K64).
fn wanted(
    serving: &Key<Serving>,
    entry: &HistoryEntry,
    environment: &Environment,
    target: &Target,
    argocd: &str,
) -> Application {
    let (namespace, order) = (serving.namespace(), serving.name());
    let labels = [
        (label::ORDER, order),
        (label::SERVING, order),
        (label::SERVING_NAMESPACE, namespace),
        (label::CLUSTER, &target.cluster),
    ];
    let record = entry.promotion_record.clone().unwrap_or_default();
    let annotations = [(annotation::ALLOWED_ORDER, serving.to_string()), (annotation::DEPLOYMENT, record)];
    let metadata = ObjectMeta {
        name: Some(application_name(namespace, order, &target.cluster)),
        namespace: Some(argocd.to_owned()),
        labels: Some(labels.map(|(key, value)| (key.to_owned(), value.to_owned())).into()),
        annotations: Some(annotations.map(|(key, value)| (key.to_owned(), value)).into()),
        ..ObjectMeta::default()
    };
    let settings = &environment.spec.deployer.argo_cd;
    let mut options = vec!["ServerSideApply=true", "CreateNamespace=true", "FailOnSharedResource=true"];
    for option in &settings.sync_options {
        options.retain(|earlier| earlier.split('=').next() != option.split('=').next());
        options.push(option);
    }
    let policy = json!({
        "automated": {"prune": true, "selfHeal": true},
        "syncOptions": options,
        // A rollback waits until a failing sync gives up, which takes one minute with these limits.
        "retry": {"limit": 5, "backoff": {"maxDuration": "10s"}},
    });
    let spec = [
        ("project", json!(settings.project)),
        ("source", json!({"repoURL": Subject::from(entry).url(), "targetRevision": entry.digest, "path": "."})),
        ("destination", json!({"server": target.server, "namespace": entry.target_namespace})),
        ("syncPolicy", policy),
    ];
    let ignored =
        (!settings.ignore_differences.is_empty()).then(|| ("ignoreDifferences", json!(settings.ignore_differences)));
    Application::new(
        metadata,
        spec.into_iter().chain(ignored).map(|(field, value)| (field.to_owned(), value)).collect(),
    )
}
