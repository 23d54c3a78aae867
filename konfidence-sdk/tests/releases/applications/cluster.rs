//! The objects that run, as the deployer's account sees them. Whatever happens, no two pods share a claim, and no pod lacks its config.
//!
//! `tests/node` makes the same edits with the real Flux and real pods.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard};

use konfidence_sdk::BoxFuture;
use konfidence_sdk::application::{LiveError, LiveObjects, LiveRequest, LiveVerb};
use konfidence_sdk_sim::internal::fixture::items;

use crate::releases::world::*;

#[derive(Debug, Default)]
pub(super) struct Cluster(Mutex<State>);

#[derive(Debug, Default)]
pub(super) struct State {
    /// By `KIND NAME`.
    pub(super) objects: BTreeMap<String, Value>,
    /// What Flux has applied last.
    inventory: BTreeSet<String>,
    version: u64,
    pub(super) requests: usize,
    /// The patches and deletions among the requests.
    pub(super) writes: usize,
    pub(super) is_denied: bool,
    /// The status and the text with which each dry run is answered.
    pub(super) refusal: Option<(u16, &'static str)>,
    /// For how many more calls of `run_pods` the pod of `postgres:16.1` is starting, and its status meanwhile.
    pub(super) start_up: (usize, Value),
}

fn title(object: &Value) -> String {
    format!("{} {}", object["kind"].as_str().unwrap(), object["metadata"]["name"].as_str().unwrap())
}

fn mark<'a>(object: &'a Value, name: &str) -> &'a Value {
    &object["metadata"]["annotations"][format!("kustomize.toolkit.fluxcd.io/{name}")]
}

impl State {
    pub(super) fn put(&mut self, mut object: Value) {
        self.version += 1;
        object["metadata"]["uid"] = title(&object).into();
        object["metadata"]["resourceVersion"] = self.version.to_string().into();
        self.objects.insert(title(&object), object);
    }

    fn answer(&mut self, request: &LiveRequest) -> Result<Value, (u16, &'static str)> {
        self.requests += 1;
        self.writes += usize::from(matches!(request.verb, LiveVerb::Delete(..) | LiveVerb::Patch(_)));
        let key = format!("{} {}", request.resource.kind, request.name);
        let stored = self.objects.get(&key).cloned().ok_or((404, "not found"));
        let at = |version: Value| {
            stored.clone().and_then(|it| {
                Some(it).filter(|it| it["metadata"]["resourceVersion"] == version).ok_or((409, "conflict"))
            })
        };
        match &request.verb {
            _ if self.is_denied => Err((403, "cannot impersonate")),
            LiveVerb::List => Ok(
                json!({"items": self.objects.iter().filter(|(it, _)| it.starts_with(&key)).map(|it| it.1).collect::<Vec<_>>()}),
            ),
            LiveVerb::Get => stored,
            LiveVerb::Try(object, _) => self.refusal.map_or(Ok(object.clone()), Err),
            LiveVerb::Delete(_, version) => at(json!(version)).inspect(|_| _ = self.objects.remove(&key)),
            LiveVerb::Patch(patch) => at(patch["metadata"]["resourceVersion"].clone()).map(|mut object| {
                json_patch::merge(&mut object, patch);
                self.put(object.clone());
                object
            }),
            other => panic!("{other:?}"),
        }
    }
}

impl LiveObjects for Cluster {
    fn send<'a>(&'a self, request: &'a LiveRequest) -> BoxFuture<'a, Result<Value, LiveError>> {
        let answer = self.state().answer(request).map_err(|(code, text)| LiveError::new(code, text.into(), Vec::new()));
        Box::pin(async { answer })
    }
}

impl Cluster {
    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    /// Applies `objects` as the `Kustomization` of the application does. It fails on a smaller claim.
    pub(super) fn apply(&self, kustomization: &Value, objects: &[Value]) -> bool {
        if let Some(suffix) = kustomization["spec"]["nameSuffix"].as_str() {
            let job = if kustomization["spec"]["path"].as_str().unwrap().ends_with('1') { "first" } else { "second" };
            let status = json!({"conditions": [{"type": "Complete", "status": "True"}]});
            self.state().put(json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": format!("{job}{suffix}")}, "status": status}));
        }
        if kustomization["metadata"]["name"] != "konfidence" || objects.is_empty() {
            return true;
        }
        let mut wanted: BTreeMap<_, _> = objects.iter().map(|object| (title(object), object.clone())).collect();
        for container in wanted.values_mut().filter_map(|object| object.pointer_mut("/spec/template/spec/containers/0"))
        {
            let pin = items(&kustomization["spec"]["images"])
                .find(|pin| pin["name"] == format!("{}$", container["image"].as_str().unwrap()));
            container["image"] = format!(
                "{}{}",
                container["image"].as_str().unwrap(),
                pin.map_or(String::new(), |pin| format!("@{}", pin["digest"].as_str().unwrap()))
            )
            .into();
        }
        for patch in items(&kustomization["spec"]["patches"]).filter(|patch| patch["target"]["name"].is_string()) {
            let target = title(&json!({"kind": patch["target"]["kind"], "metadata": patch["target"]}));
            match serde_json::from_str(patch["patch"].as_str().unwrap()).unwrap() {
                Value::Array(all) => {
                    for operation in all {
                        let (parent, field) = operation["path"].as_str().unwrap().rsplit_once('/').unwrap();
                        let parent = wanted.get_mut(&target).unwrap().pointer_mut(parent).unwrap();
                        parent[field] = operation["value"].clone();
                    }
                }
                _ => _ = wanted.remove(&target),
            }
        }
        let mut state = self.state();
        let size = |claim: &Value| claim["spec"]["resources"]["requests"]["storage"].as_u64();
        if wanted.iter().any(|(title, object)| state.objects.get(title).and_then(size) > size(object)) {
            return false;
        }
        for dropped in std::mem::replace(&mut state.inventory, wanted.keys().cloned().collect()) {
            let is_kept = |object: &Value| ["prune", "reconcile"].iter().any(|name| mark(object, name) == "disabled");
            let holds_data =
                ["Cluster", "PersistentVolumeClaim", "StatefulSet"].iter().any(|kind| dropped.starts_with(kind));
            if !wanted.contains_key(&dropped) && !holds_data && !state.objects.get(&dropped).is_some_and(is_kept) {
                state.objects.remove(&dropped);
            }
        }
        for (title, mut object) in wanted {
            let present = state.objects.get(&title).cloned().unwrap_or_default();
            if mark(&present, "reconcile").is_null() {
                object["metadata"]["annotations"] = present["metadata"]["annotations"].clone();
                object["metadata"]["labels"] = json!({"kustomize.toolkit.fluxcd.io/name": "konfidence", "kustomize.toolkit.fluxcd.io/namespace": kustomization["metadata"]["namespace"]});
                if object["spec"]["template"].is_object() && object["spec"]["replicas"].is_null() {
                    object["spec"]["replicas"] = present["spec"]["replicas"].as_u64().unwrap_or(1).into();
                }
                state.put(object);
            }
        }
        true
    }

    /// Gives each workload one pod. One that is no longer wanted takes a call to end, and one with the argument `typo` crashes.
    pub(super) fn run_pods(&self) {
        let mut state = self.state();
        state.objects.retain(|_, object| object["metadata"]["deletionTimestamp"].is_null());
        let workloads = state.objects.clone().into_values().filter(|it| it["spec"]["replicas"].as_u64() > Some(0));
        let mut pods = BTreeMap::new();
        for mut workload in workloads {
            let spec = workload["spec"]["template"]["spec"].clone();
            let name = workload["metadata"]["name"].as_str().unwrap();
            let is_ready = spec["containers"][0]["args"][0] != "typo";
            let status = json!({"name": "it", "ready": is_ready, "restartCount": u8::from(!is_ready), "state": {"terminated": {"exitCode": 1}}});
            let owner = json!({"controller": true, "kind": workload["kind"], "name": name});
            let metadata = json!({"name": format!("{name}-0"), "ownerReferences": [owner], "labels": {"controller-revision-hash": spec.to_string()}});
            let ready = json!([{"type": "Ready", "status": if is_ready { "True" } else { "False" }}]);
            let pod = json!({"kind": "Pod", "metadata": metadata, "spec": spec, "status": {"containerStatuses": [status], "conditions": ready}});
            // A StatefulSet replaces no pod that is not ready.
            let stuck = state.objects.get(&title(&pod)).filter(|it| it["status"]["conditions"][0]["status"] == "False");
            let mut pod = stuck.cloned().unwrap_or(pod);
            let mut ready = u8::from(is_ready && stuck.is_none());
            if spec["containers"][0]["image"] == "postgres:16.1" && state.start_up.0 > 0 {
                state.start_up.0 -= 1;
                (pod["status"], ready) = (state.start_up.1.clone(), 0);
            }
            workload["status"] = json!({"updateRevision": spec.to_string(), "replicas": 1, "updatedReplicas": 1, "readyReplicas": ready, "availableReplicas": ready});
            state.objects.insert(title(&workload), workload);
            pods.insert(title(&pod), pod);
        }
        for (title, pod) in &mut state.objects {
            if pod["spec"]["containers"].is_array()
                && pod["metadata"]["ownerReferences"][0]["kind"] != "Job"
                && !pods.contains_key(title)
            {
                pod["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z".into();
            }
        }
        for pod in pods.into_values() {
            state.put(pod);
        }

        let volumes: Vec<_> = state.objects.values().flat_map(|pod| items(&pod["spec"]["volumes"])).collect();
        let claims = volumes.iter().filter(|volume| volume["persistentVolumeClaim"].is_object());
        assert!(claims.count() <= 1, "D75: two databases run: {:?}", state.objects.keys());
        for config in volumes.iter().filter_map(|volume| volume["configMap"]["name"].as_str()) {
            assert!(state.objects.contains_key(&format!("ConfigMap {config}")), "D78: a pod lacks {config}");
        }
    }

    /// Returns the names of all objects of a kind, with a value of each.
    pub(super) fn show(&self, kind: &str, pointer: &str) -> String {
        let state = self.state();
        let all = state.objects.values().filter(|object| object["kind"] == kind);
        let show = |it: &Value| {
            format!("{}={}", it["metadata"]["name"], it.pointer(pointer).unwrap_or(&Value::Null)).replace('"', "")
        };
        all.map(show).collect::<Vec<_>>().join(" ")
    }
}
