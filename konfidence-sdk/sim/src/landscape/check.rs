//! The checker of the landscape specification.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Namespace;
use konfidence_sdk_core::naming::managed_namespace;
use konfidence_sdk_core::store::engine::{ChangeType, Document};
use konfidence_sdk_core::store::{Key, MemoryStore};
use konfidence_types::{Landscape, label};

use crate::{Checker, Observed, Violation, violates};

/// The checker of R60 to R63: which namespaces a controller may create, change and delete, and who owns them at rest.
pub struct LandscapeChecker {
    pub(crate) store: MemoryStore,
    pub(crate) keys: Vec<Key<Landscape>>,
}

impl Checker for LandscapeChecker {
    fn changed(&mut self, write: &Observed<'_>) -> Result<(), Violation> {
        let Some(pass) = write.pass.filter(|_| write.kind == "Namespace") else { return Ok(()) };
        let (key, event, name) = (&self.keys[pass.key], write.event, write.event.object.name());
        // The write is conditional on the namespace only: of Landscapes, any state during the pass can justify it.
        let landscapes = self.store.collection::<Landscape>();
        let states: Vec<_> = (pass.since..event.revision).filter_map(|at| landscapes.list_at(at, None).ok()).collect();
        let is_own = |it: &Document| (it.namespace(), it.name()) == (key.namespace(), key.name());
        let mut own = states.iter().flat_map(|state| &state.items).filter(|it| is_own(it));
        let parent = self.store.collection::<Namespace>().get("", key.namespace());
        let project = parent.as_ref().and_then(|parent| label_of(parent, label::PROJECT)).unwrap_or(key.namespace());
        let Some(before) = &event.previous else {
            let derived = managed_namespace(project, key.name());
            let is_wanted = own.any(|it| it.json()["spec"]["namespace"].as_str().unwrap_or(&derived) == name);
            return if is_wanted { Ok(()) } else { violates("R60", format!("{name} is created for {key}")) };
        };
        let is_rival = |it: &Document| {
            !is_own(it) && it.name() == key.name() && !is_deleting(it) && it.json()["status"]["namespace"] == name
        };
        let may_adopt = label_of(before, label::PROJECT) == Some(project)
            && states.iter().any(|state| !state.items.iter().any(|it| is_rival(it)));
        let is_offered = label_of(before, label::ADOPTABLE_BY) == Some(key.namespace())
            && label_of(before, label::LANDSCAPE).is_none();
        if !(names(before, key, may_adopt) || is_offered) || own.clone().next().is_none() {
            return violates("R62", format!("{name} is written for {key}, which does not own it"));
        }
        let deletes = !is_deleting(before) && (event.change == ChangeType::Deleted || is_deleting(&event.object));
        if deletes && [label::ADOPTABLE_BY, label::KEEP].iter().any(|it| label_of(before, it).is_some()) {
            return violates("D21", format!("{name} is deleted, although it may hold data"));
        }
        if deletes && !own.any(|it| is_deleting(it)) {
            return violates("R63", format!("{name} is deleted for {key}, which is not being deleted"));
        }
        Ok(())
    }

    /// Checks that the namespace of each ready Landscape has all labels and names it, so that none has two owners.
    fn at_rest(&mut self, store: &MemoryStore, _: Timestamp) -> Result<(), Violation> {
        for landscape in store.collection::<Landscape>().list(None).items {
            let (key, status) = (Key::new(landscape.namespace(), landscape.name()), &landscape.json()["status"]);
            let mut conditions = status["conditions"].as_array().into_iter().flatten();
            let namespace = status["namespace"].as_str().and_then(|name| store.collection::<Namespace>().get("", name));
            let is_owner = namespace.is_some_and(|it| {
                names(&it, &key, false) && super::LABELS.iter().all(|name| label_of(&it, name).is_some())
            });
            if conditions.any(|it| it["type"] == "Ready" && it["status"] == "True") && !is_owner {
                return violates("R61", format!("{key} is ready, but {} lacks its labels", status["namespace"]));
            }
        }
        Ok(())
    }
}

/// Returns whether the labels of a namespace name the Landscape; without `parent` they do only if `may_adopt`.
fn names(namespace: &Document, key: &Key<Landscape>, may_adopt: bool) -> bool {
    label_of(namespace, label::MANAGED_BY) == Some("landscape-controller")
        && label_of(namespace, label::LANDSCAPE) == Some(key.name())
        && label_of(namespace, label::PARENT).map_or(may_adopt, |parent| parent == key.namespace())
}

fn label_of<'a>(object: &'a Document, name: &str) -> Option<&'a str> {
    object.json()["metadata"]["labels"][name].as_str()
}

fn is_deleting(object: &Document) -> bool {
    !object.json()["metadata"]["deletionTimestamp"].is_null()
}
