//! Atomic writes, checked and completed as by the API server.

use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use super::document::{MAX_DEPTH, nesting};
use super::metadata::{self, FOREGROUND, ORPHAN};
use super::state::{Place, State};
use super::{Collection, Document, EngineError, Propagation, Scope};
use crate::store::Precondition;

/// Result of a write.
#[derive(Clone, Debug, PartialEq)]
pub struct WriteResult {
    /// The object afterwards; its last state if it is gone.
    pub object: Arc<Document>,
    /// The effect of the write on the object.
    pub outcome: WriteEffect,
}

/// Effect of a write on an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteEffect {
    /// It is new.
    Created,
    /// It has a new resourceVersion. After a delete: it waits for its finalizers.
    Changed,
    /// Nothing changed, and there is no new resourceVersion.
    Unchanged,
    /// It is gone.
    Removed,
}

impl Collection {
    /// Creates an object. The server's metadata is set, `metadata.generateName` is honoured, and unless the scope is
    /// [`Scope::Whole`] the status of a kind that keeps it apart is dropped.
    ///
    /// # Errors
    /// [`EngineError::AlreadyExists`] when the object already exists, [`EngineError::Refused`] when the metadata is not
    /// what a new object may have, [`EngineError::Unavailable`] when the journal fails.
    pub fn create(&self, object: Value, scope: Scope) -> Result<WriteResult, EngineError> {
        self.engine.write(|state, now| {
            #[cfg(any(test, feature = "engine"))]
            state.check_journal()?;
            state.create(self.number, object, scope, now)
        })
    }

    /// Changes an object atomically: `change` turns the current state into the wanted one. Server-owned fields and
    /// those outside the scope are kept.
    ///
    /// `change` runs under the engine's lock: it must not call the engine. An error from it leaves all as it was.
    /// A `metadata.resourceVersion` or `metadata.uid` in the wanted state is a precondition, as in the API. A wanted
    /// state that equals the present one writes nothing. Taking the last finalizer from a deleted object removes it.
    ///
    /// # Errors
    /// Besides those of `change`: [`EngineError::NotFound`], [`EngineError::Conflict`] when `precondition` does not
    /// hold, [`EngineError::Refused`] when something immutable is changed, [`EngineError::Unavailable`] when the
    /// journal fails.
    pub fn update<E: From<EngineError>>(
        &self,
        namespace: &str,
        name: &str,
        precondition: &Precondition,
        scope: Scope,
        change: impl FnOnce(&Document) -> Result<Value, E>,
    ) -> Result<WriteResult, E> {
        self.update_decoded(namespace, name, precondition, scope, |current| {
            change(current).map(|wanted| (None, wanted))
        })
    }

    /// Changes an object as [`update`](Self::update) does, for a server that decodes stored states under a schema of its
    /// own. Beside the wanted state `change` returns the decoded present one (`None`: it is as it is stored), from which
    /// everything that the scope does not cover is kept, and to which the wanted state is compared for the generation.
    /// Otherwise a write of the status would store again the fields that the schema has dropped.
    ///
    /// # Errors
    /// As [`update`](Self::update).
    pub fn update_decoded<E: From<EngineError>>(
        &self,
        namespace: &str,
        name: &str,
        precondition: &Precondition,
        scope: Scope,
        change: impl FnOnce(&Document) -> Result<(Option<Value>, Value), E>,
    ) -> Result<WriteResult, E> {
        let place = self.place(namespace, name);
        self.engine.write(|state, _| {
            #[cfg(any(test, feature = "engine"))]
            state.check_journal()?;
            state.update(&place, precondition, scope, change)
        })
    }

    /// Deletes an object, or marks it as deleted if it has finalizers. Without a `propagation` the object's own
    /// finalizers decide, and if there are none its dependants are collected in the background.
    ///
    /// # Errors
    /// [`EngineError::NotFound`], [`EngineError::Conflict`] when `precondition` does not hold,
    /// [`EngineError::Unavailable`] when the journal fails.
    pub fn delete(
        &self,
        namespace: &str,
        name: &str,
        precondition: &Precondition,
        propagation: Option<Propagation>,
    ) -> Result<WriteResult, EngineError> {
        let place = self.place(namespace, name);
        self.engine.write(|state, now| {
            #[cfg(any(test, feature = "engine"))]
            state.check_journal()?;
            check(state.at(&place).ok_or(EngineError::NotFound)?, precondition)?;
            state.delete(&place, propagation, now).ok_or(EngineError::NotFound)
        })
    }

    /// Repeats a write of another server as it is, with its uid and without any rule, and returns its event.
    #[cfg(feature = "sim")]
    pub(crate) fn replay(&self, object: &Value, is_deleted: bool) -> Option<Arc<super::HistoryEntry>> {
        let place = self.place(metadata::text(object, "namespace"), metadata::text(object, "name"));
        let write = |state: &mut State, _| {
            if is_deleted { state.remove(&place) } else { Some(state.put(&place, object.clone())) }
        };
        self.next_event(self.engine.write(write)?.revision() - 1).ok()?
    }

    fn place(&self, namespace: &str, name: &str) -> Place {
        Place { resource: self.number, namespace: namespace.to_owned(), name: name.to_owned() }
    }
}

impl State {
    fn create(
        &mut self,
        number: usize,
        mut object: Value,
        scope: Scope,
        now: Timestamp,
    ) -> Result<WriteResult, EngineError> {
        let resource = &self.contents[number].resource;
        check_depth(&object)?;
        metadata::complete(&mut object, resource, scope, now, &mut self.entropy)?;
        let namespace = metadata::text(&object, "namespace").to_owned();
        let mut name = metadata::text(&object, "name").to_owned();
        if name.is_empty() {
            let base = metadata::text(&object, "generateName").to_owned();
            if base.is_empty() {
                return Err(EngineError::refused("metadata.name", "name or generateName is required"));
            }
            name = self.generate_name(number, &namespace, &base)?;
            metadata::of(&mut object)?.insert("name".into(), name.clone().into());
        }
        let place = Place { resource: number, namespace, name };
        if self.at(&place).is_some() {
            return Err(EngineError::AlreadyExists);
        }
        Ok(WriteResult { object: self.put(&place, object), outcome: WriteEffect::Created })
    }

    fn update<E: From<EngineError>>(
        &mut self,
        place: &Place,
        precondition: &Precondition,
        scope: Scope,
        change: impl FnOnce(&Document) -> Result<(Option<Value>, Value), E>,
    ) -> Result<WriteResult, E> {
        let current = Arc::clone(self.at(place).ok_or(EngineError::NotFound)?);
        check(&current, precondition)?;
        let (decoded, wanted) = change(&current)?;
        check_depth(&wanted)?;
        let present = decoded.as_ref().unwrap_or(current.json());
        let next = metadata::admit(wanted, present, &self.contents[place.resource].resource, scope)?;
        if next == *current.json() {
            return Ok(WriteResult { object: current, outcome: WriteEffect::Unchanged });
        }
        let resource = &self.contents[place.resource].resource;
        if metadata::is_deleting(&next) && metadata::finalizers(&next).is_empty() && !metadata::is_held(&next, resource)
        {
            let last = self.remove(place).ok_or(EngineError::NotFound)?;
            return Ok(WriteResult { object: last, outcome: WriteEffect::Removed });
        }
        Ok(WriteResult { object: self.put(place, next), outcome: WriteEffect::Changed })
    }

    /// Deletes an object; returns `None` if it does not exist.
    pub(super) fn delete(
        &mut self,
        place: &Place,
        propagation: Option<Propagation>,
        now: Timestamp,
    ) -> Option<WriteResult> {
        let current = Arc::clone(self.at(place)?);
        let finalizers = finalizers_for(current.json(), propagation);
        if finalizers.is_empty() && !metadata::is_held(current.json(), &self.contents[place.resource].resource) {
            return Some(WriteResult { object: self.remove(place)?, outcome: WriteEffect::Removed });
        }
        let mut next = current.json().clone();
        metadata::set_list(&mut next, "finalizers", finalizers);
        metadata::mark_deleted(&mut next, now);
        if next == *current.json() {
            return Some(WriteResult { object: current, outcome: WriteEffect::Unchanged });
        }
        Some(WriteResult { object: self.put(place, next), outcome: WriteEffect::Changed })
    }
}

fn check_depth(object: &Value) -> Result<(), EngineError> {
    let too_deep = object.as_object().into_iter().flatten().find(|(_, value)| nesting(value) >= MAX_DEPTH);
    too_deep
        .map_or(Ok(()), |(field, _)| Err(EngineError::refused(field, format!("nested deeper than {MAX_DEPTH} levels"))))
}

fn check(current: &Document, precondition: &Precondition) -> Result<(), EngineError> {
    for (field, expected, found) in [
        ("uid", &precondition.uid, current.uid()),
        ("resourceVersion", &precondition.resource_version, current.resource_version()),
    ] {
        if expected.as_deref().is_some_and(|expected| expected != found) {
            let expected = expected.as_deref().unwrap_or_default();
            return Err(EngineError::conflict(format!("the object has {field} {found}, not {expected}")));
        }
    }
    Ok(())
}

/// Returns the finalizers for a deletion: an explicit propagation policy replaces those of the garbage collector.
fn finalizers_for(object: &Value, propagation: Option<Propagation>) -> Vec<Value> {
    let present = metadata::finalizers(object);
    let added = match propagation {
        None => return present.into_iter().map(Value::from).collect(),
        Some(Propagation::Background) => None,
        Some(Propagation::Foreground) => Some(FOREGROUND),
        Some(Propagation::Orphan) => Some(ORPHAN),
    };
    // An existing finalizer keeps its position, so that a second delete changes nothing.
    let kept = present.iter().filter(|name| Some(**name) == added || (**name != FOREGROUND && **name != ORPHAN));
    let missing = added.filter(|name| !present.contains(name));
    kept.copied().chain(missing).map(Value::from).collect()
}
