//! Watches: no event may be lost by a kill, and a watch from before it continues or expires.

use futures::{AsyncBufReadExt, TryStreamExt};
use serde_json::Value;
use tokio::task::JoinHandle;

use crate::crash::history::{Facts, Key, Kind, version};
use crate::crash::server::{Api, Response};

/// An event of a watch.
#[derive(Clone, Debug)]
pub(crate) struct Seen {
    pub(crate) key: Key,
    pub(crate) version: u64,
}

/// Watches of every kind.
pub(crate) struct Watcher(Vec<JoinHandle<Vec<Seen>>>);

impl Watcher {
    /// Continues from the maximum version before the kill, and lists again if that has expired.
    pub(crate) fn start(api: &Api, facts: &Facts) -> Self {
        let from = facts.newest;
        Self(Kind::ALL.map(|kind| tokio::spawn(watch(api.clone(), kind, from))).into())
    }

    /// Returns the events that were received until the kill.
    pub(crate) async fn end(self) -> Vec<Seen> {
        let mut all = Vec::new();
        for watch in self.0 {
            all.extend(watch.await.expect("no assertion of a watch fails"));
        }
        all
    }
}

async fn watch(api: Api, kind: Kind, from: u64) -> Vec<Seen> {
    let mut seen = Vec::new();
    if from > 0 && !follow(&api, kind, from, &mut seen).await {
        return seen;
    }
    let Response::Ok(list) = api.send("GET", kind.path(), None).await else { return seen };
    assert!(!follow(&api, kind, version(&list), &mut seen).await, "a fresh version is not expired");
    seen
}

/// Follows a watch to its end; returns whether its version had expired.
async fn follow(api: &Api, kind: Kind, from: u64, seen: &mut Vec<Seen>) -> bool {
    let path = format!("{}?watch=1&resourceVersion={from}", kind.path());
    let Some(stream) = api.watch(&path).await else { return false };
    let mut lines = Box::pin(stream).lines();
    let mut last = from;
    while let Ok(Some(line)) = lines.try_next().await {
        // The kill may cut off the last line.
        let Ok(event) = serde_json::from_str::<Value>(&line) else { return false };
        if event["type"] == "ERROR" {
            assert_eq!(event["object"]["code"], 410, "{event}");
            assert_eq!(last, from, "a watch does not expire after an event");
            return true;
        }
        let version = version(&event["object"]);
        assert!(version > last, "versions grow: {version} after {last}");
        last = version;
        let name = event["object"]["metadata"]["name"].as_str().expect("a name").to_owned();
        seen.push(Seen { key: Key { kind, name }, version });
    }
    false
}
