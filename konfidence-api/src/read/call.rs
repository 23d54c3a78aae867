//! An authenticated request, and the reads that respect its user's rights (W43, W61).

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk::Timestamp;
use konfidence_sdk::kernel::{Fact, FactState, Reconciler};
use konfidence_sdk::store::{Key, Object, ObjectStore, Query};
use konfidence_sdk::types::catalogue;
use konfidence_sdk::upgrade::Upgrades;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use crate::auth::{Resource, Right, User};
use crate::problem::{Answer, Problem};
use crate::read::{Area, Service};

#[derive(Clone)]
pub(crate) struct Call {
    pub(crate) service: Arc<Service>,
    pub(crate) user: Arc<User>,
    /// The path as it was sent.
    pub(crate) path: String,
    /// `{project}` of the route; empty for upgrades, whose kinds have no namespace.
    pub(crate) project: String,
    /// `{name}` of the route.
    pub(crate) name: String,
    /// `{landscape}` or `{group}` of the route.
    pub(crate) part: String,
    pub(crate) parameters: BTreeMap<String, String>,
}

impl Call {
    /// Returns the call with the variables of `pattern`, if `path` has that form.
    pub(crate) fn matching(&self, pattern: &str, path: &str) -> Option<Self> {
        let variables = variables(pattern, path)?;
        let mut call = self.clone();
        for (variable, value) in variables {
            match variable {
                "{project}" => call.project = value,
                "{name}" => call.name = value,
                _ => call.part = value,
            }
        }
        Some(call)
    }

    /// Returns a parameter of the query; empty if it is absent.
    pub(crate) fn parameter(&self, name: &str) -> &str {
        self.parameters.get(name).map_or("", String::as_str)
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.service.clock.now()
    }

    pub(crate) fn key<K>(&self) -> Key<K> {
        Key::new(&*self.project, &*self.name)
    }

    /// Refuses a request for an area that is switched off, or for a namespace that is not served.
    pub(crate) fn require(&self, area: Option<Area>) -> Answer<()> {
        if let Some(area) = area.filter(|area| !self.service.serves(*area)) {
            let domain = area.domains()[0];
            return Err(Problem::new(404, "not-found", format!("the domain {domain} is off: add it to --domains")));
        }
        if !self.project.is_empty() && !self.service.serves_namespace(&self.project) {
            return Err(Problem::not_found(format!("project {}", self.project)));
        }
        Ok(())
    }

    pub(crate) async fn may(&self, right: &Right, namespace: &str) -> Answer<bool> {
        self.service.auth.allows(&self.user, right, namespace).await
    }

    pub(crate) async fn may_list<K: Object>(&self, namespace: &str) -> Answer<bool> {
        self.may(&Resource::of::<K>().right("list"), namespace).await
    }

    /// Refuses the request unless the user may list `K` in `namespace`.
    pub(crate) async fn require_list<K: Object>(&self, namespace: &str) -> Answer<()> {
        if self.may_list::<K>(namespace).await? {
            return Ok(());
        }
        let place = if namespace.is_empty() { String::new() } else { format!(" of project {}", self.project) };
        Err(Problem::not_found(format!("the list of {}{place}", K::plural(&()))))
    }

    /// Lists the project's objects of `K`.
    pub(crate) async fn list<K: Object>(&self) -> Answer<Vec<Arc<K>>> {
        self.require_list::<K>(&self.project).await?;
        self.related(&self.project).await
    }

    /// Lists objects without asking for the user's right. Callers show only their names, states and vectors.
    pub(crate) async fn related<K: Object>(&self, namespace: &str) -> Answer<Vec<Arc<K>>> {
        let query = if namespace.is_empty() { Query::all() } else { Query::within(namespace) };
        Ok(self.service.store.list(&query).await?.items)
    }

    /// Returns the object that the route names.
    pub(crate) async fn object<K: Object>(&self) -> Answer<Arc<K>> {
        let is_readable = self.may_list::<K>(&self.project).await?;
        let found = if is_readable { self.service.store.get(&self.key()).await? } else { None };
        found.ok_or_else(|| Problem::not_found(Resource::of::<K>().describe(&self.project, &self.name)))
    }

    /// Explains an object as `konfidence explain` does. A failure becomes a note, so that the object can still be shown.
    pub(crate) async fn explain<K: Object>(&self, object: &K) -> Fact {
        let (Service { parts, store, clock, .. }, key) = (&*self.service, Key::of(object));
        let explained = match catalogue::of::<K>() {
            Some(kind) => parts.explanation(store, clock, kind, (key.namespace(), key.name())).await,
            None => Ok(None),
        };
        let note = |text: String| Fact::new("incomplete", FactState::Note, text);
        match explained {
            Ok(Some(fact)) => fact,
            Ok(None) => note(format!("no domain of this API explains {key}")),
            Err(error) => note(format!("the explanation is not available: {error}")).reason(error.code()),
        }
    }

    pub(crate) fn upgrades(&self) -> Reconciler<Upgrades> {
        Upgrades::over(self.service.store.clone(), self.service.upgrades.clone()).with_clock(self.service.clock.clone())
    }
}

/// Returns the decoded value of each `{variable}` of `pattern`, if `path` has that form.
pub(crate) fn variables<'a>(pattern: &'a str, path: &str) -> Option<Vec<(&'a str, String)>> {
    let (mut segments, mut found) = (path.split('/'), Vec::new());
    for expected in pattern.split('/') {
        let segment = segments.next()?;
        if expected.starts_with('{') {
            let value = percent_decode_str(segment).decode_utf8().ok()?;
            // An empty project would stand for all namespaces.
            found.push((expected, Some(value.into_owned()).filter(|value| !value.is_empty())?));
        } else if expected != segment {
            return None;
        }
    }
    segments.next().is_none().then_some(found)
}

/// Encodes a name as one segment of a path, or as a value of a query (W56).
pub(crate) fn encode(name: &str) -> String {
    const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');
    // A browser would resolve these two, also when they are encoded. No object has such a name.
    if matches!(name, "." | "..") { "-".to_owned() } else { utf8_percent_encode(name, ENCODED).to_string() }
}
