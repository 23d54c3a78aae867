//! The appliers, workloads and pods of one cluster, which all its apps share (V36).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use kube::core::ApiResource;
use serde_json::{Value, json};

use super::canaries::{ROLLOUT_HASH, referenced_by};
use super::kinds::{self, Body};
use super::namespace::{Objects, add_workloads};
use super::workloads::{Workload, WorkloadKind};
use super::{Kind, Name, Observed, Sight, items, text};

/// The owner of a Helm hook, which may belong to any HelmRelease.
const ANY_OWNER: &str = "*";

/// The last revision of any cache, so that one which replaces another never repeats a revision.
static REVISION: AtomicU64 = AtomicU64::new(0);

/// What is known about one cluster. An implementation of [`Clusters`](crate::Clusters) fills it. Clones share it.
///
/// It is used once each of its [kinds](Self::kinds) is [listed](Self::listed) or [forbidden](Self::forbid).
#[derive(Clone, Default)]
pub struct ClusterCache(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// By kind, namespace and name.
    objects: BTreeMap<String, BTreeMap<String, BTreeMap<String, Entry>>>,
    /// By namespace and Deployment, the Rollouts that have named that in their `workloadRef`. One may name another by now.
    rollouts: BTreeMap<(String, String), BTreeSet<String>>,
    /// The kinds that have been answered since the last loss, each with whether it may be read.
    answered: BTreeMap<String, bool>,
    is_complete: bool,
    loss: Option<String>,
    revision: u64,
    /// The objects that many apps share, until the next change.
    shared: BTreeMap<String, Arc<Observed>>,
}

struct Entry {
    /// The workload of a pod, the CronJob of a Job, or the HelmRelease of a workload.
    owner: Box<str>,
    /// As text, an object takes a tenth of the memory.
    json: Box<str>,
}

/// Why a cache says nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Blind {
    /// The first answer has yet to come.
    Connecting,
    /// With the predicate of a sentence about the cluster.
    Lost(String),
}

impl ClusterCache {
    /// Returns the kinds that it holds.
    pub fn kinds() -> [ApiResource; 11] {
        macro_rules! erased {
($($kind:ident),+) => { [$(ApiResource::erase::<kinds::$kind>(&())),+] };
}
        erased!(
            Application,
            HelmRelease,
            Kustomization,
            Deployment,
            StatefulSet,
            DaemonSet,
            CronJob,
            Job,
            Pod,
            Rollout,
            Canary
        )
    }

    /// Adds or replaces an object. Of a pod's spec only the images are kept.
    pub fn put(&self, kind: &str, mut object: Value) {
        trim(kind, &mut object);
        let entry = Entry { owner: owner(kind, &object["metadata"]).into(), json: object.to_string().into() };
        let [namespace, name] = ["namespace", "name"].map(|key| text(&object["metadata"][key]).to_owned());
        let mut state = self.change();
        if let Some(deployment) = object["spec"]["workloadRef"]["name"].as_str().filter(|_| kind == "Rollout") {
            state.rollouts.entry((namespace.clone(), deployment.into())).or_default().insert(name.clone());
        }
        state.objects.entry(kind.into()).or_default().entry(namespace).or_default().insert(name, entry);
    }

    /// Removes an object.
    pub fn remove(&self, kind: &str, namespace: &str, name: &str) {
        let mut state = self.change();
        if let Some(objects) = state.objects.get_mut(kind).and_then(|all| all.get_mut(namespace)) {
            objects.remove(name);
        }
        state.forget_removed(kind);
    }

    /// Notes that a list has ended, and removes the objects whose namespace and name it lacked. That of an unserved kind is empty.
    pub fn listed(&self, kind: &str, names: &BTreeSet<(String, String)>) {
        let mut state = self.change();
        state.objects.entry(kind.into()).or_default().retain(|namespace, objects| {
            objects.retain(|name, _| names.contains(&(namespace.clone(), name.clone())));
            !objects.is_empty()
        });
        state.forget_removed(kind);
        state.answer(kind, true);
    }

    /// Notes that a kind may not be listed.
    pub fn forbid(&self, kind: &str) {
        let mut state = self.change();
        state.objects.remove(kind);
        state.answer(kind, false);
    }

    /// Forgets everything until all kinds are answered again. `why` is a predicate such as "does not answer", with the remedy.
    pub fn lose(&self, why: impl Into<String>) {
        let mut state = self.change();
        *state = State { loss: Some(why.into()), revision: state.revision, ..State::default() };
    }

    /// Returns whether the cluster has neither answered nor failed to yet.
    pub fn is_connecting(&self) -> bool {
        self.lock().blindness() == Some(Blind::Connecting)
    }

    pub(crate) fn revision(&self) -> u64 {
        self.lock().revision
    }

    /// Returns each Application, Kustomization and HelmRelease that may be listed.
    pub(crate) fn appliers(&self) -> Result<Vec<(Kind, Body)>, Blind> {
        let state = self.lock();
        state.blindness().map_or(Ok(()), Err)?;
        let mut appliers = Vec::new();
        for kind in [Kind::Application, Kind::Kustomization, Kind::HelmRelease] {
            let namespaces = state.objects.get(&format!("{kind:?}")).into_iter().flat_map(BTreeMap::values);
            let bodies = namespaces.flat_map(BTreeMap::values).flat_map(|entry| serde_json::from_str(&entry.json));
            appliers.extend(bodies.map(|body| (kind, body)));
        }
        Ok(appliers)
    }

    pub(crate) fn observe(
        &self,
        name: Name,
        is_granted: &dyn Fn(&str) -> bool,
        is_shared: bool,
    ) -> Result<Arc<Observed>, Blind> {
        let mut state = self.lock();
        state.blindness().map_or(Ok(()), Err)?;
        if !state.may_read(&format!("{:?}", name.kind)) {
            let command = if name.cluster.is_empty() { "setup" } else { "cluster grant" };
            return Err(Blind::Lost(format!(
                "does not allow Konfidence to list {kind:?} objects; have an admin run \
                 `konfidence {command}` to grant the RBAC permission",
                kind = name.kind
            )));
        }
        // Only projects that may read all namespaces see the same.
        if !is_shared || !is_granted("*") {
            return Ok(Arc::new(state.observe(name, is_granted)));
        }
        let key = name.to_string();
        let observed = state.shared.remove(&key).unwrap_or_else(|| Arc::new(state.observe(name, is_granted)));
        state.shared.insert(key, observed.clone());
        Ok(observed)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn change(&self) -> MutexGuard<'_, State> {
        let mut state = self.lock();
        state.shared.clear();
        state.revision = REVISION.fetch_add(1, Ordering::Relaxed) + 1;
        state
    }
}

impl State {
    fn answer(&mut self, kind: &str, may_read: bool) {
        self.answered.insert(kind.into(), may_read);
        self.is_complete = ClusterCache::kinds().iter().all(|kind| self.answered.contains_key(&kind.kind));
    }

    /// Takes the objects of `kind` that are gone out of the index of Rollouts.
    fn forget_removed(&mut self, kind: &str) {
        if kind != "Rollout" {
            return;
        }
        let present = self.objects.get(kind);
        self.rollouts.retain(|(namespace, _), names| {
            names.retain(|name| present.and_then(|all| all.get(namespace)?.get(name)).is_some());
            !names.is_empty()
        });
    }

    fn blindness(&self) -> Option<Blind> {
        (!self.is_complete).then(|| self.loss.clone().map_or(Blind::Connecting, Blind::Lost))
    }

    fn may_read(&self, kind: &str) -> bool {
        self.answered.get(kind) == Some(&true)
    }

    fn get(&self, kind: &str, namespace: &str, name: &str) -> Option<Body> {
        serde_json::from_str(&self.objects.get(kind)?.get(namespace)?.get(name)?.json).ok()
    }

    fn observe(&self, name: Name, is_granted: &dyn Fn(&str) -> bool) -> Observed {
        let body = self.get(&format!("{:?}", name.kind), &name.namespace, &name.object);
        let mut observed = Observed::new(name, body);
        let Some(namespaces) = observed.workload_namespaces() else {
            return Observed { sight: Sight::Elsewhere, ..observed };
        };
        let may_list = self.may_read("Pod") && WorkloadKind::BUILT_IN.iter().all(|kind| self.may_read(kind.as_str()));
        for namespace in namespaces {
            if may_list && is_granted(&namespace) {
                add_workloads(&mut observed, &namespace, &InNamespace { state: self, namespace: &namespace });
                continue;
            }
            // A workload that the stage names itself is judged by its status.
            if let (Kind::Deployment | Kind::StatefulSet, Some(body)) = (observed.name.kind, &observed.body) {
                let cluster = &observed.name.cluster;
                let new = |name| Workload { cluster: cluster.clone(), ..Workload::new(name, body, &[]) };
                observed.workloads = observed.inventory().into_iter().map(new).collect();
            }
            observed.sight = Sight::NotGranted(namespace);
        }
        observed
    }
}

struct InNamespace<'a> {
    state: &'a State,
    namespace: &'a str,
}

impl Objects for InNamespace<'_> {
    fn may_read(&self, kind: &str) -> bool {
        self.state.may_read(kind)
    }

    fn get(&self, kind: &str, name: &str) -> Option<Body> {
        self.state.get(kind, self.namespace, name)
    }

    fn list(&self, kind: &str, owner: &str) -> Vec<Body> {
        let all = self.state.objects.get(kind).and_then(|all| all.get(self.namespace));
        let is_owned = |entry: &&Entry| [owner, ANY_OWNER].contains(&&*entry.owner);
        let own = all.into_iter().flat_map(BTreeMap::values).filter(is_owned);
        own.filter_map(|entry| serde_json::from_str(&entry.json).ok()).collect()
    }

    fn rollout_of(&self, deployment: &str) -> Option<Body> {
        let names = self.state.rollouts.get(&(self.namespace.into(), deployment.into()))?;
        let mut rollouts = names.iter().filter_map(|name| self.get("Rollout", name));
        rollouts.find(|rollout| referenced_by(rollout) == Some(deployment))
    }
}

fn owner<'a>(kind: &str, metadata: &'a Value) -> &'a str {
    if kind == "Pod" {
        let owners = items(&metadata["ownerReferences"]);
        let controller = owners.iter().find(|owner| owner["controller"] == true).or(owners.first());
        let name = controller.map_or("", |owner| text(&owner["name"]));
        let hash = ["pod-template-hash", ROLLOUT_HASH].iter().find_map(|label| metadata["labels"][label].as_str());
        return hash.and_then(|hash| name.strip_suffix(hash)?.strip_suffix('-')).unwrap_or(name);
    }
    if let Some(schedule) = items(&metadata["ownerReferences"]).iter().find(|owner| owner["kind"] == "CronJob") {
        return text(&schedule["name"]);
    }
    let of_hook = metadata["annotations"].get("helm.sh/hook").map(|_| ANY_OWNER);
    metadata["labels"]["helm.toolkit.fluxcd.io/name"].as_str().or(of_hook).unwrap_or_default()
}

/// Drops what no rule reads, such as environment variables.
fn trim(kind: &str, object: &mut Value) {
    // Nothing else says when a DaemonSet has changed, which Flagger has to notice.
    let writers = items(&object["metadata"]["managedFields"]).iter().filter(|_| kind == "DaemonSet");
    let times: Vec<_> = writers.map(|it| json!({"subresource": it["subresource"], "time": it["time"]})).collect();
    if let Some(metadata) = object["metadata"].as_object_mut() {
        metadata.remove("managedFields");
        metadata.extend((!times.is_empty()).then(|| ("managedFields".into(), times.into())));
    }
    let mut retain = |pointer, is_kept: fn(&str) -> bool| {
        if let Some(map) = object.pointer_mut(pointer).and_then(Value::as_object_mut) {
            map.retain(|key, _| is_kept(key));
        }
    };
    retain("/metadata/annotations", |key| key.ends_with("/hook"));
    let pod = match kind {
        "Application" => return retain("/status", |key| key != "history"),
        "Pod" => "/spec",
        "CronJob" => "/spec/jobTemplate/spec/template/spec",
        _ => "/spec/template/spec",
    };
    if let Some(pod) = object.pointer_mut(pod) {
        let images =
            |list| items(&pod[list]).iter().map(|container| json!({"image": container["image"]})).collect::<Value>();
        *pod = json!({"containers": images("containers"), "initContainers": images("initContainers")});
    }
}
