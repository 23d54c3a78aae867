//! Laws of cluster-scoped kinds, of kinds that are not served, and of kinds that are parsed tolerantly.

use konfidence_types::{Stage, StageSpec};
use serde_json::json;

use super::fixture::{conflicts, equal, fails, holds, patch, shows, states};
use super::probe::{ClusterProbe, ClusterProbeSpec, UnservedProbe, UnservedProbeSpec};
use super::{Breach, Fixture, LawResult, Subject};
use crate::store::{Key, ObjectStore, ObjectWatch, Patch, Query, StoreError, Version, WatchEvent};

/// A cluster-scoped object is created, read, listed, patched and deleted under a key without a namespace.
pub(super) async fn a_cluster_scoped_object_has_no_namespace<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    // The name of the site's namespace is unique in the store.
    let key = Key::<ClusterProbe>::cluster(&at.namespace);
    let created = at.store.create(&ClusterProbe::new(key.name(), ClusterProbeSpec { value: 1 })).await?;
    let patched = at.store.patch(&key, &Patch::edit(&*created, |probe| probe.spec.value = 2)).await?;
    shows("the patched object", at.store.get_live(&key).await?.as_ref(), Some(&patched))?;
    let listed = states(&at.store.list(&Query::<ClusterProbe>::all()).await?.items);
    let version = Version::of(&*patched);
    holds("the list has it", listed.contains(&format!("{key} at {}", version.resource_version)))?;
    let stale = Version { uid: "other".into(), ..Version::of(&*created) };
    conflicts("a delete of another object", at.store.delete(&key, &stale.into()).await)?;
    at.store.delete(&key, &version.into()).await?;
    shows("the deleted object", at.store.get_live(&key).await?.as_ref(), None)
}

/// Requests for a kind without a definition fail with `NotServed`; its objects are never reported as absent.
pub(super) async fn a_kind_that_is_not_served_is_an_error<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let mut probe = UnservedProbe::new("dev", UnservedProbeSpec {});
    probe.metadata.namespace = Some(at.namespace.clone());
    let Err(refused) = at.store.create(&probe).await else {
        return Err(Breach::NotApplicable("the store serves every kind".into()));
    };
    let (key, here) = (Key::of(&probe), Query::<UnservedProbe>::within(&at.namespace));
    let version = Version { uid: "any".into(), resource_version: "1".into() };
    let results = [
        ("a create", Err(refused)),
        ("a read", at.store.get(&key).await.map(drop)),
        ("a live read", at.store.get_live(&key).await.map(drop)),
        ("a list", at.store.list(&here).await.map(drop)),
        ("a live list", at.store.list_live(&here).await.map(drop)),
        ("a delete", at.store.delete(&key, &version.into()).await),
    ];
    let is_not_served = |error: &StoreError| matches!(error, StoreError::NotServed { .. });
    results.into_iter().try_for_each(|(what, result)| fails(what, result, "NotServed", is_not_served))
}

/// A Stage whose status does not parse as a whole is read with the fields that do parse (P59).
pub(super) async fn a_stage_with_a_damaged_status_is_read<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let mut stage = Stage::new("prod", StageSpec { vector: "bakery//menu:2".into() });
    stage.metadata.namespace = Some(at.namespace.clone());
    let created = at.store.create(&stage).await?;
    let (key, here) = (Key::of(&stage), Query::<Stage>::within(&at.namespace));
    let watch = at.store.watch(&here, Some(&Version::of(&*created).resource_version)).await?;

    // An API server accepts this time, which is later than any `Timestamp`.
    let time = "9999-12-31T23:59:59Z";
    let damaged =
        json!({"type": "Ready", "status": "True", "reason": "Ready", "message": "", "lastTransitionTime": time});
    let status = json!({"status": {"conditions": [damaged], "vectorHistory": ["bakery//menu:1"]}});
    let written = match at.store.patch_status(&key, &patch(&*created, status)).await {
        Err(StoreError::Invalid { .. }) => return Err(Breach::NotApplicable("the store refuses the damage".into())),
        Err(StoreError::Unreadable(_)) => {
            let remedy = "the Stage is unreadable; if an object does not parse, try `store::narrowed`";
            return Err(Breach::Broken(remedy.into()));
        }
        written => written?,
    };
    let watched = match at.watching(watch).next().await? {
        WatchEvent::Modified(stage) => Some(stage),
        _ => None,
    };
    let reads = [
        ("the Stage that the patch returns", Some(written)),
        ("the Stage in a live read", at.store.get_live(&key).await?),
        ("the Stage in a list", at.store.list(&here).await?.items.pop()),
        ("the Stage in a watch", watched),
    ];
    let intact = Some((stage.spec, vec!["bakery//menu:1".to_owned()]));
    reads.into_iter().try_for_each(|(what, read)| {
        let seen = read.and_then(|read| Some((read.spec.clone(), read.status.clone()?.vector_history)));
        equal(what, &seen, &intact)
    })
}
