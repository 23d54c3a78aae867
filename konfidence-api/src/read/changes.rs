//! What has changed, and how many objects each namespace has.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use tokio::sync::watch;

use crate::auth::Resource;
use crate::lock::lock;

#[derive(Default)]
pub(crate) struct Changes {
    state: Mutex<State>,
    versions: watch::Sender<u64>,
}

#[derive(Default)]
struct State {
    followed: BTreeSet<Resource>,
    version: u64,
    /// For each project, the version of the last change that the right to list a kind in a namespace reveals.
    changed: BTreeMap<String, BTreeMap<(String, Resource), u64>>,
    numbers: BTreeMap<Resource, BTreeMap<String, usize>>,
}

impl Changes {
    /// Notes that `resource` is followed. Returns `false` if it was already.
    pub(super) fn begin(&self, resource: Resource) -> bool {
        lock(&self.state).followed.insert(resource)
    }

    /// Wakes the streams of `project` whose user may list `resource` in `namespace`.
    pub(crate) fn publish(&self, project: &str, namespace: &str, resource: Resource) {
        let mut state = lock(&self.state);
        state.version += 1;
        let version = state.version;
        state.changed.entry(project.to_owned()).or_default().insert((namespace.to_owned(), resource), version);
        self.versions.send_replace(version);
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<u64> {
        self.versions.subscribe()
    }

    /// Returns the present version, and what has changed after `version` in one project or in all.
    pub(crate) fn since(&self, version: u64, project: Option<&str>) -> (u64, Vec<(String, Resource)>) {
        let state = lock(&self.state);
        let projects: Vec<_> = match project {
            Some(project) => state.changed.get(project).into_iter().collect(),
            None => state.changed.values().collect(),
        };
        let newer = projects.into_iter().flatten().filter(|(_, changed)| **changed > version);
        (state.version, newer.map(|(topic, _)| topic.clone()).collect())
    }

    pub(super) fn count(&self, namespace: &str, resource: &Resource, added: isize) {
        let mut state = lock(&self.state);
        let numbers = state.numbers.entry(resource.clone()).or_default();
        match numbers.remove(namespace).unwrap_or_default().saturating_add_signed(added) {
            0 => {}
            number => _ = numbers.insert(namespace.to_owned(), number),
        }
    }

    pub(crate) fn number(&self, namespace: &str, resource: &Resource) -> usize {
        lock(&self.state).numbers.get(resource).and_then(|numbers| numbers.get(namespace)).copied().unwrap_or_default()
    }

    pub(super) fn namespaces_with(&self, resources: &[Resource]) -> BTreeSet<String> {
        let state = lock(&self.state);
        resources.iter().filter_map(|resource| state.numbers.get(resource)).flat_map(BTreeMap::keys).cloned().collect()
    }
}
