//! Bindings by the resource that they bind. Tenants write them, so nothing in them is trusted (U22).

use std::sync::Arc;

use jiff::Timestamp;
use konfidence_types::kratix::{self, ResourceBinding};
use konfidence_types::upgrade::{ResourceRef, annotation};
use kube::core::ResourceExt;
use serde_json::Value;

use super::run::Stored;
use crate::store::{Listed, Unreadable};

/// Maximum length of the name of a resource. A longer one makes its binding unreadable, and is shown cut.
const MAX_NAME: usize = 253;

/// The bindings of one live list.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BindingScope {
    /// Those of one Promise, in all namespaces.
    Promise(String),
    /// Those in one namespace, of all Promises.
    Namespace(String),
}

/// A binding, whether or not it parses.
#[derive(Clone, Debug)]
pub(super) struct Binding(Result<Arc<ResourceBinding>, Arc<Unreadable>>);

impl Binding {
    pub(super) fn new(object: Result<Arc<ResourceBinding>, Arc<Unreadable>>) -> Self {
        Self(object)
    }

    /// Returns the object if every field that a decision reads is well-formed.
    pub(super) fn readable(&self) -> Option<&ResourceBinding> {
        let binding = self.0.as_deref().ok()?;
        let fits = |text: &str, max| text.chars().count() <= max && !text.contains(char::is_control);
        let (name, versions) = (&binding.spec.resource_ref.name, [&binding.spec.version, binding.applied_version()]);
        // A definition that lost `spec.version` would otherwise look like drift, and the run would complete.
        let is_complete = !name.is_empty() && !binding.spec.version.is_empty();
        (is_complete && fits(name, MAX_NAME) && versions.iter().all(|version| fits(version, 128))).then_some(binding)
    }

    pub(super) fn promise(&self) -> &str {
        self.identity().2
    }

    pub(super) fn resource(&self) -> ResourceRef {
        let (namespace, name, _) = self.identity();
        ResourceRef { namespace: namespace.into(), name: name.chars().take(MAX_NAME).collect() }
    }

    pub(super) fn resource_version(&self) -> u64 {
        let version = match &self.0 {
            Ok(binding) => binding.metadata.resource_version.as_deref(),
            Err(unreadable) => unreadable.raw["metadata"]["resourceVersion"].as_str(),
        };
        version.and_then(|version| version.parse().ok()).unwrap_or(0)
    }

    /// Returns namespace, resource and Promise.
    fn identity(&self) -> (&str, &str, &str) {
        match &self.0 {
            Ok(binding) => {
                let namespace = binding.metadata.namespace.as_deref().unwrap_or_default();
                (namespace, &binding.spec.resource_ref.name, &binding.spec.promise_ref.name)
            }
            Err(unreadable) => {
                let raw = &unreadable.raw;
                (&unreadable.object.namespace, referenced(raw, "resourceRef", kratix::RESOURCE_NAME), promise_of(raw))
            }
        }
    }

    fn name(&self) -> &str {
        self.0.as_ref().map_or_else(|unreadable| &*unreadable.object.name, |binding| binding.name())
    }

    /// Returns whether the binding counts: it is not being deleted, and does not pose as another namespace's.
    fn is_present(&self) -> bool {
        match &self.0 {
            Ok(binding) => !binding.is_deleting() && binding.spec.resource_ref.namespace == self.identity().0,
            Err(unreadable) => unreadable.raw["metadata"]["deletionTimestamp"].is_null(),
        }
    }
}

/// Returns the Promise that the JSON of a plan, revision or binding refers to.
pub(super) fn promise_of(object: &Value) -> &str {
    referenced(object, "promiseRef", kratix::PROMISE_NAME)
}

/// The label identifies an object whose reference has another shape, so that it does not count as deleted.
fn referenced<'a>(object: &'a Value, field: &str, label: &str) -> &'a str {
    object["spec"][field]["name"].as_str().or_else(|| object["metadata"]["labels"][label].as_str()).unwrap_or_default()
}

/// Returns when a run last started or retried the binding, if that was for `version` (U107).
pub(super) fn acted(binding: &ResourceBinding, version: &str) -> Option<Timestamp> {
    let (time, target) = binding.annotations().get(annotation::ACTED)?.split_once('/')?;
    (target == version).then(|| time.parse().ok())?
}

/// One binding for each resource, ordered by namespace and resource. Of several, the one with the lowest name counts.
#[derive(Clone, Debug, Default)]
pub(super) struct Fleet(Vec<Binding>);

impl Fleet {
    /// Replaces the bindings within `scope`.
    pub(super) fn replace(&mut self, scope: &BindingScope, bindings: Vec<Binding>) {
        self.0.retain(|binding| match scope {
            BindingScope::Promise(promise) => binding.promise() != promise,
            BindingScope::Namespace(namespace) => binding.identity().0 != namespace,
        });
        self.extend(bindings);
    }

    /// Replaces one object by a newer read of it.
    pub(super) fn refresh(&mut self, namespace: &str, name: &str, newer: Option<Binding>) {
        self.0.retain(|binding| binding.name() != name || binding.identity().0 != namespace);
        self.extend(newer);
    }

    fn extend(&mut self, bindings: impl IntoIterator<Item = Binding>) {
        self.0.extend(bindings.into_iter().filter(Binding::is_present));
        self.0.sort_by(|one, other| one.identity().cmp(&other.identity()).then_with(|| one.name().cmp(other.name())));
        self.0.dedup_by(|later, first| later.identity() == first.identity());
    }

    pub(super) fn of_promise(&self, promise: &str) -> impl Iterator<Item = &Binding> {
        self.0.iter().filter(move |binding| binding.promise() == promise)
    }

    pub(super) fn get(&self, promise: &str, resource: &ResourceRef) -> Option<&Binding> {
        let wanted = (&*resource.namespace, &*resource.name, promise);
        self.0.get(self.0.binary_search_by(|binding| binding.identity().cmp(&wanted)).ok()?)
    }
}

/// Returns all bindings of a list.
pub(super) fn bindings(listed: Listed<ResourceBinding>) -> Vec<Binding> {
    let unreadable = listed.unreadable.into_iter().map(|unreadable| Err(Arc::new(unreadable)));
    listed.items.into_iter().map(Ok).chain(unreadable).map(Binding).collect()
}
