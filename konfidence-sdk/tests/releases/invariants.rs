//! What has to hold for prod after every write of a controller, in every test of this folder.

use std::sync::Mutex;

use konfidence_sdk::delivery::vector_id;
use konfidence_sdk::kernel::{Domain, Observer, Report, Task};
use konfidence_sdk::store::{MemoryStore, Object};
use konfidence_sdk_core::marks::{ABORTED, ALLOWANCE, MARK, RETURNED};
use konfidence_sdk_sim::internal::fixture::items;
use konfidence_types::cluster::Anchor;
use konfidence_types::delivery::{VectorActivation, VectorDeployment};
use konfidence_types::gateway::HttpRoute;

use super::world::{Stage, Value};

/// The cause of the unwinding with which a process dies.
pub(super) struct Killed;

pub(super) struct Invariants {
    store: MemoryStore,
    namespace: String,
    /// Number of writes after which the controllers are killed.
    pub(super) fuse: Mutex<Option<usize>>,
}

fn id(stage: &Value) -> String {
    let active = &stage["status"]["active"];
    if stage["metadata"]["annotations"][RETURNED.name()].is_string() && active["vector"] == stage["spec"]["vector"] {
        return active["vectorDeployment"].as_str().unwrap().into();
    }
    vector_id(
        "prod",
        stage["spec"]["vector"].as_str().unwrap_or_default(),
        stage["metadata"]["generation"].as_i64().unwrap_or(1),
    )
}

/// Returns the header that a request needs for `rule`, apart from that of the stage, and whether that is a pin to the active vector.
fn audience(rule: &Value) -> String {
    let mut headers = items(&rule["matches"][0]["headers"]);
    let header = headers.find(|header| header["name"] != "x-konfidence-stage");
    header.map(|it| format!("{} {}", it["name"], it["value"].as_str().unwrap().contains("=not-"))).unwrap_or_default()
}

/// R105: a proxy may combine the rule at an index of one route with the backends at that index of the next.
fn check_positions(old: &Value, new: &Value) {
    let [old, new] = [old, new].map(|route| route["spec"]["rules"].as_array().cloned().unwrap_or_default());
    let path = |rule: &Value| rule["matches"][0]["path"].clone();
    let service = |rule: &Value| rule["backendRefs"][0]["name"].clone();
    // A new path has no users yet, and the preview that has held its place leads to the same backend.
    let gains_users = |was: &Value, is: &Value| {
        service(was) == service(is) && !old.iter().any(|it| path(it) == path(is) && audience(it).is_empty())
    };
    let loses_path = old.iter().any(|was| !new.iter().any(|is| path(is) == path(was)));
    for (at, (was, is)) in old.iter().zip(&new).enumerate() {
        let keeps_path = path(was) == path(is) || (loses_path && audience(was).is_empty() && audience(is).is_empty());
        let loses_users =
            service(was) == service(is) && !new.iter().any(|it| path(it) == path(was) && audience(it).is_empty());
        assert!(
            keeps_path && (audience(was) == audience(is) || gains_users(was, is) || loses_users),
            "R105: rule {at} was {was}, and is {is}"
        );
    }
}

/// Returns the Services, which are named like their vectors, and the weights for requests without a header or a cookie.
pub(super) fn weights(route: &Value) -> Vec<(&str, i64)> {
    let defaults = items(&route["spec"]["rules"]).filter(|rule| audience(rule).is_empty());
    let backends = defaults.flat_map(|rule| items(&rule["backendRefs"]));
    backends
        .map(|it| (it["name"].as_str().unwrap(), it["weight"].as_i64().unwrap()))
        .filter(|(_, weight)| *weight > 0)
        .collect()
}

/// Returns the percentage of the vector that `stage` asks for.
pub(super) fn share(stage: &Value, route: &Value) -> i64 {
    let weights = weights(route);
    weights
        .iter()
        .find(|(name, _)| *name == id(stage))
        .map_or(0, |(_, own)| 100 * own / weights.iter().map(|it| it.1).sum::<i64>())
}

fn annotation(stage: &Value, name: &str) -> Value {
    stage["metadata"]["annotations"][name].as_str().map(|it| serde_json::from_str(it).unwrap()).unwrap_or_default()
}

impl Invariants {
    pub(super) fn new(store: &MemoryStore, namespace: &str) -> Self {
        Self { store: store.clone(), namespace: namespace.into(), fuse: Mutex::default() }
    }

    /// Returns an object before and after the last write.
    fn change<K: Object>(&self, name: &str) -> [Value; 2] {
        [1, 0].map(|back| {
            self.store
                .collection::<K>()
                .get_at(self.store.engine().revision() - back, &self.namespace, name)
                .unwrap()
                .map(|it| it.json().clone())
                .unwrap_or_default()
        })
    }

    fn check(&self) {
        let ([before, stage], [old_route, route]) =
            (self.change::<Stage>("prod"), self.change::<HttpRoute>("konfidence-stage-prod"));
        check_positions(&old_route, &route);
        let [mark, allowance, abort] =
            [MARK.name(), ALLOWANCE.name(), ABORTED.name()].map(|name| annotation(&before, name));
        let is_active = |it: &Value| it["status"]["active"]["vectorDeployment"] == id(&stage);
        if !is_active(&before) && (is_active(&stage) || share(&stage, &route) > share(&stage, &old_route)) {
            assert_ne!(abort["vector"], stage["spec"]["vector"], "G44: an aborted vector gains traffic");
            let is_own = allowance["activation"] == self.change::<VectorActivation>(&id(&stage))[1]["metadata"]["uid"];
            let allowed = allowance["traffic"].as_i64().filter(|_| is_own).unwrap_or(0);
            let allowed = if before["status"]["active"].is_null() { allowed.signum() * 100 } else { allowed };
            let is_allowed = share(&stage, &route) <= allowed && (!is_active(&stage) || allowance["step"].is_null());
            assert!(mark["rollout"] != true || is_allowed, "G40: more than the allowance {allowance}");
        }
        assert!(
            abort.is_null() || before["spec"] != stage["spec"] || annotation(&stage, ABORTED.name()) == abort,
            "G44: an abort is undone"
        );
        // The Services of an application are not named like its vectors, and its own tests check them.
        for (id, _) in weights(&route).into_iter().filter(|(name, _)| !name.starts_with("web-")) {
            let is_owned = !self.change::<VectorDeployment>(id)[1].is_null() || !self.change::<Anchor>(id)[1].is_null();
            assert!(is_owned, "G48: {id} is retired, and has traffic");
        }
    }
}

impl<D: Domain> Observer<D> for Invariants {
    fn step(&self, _: &D::Key, report: &Report<D>) {
        let is_stored = matches!(report.step.task, Task::Write(_));
        let is_write = is_stored || format!("{:?}", report.step.action) == "ChangeLiveObject";
        if is_write && report.result.as_ref().is_ok_and(|it| !it.is_nothing()) {
            if is_stored {
                self.check();
            }
            let left = self.fuse.lock().unwrap().take();
            match left {
                Some(0) => std::panic::resume_unwind(Box::new(Killed)),
                left => *self.fuse.lock().unwrap() = left.map(|left| left - 1),
            }
        }
    }
}
