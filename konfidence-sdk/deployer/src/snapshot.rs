//! What a decision reads: the VectorDeployment, the objects that it is to have, and those that it has.

use std::sync::Arc;

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk_core::deployers::readiness::Readiness;
use konfidence_sdk_core::deployers::{Verdict, workload};
use konfidence_sdk_core::kernel::Seen;
use konfidence_sdk_core::kernel::retried::JobAttempt;
use konfidence_sdk_core::registry::vector::Content;
use konfidence_sdk_core::store::{Key, ObjectRef};
use konfidence_types::Conditions;
use konfidence_types::delivery::VectorDeployment;
use konfidence_types::delivery::condition_type::{SUPERSEDED, VECTOR_DEPLOYED};
use konfidence_types::deployer::Workload;

use super::record::Record;
use super::{ReadVector, WorkloadKind};

/// All that one decision reads from the store.
pub struct Snapshot(pub(super) Subject);

impl Snapshot {
    pub(super) fn view(&self) -> Option<&View> {
        if let Subject::Templated(view) = &self.0 { Some(view) } else { None }
    }
}

pub(super) enum Subject {
    /// There is nothing to decide for.
    Nothing,
    /// The VectorDeployment is gone, and this is its record.
    Retired(Arc<ConfigMap>),
    /// No template deploys it, so another deployer has to.
    Foreign(Arc<VectorDeployment>),
    /// The user who asks for an explanation may not read all of it; the text is the server's refusal.
    Withheld(Arc<VectorDeployment>, String),
    Templated(Box<View>),
}

pub(super) struct View {
    pub(super) deployment: Arc<VectorDeployment>,
    pub(super) template: Key<ConfigMap>,
    pub(super) record_key: Key<ConfigMap>,
    pub(super) stored_record: Option<Arc<ConfigMap>>,
    pub(super) origin: Origin,
    /// The wanted objects in their order, or why there are none.
    pub(super) objects: Result<Vec<Slot>, Verdict>,
    /// Set if the objects come from the template, and still have placeholders for the content of the vector.
    pub(super) vector: Option<Reading>,
    /// If the objects come from the template: those that the project has recorded for this vector elsewhere, oldest first.
    pub(super) elsewhere: Vec<Workload>,
}

impl View {
    pub(super) fn slots(&self) -> impl Iterator<Item = &Slot> {
        self.objects.iter().flatten()
    }
}

/// Where the wanted objects come from (R91).
pub(super) enum Origin {
    /// The template, whose objects have this hash.
    Template(String),
    Record(Record),
    /// The vector runs without a record, so its objects are wanted as they are.
    Running,
}

/// The read of the vector from its registry (R89).
pub(super) struct Reading {
    /// What starts an attempt. `None` while one runs, and after one has succeeded.
    pub(super) effect: Option<ReadVector>,
    pub(super) attempt: Option<JobAttempt<Arc<Content>, String>>,
}

/// One wanted object, and what is stored under its name.
#[derive(Clone)]
pub(super) struct Slot {
    pub(super) kind: WorkloadKind,
    pub(super) wanted: Workload,
    pub(super) stored: Seen<Workload>,
}

impl Slot {
    pub(super) fn is_missing(&self) -> bool {
        matches!(self.stored, Seen::Absent)
    }

    pub(super) fn name(&self) -> &str {
        self.wanted.metadata.name.as_deref().unwrap_or_default()
    }

    /// Returns its kind and name.
    pub(super) fn title(&self) -> String {
        format!("{} {}", self.kind, self.name())
    }

    pub(super) fn object(&self) -> ObjectRef {
        workload::reference(self.kind, self.wanted.metadata.namespace.as_deref().unwrap_or_default(), self.name())
    }

    pub(super) fn found(&self) -> Option<&Workload> {
        if let Seen::Found(object) = &self.stored { Some(object) } else { None }
    }

    /// Returns the stored object, unless it is being deleted.
    pub(super) fn present(&self) -> Option<&Workload> {
        self.found().filter(|object| object.metadata.deletion_timestamp.is_none())
    }

    /// Returns the state of an object that is ours or missing. A missing one has the text that it will have once it is
    /// created, which saves a write.
    pub(super) fn readiness(&self, view: &View) -> Readiness {
        match (self.present(), self.found()) {
            (Some(object), _) => Readiness::of(self.kind, object, has_run(&view.deployment)),
            (None, Some(_)) => Readiness::Failing("is being deleted, and is created again afterwards".into()),
            (None, None) => Readiness::unreported(self.kind),
        }
    }
}

pub(super) fn is_deployed(deployment: &VectorDeployment) -> bool {
    deployment.is(VECTOR_DEPLOYED)
}

/// Returns whether the vector has been deployed at some time. Delivery collects its results then, and they stay.
pub(super) fn has_run(deployment: &VectorDeployment) -> bool {
    is_deployed(deployment) || deployment.status.as_ref().is_some_and(|status| status.deployment_results.is_some())
}

/// Returns whether the vector is not ready, and nothing waits for it any more (R94).
pub(super) fn is_given_up(deployment: &VectorDeployment) -> bool {
    deployment.is(SUPERSEDED) && !is_deployed(deployment)
}

/// Returns whether a change of the template no longer reaches the vector (R91).
pub(super) fn keeps_its_objects(deployment: &VectorDeployment) -> bool {
    has_run(deployment) || deployment.is(SUPERSEDED)
}

pub(super) fn is_owned(object: &Workload, deployment: &VectorDeployment) -> bool {
    let mut owners = object.metadata.owner_references.iter().flatten();
    owners.any(|owner| owner.controller == Some(true) && Some(&owner.uid) == deployment.metadata.uid.as_ref())
}
