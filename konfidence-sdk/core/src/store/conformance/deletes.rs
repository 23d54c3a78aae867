//! Laws of deletes: preconditions, finalizers, owners.

use kube::core::ResourceExt;
use serde_json::json;

use super::fixture::{FINALIZER, conflicts, equal, holds, is_invalid, patch, set_value, shows};
use super::{Breach, Fixture, LawResult, Subject};
use crate::store::{Key, ObjectStore, Precondition, Version};

const OTHER_UID: &str = "00000000-0000-4000-8000-000000000000";

/// A delete that expects another uid conflicts and leaves the object.
pub(super) async fn a_delete_of_another_uid_conflicts<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let created = at.store.create(&at.probe("dev")).await?;
    let key = Key::of(&*created);
    let other = Precondition { uid: Some(OTHER_UID.into()), resource_version: None };
    conflicts("the delete", at.store.delete(&key, &other).await)?;
    shows("the object", at.store.get_live(&key).await?.as_ref(), Some(&created))
}

/// A delete that was decided on an old version conflicts and leaves the object.
pub(super) async fn a_delete_of_an_old_version_conflicts<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let created = at.store.create(&at.probe("dev")).await?;
    let key = Key::of(&*created);
    let now = at.store.patch(&key, &set_value(&created, 2)).await?;
    conflicts("the delete", at.store.delete(&key, &Version::of(&*created).into()).await)?;
    shows("the object", at.store.get_live(&key).await?.as_ref(), Some(&now))
}

/// A deleted object with a finalizer stays, marked with a deletionTimestamp, until the finalizer is removed.
pub(super) async fn a_finalizer_holds_a_deleted_object<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let mut wanted = at.probe("dev");
    wanted.metadata.finalizers = Some(vec![FINALIZER.into()]);
    let created = at.store.create(&wanted).await?;
    let key = Key::of(&*created);
    at.store.delete(&key, &Version::of(&*created).into()).await?;
    let Some(held) = at.store.get_live(&key).await? else {
        return Err(Breach::Broken("the object is gone although a finalizer holds it".into()));
    };
    holds("it has a deletionTimestamp", held.metadata.deletion_timestamp.is_some())?;
    equal("the uid", &held.uid(), &created.uid())?;
    at.store.patch(&key, &patch(&*held, json!({"metadata": {"finalizers": null}}))).await?;
    shows("the object without finalizer", at.store.get_live(&key).await?.as_ref(), None)
}

/// A finalizer that is added to a deleted object is refused.
pub(super) async fn a_deleted_object_takes_no_new_finalizer<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let mut wanted = at.probe("dev");
    wanted.metadata.finalizers = Some(vec![FINALIZER.into()]);
    let created = at.store.create(&wanted).await?;
    let key = Key::of(&*created);
    at.store.delete(&key, &Precondition::NONE).await?;
    let Some(held) = at.store.get_live(&key).await? else {
        return Err(Breach::NotApplicable("finalizers do not hold objects".into()));
    };
    let more = json!({"metadata": {"finalizers": [FINALIZER, format!("{FINALIZER}-too")]}});
    is_invalid("the patch", at.store.patch(&key, &patch(&*held, more)).await)?;
    let none = json!({"metadata": {"finalizers": null}});
    at.store.patch(&key, &patch(&*held, none)).await?;
    Ok(())
}

/// An object that is created again under its old name has a new uid, and what was decided on the old one conflicts.
pub(super) async fn a_recreated_object_has_a_new_uid<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    let old = at.store.create(&at.probe("dev")).await?;
    let key = Key::of(&*old);
    at.store.delete(&key, &Version::of(&*old).into()).await?;
    let new = at.store.create(&at.probe("dev")).await?;
    holds("the uid is another one", new.uid() != old.uid())?;
    holds("the version is another one", new.resource_version() != old.resource_version())?;
    conflicts("a patch of the old one", at.store.patch(&key, &set_value(&old, 2)).await)?;
    conflicts("a delete of the old one", at.store.delete(&key, &Version::of(&*old).into()).await)
}

/// An object is deleted once all of its owners are gone, and stays as long as one is left.
pub(super) async fn dependants_are_deleted_with_their_last_owner<S: Subject>(at: &Fixture<'_, S>) -> LawResult {
    if !at.subject.collects_garbage() {
        return Err(Breach::NotApplicable("there is no garbage collector".into()));
    }
    let first = at.store.create(&at.probe("first")).await?;
    let second = at.store.create(&at.probe("second")).await?;
    let owned = at.store.create(&at.owned("owned", &[&first])).await?;
    let shared = at.store.create(&at.owned("shared", &[&first, &second])).await?;
    let free = at.store.create(&at.owned("free", &[])).await?;

    at.store.delete(&Key::of(&*first), &Version::of(&*first).into()).await?;
    let mut wait = at.wait("the dependant of the deleted owner is gone");
    while at.store.get_live(&Key::of(&*owned)).await?.is_some() {
        wait.pause().await?;
    }
    let mut wait = at.wait("the shared dependant has lost the reference to the deleted owner");
    let owners = loop {
        let Some(shared) = at.store.get_live(&Key::of(&*shared)).await? else {
            return Err(Breach::Broken("a dependant is gone although an owner is left".into()));
        };
        let owners: Vec<String> = shared.owner_references().iter().map(|owner| owner.uid.clone()).collect();
        if owners.len() < 2 {
            break owners;
        }
        wait.pause().await?;
    };
    equal("the owners that are left", &owners, &vec![second.uid().unwrap_or_default()])?;

    at.store.delete(&Key::of(&*second), &Version::of(&*second).into()).await?;
    let mut wait = at.wait("the dependant of two deleted owners is gone");
    while at.store.get_live(&Key::of(&*shared)).await?.is_some() {
        wait.pause().await?;
    }
    shows("the object without owners", at.store.get_live(&Key::of(&*free)).await?.as_ref(), Some(&free))
}
