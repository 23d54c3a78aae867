//! Garbage collection by owner references.
//!
//! The rules are those of kube-controller-manager. An owner is identified by uid, and its group, kind, name and
//! namespace must match; an owner of an unknown kind is assumed to exist. An object without any existing owner is
//! deleted; one that has an owner left loses its references to the others. Candidates are visited in list order, so
//! that the collection is deterministic.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use super::metadata::{self, FOREGROUND, ORPHAN};
use super::state::{Place, State};
use super::{Document, Propagation};

/// State of a referenced owner.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Owner {
    Alive,
    /// It is being deleted in the foreground and waits for its dependants.
    Waiting,
    Gone,
}

/// Returns whether an object is being deleted in the foreground.
fn waits(object: &Document) -> bool {
    metadata::is_deleting(object.json()) && metadata::finalizers(object.json()).contains(&FOREGROUND)
}

impl State {
    /// Collects until nothing is left to do, and returns the number of writes.
    pub(super) fn collect(&mut self, now: Timestamp) -> u64 {
        let before = self.revision;
        while let Some(place) = self.suspects.pop_first() {
            self.examine(&place, now);
        }
        self.revision - before
    }

    fn examine(&mut self, place: &Place, now: Timestamp) {
        let Some(object) = self.at(place).cloned() else { return };
        if metadata::is_deleting(object.json()) {
            let finalizers = metadata::finalizers(object.json());
            if finalizers.contains(&ORPHAN) {
                self.orphan_dependants(&object);
                self.drop_finalizer(place, ORPHAN);
            } else if finalizers.contains(&FOREGROUND) {
                self.await_dependants(place, &object);
            }
            return;
        }
        let owners = metadata::owners(object.json());
        if owners.is_empty() {
            return;
        }
        let states: Vec<Owner> = owners.iter().map(|owner| self.owner(owner, place)).collect();
        if states.contains(&Owner::Alive) {
            let kept = owners.iter().zip(&states).filter(|(_, state)| **state == Owner::Alive);
            self.set_owners(place, &object, kept.map(|(owner, _)| owner.clone()).collect());
        } else if states.contains(&Owner::Waiting) && self.dependants.contains_key(object.uid()) {
            self.delete(place, Some(Propagation::Foreground), now);
        } else {
            self.delete(place, None, now);
        }
    }

    fn owner(&self, reference: &Value, dependant: &Place) -> Owner {
        let field = |name: &str| reference.get(name).and_then(Value::as_str).unwrap_or_default();
        let group = field("apiVersion").split_once('/').map_or("", |(group, _)| group);
        let is_of_kind = |resource: &super::ResourceType| resource.group == group && resource.kind == field("kind");
        let found = self.by_uid.get(field("uid")).filter(|place| {
            is_of_kind(&self.contents[place.resource].resource)
                && place.name == field("name")
                && (place.namespace.is_empty() || place.namespace == dependant.namespace)
        });
        let Some(owner) = found.and_then(|place| self.at(place)) else {
            let is_known = self.contents.iter().any(|contents| is_of_kind(&contents.resource));
            return if is_known { Owner::Gone } else { Owner::Alive };
        };
        if waits(owner) { Owner::Waiting } else { Owner::Alive }
    }

    /// Removes an owner once no dependant blocks it. Owners in a cycle do not block each other, because their deletion
    /// would never end.
    fn await_dependants(&mut self, place: &Place, owner: &Document) {
        // Blocking dependants were queued when the owner's deletion began; their removal queues the owner again.
        if self.blocking(owner.uid()).all(|dependant| self.waits_for(dependant, owner.uid())) {
            self.drop_finalizer(place, FOREGROUND);
        }
    }

    /// Returns the dependants that block the deletion of an owner.
    fn blocking(&self, owner: &str) -> impl Iterator<Item = &Document> {
        let dependants = self.dependants.get(owner).into_iter().flatten();
        dependants.filter_map(|place| self.at(place).map(Arc::as_ref)).filter(move |object| {
            metadata::owners(object.json()).iter().any(|reference| {
                reference.get("uid").and_then(Value::as_str) == Some(owner)
                    && reference.get("blockOwnerDeletion") == Some(&Value::Bool(true))
            })
        })
    }

    /// Returns whether `dependant` transitively waits for the deletion of the owner with this uid.
    fn waits_for(&self, dependant: &Document, owner: &str) -> bool {
        let (mut seen, mut left) = (BTreeSet::new(), vec![dependant]);
        while let Some(object) = left.pop() {
            if object.uid() == owner {
                return true;
            }
            if waits(object) && seen.insert(object.uid()) {
                left.extend(self.blocking(object.uid()));
            }
        }
        false
    }

    /// Removes the references to `owner` from its dependants.
    fn orphan_dependants(&mut self, owner: &Document) {
        let dependants: Vec<Place> = self.dependants.get(owner.uid()).into_iter().flatten().cloned().collect();
        for place in dependants {
            if let Some(object) = self.at(&place).cloned() {
                let others = metadata::owners(object.json())
                    .iter()
                    .filter(|reference| reference.get("uid").and_then(Value::as_str) != Some(owner.uid()));
                self.set_owners(&place, &object, others.cloned().collect());
            }
        }
    }

    fn set_owners(&mut self, place: &Place, object: &Document, owners: Vec<Value>) {
        if owners.len() < metadata::owners(object.json()).len() {
            let mut next = object.json().clone();
            metadata::set_list(&mut next, "ownerReferences", owners);
            self.put(place, next);
        }
    }

    fn drop_finalizer(&mut self, place: &Place, finalizer: &str) {
        let Some(object) = self.at(place).cloned() else { return };
        let left: Vec<Value> = metadata::finalizers(object.json())
            .into_iter()
            .filter(|name| *name != finalizer)
            .map(Value::from)
            .collect();
        if left.is_empty() && !metadata::is_held(object.json(), &self.contents[place.resource].resource) {
            self.remove(place);
        } else {
            let mut next = object.json().clone();
            metadata::set_list(&mut next, "finalizers", left);
            self.put(place, next);
        }
    }
}
