//! All writes of Konfidence's kinds, as etcd has ordered them, and the check of the gates on that record.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::thread;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk::clock::{Clock, SystemClock};
use real_apiserver::etcd::{self, Write};
use serde_json::Value;
use tokio::sync::watch;

use crate::routing::world::until;

#[derive(Clone)]
pub(super) struct History {
    etcd: String,
    /// Each with the time at which it arrived here.
    writes: Arc<Mutex<Vec<(Write, Timestamp)>>>,
    /// The last revision of any kind.
    revision: watch::Receiver<u64>,
}

fn text(object: &Value, pointer: &str) -> String {
    object.pointer(pointer).and_then(Value::as_str).unwrap_or_default().to_owned()
}

impl History {
    pub(super) fn record(url: &str) -> Self {
        let (all, (seen, revision)) = (etcd::writes(url).unwrap(), watch::channel(0));
        let history = Self { etcd: url.to_owned(), writes: Arc::default(), revision };
        let writes = history.writes.clone();
        thread::spawn(move || {
            for write in all {
                let revision = write.revision;
                if write.object()["apiVersion"] == "konfidence.cloud/v1alpha1" {
                    writes.lock().unwrap().push((write, SystemClock.now()));
                }
                seen.send_replace(revision);
            }
        });
        history
    }

    /// Waits until it has all writes so far.
    pub(super) async fn catch_up(&self) {
        let last = etcd::revision(&self.etcd).unwrap();
        until("the history is complete", async || *self.revision.borrow() >= last).await;
    }

    /// Waits for `count` further writes.
    pub(super) async fn after_writes(&self, count: usize) {
        let length = || self.writes.lock().unwrap().len();
        let (wanted, mut revision) = (length() + count, self.revision.clone());
        while length() < wanted {
            revision.changed().await.unwrap();
        }
    }

    /// Returns each new text at `pointer` in the objects of `kind` that `is_meant`, in their order.
    pub(super) fn values(&self, kind: &str, pointer: &str, is_meant: impl Fn(&Value) -> bool) -> Vec<String> {
        let writes = self.writes.lock().unwrap();
        let changes =
            writes.iter().filter(|(it, _)| it.new["kind"] == kind && it.changes(pointer) && is_meant(&it.new));
        changes.map(|(it, _)| text(&it.new, pointer)).filter(|text| !text.is_empty()).collect()
    }

    pub(super) fn published(&self) -> Vec<String> {
        self.values("VectorTemplate", "/status/latestVector", |_| true)
    }

    pub(super) fn promoted_to(&self, stage: &str) -> Vec<String> {
        self.values("Stage", "/spec/vector", |it| it["metadata"]["name"] == stage)
    }

    pub(super) fn deployed_for(&self, stage: &str) -> Vec<String> {
        self.values("VectorDeployment", "/spec/vector", |it| text(it, "/metadata/name").starts_with(stage))
    }

    /// Checks each write of a vector to the stage test: `approver` had approved its promotion, and dev had served it for
    /// `soak`. The promotions in `rollbacks` need no soak.
    pub(super) fn check_gates(&self, approver: &str, soak: SignedDuration, rollbacks: &[String]) -> Result<(), String> {
        let (writes, mut promotions) = (self.writes.lock().unwrap(), BTreeMap::new());
        let time = |object: &Value, pointer| text(object, pointer).parse::<Timestamp>().unwrap();
        let (mut dev, mut deployed_at) = (&Value::Null, BTreeMap::new());
        for (write, arrived) in writes.iter() {
            let (name, vector) = (text(&write.new, "/metadata/name"), text(&write.new, "/spec/vector"));
            match (&*text(&write.new, "/kind"), &*name) {
                ("VectorPromotion", _) => drop(promotions.insert(name, &write.new)),
                ("VectorDeployment", _) if name.starts_with("dev") => {
                    deployed_at.insert(vector, time(&write.new, "/metadata/creationTimestamp"));
                }
                ("Stage", "dev") => dev = &write.new,
                ("Stage", "test") if vector != text(&write.old, "/spec/vector") => {
                    let by =
                        text(&write.new, "/metadata/annotations/konfidence.cloud~1promoted-by").replace("bakery/", "");
                    let promotion = promotions.get(&by).filter(|it| it["spec"]["vector"] == *vector);
                    if promotion.is_none_or(|it| it["status"]["approval"]["approvedBy"] != approver) {
                        return Err(format!("{vector} reached test without an approval: {promotion:?}"));
                    }
                    // The time of the activation is the controller's; those before and after it are not.
                    let since = || time(dev, "/status/active/activatedAt");
                    let has_soaked = dev["status"]["active"]["vector"] == *vector
                        && deployed_at[&vector] <= since()
                        && since() + soak <= *arrived;
                    if !has_soaked && !rollbacks.contains(&by) {
                        return Err(format!("{vector} reached test at {arrived} without its soak: {}", dev["status"]));
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }
}
