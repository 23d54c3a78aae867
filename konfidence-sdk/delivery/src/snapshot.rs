//! What a decision reads, and whose the objects in it are (R4, R43).

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk_core::kernel::{Seen, controller_of, is_controlled_by};
use konfidence_sdk_core::marks::wanted_generation;
use konfidence_sdk_core::store::{Listed, Namespace, Object, ObjectRef};
use konfidence_types::delivery::condition_type::{IMPACT, VECTOR_DEPLOYED};
use konfidence_types::delivery::{
    ActiveVector, ArtifactDeployment, DeploymentTarget, EndpointSlice, GatewayRef, Service, StageVersion,
    StageVersionSpec, VectorActivation, VectorActivationSpec, VectorDeployment, VectorDeploymentSpec, VectorMigration,
};
use konfidence_types::deployer::DeployerReason;
use konfidence_types::gateway::{Gateway, HttpRoute};
use konfidence_types::{Condition, Conditions, Stage, StageStatus, condition_type, label};
use kube::core::ResourceExt;

use super::reports::is_stop;
use super::{MANAGER, Settings, vector_id};

/// All that one decision reads.
#[derive(Debug)]
pub struct Snapshot(pub(super) Subject);

#[derive(Debug)]
pub(super) enum Subject {
    /// There is nothing to decide for.
    Nothing,
    Stage(Box<StageView>),
    /// Only in an explanation: the Stage, and the refusal of another read that a decision needs.
    Withheld(Arc<Stage>, String),
    /// A Stage for which the agent of another cluster acts (L2).
    Remote(Arc<Stage>),
    /// A VectorDeployment in assisted mode, and its Services once they are listed.
    Results(Arc<VectorDeployment>, Listed<Service>),
    Targets(Listed<DeploymentTarget>),
}

/// A Stage and all that belongs to it. Children are kept by name.
#[derive(Debug)]
pub(super) struct StageView {
    pub(super) settings: Settings,
    pub(super) stage: Arc<Stage>,
    pub(super) namespace: Seen<Namespace>,
    /// The other namespace in which its application runs, as its deployer has published it (D206).
    pub(super) shared_namespace: Option<String>,
    pub(super) versions: BTreeMap<String, Seen<StageVersion>>,
    pub(super) deployments: BTreeMap<String, Seen<VectorDeployment>>,
    pub(super) activations: BTreeMap<String, Seen<VectorActivation>>,
    pub(super) route: Seen<HttpRoute>,
    pub(super) targets: Listed<DeploymentTarget>,
    /// The Gateways of the record, of the route and of the reference.
    pub(super) gateways: BTreeMap<GatewayRef, GatewayView>,
    pub(super) hosts: HostsView,
    /// The `EndpointSlices` that have the id of the active vector in their label, or belong to a Service of the record (R97).
    pub(super) active_slices: Vec<Arc<EndpointSlice>>,
    /// Those of the vector that the Stage asks for, unless that is the active one.
    pub(super) candidate_slices: Vec<Arc<EndpointSlice>>,
    /// The kept vector of the record, as a record of its own (G48).
    pub(super) kept: Option<ActiveVector>,
    pub(super) live: LiveReads,
}

/// A Gateway, as far as one stage is concerned.
#[derive(Debug)]
pub(super) struct GatewayView {
    pub(super) gateway: Seen<Gateway>,
    /// The `controllerName` of its class.
    pub(super) controller: Option<String>,
    /// The features that its class says it has.
    pub(super) features: Vec<String>,
    /// The routes of the stage's name in other namespaces that are attached to it.
    pub(super) namesakes: Vec<Arc<HttpRoute>>,
    /// If its proxy merges Gateways: such routes without host names on any Gateway, each with that Gateway.
    pub(super) merged_namesakes: Vec<(Arc<HttpRoute>, Arc<Gateway>)>,
}

/// What decides whether a stage may have the host names that it asks for. It is empty if it asks for none.
#[derive(Debug, Default)]
pub(super) struct HostsView {
    /// The namespace of its project.
    pub(super) project: String,
    /// The patterns that an admin has allowed there.
    pub(super) allowed: String,
    /// The first host that the stage does not have yet and that is not free.
    pub(super) rival: Option<(String, Claim)>,
}

/// Why a host is not free (R102).
#[derive(Debug)]
pub(super) enum Claim {
    Held(ObjectRef),
    Asked(ObjectRef),
    /// The list of Stages is older than the request for the host.
    Unknown,
}

/// The objects that are not watched. Each is read when a [`Check`](super::Check) asks for it.
#[derive(Debug, Default)]
pub(super) struct LiveReads {
    pub(super) services: BTreeMap<String, Seen<Service>>,
    /// By the name of their Service.
    pub(super) slices: BTreeMap<String, Vec<Arc<EndpointSlice>>>,
    /// By the name of a Service: one of its pods that belongs to another vector, and the id of that vector (R96).
    pub(super) foreign_pods: BTreeMap<String, (String, String)>,
    pub(super) artifacts: Listed<ArtifactDeployment>,
    pub(super) migration: Option<Arc<VectorMigration>>,
}

/// What is under the name of one of a Stage's children (R4).
pub(super) enum Child<'a, K> {
    Missing,
    Own(&'a K),
    /// Why the object of that name cannot be used.
    Occupied(String),
}

impl<'a, K: Object> Child<'a, K> {
    fn of(seen: Option<&'a Seen<K>>, owner: Option<&impl Object>, has_spec: impl Fn(&K) -> bool) -> Self {
        let occupied = |name: &str, why: &str| Self::Occupied(format!("{} {name} {why}", K::kind(&())));
        match seen {
            Some(Seen::Found(object)) if object.meta().deletion_timestamp.is_some() => {
                occupied(&object.name_any(), "is being deleted; if it stays, check its finalizers")
            }
            Some(Seen::Found(object)) if !owner.is_some_and(|owner| is_controlled_by(&**object, owner)) => {
                occupied(&object.name_any(), "already exists with another owner; delete it if it is not needed")
            }
            Some(Seen::Found(object)) if !has_spec(object) => {
                occupied(&object.name_any(), "already exists with a different spec; delete it")
            }
            Some(Seen::Found(object)) => Self::Own(object),
            Some(Seen::Unreadable(it)) => {
                occupied(&it.object.name, &format!("cannot be read: {}; repair or delete it", it.message))
            }
            _ => Self::Missing,
        }
    }

    pub(super) fn own(&self) -> Option<&'a K> {
        if let Self::Own(object) = self { Some(object) } else { None }
    }

    pub(super) fn occupied(&self) -> Option<&str> {
        if let Self::Occupied(why) = self { Some(why) } else { None }
    }
}

/// One generation of a Stage, and its three children.
pub(super) struct Generation<'a> {
    pub(super) id: String,
    pub(super) number: i64,
    pub(super) vector: &'a str,
    pub(super) version: Child<'a, StageVersion>,
    pub(super) deployment: Child<'a, VectorDeployment>,
    pub(super) activation: Child<'a, VectorActivation>,
}

impl<'a> Generation<'a> {
    /// Returns the VectorDeployment if it is the Stage's own and Ready (R6).
    pub(super) fn ready_deployment(&self) -> Option<&'a VectorDeployment> {
        self.deployment.own().filter(|it| reported(it, condition_type::READY).is_some_and(|it| it.status == "True"))
    }

    /// Returns whether its impact has stopped it before any change. The reason of that abort has a remedy of its own.
    pub(super) fn was_stopped(&self) -> bool {
        self.deployment.own().and_then(|deployment| reported(deployment, IMPACT)).is_some_and(is_stop)
    }

    /// Returns the reason and the message of `VectorDeployed`, if one of our deployers has reported it.
    pub(super) fn verdict(&self) -> Option<(DeployerReason, &'a str)> {
        let report = reported(self.deployment.own()?, VECTOR_DEPLOYED)?;
        Some((report.reason.parse().ok()?, &report.message))
    }
}

/// Returns a condition of a VectorDeployment, unless it describes another generation (R6).
pub(super) fn reported<'a>(deployment: &'a VectorDeployment, type_: &str) -> Option<&'a Condition> {
    deployment
        .condition(type_)
        .filter(|it| it.observed_generation.is_none() || it.observed_generation == deployment.metadata.generation)
}

/// What is under the name of the Stage's route (R43).
#[derive(Clone, Copy)]
pub(super) enum Standing<'a> {
    /// The cluster has no Gateway API.
    NotServed,
    Absent,
    Ours(&'a HttpRoute),
    /// The route of an earlier Stage of this name.
    Predecessor(&'a HttpRoute),
    /// Ours or a predecessor's, being deleted.
    Terminating,
    Foreign,
    Unreadable,
}

impl StageView {
    pub(super) fn name(&self) -> &str {
        self.stage.metadata.name.as_deref().unwrap_or_default()
    }

    pub(super) fn namespace_name(&self) -> &str {
        self.stage.metadata.namespace.as_deref().unwrap_or_default()
    }

    pub(super) fn namespace_of_services(&self) -> &str {
        self.shared_namespace.as_deref().unwrap_or(self.namespace_name())
    }

    pub(super) fn generation(&self) -> i64 {
        self.stage.metadata.generation.unwrap_or(1)
    }

    /// Returns the generation from which the id of the wanted vector is made (G52).
    pub(super) fn wanted_generation(&self) -> i64 {
        wanted_generation_of(&self.stage)
    }

    pub(super) fn status(&self) -> Option<&StageStatus> {
        self.stage.status.as_ref()
    }

    /// Returns a stored condition of the Stage.
    pub(super) fn condition(&self, type_: &str) -> Option<&Condition> {
        self.stage.condition(type_)
    }

    /// Returns the active record, if there is one that parses.
    pub(super) fn record(&self) -> Option<&ActiveVector> {
        self.status()?.active.as_ref()?.get().ok()
    }

    /// Returns the host names of the record if that has a Gateway, or else those of the route.
    pub(super) fn present_hosts(&self) -> &[String] {
        let recorded = self.record().filter(|record| record.gateway.is_some()).map(|record| &*record.hosts);
        recorded.or_else(|| Some(&*self.own_route()?.spec.hostnames)).unwrap_or_default()
    }

    /// Returns what a stored generation counts as: 0 if the Stage has not reached it, as after a restore (R51).
    pub(super) fn counted(&self, generation: i64) -> i64 {
        if generation > self.generation() { 0 } else { generation }
    }

    /// Returns the current generation, unless its vector is empty.
    pub(super) fn current(&self) -> Option<Generation<'_>> {
        let vector = &*self.stage.spec.vector;
        (!vector.is_empty()).then(|| self.children(self.wanted_generation(), vector))
    }

    pub(super) fn children<'a>(&'a self, number: i64, vector: &'a str) -> Generation<'a> {
        let (stage, id) = (self.name(), vector_id(self.name(), vector, number));
        let version = Child::of(self.versions.get(&id), Some(&*self.stage), |it| {
            it.spec == StageVersionSpec::new(stage, number, vector)
        });
        let deployment =
            Child::of(self.deployments.get(&id), version.own(), |it| it.spec == VectorDeploymentSpec::new(vector));
        let activation = Child::of(self.activations.get(&id), version.own(), |it| {
            it.spec == VectorActivationSpec::new(stage, &id, vector)
        });
        Generation { id, number, vector, version, deployment, activation }
    }

    /// Returns the Stage's own StageVersions that are not being deleted.
    pub(super) fn own_versions(&self) -> impl Iterator<Item = &StageVersion> {
        let present = self.versions.values().filter_map(Seen::present);
        present.map(|version| &**version).filter(|version| is_controlled_by(*version, &*self.stage))
    }

    /// Returns the Stage's own activations that are not being deleted, each with its StageVersion.
    pub(super) fn own_activations(&self) -> impl Iterator<Item = (&StageVersion, &VectorActivation)> {
        self.own_versions().filter_map(|version| {
            let activation = self.activations.get(version.metadata.name.as_ref()?)?.present()?;
            is_controlled_by(&**activation, version).then_some((version, &**activation))
        })
    }

    pub(super) fn standing(&self) -> Standing<'_> {
        let route = match &self.route {
            Seen::Found(route) => &**route,
            Seen::Absent => return Standing::Absent,
            Seen::NotServed => return Standing::NotServed,
            _ => return Standing::Unreadable,
        };
        let is_ours = is_controlled_by(route, &*self.stage);
        if !is_ours && !is_route_of_a_stage(route, self.name()) {
            Standing::Foreign
        } else if route.metadata.deletion_timestamp.is_some() {
            Standing::Terminating
        } else if is_ours {
            Standing::Ours(route)
        } else {
            Standing::Predecessor(route)
        }
    }

    /// Returns the Stage's own route, unless it is being deleted.
    pub(super) fn own_route(&self) -> Option<&HttpRoute> {
        if let Standing::Ours(route) = self.standing() { Some(route) } else { None }
    }
}

pub(super) fn wanted_generation_of(stage: &Stage) -> i64 {
    let record = stage.active();
    wanted_generation(stage, &stage.spec.vector, record.map(|it| (&*it.vector, it.stage_generation)))
}

/// Returns whether `route` has our label and belongs to any Stage called `stage`.
pub(super) fn is_route_of_a_stage(route: &HttpRoute, stage: &str) -> bool {
    route.labels().get(label::MANAGED_BY).is_some_and(|manager| manager == MANAGER)
        && controller_of(route).is_some_and(|owner| owner.kind == "Stage" && owner.name == stage)
}
