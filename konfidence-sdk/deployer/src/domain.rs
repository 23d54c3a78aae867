//! The domain as the kernel drives it.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk_core::event::Event;
use konfidence_sdk_core::kernel::retried::RetriedJob;
use konfidence_sdk_core::kernel::{
    Background, CheckResult, Decision, Domain, Facts, Failure, KindVisitor, NoCheck, Reader, Report, domain_store,
};
use konfidence_sdk_core::store::{Key, Namespace, StoreError};
use konfidence_types::delivery::{DeploymentTarget, VectorDeployment};
use konfidence_types::deployer::{Application, HelmRelease, Kustomization, OciRepository};

use super::{Action, Deployer, Memory, ReadVector, Snapshot, affected, decide, load};

domain_store! {
    /// The kinds that this domain reads and writes.
    pub trait DeployerStore:
        VectorDeployment, DeploymentTarget, ConfigMap, Namespace, OciRepository, Kustomization, HelmRelease, Application
}

impl Domain for Deployer {
    const NAME: &'static str = "deployer";
    const TIME_BEFORE_READS: bool = false;
    type Store = dyn DeployerStore;
    type Key = Key<VectorDeployment>;
    type Snapshot = Snapshot;
    type Action = Action;
    type Check = NoCheck;
    type Effect = ReadVector;
    type Memory = Memory;

    async fn load(
        &self,
        read: &Reader<'_, Self::Store>,
        key: &Self::Key,
        memory: &Memory,
    ) -> Result<Snapshot, StoreError> {
        load::load(read, &self.settings, key, memory).await
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        Ok(decide::decide(facts))
    }

    async fn verify(
        &self,
        _: &Reader<'_, Self::Store>,
        _: &Self::Key,
        _: &mut Snapshot,
        check: &NoCheck,
    ) -> Result<CheckResult, StoreError> {
        match *check {}
    }

    fn background(&self) -> Option<&Background<Self::Key>> {
        Some(&self.background)
    }

    async fn perform(&self, read: &ReadVector, memory: &mut Memory) -> Result<(), Failure> {
        let reading = read.clone().run(self.vectors.clone());
        memory.reading =
            Some(RetriedJob::start(&self.background, read.deployment.clone(), memory.reading.as_ref(), reading));
        Ok(())
    }

    fn decided(memory: &mut Memory, snapshot: &Snapshot, now: Timestamp) {
        memory.read(snapshot, now);
    }

    fn note(memory: &mut Memory, snapshot: &Snapshot, report: &Report<Self>) -> Vec<Event> {
        memory.note(snapshot, report).into_iter().collect()
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        affected::kinds(kinds);
    }
}
