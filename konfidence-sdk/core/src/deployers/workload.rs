//! The four kinds of Flux and Argo CD behind one type.

use std::fmt;
use std::sync::Arc;

use konfidence_types::deployer::{Application, HelmRelease, Kustomization, OciRepository, Workload};
use kube::core::ApiResource;

use crate::kernel::{Reader, Seen, Write};
use crate::store::{Key, Object, ObjectRef, ObjectStore, Query, StoreError};

/// The type of a kind whose objects are [`Workload`]s.
pub trait Tool: Object + From<Workload> + AsRef<Workload> + AsMut<Workload> {}

impl<K: Object + From<Workload> + AsRef<Workload> + AsMut<Workload>> Tool for K {}

/// A store that has all four kinds.
pub trait WorkloadStore:
    ObjectStore<OciRepository> + ObjectStore<Kustomization> + ObjectStore<HelmRelease> + ObjectStore<Application>
{
}

impl<S> WorkloadStore for S where
    S: ObjectStore<OciRepository>
        + ObjectStore<Kustomization>
        + ObjectStore<HelmRelease>
        + ObjectStore<Application>
        + ?Sized
{
}

/// A kind that a template may have (R80).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum WorkloadKind {
    /// An `OCIRepository` of Flux.
    OciRepository,
    /// A `Kustomization` of Flux.
    Kustomization,
    /// A `HelmRelease` of Flux.
    HelmRelease,
    /// An `Application` of Argo CD.
    Application,
}

/// Evaluates `$body` with `$type` as the type of the kind.
macro_rules! typed {
    ($kind:expr, $type:ident => $body:expr) => {
        typed!($kind, $type => $body; OciRepository Kustomization HelmRelease Application)
    };
    ($kind:expr, $type:ident => $body:expr; $($name:ident)+) => {
        match $kind {
            $(WorkloadKind::$name => {
                type $type = $name;
                $body
            })+
        }
    };
}

impl WorkloadKind {
    /// All kinds.
    pub const ALL: &'static [Self] = &[Self::OciRepository, Self::Kustomization, Self::HelmRelease, Self::Application];
}

// These are functions, because a method would become a part of the SDK's public interface.

pub fn resource(kind: WorkloadKind) -> ApiResource {
    typed!(kind, K => ApiResource::erase::<K>(&()))
}

pub fn reference(kind: WorkloadKind, namespace: &str, name: &str) -> ObjectRef {
    typed!(kind, K => ObjectRef::named(&Key::<K>::new(namespace, name)))
}

pub fn create<S: WorkloadStore + ?Sized>(kind: WorkloadKind, object: Workload) -> Write<S> {
    typed!(kind, K => Write::create(&K::from(object)))
}

pub fn edit<S: WorkloadStore + ?Sized>(
    kind: WorkloadKind,
    stored: &Workload,
    change: impl FnOnce(&mut Workload),
) -> Write<S> {
    typed!(kind, K => Write::edit(&K::from(stored.clone()), |object| change(object.as_mut())))
}

/// Returns the objects of a namespace, each with its kind, which the items of a list may lack.
pub async fn list<S: WorkloadStore + ?Sized>(
    kind: WorkloadKind,
    read: &Reader<'_, S>,
    namespace: &str,
) -> Result<Vec<Workload>, StoreError> {
    let mut objects = typed!(kind, K => list_typed::<K, S>(read, namespace).await?);
    for object in &mut objects {
        ApiResource { api_version: object.api_version, kind: object.kind, .. } = resource(kind);
    }
    Ok(objects)
}

pub async fn get<S: WorkloadStore + ?Sized>(
    kind: WorkloadKind,
    read: &Reader<'_, S>,
    namespace: &str,
    name: &str,
) -> Result<Seen<Workload>, StoreError> {
    typed!(kind, K => get_typed::<K, S>(read, Key::new(namespace, name)).await)
}

/// Returns the name of the tool that defines the kind.
pub fn tool(kind: WorkloadKind) -> &'static str {
    if kind == WorkloadKind::Application { "Argo CD" } else { "Flux" }
}

/// Formats as the name of the kind in a manifest.
impl fmt::Display for WorkloadKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&resource(*self).kind)
    }
}

async fn get_typed<K: Tool, S: ObjectStore<K> + ?Sized>(
    read: &Reader<'_, S>,
    key: Key<K>,
) -> Result<Seen<Workload>, StoreError> {
    Ok(match read.optional().get(&key).await? {
        Seen::Found(object) => Seen::Found(Arc::new(K::as_ref(&object).clone())),
        Seen::Unreadable(unreadable) => Seen::Unreadable(unreadable),
        Seen::NotServed => Seen::NotServed,
        _ => Seen::Absent,
    })
}

async fn list_typed<K: Tool, S: ObjectStore<K> + ?Sized>(
    read: &Reader<'_, S>,
    namespace: &str,
) -> Result<Vec<Workload>, StoreError> {
    let listed = read.optional().list(&Query::<K>::within(namespace)).await?;
    Ok(listed.items.iter().map(|object| K::as_ref(object).clone()).collect())
}
