//! The four kinds of Flux and Argo CD behind one type.

use std::fmt;
use std::sync::Arc;

use konfidence_sdk_core::kernel::{Reader, Seen, Write};
use konfidence_sdk_core::store::{Key, Object, ObjectRef, ObjectStore, Query, StoreError};
use konfidence_types::deployer::{Application, HelmRelease, Kustomization, OciRepository, Workload};
use kube::core::ApiResource;

use super::DeployerStore;

/// The type of a kind whose objects are [`Workload`]s.
pub(super) trait Tool: Object + From<Workload> + AsRef<Workload> + AsMut<Workload> {}

impl<K: Object + From<Workload> + AsRef<Workload> + AsMut<Workload>> Tool for K {}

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

    pub(super) fn resource(self) -> ApiResource {
        typed!(self, K => ApiResource::erase::<K>(&()))
    }

    pub(super) fn object(self, namespace: &str, name: &str) -> ObjectRef {
        typed!(self, K => ObjectRef::named(&Key::<K>::new(namespace, name)))
    }

    pub(super) fn create<S: DeployerStore + ?Sized>(self, object: Workload) -> Write<S> {
        typed!(self, K => Write::create(&K::from(object)))
    }

    pub(super) fn edit<S: DeployerStore + ?Sized>(
        self,
        stored: &Workload,
        change: impl FnOnce(&mut Workload),
    ) -> Write<S> {
        typed!(self, K => Write::edit(&K::from(stored.clone()), |object| change(object.as_mut())))
    }

    /// Returns the objects of a namespace, each with its kind, which the items of a list may lack.
    pub(super) async fn list<S: DeployerStore + ?Sized>(
        self,
        read: &Reader<'_, S>,
        namespace: &str,
    ) -> Result<Vec<Workload>, StoreError> {
        let mut objects = typed!(self, K => list::<K, S>(read, namespace).await?);
        for object in &mut objects {
            ApiResource { api_version: object.api_version, kind: object.kind, .. } = self.resource();
        }
        Ok(objects)
    }

    pub(super) async fn get<S: DeployerStore + ?Sized>(
        self,
        read: &Reader<'_, S>,
        namespace: &str,
        name: &str,
    ) -> Result<Seen<Workload>, StoreError> {
        typed!(self, K => get::<K, S>(read, Key::new(namespace, name)).await)
    }

    /// Returns the name of the tool that defines the kind.
    pub(super) fn tool(self) -> &'static str {
        if self == Self::Application { "Argo CD" } else { "Flux" }
    }
}

/// Formats as the name of the kind in a manifest.
impl fmt::Display for WorkloadKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.resource().kind)
    }
}

async fn get<K: Tool, S: ObjectStore<K> + ?Sized>(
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

async fn list<K: Tool, S: ObjectStore<K> + ?Sized>(
    read: &Reader<'_, S>,
    namespace: &str,
) -> Result<Vec<Workload>, StoreError> {
    let listed = read.optional().list(&Query::<K>::within(namespace)).await?;
    Ok(listed.items.iter().map(|object| K::as_ref(object).clone()).collect())
}
