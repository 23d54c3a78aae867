//! The four kinds of Flux and Argo CD behind one type, and what their statuses mean (R82).

use std::fmt;
use std::sync::Arc;

use konfidence_types::condition_type::READY;
use konfidence_types::deployer::{Application, HelmRelease, Kustomization, OciRepository, Workload, WorkloadStatus};
use kube::core::ApiResource;

use super::DeployerStore;
use super::load::Read;
use super::steps::Write;
use crate::condition::foreign;
use crate::kernel::Seen;
use crate::store::{Key, Object, ObjectRef, ObjectStore, StoreError};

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

    pub(super) fn create(self, object: Workload) -> Write {
        typed!(self, K => Write::create(&K::from(object)))
    }

    pub(super) async fn get(self, read: &Read<'_>, namespace: &str, name: &str) -> Result<Seen<Workload>, StoreError> {
        typed!(self, K => get::<K>(read, Key::new(namespace, name)).await)
    }

    /// Returns the name of the tool that defines the kind.
    pub(super) fn tool(self) -> &'static str {
        if self == Self::Application { "Argo CD" } else { "Flux" }
    }

    /// Returns what the tool reports about `object`.
    pub(super) fn readiness(self, object: &Workload) -> Readiness {
        let reported = object.status.as_ref().and_then(|status| match self {
            Self::Application => argo_cd(status),
            _ => flux(status, object.metadata.generation),
        });
        reported.unwrap_or_else(|| self.unreported())
    }

    /// Returns the readiness of an object that its tool has not seen.
    pub(super) fn unreported(self) -> Readiness {
        let tool = self.tool();
        Readiness::Pending(format!("has no status yet; if that lasts, check that {tool} watches this namespace"))
    }
}

/// Formats as the name of the kind in a manifest.
impl fmt::Display for WorkloadKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.resource().kind)
    }
}

async fn get<K: Tool>(read: &Read<'_>, key: Key<K>) -> Result<Seen<Workload>, StoreError>
where
    dyn DeployerStore: ObjectStore<K>,
{
    Ok(match read.optional().get(&key).await? {
        Seen::Found(object) => Seen::Found(Arc::new(K::as_ref(&object).clone())),
        Seen::Unreadable(unreadable) => Seen::Unreadable(unreadable),
        Seen::NotServed => Seen::NotServed,
        Seen::Absent => Seen::Absent,
    })
}

/// The state of one object. The texts continue a sentence that begins with its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Readiness {
    Ready,
    /// The tool is working on it, which it also does routinely on a running vector.
    Pending(String),
    Failing(String),
}

fn flux(status: &WorkloadStatus, generation: Option<i64>) -> Option<Readiness> {
    let ready = status.conditions.iter().find(|condition| condition.type_ == READY)?;
    let says =
        format!("is not ready: {}", foreign(format!("{}: {}", ready.reason, ready.message).trim_matches([':', ' '])));
    Some(match &*ready.status {
        "True" if ready.observed_generation.or(status.observed_generation) == generation => Readiness::Ready,
        "True" => Readiness::Pending("has changed since Flux reported on it".into()),
        "False" => Readiness::Failing(says),
        _ => Readiness::Pending(says),
    })
}

fn argo_cd(status: &WorkloadStatus) -> Option<Readiness> {
    let (sync, health) = (&*status.sync.status, &*status.health.status);
    // Argo CD reports an unknown project or an unreadable source only as a condition.
    let errors = status.conditions.iter().filter(|it| it.type_.ends_with("Error")).map(|it| &*it.message);
    let cause = errors.chain([&*status.health.message]).find(|message| !message.is_empty());
    if sync.is_empty() && health.is_empty() && cause.is_none() {
        return None;
    }
    let [sync_word, health_word] = [sync, health].map(|word| if word.is_empty() { "Unknown" } else { word });
    let cause = cause.map(|cause| format!(": {cause}")).unwrap_or_default();
    let says = foreign(&format!("is not ready: sync {sync_word}, health {health_word}{cause}"));
    Some(match (sync, health) {
        ("Synced", "Healthy") => Readiness::Ready,
        (_, "Degraded" | "Missing") => Readiness::Failing(says),
        _ => Readiness::Pending(says),
    })
}
