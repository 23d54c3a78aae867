//! What the appliers' lists of resources say about data: what a version has dropped, and what a chart has changed (V101).

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_base::images::is_known_store;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::to_the_second;
use konfidence_sdk_core::marks::failures::DroppedStore;
use konfidence_sdk_core::marks::ledger::Ledger;

use crate::load::View;
use crate::observe::{Kind, Observed, Sight};
use crate::record::{Inventory, Release};

/// How much earlier than Konfidence an applier may get a commit.
const LEAD: SignedDuration = SignedDuration::from_mins(5);
/// Maximum numbers of the stores and of the drops that a ledger keeps.
const MAX_STORES: usize = 64;
const MAX_DROPPED: usize = 16;

fn has_kind(resource: &str, kinds: &[&str]) -> bool {
    resource.split(' ').next().is_some_and(|kind| kinds.contains(&kind))
}

fn keeps_data(resource: &str) -> bool {
    has_kind(resource, &["PersistentVolumeClaim", "StatefulSet"])
}

/// Returns all that the stage's own appliers list. `None`: one of them has no list now.
fn resources(view: &View) -> Option<BTreeSet<String>> {
    let is_applier =
        |it: &&Observed| it.shared_with.is_none() && ![Kind::Deployment, Kind::StatefulSet].contains(&it.name.kind);
    let lists: Vec<_> = view.observed.iter().filter(is_applier).map(Observed::resources).collect::<Option<_>>()?;
    (!lists.is_empty() && view.loss().is_none()).then(|| lists.into_iter().flatten().collect())
}

/// Notes the stores that the appliers list, and which of them have left with the versions of `release`.
pub(super) fn note(view: &View, release: &Release, ledger: &mut Ledger, now: Timestamp) {
    let Some(mut listed) = resources(view) else { return };
    listed.retain(|resource| keeps_data(resource));
    ledger.dropped.retain(|dropped| !listed.contains(&dropped.resource));
    for gone_at in ledger.stores.values_mut() {
        gone_at.get_or_insert(to_the_second(now));
    }
    ledger.stores.extend(listed.into_iter().take(MAX_STORES).map(|resource| (resource, None)));
    ledger.stores.retain(|_, gone_at| gone_at.is_none_or(|time| now < after(time, LEAD)));
    if view.is_active(&release.id) {
        return;
    }
    let present = ledger.present().unwrap_or_default();
    for (resource, _) in ledger.stores.extract_if(.., |_, gone_at| gone_at.is_some()) {
        let versions = release.changed.iter().filter_map(|name| Some((name.clone(), present.get(name)?.to_owned())));
        // An approval has only whole seconds, so one from just before this write must not seem to follow it.
        let since = to_the_second(after(now, SignedDuration::from_secs(1)));
        let new =
            versions.map(|(component, version)| DroppedStore { resource: resource.clone(), component, version, since });
        ledger.dropped.splice(..0, new);
    }
    ledger.dropped.truncate(MAX_DROPPED);
}

/// Returns what the stage has now. `None`: some of it is not known.
pub(super) fn inventory(view: &View) -> Option<Inventory> {
    let resources = resources(view).filter(|_| view.observed.iter().all(|object| object.sight == Sight::Pods))?;
    let is_observed = |resource: &String| {
        view.observed
            .iter()
            .any(|it| *resource == format!("{:?} {}/{}", it.name.kind, it.name.namespace, it.name.object))
    };
    let mut installers = resources.iter().filter(|it| has_kind(it, &["Application", "HelmRelease", "Kustomization"]));
    let mut stores = BTreeSet::new();
    for workload in view.observed.iter().flat_map(|object| &object.workloads) {
        stores.extend(workload.generation.map(|generation| format!("{}@{generation}", workload.id())));
        stores.extend(workload.images.iter().filter(|image| is_known_store(image)).cloned());
    }
    installers.all(is_observed).then_some(Inventory { resources, stores })
}

/// Returns whether going back to `before` would delete nothing but Deployments, Services and ConfigMaps, and touch no store.
pub(super) fn can_go_back_to(view: &View, before: &Inventory) -> bool {
    inventory(view).is_some_and(|present| {
        present.stores == before.stores
            && present
                .resources
                .difference(&before.resources)
                .all(|it| has_kind(it, &["Deployment", "Service", "ConfigMap"]))
            && !before.resources.difference(&present.resources).any(|resource| keeps_data(resource))
    })
}
