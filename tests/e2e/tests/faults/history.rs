//! The watcher that checks every write.
//!
//! It watches etcd, not the API server: so it has one order across kinds, and no gap when the server restarts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use e2e::until;
use http::Request;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::store::Object;
use konfidence_sdk_sim::{Audit, Author, Violation};
use konfidence_types::annotation;
use kube::{Client, Config};
use real_apiserver::etcd::{self, Write};
use serde_json::{Value, json};

/// The zero byte in base64: as both ends of a range, all keys.
const ALL: &str = "AA==";

pub(crate) struct History {
    etcd: Client,
    state: Arc<Mutex<State>>,
}

pub(crate) struct State {
    pub(crate) audit: Audit,
    pub(crate) violations: Vec<Violation>,
    pub(crate) revision: u64,
    /// Number of vectors written to Stages.
    pub(crate) promoted: usize,
    /// Number of versions written to bindings.
    pub(crate) upgraded: usize,
    /// Whether no controller runs and all writes are the test's.
    pub(crate) by_hand: bool,
    /// The number of the last vector of each Stage, by name: unlike sequences and uids it means the same after a restore.
    vectors: BTreeMap<String, u64>,
    /// Each binding with each version that it was set to.
    versions: BTreeSet<String>,
}

fn post(path: &str, body: &Value) -> Request<Vec<u8>> {
    Request::post(path).body(body.to_string().into_bytes()).unwrap()
}

/// Parses `7` or `menu:7`.
fn number(text: &Value) -> u64 {
    text.as_str().unwrap().trim_start_matches("menu:").parse().unwrap()
}

impl History {
    pub(crate) fn record(url: &str, audit: Audit) -> Self {
        let (writes, client) = (etcd::writes(url).unwrap(), Config::new(url.parse().unwrap()));
        let (violations, promoted, upgraded, by_hand, vectors, versions) = Default::default();
        let state = State { audit, violations, revision: 1, promoted, upgraded, by_hand, vectors, versions };
        let state = Arc::new(Mutex::new(state));
        let history = Self { etcd: konfidence_kube::client::connect(client).unwrap(), state: state.clone() };
        std::thread::spawn(move || writes.for_each(|write| state.lock().unwrap().observe(&write)));
        history
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub(crate) fn all<K: Object>(&self) -> Vec<Arc<K>> {
        self.state().audit.store().collection::<K>().list(None).items.iter().map(|it| it.parse().unwrap()).collect()
    }

    /// Waits until all writes so far are checked, and returns the revision of the last.
    pub(crate) async fn catch_up(&self) -> u64 {
        let answer: Value = self.etcd.request(post("/v3/kv/range", &json!({"key": ALL}))).await.unwrap();
        let revision = number(&answer["header"]["revision"]);
        until("the history is complete", async || self.state().revision >= revision).await;
        revision
    }

    /// Makes etcd forget all revisions but the last.
    pub(crate) async fn compact(&self) {
        let request = post("/v3/kv/compaction", &json!({"revision": self.catch_up().await, "physical": true}));
        self.etcd.request::<Value>(request).await.unwrap();
    }
}

impl State {
    fn observe(&mut self, write: &Write) {
        let (revision, old, new, last) = (write.revision, &write.old, &write.new, write.object());
        assert!(revision - self.revision <= 1, "the history has a gap before {revision}");
        self.revision = revision;
        let changes = |pointer| write.changes(pointer);
        let (kind, name) = (last["kind"].as_str().unwrap_or_default(), &last["metadata"]["name"]);
        // In doubt a write is a controller's, which has the most to obey.
        let author = match kind {
            _ if self.by_hand || old.is_null() => Author::User,
            "VectorPromotion" if !new.is_null() && changes("/status/approval") => Author::Operation,
            "ResourceBinding" if changes("/status") => Author::Foreign,
            _ => Author::Controller,
        };
        self.violations.extend(self.audit.observe(last, new.is_null(), author, SystemClock.now()).err());

        let records = [old, new].map(|it| &it["metadata"]["annotations"][annotation::PROMOTIONS]);
        let is_new = match (author, kind) {
            (Author::Controller, "Stage") if records[0] != records[1] => {
                self.promoted += 1;
                let vector = number(&new["spec"]["vector"]);
                self.vectors.insert(name.to_string(), vector) < Some(vector)
            }
            (Author::Controller, "ResourceBinding") if changes("/spec/version") => {
                self.upgraded += 1;
                self.versions.insert(format!("{name} {}", new["spec"]["version"]))
            }
            _ => true,
        };
        if !is_new {
            let what = format!("{name} goes from {} to {}", old["spec"], new["spec"]);
            self.violations.push(Violation { statement: "only forwards", what });
        }
    }
}
