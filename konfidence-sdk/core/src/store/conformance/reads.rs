//! Laws of reads.

use kube::core::ResourceExt;

use super::fixture::{equal, set_color, set_history, set_value, shows, states};
use super::probe::{BY_COLOR, BY_TAG, Probe};
use super::{Fixture, LawResult, Subject};
use crate::store::{Index, Key, Listed, Object, ObjectStore, Query, Version};

/// Live reads show each write as soon as it was acknowledged.
pub(super) async fn a_live_read_shows_every_write<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let key = at.key::<Probe>("dev");
    let here = Query::<Probe>::within(&at.namespace);
    let created = at.store.create(&at.probe("dev")).await?;
    shows("the created object", at.store.get_live(&key).await?.as_ref(), Some(&created))?;
    let patched = at.store.patch(&key, &set_value(&created, 2)).await?;
    shows("the patched object", at.store.get_live(&key).await?.as_ref(), Some(&patched))?;
    let status = at.store.patch_status(&key, &set_history(&patched, 1)).await?;
    equal("the list", &states(&at.store.list_live(&here).await?.items), &states(std::slice::from_ref(&status)))?;
    at.store.delete(&key, &Version::of(&*status).into()).await?;
    equal("the list after the delete", &at.store.list_live(&here).await?.items, &Vec::new())
}

/// Reads that may be cached show one's own writes once they were acknowledged (promotion-protocol R1: a barrier).
pub(super) async fn a_read_shows_ones_own_writes<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let key = at.key::<Probe>("dev");
    let here = Query::<Probe>::within(&at.namespace);
    let created = at.store.create(&at.probe("dev")).await?;
    shows("the created object", at.store.get(&key).await?.as_ref(), Some(&created))?;
    let patched = at.store.patch(&key, &set_value(&created, 2)).await?;
    shows("the patched object", at.store.get(&key).await?.as_ref(), Some(&patched))?;
    let status = at.store.patch_status(&key, &set_history(&patched, 1)).await?;
    equal("the list", &states(&at.store.list(&here).await?.items), &states(std::slice::from_ref(&status)))?;
    at.store.delete(&key, &Version::of(&*status).into()).await?;
    shows("the deleted object", at.store.get(&key).await?.as_ref(), None)
}

/// Reading an object that does not exist returns that there is none.
pub(super) async fn an_absent_object_is_no_error<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let key = at.key::<Probe>("absent");
    shows("a read", at.store.get(&key).await?.as_ref(), None)?;
    shows("a live read", at.store.get_live(&key).await?.as_ref(), None)?;
    equal("a list", &at.store.list(&Query::<Probe>::within(&at.namespace)).await?.items, &Vec::new())
}

/// A list of a namespace shows its objects and no others, and every list is ordered by namespace and name.
pub(super) async fn a_list_is_ordered_and_keeps_to_its_namespace<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    for name in ["test", "dev", "prod"] {
        at.store.create(&at.probe(name)).await?;
    }
    let mut other = at.probe("dev");
    other.metadata.namespace = Some(at.elsewhere.clone());
    at.store.create(&other).await?;
    let names = |listed: Listed<Probe>| {
        let ours = listed.items.iter().filter(|it| [&at.namespace, &at.elsewhere].contains(&&namespace(&***it)));
        ours.map(|it| format!("{}/{}", namespace(&**it), it.name_any())).collect::<Vec<_>>()
    };
    let here: Vec<_> = ["dev", "prod", "test"].iter().map(|name| format!("{}/{name}", at.namespace)).collect();
    let mut all = here.clone();
    all.push(format!("{}/dev", at.elsewhere));
    all.sort();
    equal("the list", &names(at.store.list(&Query::within(&at.namespace)).await?), &here)?;
    equal("the live list", &names(at.store.list_live(&Query::within(&at.namespace)).await?), &here)?;
    let mut wait = at.wait("the list of all namespaces shows both");
    while names(at.store.list(&Query::all()).await?) != all {
        wait.pause().await?;
    }
    equal("the live list of all namespaces", &names(at.store.list_live(&Query::all()).await?), &all)
}

/// A list by an index has exactly the objects with that value, also after changes and deletions.
pub(super) async fn an_index_equals_a_filtered_list<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    index_follows_changes(at, BY_TAG).await
}

/// The same holds for an index that is sent as a field selector, also for values that a selector has to escape.
pub(super) async fn a_field_selector_equals_a_filtered_list<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    index_follows_changes(at, BY_COLOR).await
}

const NEEDS_ESCAPING: &str = r"red,spec.color!=blue\";

async fn index_follows_changes<S: Subject>(at: &Fixture<'_, S>, index: Index<Probe>) -> LawResult {
    let mut probes = Vec::new();
    for (name, color) in [("a", "red"), ("b", "blue"), ("c", "red"), ("d", "red"), ("e", NEEDS_ESCAPING)] {
        probes.push(at.store.create(&at.colored(name, color)).await?);
    }
    index_agrees(at, index).await?;
    at.store.patch(&Key::of(&*probes[0]), &set_color(&probes[0], "blue")).await?;
    index_agrees(at, index).await?;
    at.store.delete(&Key::of(&*probes[2]), &Version::of(&*probes[2]).into()).await?;
    index_agrees(at, index).await
}

async fn index_agrees<S: Subject>(at: &Fixture<'_, S>, index: Index<Probe>) -> LawResult {
    let all = at.store.list_live(&Query::<Probe>::within(&at.namespace)).await?.items;
    for color in ["red", "blue", "green", NEEDS_ESCAPING] {
        let by = Query::within(&at.namespace).by(index, color);
        let expected = states(&all.iter().filter(|probe| probe.spec.color == color).cloned().collect::<Vec<_>>());
        equal(&format!("the list by {color}"), &states(&at.store.list(&by).await?.items), &expected)?;
        equal(&format!("the live list by {color}"), &states(&at.store.list_live(&by).await?.items), &expected)?;
    }
    Ok(())
}

fn namespace<K: Object>(object: &K) -> String {
    object.namespace().unwrap_or_default()
}
