//! Objects, assertions and waits that the laws share.

use std::fmt::Debug;
use std::pin::pin;
use std::sync::Arc;

use futures::StreamExt;
use futures::future::{Either, select};
use kube::core::{Resource, ResourceExt};
use serde_json::{Value, json};

use super::probe::{Probe, ProbeSpec};
use super::{Breach, MAX_PAUSES, Site, Subject};
use crate::store::{Key, Object, Patch, StoreError, Version, WatchEvent, WatchStream};

/// A finalizer that only the laws remove.
pub(super) const FINALIZER: &str = "conformance.konfidence.cloud/held";

/// The subject and the site of one law.
pub(super) struct Fixture<'a, S: Subject> {
    pub(super) subject: &'a S,
    pub(super) store: S::Store,
    pub(super) namespace: String,
    pub(super) elsewhere: String,
}

impl<'a, S: Subject> Fixture<'a, S> {
    pub(super) fn new(subject: &'a S, site: Site<S::Store>) -> Self {
        Self { subject, store: site.store, namespace: site.namespace, elsewhere: site.elsewhere }
    }

    /// Returns the key of an object in the law's namespace.
    pub(super) fn key<K>(&self, name: &str) -> Key<K> {
        Key::new(&self.namespace, name)
    }

    /// Returns a probe with the value 1.
    pub(super) fn probe(&self, name: &str) -> Probe {
        let mut probe = Probe::new(name, ProbeSpec { value: 1, ..ProbeSpec::default() });
        probe.metadata.namespace = Some(self.namespace.clone());
        probe
    }

    /// Returns a probe that both indexes find under `color`.
    pub(super) fn colored(&self, name: &str, color: &str) -> Probe {
        let mut probe = self.probe(name);
        paint(&mut probe, color);
        probe
    }

    /// Returns a probe with these owners.
    pub(super) fn owned(&self, name: &str, owners: &[&Probe]) -> Probe {
        let mut probe = self.probe(name);
        probe.metadata.owner_references = owners.iter().map(|owner| owner.owner_ref(&())).collect();
        probe
    }

    /// Starts a bounded wait for the state that `what` describes.
    pub(super) fn wait(&self, what: &'static str) -> Wait<'_, S> {
        Wait { subject: self.subject, what, left: MAX_PAUSES }
    }

    /// Returns the first item of a watch, error or not.
    pub(super) async fn first<K: Object>(
        &self,
        stream: &mut WatchStream<K>,
    ) -> Result<Result<WatchEvent<K>, StoreError>, Breach> {
        for _ in 0..MAX_PAUSES {
            match select(stream.next(), pin!(self.subject.pause())).await {
                Either::Left((Some(item), _)) => return Ok(item),
                Either::Left((None, _)) => return Err(Breach::Broken("the watch ended".into())),
                Either::Right(_) => {}
            }
        }
        Err(Breach::Broken("the watch shows nothing more although something changed".into()))
    }

    /// Reads the events of a watch.
    pub(super) fn watching<K: Object>(&self, stream: WatchStream<K>) -> Watching<'_, K, S> {
        Watching { fixture: self, stream }
    }
}

/// A bounded wait.
pub(super) struct Wait<'a, S> {
    subject: &'a S,
    what: &'static str,
    left: usize,
}

impl<S: Subject> Wait<'_, S> {
    /// Pauses, or fails if the wait is used up.
    pub(super) async fn pause(&mut self) -> Result<(), Breach> {
        self.left =
            self.left.checked_sub(1).ok_or_else(|| Breach::Broken(format!("timed out waiting until {}", self.what)))?;
        self.subject.pause().await;
        Ok(())
    }
}

/// A watch that a law reads.
pub(super) struct Watching<'a, K, S: Subject> {
    fixture: &'a Fixture<'a, S>,
    stream: WatchStream<K>,
}

impl<K: Object, S: Subject> Watching<'_, K, S> {
    /// Returns the next event that is not a bookmark.
    pub(super) async fn next(&mut self) -> Result<WatchEvent<K>, Breach> {
        loop {
            match self.fixture.first(&mut self.stream).await? {
                Ok(WatchEvent::Bookmark { .. }) => {}
                Ok(event) => return Ok(event),
                Err(error) => return Err(Breach::Broken(format!("the watch failed: {error}"))),
            }
        }
    }

    /// Describes the next `count` events.
    pub(super) async fn describe(&mut self, count: usize) -> Result<Vec<String>, Breach> {
        let mut events = Vec::with_capacity(count);
        for _ in 0..count {
            events.push(describe(&self.next().await?));
        }
        Ok(events)
    }
}

/// Describes an event; a deletion without its version, in which servers differ.
fn describe<K: Object>(event: &WatchEvent<K>) -> String {
    let named = |change: &str, object: &Arc<K>, version: bool| {
        let version = if version { format!(" at {}", Version::of(&**object).resource_version) } else { String::new() };
        format!("{change} {}{version}", object.name_any())
    };
    match event {
        WatchEvent::Added(object) => named("added", object, true),
        WatchEvent::Modified(object) => named("modified", object, true),
        WatchEvent::Deleted(object) => named("deleted", object, false),
        WatchEvent::Unreadable(unreadable) => format!("unreadable {}", unreadable.object),
        WatchEvent::Bookmark { resource_version } => format!("bookmark {resource_version}"),
    }
}

fn paint(probe: &mut Probe, color: &str) {
    probe.spec.color = color.into();
    probe.spec.tags = vec!["any".into(), color.into()];
}

pub(super) fn set_color(probe: &Probe, color: &str) -> Patch<Probe> {
    Patch::edit(probe, |probe| paint(probe, color))
}

pub(super) fn set_value(probe: &Probe, value: u32) -> Patch<Probe> {
    patch(probe, json!({"spec": {"value": value}}))
}

pub(super) fn set_history(probe: &Probe, value: u32) -> Patch<Probe> {
    patch(probe, json!({"status": {"history": [value]}}))
}

/// Returns a patch of the object as it was read.
pub(super) fn patch<K: Resource>(object: &K, merge: Value) -> Patch<K> {
    Patch::new(Version::of(object), merge)
}

/// Asserts that `what` is as expected.
pub(super) fn equal<T: PartialEq + Debug>(what: &str, seen: &T, expected: &T) -> Result<(), Breach> {
    if seen == expected {
        return Ok(());
    }
    Err(Breach::Broken(format!("{what} is {seen:?}, and should be {expected:?}")))
}

/// Asserts that a read shows this object. `managedFields` is ignored, because a cache need not keep it.
pub(super) fn shows<K: Object + PartialEq>(
    what: &str,
    seen: Option<&Arc<K>>,
    expected: Option<&Arc<K>>,
) -> Result<(), Breach> {
    let without_writers = |object: Option<&Arc<K>>| {
        object.map(|object| {
            let mut object = K::clone(object);
            object.meta_mut().managed_fields = None;
            object
        })
    };
    equal(what, &without_writers(seen), &without_writers(expected))
}

/// Describes the objects of a list by key and version.
pub(super) fn states<K: Object>(items: &[Arc<K>]) -> Vec<String> {
    items.iter().map(|it| format!("{} at {}", Key::of(&**it), Version::of(&**it).resource_version)).collect()
}

/// Asserts that `what` holds.
pub(super) fn holds(what: &str, is_so: bool) -> Result<(), Breach> {
    if is_so { Ok(()) } else { Err(Breach::Broken(format!("it does not hold that {what}"))) }
}

/// Asserts that a request fails in one way.
pub(super) fn fails<T: Debug>(
    what: &str,
    result: Result<T, StoreError>,
    expected: &str,
    is_expected: fn(&StoreError) -> bool,
) -> Result<(), Breach> {
    match result {
        Err(error) if is_expected(&error) => Ok(()),
        Err(error) => Err(Breach::Broken(format!("{what} should fail with {expected}, and fails with: {error}"))),
        Ok(answer) => Err(Breach::Broken(format!("{what} should fail with {expected}, and returns {answer:?}"))),
    }
}

/// Asserts that a request conflicts.
pub(super) fn conflicts<T: Debug>(what: &str, result: Result<T, StoreError>) -> Result<(), Breach> {
    fails(what, result, "Conflict", |error| matches!(error, StoreError::Conflict { .. }))
}

/// Asserts that a request finds nothing to write.
pub(super) fn finds_nothing<T: Debug>(what: &str, result: Result<T, StoreError>) -> Result<(), Breach> {
    fails(what, result, "NotFound", |error| matches!(error, StoreError::NotFound { .. }))
}

/// Asserts that a request is refused for its content.
pub(super) fn is_invalid<T: Debug>(what: &str, result: Result<T, StoreError>) -> Result<(), Breach> {
    fails(what, result, "Invalid", |error| matches!(error, StoreError::Invalid { .. }))
}
