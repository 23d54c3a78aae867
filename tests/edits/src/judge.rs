//! The invariants. They read only the objects of the namespace and what `status` says, so they serve any cluster.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_sim::internal::fixture::{items, text};
use konfidence_types::deployer::COPY_LABEL;
use serde_json::{Value, json};

use crate::app::{App, NEIGHBOUR};

/// Maximum number of copies that have pods at once.
const MAX_COPIES: usize = 3;

/// One look at a stage.
#[derive(Clone, Debug, Default)]
pub struct Seen {
    /// The objects of its namespace.
    pub objects: Vec<Value>,
    /// The versions that `status` names as answering. `None`: the plain tools run it.
    pub named: Option<BTreeSet<u32>>,
    /// What `status` says besides.
    pub remarks: String,
}

/// What has been seen so far.
#[derive(Debug, Default)]
pub struct Judge {
    /// The uid of each claim, and the highest major version that has run on it.
    claims: BTreeMap<String, (String, u32)>,
    /// The uid and the spec of each object of the neighbour.
    foreign: BTreeMap<String, Value>,
    /// The generated password and the worker's image with which each version has first served.
    served_with: BTreeMap<u32, (Value, Value)>,
    /// The builds of the worker, by its image.
    builds: BTreeMap<String, u32>,
    /// All that has been violated.
    pub faults: BTreeSet<String>,
}

pub(crate) fn name(object: &Value) -> &str {
    text(&object["metadata"]["name"])
}

pub(crate) fn title(object: &Value) -> String {
    format!("{} {}", text(&object["kind"]), name(object))
}

pub(crate) fn is_ending(object: &Value) -> bool {
    !object["metadata"]["deletionTimestamp"].is_null()
}

pub(crate) fn is_ready(pod: &Value) -> bool {
    !is_ending(pod) && items(&pod["status"]["conditions"]).any(|it| it["type"] == "Ready" && it["status"] == "True")
}

pub(crate) fn selects(service: &Value, pod: &Value) -> bool {
    let selector = service["spec"]["selector"].as_object();
    selector.is_some_and(|all| all.iter().all(|(label, value)| pod["metadata"]["labels"][label] == *value))
}

fn is_foreign(object: &Value) -> bool {
    object["metadata"]["annotations"]["meta.helm.sh/release-name"] == "neighbour"
        || object["metadata"]["labels"][NEIGHBOUR].is_string()
}

fn version_of(pod: &Value) -> Option<u32> {
    text(&pod["metadata"]["labels"]["version"]).parse().ok()
}

impl Seen {
    fn of_kind<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Value> {
        self.objects.iter().filter(move |object| object["kind"] == kind)
    }

    fn find(&self, wanted: &str) -> &Value {
        self.objects.iter().find(|object| title(object) == wanted).unwrap_or(&Value::Null)
    }

    /// Returns the versions of the pods that the Service `web` leads to.
    pub fn answering(&self) -> BTreeSet<u32> {
        let web = self.find("Service web");
        self.of_kind("Pod").filter(|pod| selects(web, pod) && is_ready(pod)).filter_map(version_of).collect()
    }

    /// Returns whether a pod of this version has crashed, or cannot be created.
    pub fn is_failing(&self, version: u32) -> bool {
        let has_crashed = |pod: &Value| items(&pod["status"]["containerStatuses"]).any(|it| it["restartCount"] != 0);
        !self.find("LimitRange small").is_null()
            || self.of_kind("Pod").any(|pod| version_of(pod) == Some(version) && has_crashed(pod))
    }

    /// Returns whether the front end of `app` has ready pods, and only those, which is what `kubectl rollout status` waits for.
    pub fn has_rolled_out(&self, app: &App) -> bool {
        let owner =
            |pod: &Value| text(&pod["metadata"]["ownerReferences"][0]["kind"]).replace("ReplicaSet", "Deployment");
        let is_own = |pod: &&Value| name(pod).starts_with(&app.web) && owner(pod) == app.web_kind;
        let pods: Vec<_> = self.of_kind("Pod").filter(is_own).collect();
        !pods.is_empty() && pods.iter().all(|pod| is_ready(pod) && version_of(pod) == Some(app.version))
    }

    /// Returns whether the application owns an object that is given as `KIND NAME`.
    pub(crate) fn has_own(&self, title: &str) -> bool {
        !self.find(title).is_null() && !is_foreign(self.find(title))
    }

    /// Returns the workloads that have pods, without the suffix of a copy.
    pub(crate) fn running(&self) -> BTreeSet<String> {
        let workloads = self.of_kind("Deployment").chain(self.of_kind("StatefulSet"));
        workloads.filter(|workload| workload["spec"]["replicas"] != 0).map(plain_title).collect()
    }

    pub(crate) fn claims(&self) -> BTreeSet<String> {
        self.of_kind("PersistentVolumeClaim").map(|claim| name(claim).to_owned()).collect()
    }
}

fn plain_title(object: &Value) -> String {
    let suffix = format!("-{}", text(&object["metadata"]["labels"][COPY_LABEL]));
    title(object).trim_end_matches(&suffix).to_owned()
}

impl Judge {
    /// Checks what has to hold after every write.
    pub fn after_write(&mut self, seen: &Seen) {
        for claim in seen.of_kind("PersistentVolumeClaim") {
            self.claims.entry(name(claim).into()).or_insert_with(|| (text(&claim["metadata"]["uid"]).into(), 0));
        }
        for (claim, (uid, highest)) in &mut self.claims {
            let live = seen.find(&format!("PersistentVolumeClaim {claim}"));
            if live["metadata"]["uid"] != *uid || is_ending(live) {
                self.faults.insert(format!("a claim is lost: {claim}"));
            }
            let pod = seen.find(&claim.replace("data-", "Pod "));
            let main = items(&pod["spec"]["containers"]).find(|container| container["name"] == "postgres");
            let major = main.and_then(|main| text(&main["image"]).split([':', '@']).nth(1)?.parse().ok());
            if major.is_some_and(|major| major < *highest) {
                self.faults.insert(format!("an old database starts on new files: {claim}"));
            }
            *highest = major.filter(|_| is_ready(pod)).unwrap_or(0).max(*highest);
        }

        let essence = |object: &Value| {
            let metadata = &object["metadata"];
            // An object that was ours first keeps some of our labels for a while.
            let labels = Some(&metadata["labels"]).filter(|labels| labels[NEIGHBOUR].is_string());
            json!([metadata["uid"], object["spec"], is_foreign(object), labels])
        };
        for object in seen.objects.iter().filter(|object| is_foreign(object)) {
            self.foreign.entry(title(object)).or_insert_with(|| essence(object));
        }
        let touched = self.foreign.iter().filter(|(title, first)| essence(seen.find(title)) != **first);
        self.faults.extend(touched.map(|(title, _)| format!("a foreign object is lost or changed: {title}")));

        let labels = seen.of_kind("Deployment").filter_map(|it| it["metadata"]["labels"][COPY_LABEL].as_str());
        if labels.filter(|id| *id != "in-place").collect::<BTreeSet<_>>().len() > MAX_COPIES {
            self.faults.insert("too many copies run".into());
        }
    }

    /// Returns what keeps `app` from being all that runs. It remembers nothing, so a caller can wait until it is empty.
    pub fn differences(seen: &Seen, app: &App) -> Vec<String> {
        let mut faults = Vec::new();
        let answering = seen.answering();
        if answering != [app.version].into() {
            faults.push(format!("the wrong versions answer: {answering:?} for {}", app.version));
        }
        if seen.named.as_ref().is_some_and(|named| *named != answering) {
            faults.push(format!("status is wrong: it names {:?}, and {answering:?} answer", seen.named));
        }
        let wanted: BTreeSet<_> = app.objects("").iter().map(title).collect();
        let kinds = ["Deployment", "StatefulSet", "Service", "LimitRange"];
        for object in kinds.iter().flat_map(|kind| seen.of_kind(kind)).filter(|object| !is_foreign(object)) {
            let title = plain_title(object);
            let is_kept = object["spec"]["replicas"] == 0 && seen.remarks.contains(&title);
            if !wanted.contains(&title) && !is_kept {
                faults.push(format!("an object is left that is not reported as kept, or that runs: {title}"));
            }
        }
        let running = seen.running();
        let workloads =
            wanted.iter().filter(|title| title.starts_with("Deployment") || title.starts_with("StatefulSet"));
        faults.extend(workloads.filter(|it| !running.contains(*it)).map(|it| format!("a workload does not run: {it}")));
        let is_unsettled = |pod: &&Value| !is_ready(pod) && pod["metadata"]["ownerReferences"][0]["kind"] != "Job";
        faults.extend(seen.of_kind("Pod").find(is_unsettled).map(|pod| format!("a pod is not ready: {}", name(pod))));
        faults
    }

    /// Checks a stage at rest in which `app` should serve.
    pub fn at_rest(&mut self, seen: &Seen, app: &App) {
        self.after_write(seen);
        self.faults.extend(Self::differences(seen, app));
        let token = &seen.find("Secret token")["data"];
        let image = &seen.find("Deployment bridge")["spec"]["template"]["spec"]["containers"][0]["image"];
        let (first_token, first_image) =
            self.served_with.entry(app.version).or_insert_with(|| (token.clone(), image.clone()));
        if app.has_token && first_token != token {
            self.faults.insert("a generated password has not returned".into());
        }
        // The plain tools name only the tag.
        if let Some(build) = app.bridge.filter(|_| seen.named.is_some())
            && (first_image != image || *self.builds.entry(text(image).into()).or_insert(build) != build)
        {
            self.faults.insert("another build of the worker runs".into());
        }
    }
}
