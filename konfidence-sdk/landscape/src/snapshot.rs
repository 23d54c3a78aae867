//! The snapshot of a Landscape, and the reads that load it.

use std::sync::Arc;

use k8s_openapi::api::core::v1::{Namespace, PersistentVolumeClaim, Secret};
use konfidence_sdk_core::indexes::{LANDSCAPES_BY_NAMESPACE, LANDSCAPES_BY_WANTED_NAMESPACE};
use konfidence_sdk_core::kernel::{Reader, Seen};
use konfidence_sdk_core::naming::{managed_namespace, managed_namespace_stem, stem_of_managed_namespace};
use konfidence_sdk_core::store::{Key, Object, ObjectStore, Query, StoreError, Unreadable};
use konfidence_types::{Landscape, label};
use kube::ResourceExt;
use serde_json::Value;

use super::proof::Proof;
use super::{LandscapeStore, Settings};

type Read<'a> = Reader<'a, dyn LandscapeStore>;

/// The result of loading a key of this domain.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum LandscapeView {
    /// The Landscape does not exist.
    Absent,
    /// The Landscape or an object that it depends on does not parse. The decision only reports that.
    Unreadable {
        /// The raw JSON of the Landscape.
        landscape: Arc<Value>,
        /// The object that does not parse.
        cause: Box<Unreadable>,
    },
    /// The Landscape and its dependencies parse.
    Readable(Box<LandscapeSnapshot>),
}

/// A readable Landscape and everything that its decision reads.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct LandscapeSnapshot {
    /// The Landscape, with the version that every write to it is conditional on.
    pub landscape: Arc<Landscape>,
    /// Name of its project (R60).
    pub project: String,
    /// Name of the namespace that it wants (R60).
    pub wanted: String,
    /// The namespace of that name, if there is one.
    pub namespace: Option<Arc<Namespace>>,
    /// The value of `status.namespace`, if it names another namespace that is not proven to be ours.
    pub disowned: Option<String>,
    /// Other Landscapes, not being deleted, that claim this namespace, if its labels do not settle ownership.
    pub rivals: Vec<Rival>,
    /// The controllers' own namespace, which no landscape may take.
    pub own_namespace: Option<String>,
    /// Why that namespace may hold data, such as `it has the PVC data`. It is read only while the Landscape is being deleted.
    pub data: Option<String>,
}

/// Another Landscape with a claim to the same namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Rival {
    /// Key of the other Landscape.
    pub key: Key<Landscape>,
    /// Whether it takes precedence over this one: it is older, or equally old and first by name.
    pub is_senior: bool,
}

impl LandscapeSnapshot {
    /// Returns whether the Landscape is being deleted.
    pub fn is_deleting(&self) -> bool {
        self.landscape.metadata.deletion_timestamp.is_some()
    }

    /// Returns `status.namespace`, which another writer may have set.
    pub fn recorded_namespace(&self) -> Option<&str> {
        recorded_namespace(&self.landscape)
    }

    /// Returns `status.projectName`, which another writer may have set.
    pub fn recorded_project(&self) -> Option<&str> {
        non_empty(self.landscape.status.as_ref().and_then(|status| status.project_name.as_deref()))
    }
}

fn recorded_namespace(landscape: &Landscape) -> Option<&str> {
    non_empty(landscape.status.as_ref().and_then(|status| status.namespace.as_deref()))
}

/// Treats an empty field as absent.
fn non_empty(field: Option<&str>) -> Option<&str> {
    field.filter(|value| !value.is_empty())
}

/// Reads everything that a decision on the Landscape `key` needs.
///
/// # Errors
/// Any error of the store. A failed list must not be mistaken for "no other Landscape uses this namespace".
pub(super) async fn load(
    read: &Read<'_>,
    settings: &Settings,
    key: &Key<Landscape>,
) -> Result<LandscapeView, StoreError> {
    let landscape = match read.get(key).await? {
        Seen::Found(landscape) => landscape,
        Seen::Unreadable(cause) => return Ok(LandscapeView::Unreadable { landscape: Arc::clone(&cause.raw), cause }),
        _ => return Ok(LandscapeView::Absent),
    };
    match load_dependencies(read, settings, Arc::clone(&landscape)).await {
        Ok(snapshot) => Ok(LandscapeView::Readable(Box::new(snapshot))),
        Err(StoreError::Unreadable(cause)) => {
            let landscape = Arc::new(serde_json::to_value(&*landscape).unwrap_or_default());
            Ok(LandscapeView::Unreadable { landscape, cause })
        }
        Err(error) => Err(error),
    }
}

async fn load_dependencies(
    read: &Read<'_>,
    settings: &Settings,
    landscape: Arc<Landscape>,
) -> Result<LandscapeSnapshot, StoreError> {
    let project = project_of(read, &landscape.namespace().unwrap_or_default()).await?;
    let wanted = requested_namespace(&landscape, &project);
    let own_namespace = settings.own_namespace.clone();
    let (namespace, disowned, rivals, data) = (None, None, Vec::new(), None);
    let mut snapshot =
        LandscapeSnapshot { landscape, project, wanted, namespace, disowned, rivals, own_namespace, data };
    // The record is followed only to a namespace whose labels agree: others may write the status (R60).
    let recorded = snapshot.recorded_namespace().filter(|name| *name != snapshot.wanted).map(str::to_owned);
    if let Some(recorded) = recorded {
        let namespace: Option<Arc<Namespace>> = get(read, &Key::cluster(&*recorded)).await?;
        let is_foreign = |namespace: &Arc<Namespace>| matches!(snapshot.proof(namespace), Proof::Foreign(_));
        // `spec.namespace` is immutable, so a Landscape that sets it has never had another namespace.
        let asks_by_name = non_empty(snapshot.landscape.spec.namespace.as_deref()).is_some();
        if asks_by_name || namespace.as_ref().is_none_or(is_foreign) {
            snapshot.disowned = Some(recorded);
        } else {
            (snapshot.wanted, snapshot.namespace) = (recorded, namespace);
        }
    }
    if snapshot.namespace.is_none() {
        snapshot.namespace = get(read, &Key::cluster(&*snapshot.wanted)).await?;
    }
    match snapshot.namespace.as_ref().map(|namespace| snapshot.proof(namespace)) {
        None => snapshot.rivals = rivals_for_a_name(read, &snapshot).await?,
        Some(Proof::Unparented) => snapshot.rivals = rivals_for_a_namespace(read, &snapshot).await?,
        Some(Proof::Ours) => {
            let labelled = snapshot.namespace.as_ref().and_then(|namespace| namespace.labels().get(label::PROJECT));
            // A recorded project that the label does not confirm was set by another writer.
            if let Some(recorded) = snapshot.recorded_project().filter(|it| labelled.is_some_and(|label| label == it)) {
                snapshot.project = recorded.to_owned();
            }
        }
        Some(Proof::Foreign(_)) => {}
    }
    if snapshot.is_deleting() && snapshot.namespace.as_ref().is_some_and(|it| it.metadata.deletion_timestamp.is_none())
    {
        snapshot.data = match data_in::<PersistentVolumeClaim>(read, &snapshot.wanted, "PVC").await? {
            None => data_in::<Secret>(read, &snapshot.wanted, "Secret").await?,
            claim => claim,
        };
    }
    Ok(snapshot)
}

/// Returns why `namespace` may have an object of the kind `K`. Only a list that succeeds shows that it has none (R63).
async fn data_in<K: Object>(read: &Read<'_>, namespace: &str, kind: &str) -> Result<Option<String>, StoreError>
where
    dyn LandscapeStore: ObjectStore<K>,
{
    let listed = match read.live().optional().list(&Query::<K>::within(namespace)).await {
        Err(StoreError::Forbidden { .. }) => {
            return Ok(Some(format!("the controller may not list its {kind}s, and so cannot tell that it has none")));
        }
        listed => listed?,
    };
    let staying = listed.items.iter().filter(|object| object.meta().deletion_timestamp.is_none());
    let unreadable = listed.unreadable.iter().map(|unreadable| unreadable.object.name.clone());
    let name = staying.map(|object| object.name_any()).chain(unreadable).next();
    Ok(name.map(|name| format!("it has the {kind} {name}")))
}

impl LandscapeSnapshot {
    /// Evaluates the labels of `namespace` for this Landscape.
    pub(super) fn proof(&self, namespace: &Namespace) -> Proof {
        Proof::of(namespace, &self.landscape, &self.project)
    }
}

/// Returns the explicit or derived name of the namespace, ignoring the status (R60).
fn requested_namespace(landscape: &Landscape, project: &str) -> String {
    non_empty(landscape.spec.namespace.as_deref())
        .map_or_else(|| managed_namespace(project, &landscape.name_any()), str::to_owned)
}

/// Returns the project label of the parent namespace, or else its name, so that any namespace can be a project (R60).
async fn project_of(read: &Read<'_>, parent: &str) -> Result<String, StoreError> {
    let namespace: Option<Arc<Namespace>> = get(read, &Key::cluster(parent)).await?;
    let label =
        namespace.as_ref().and_then(|namespace| non_empty(namespace.labels().get(label::PROJECT).map(|s| &**s)));
    Ok(label.unwrap_or(parent).to_owned())
}

/// Returns the Landscapes that have recorded the name of an absent namespace and could legitimately want it.
///
/// An unreadable Landscape does not count: it loses nothing, and must not reserve a name for ever.
async fn rivals_for_a_name(read: &Read<'_>, snapshot: &LandscapeSnapshot) -> Result<Vec<Rival>, StoreError> {
    let query = Query::all().by(LANDSCAPES_BY_NAMESPACE, &*snapshot.wanted);
    let listed = read.list(&query).await?;
    let can_want = |other: &Landscape| match non_empty(other.spec.namespace.as_deref()) {
        Some(named) => named == snapshot.wanted,
        None => stem_of_managed_namespace(&snapshot.wanted) == Some(&managed_namespace_stem(&other.name_any())),
    };
    let present = listed.items.iter().filter(|other| is_other_and_present(other, snapshot) && can_want(other));
    Ok(present.map(|other| rival(other, snapshot)).collect())
}

/// Returns the possible owners of a namespace without the label `parent`: Landscapes of the same name that have
/// recorded it, or whose parent namespace names the same project.
async fn rivals_for_a_namespace(read: &Read<'_>, snapshot: &LandscapeSnapshot) -> Result<Vec<Rival>, StoreError> {
    let name = snapshot.landscape.name_any();
    let mut rivals = Vec::new();
    for value in [Some(&*snapshot.wanted), stem_of_managed_namespace(&snapshot.wanted)].into_iter().flatten() {
        let listed = read.list(&Query::all().by(LANDSCAPES_BY_WANTED_NAMESPACE, value)).await?;
        for other in listed.items.iter().filter(|other| is_other_and_present(other, snapshot)) {
            let parent = other.namespace().unwrap_or_default();
            if other.name_any() == name
                && (recorded_namespace(other) == Some(&snapshot.wanted)
                    || requested_namespace(other, &project_of(read, &parent).await?) == snapshot.wanted)
            {
                rivals.push(rival(other, snapshot));
            }
        }
        // An unreadable Landscape may be the owner, and must not lose its namespace.
        let unreadable = listed.unreadable.iter().filter(|other| value == snapshot.wanted && other.object.name == name);
        rivals.extend(
            unreadable
                .map(|other| Rival { key: Key::new(&*other.object.namespace, &*other.object.name), is_senior: true }),
        );
    }
    Ok(rivals)
}

fn is_other_and_present(other: &Landscape, snapshot: &LandscapeSnapshot) -> bool {
    other.metadata.deletion_timestamp.is_none() && Key::of(other) != Key::of(&*snapshot.landscape)
}

fn rival(other: &Landscape, snapshot: &LandscapeSnapshot) -> Rival {
    let age = |landscape: &Landscape| (landscape.creation_timestamp(), Key::of(landscape));
    Rival { key: Key::of(other), is_senior: age(other) < age(&snapshot.landscape) }
}

/// Reads an object, treating one that does not parse as an error.
async fn get<K: Object>(read: &Read<'_>, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError>
where
    dyn LandscapeStore: ObjectStore<K>,
{
    match read.get(key).await? {
        Seen::Found(object) => Ok(Some(object)),
        Seen::Unreadable(unreadable) => Err(StoreError::Unreadable(unreadable)),
        _ => Ok(None),
    }
}
