//! What the pods of one namespace show about its stores.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

#[derive(Default)]
pub(super) struct Pods {
    by_name: BTreeMap<String, Value>,
    /// The containers of stores that have been ready, and still run.
    stores: BTreeSet<String>,
    /// Number of such containers that have ended.
    pub(super) restarts: usize,
    /// Two databases have run at once. All of them are behind one Service, whether or not they share a directory.
    pub(super) had_two_databases: bool,
}

fn container(pod: &Value) -> &Value {
    &pod["status"]["containerStatuses"][0]
}

fn runs(pod: &Value) -> bool {
    container(pod)["state"]["running"].is_object()
}

impl Pods {
    pub(super) fn note(&mut self, pod: Value, is_gone: bool) {
        let name = pod["metadata"]["name"].to_string();
        if is_gone {
            self.by_name.remove(&name);
        } else {
            self.by_name.insert(name, pod);
        }

        let running = self.by_name.values().filter(|pod| pod["metadata"]["labels"]["role"] == "store" && runs(pod));
        let mut stores = BTreeSet::new();
        let mut databases = 0;
        for pod in running {
            let id = container(pod)["containerID"].to_string();
            if container(pod)["ready"] == true || self.stores.contains(&id) {
                stores.insert(id);
            }
            databases += usize::from(pod["metadata"]["labels"]["app"] == "db");
        }
        self.restarts += self.stores.difference(&stores).count();
        self.stores = stores;
        self.had_two_databases |= databases > 1;
    }

    /// Returns whether no pod is ending, and only the front end of `version` is left, apart from the copies of aborted vectors.
    pub(super) fn have_settled(&self, version: u32) -> bool {
        self.by_name.values().all(|pod| {
            let labels = &pod["metadata"]["labels"];
            let is_copy = labels["konfidence.cloud/copy"].as_str().is_some_and(|copy| copy != "in-place");
            let is_outdated = labels["version"].as_str().is_some_and(|own| own != version.to_string());
            pod["metadata"]["deletionTimestamp"].is_null() && (is_copy || !is_outdated)
        })
    }
}
