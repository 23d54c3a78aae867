//! What happens to a hub, and what the admins of both clusters do about it.

use std::sync::Arc;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use konfidence_sdk::clock::Clock;
use konfidence_sdk::policy::Policies;
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::store::{MemoryStore, Namespace};
use konfidence_sdk_core::store::engine::{Engine, Options, Saved, seeded};
use konfidence_sdk_delivery::remote::{AnchoredStage, ResumeRequest, RollbackRequest, resume, roll_back};
use konfidence_types::cluster::Anchor;
use konfidence_types::delivery::{
    DeploymentTarget, EndpointSlice, Service, StageVersion, VectorActivation, VectorDeployment,
};
use konfidence_types::deployer::{Deployment, HelmRelease, Kustomization, OciRepository};
use konfidence_types::gateway::{Gateway, GatewayClass, HttpRoute};
use konfidence_types::history::StageHistory;
use konfidence_types::notification::Notifier;
use konfidence_types::{Landscape, VectorTemplate};

use crate::releases::invariants::Invariants;
use crate::releases::world::*;

macro_rules! dump {
    ($world:expr, $($kind:ty),+) => {
        vec![$({
            let collection = $world.store.collection::<$kind>();
            (collection.resource(), collection.list(None).items.iter().map(|it| it.json().clone()).collect::<Vec<_>>())
        }),+]
    };
}

impl World {
    /// Returns the objects that the agent works with on its hub.
    pub(in crate::releases) fn backup(&self) -> Vec<Value> {
        let kinds = dump!(self, Stage, StageVersion, VectorDeployment, VectorActivation, DeploymentTarget);
        kinds.into_iter().flat_map(|(_, objects)| objects).collect()
    }

    /// Puts `objects` in the place of those, as a restore of etcd does: with their uids and generations.
    pub(in crate::releases) fn exchange_hub(&mut self, objects: Vec<Value>) {
        let revision = self.revision() + 1;
        let mut resources = dump!(self, Stage, StageVersion, VectorDeployment, VectorActivation, DeploymentTarget);
        for (_, stored) in &mut resources {
            stored.clear();
        }
        for mut object in objects {
            object["metadata"]["resourceVersion"] = revision.to_string().into();
            resources.iter_mut().find(|(resource, _)| object["kind"] == *resource.kind).unwrap().1.push(object);
        }
        resources.extend(dump!(self, Namespace, Landscape, VectorTemplate, VectorPromotionConfig, VectorPromotion));
        resources.extend(dump!(self, StagePolicy, StageHistory, Notifier, Secret, Lease, Anchor, ConfigMap));
        resources.extend(dump!(self, HttpRoute, Gateway, GatewayClass, Service, EndpointSlice, Deployment));
        resources.extend(dump!(self, OciRepository, Kustomization, HelmRelease));
        let options = Options { entropy: seeded(revision), ..Options::new(Arc::new(self.clock.clone())) };
        self.store = MemoryStore::over(Engine::holding(options, Saved { revision, resources }).unwrap());
        self.promotions = Promotions::over(self.store.clone()).with_clock(self.clock.clone());
        self.policies = Policies::over(self.store.clone()).with_clock(self.clock.clone());
        self.invariants = Arc::new(Invariants::new(&self.store, &self.namespace));
    }

    /// Goes on with a hub that has the objects of `backup`.
    pub(in crate::releases) fn restore(&mut self, backup: Vec<Value>) {
        self.stands_in = false;
        self.exchange_hub(backup);
        self.restart();
        self.live(20);
    }

    pub(in crate::releases) fn resume(&mut self, may_change: bool) -> Result<(), String> {
        let mut request = ResumeRequest::default();
        (request.changes_vector, request.changes_settings) = (may_change, may_change);
        block_on(resume(&self.store, &self.key("prod"), &request)).map_err(|refusal| refusal.to_string())?;
        self.live(60);
        Ok(())
    }

    /// Rolls prod back in its cluster, after which the hub is away.
    pub(in crate::releases) fn roll_back_there(&mut self, to: Option<&str>) -> Result<(), String> {
        let mut request = RollbackRequest::default();
        (request.to, request.by, request.reason) = (to.map(Into::into), "nina".into(), "it burns".into());
        let requested = block_on(roll_back(&self.store, &self.key("stage.prod"), &request, self.clock.now()));
        requested.map_err(|refusal| refusal.to_string())?;
        self.stands_in = true;
        self.restart();
        Ok(())
    }

    pub(in crate::releases) fn anchored(&self) -> AnchoredStage {
        let anchor = serde_json::from_value(self.get::<Anchor>("stage.prod")).unwrap();
        block_on(AnchoredStage::read(&self.store, &anchor)).unwrap().unwrap()
    }
}
