//! Laws of creates and patches.

use std::collections::BTreeMap;

use kube::core::ResourceExt;
use serde_json::json;

use super::fixture::{conflicts, equal, fails, finds_nothing, holds, is_invalid, patch, set_history, set_value, shows};
use super::probe::{NewerProbe, Probe, ProbeStatus};
use super::{Fixture, LawResult, Subject};
use crate::store::{Key, ObjectStore, Patch, Precondition, StoreError, Version};

/// A create returns the object with uid, resourceVersion, creationTimestamp and generation 1, and keeps what was given.
pub(super) async fn a_create_gives_what_the_server_sets<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let wanted = at.probe("dev");
    let created = at.store.create(&wanted).await?;
    equal("spec", &created.spec, &wanted.spec)?;
    equal("the name", &Key::of(&*created), &Key::of(&wanted))?;
    holds("there is a uid", created.uid().is_some_and(|uid| !uid.is_empty()))?;
    holds("there is a resourceVersion", created.resource_version().is_some_and(|version| !version.is_empty()))?;
    holds("there is a creationTimestamp", created.creation_timestamp().is_some())?;
    equal("the generation", &created.metadata.generation, &Some(1))
}

/// A create of a name that is taken fails with `AlreadyExists` and leaves the object that has it.
pub(super) async fn a_name_is_taken_once<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let first = at.store.create(&at.probe("dev")).await?;
    let mut second = at.probe("dev");
    second.spec.value = 2;
    let taken = at.store.create(&second).await;
    fails("the second create", taken, "AlreadyExists", |it| matches!(it, StoreError::AlreadyExists { .. }))?;
    shows("the first object", at.store.get_live(&Key::of(&*first)).await?.as_ref(), Some(&first))
}

/// A status in a created object is dropped: it has a write of its own.
pub(super) async fn a_create_takes_no_status<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let mut wanted = at.probe("dev");
    wanted.status = Some(ProbeStatus { history: vec![7] });
    let created = at.store.create(&wanted).await?;
    equal("the history", &history(&created), &Vec::new())
}

/// Of two patches that were decided on the same version the second conflicts and changes nothing, for the object and
/// for the status.
pub(super) async fn a_patch_on_an_old_version_conflicts_and_changes_nothing<S: Subject>(
    at: &Fixture<'_, S>,
) -> LawResult {
    let read = at.store.create(&at.probe("dev")).await?;
    let key = Key::of(&*read);
    let now = at.store.patch(&key, &set_value(&read, 2)).await?;
    conflicts("a patch on the old version", at.store.patch(&key, &set_value(&read, 3)).await)?;
    conflicts("a status patch on the old version", at.store.patch_status(&key, &set_history(&read, 3)).await)?;
    shows("the object", at.store.get_live(&key).await?.as_ref(), Some(&now))
}

/// A patch that was decided on an object with another uid conflicts.
pub(super) async fn a_patch_for_another_uid_conflicts<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let created = at.store.create(&at.probe("dev")).await?;
    let key = Key::of(&*created);
    let mut for_another = set_value(&created, 2);
    for_another.expected.uid = "00000000-0000-4000-8000-000000000000".into();
    conflicts("the patch", at.store.patch(&key, &for_another).await)?;
    shows("the object", at.store.get_live(&key).await?.as_ref(), Some(&created))
}

/// A patch that names no resourceVersion is refused: there is no unconditional one.
pub(super) async fn a_patch_without_version_is_refused<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let created = at.store.create(&at.probe("dev")).await?;
    let key = Key::of(&*created);
    let mut unconditional = set_value(&created, 2);
    unconditional.expected.resource_version = String::new();
    is_invalid("the patch", at.store.patch(&key, &unconditional).await)?;
    is_invalid("the status patch", at.store.patch_status(&key, &unconditional).await)?;
    shows("the object", at.store.get_live(&key).await?.as_ref(), Some(&created))
}

/// A merge patch changes what it names, removes what it names with null, replaces lists whole, and keeps the rest.
pub(super) async fn a_patch_changes_what_it_names_and_keeps_the_rest<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let mut wanted = at.probe("dev");
    wanted.metadata.labels = Some(BTreeMap::from([("a".into(), "1".into()), ("b".into(), "1".into())]));
    let created = at.store.create(&wanted).await?;
    let key = Key::of(&*created);
    let merge = json!({"metadata": {"labels": {"a": null, "c": "2"}, "annotations": {"d": "3"}}});
    let patched = at.store.patch(&key, &patch(&*created, merge)).await?;
    let labels: Vec<_> = patched.labels().iter().map(|(key, value)| format!("{key}={value}")).collect();
    equal("the labels", &labels, &vec!["b=1".to_owned(), "c=2".to_owned()])?;
    equal("spec", &patched.spec, &created.spec)?;
    let two = patch(&*patched, json!({"status": {"history": [1, 2]}}));
    let two = at.store.patch_status(&key, &two).await?;
    let one = at.store.patch_status(&key, &set_history(&two, 3)).await?;
    equal("the history", &history(&one), &vec![3])
}

/// Fields that the Rust type does not know survive a patch of others.
pub(super) async fn a_patch_keeps_fields_that_the_kind_does_not_know<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let created = at.store.create(&at.probe("dev")).await?;
    let key = Key::of(&*created);
    let extended = at.store.patch(&key, &patch(&*created, json!({"spec": {"addition": 7}}))).await?;
    at.store.patch(&key, &set_value(&extended, 2)).await?;
    let newer = at.store.get_live(&at.key::<NewerProbe>("dev")).await?;
    equal("the field", &newer.and_then(|probe| probe.spec.addition), &Some(7))
}

/// What a patch of the object says of the status is ignored.
pub(super) async fn a_patch_of_the_object_leaves_the_status<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let created = at.store.create(&at.probe("dev")).await?;
    let key = Key::of(&*created);
    let both = json!({"spec": {"value": 2}, "status": {"history": [7]}});
    let patched = at.store.patch(&key, &patch(&*created, both)).await?;
    equal("the value", &patched.spec.value, &2)?;
    equal("the history", &history(&patched), &Vec::new())
}

/// What a patch of the status says of anything else is ignored.
pub(super) async fn a_patch_of_the_status_leaves_the_object<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let created = at.store.create(&at.probe("dev")).await?;
    let key = Key::of(&*created);
    let both = json!({
        "metadata": {"labels": {"a": "1"}},
        "spec": {"value": 2},
        "status": {"history": [7]},
    });
    let patched = at.store.patch_status(&key, &patch(&*created, both)).await?;
    equal("the history", &history(&patched), &vec![7])?;
    equal("the value", &patched.spec.value, &1)?;
    holds("there are no labels", patched.labels().is_empty())
}

/// The generation goes up by one with each change of the spec, and with no other.
pub(super) async fn the_generation_counts_changes_of_the_spec_only<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let created = at.store.create(&at.probe("dev")).await?;
    let key = Key::of(&*created);
    let labelled = at.store.patch(&key, &patch(&*created, json!({"metadata": {"labels": {"a": "1"}}}))).await?;
    equal("the generation after a label", &labelled.metadata.generation, &Some(1))?;
    let reported = at.store.patch_status(&key, &set_history(&labelled, 1)).await?;
    equal("the generation after a status", &reported.metadata.generation, &Some(1))?;
    let wanted = at.store.patch(&key, &set_value(&reported, 2)).await?;
    equal("the generation after a spec", &wanted.metadata.generation, &Some(2))
}

/// A patch that leaves everything as it is does not move the resourceVersion.
pub(super) async fn a_patch_that_changes_nothing_keeps_the_version<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let created = at.store.create(&at.probe("dev")).await?;
    let key = Key::of(&*created);
    let again = at.store.patch(&key, &set_value(&created, 1)).await?;
    equal("the version after a patch", &Version::of(&*again), &Version::of(&*created))?;
    let once = at.store.patch_status(&key, &set_history(&created, 1)).await?;
    let twice = at.store.patch_status(&key, &set_history(&once, 1)).await?;
    equal("the version after a status patch", &Version::of(&*twice), &Version::of(&*once))
}

/// Patches and deletes of an object that does not exist fail with `NotFound`.
pub(super) async fn writing_an_absent_object_is_not_found<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let key = at.key::<Probe>("absent");
    let version = Version { uid: "00000000-0000-4000-8000-000000000000".into(), resource_version: "1".into() };
    let merge = json!({"spec": {"value": 2}, "status": {"history": []}});
    let write = Patch::new(version.clone(), merge);
    finds_nothing("a patch", at.store.patch(&key, &write).await)?;
    finds_nothing("a status patch", at.store.patch_status(&key, &write).await)?;
    finds_nothing("a delete", at.store.delete(&key, &Precondition::NONE).await)
}

fn history(probe: &Probe) -> Vec<u32> {
    probe.status.as_ref().map(|status| status.history.clone()).unwrap_or_default()
}
