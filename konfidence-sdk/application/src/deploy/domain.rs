//! The domain as the kernel drives it, and what a process remembers between passes.

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk_core::event::Event;
use konfidence_sdk_core::internal::deployers::write_id;
use konfidence_sdk_core::internal::retried::RetriedJob;
use konfidence_sdk_core::kernel::{
    Background, CheckResult, Decision, Domain, Facts, Failure, KindVisitor, NoCheck, Reader, RefusedWrites, Report,
    Task, WriteId, domain_store,
};
use konfidence_sdk_core::store::{Key, Namespace, StoreError};
use konfidence_types::delivery::{DeliveredStage, DeploymentTarget, Service, VectorActivation, VectorDeployment};
use konfidence_types::deployer::{Application, Deployment, HelmRelease, Kustomization, OciRepository};

use super::load::{self, Snapshot, Subject};
use super::read::{Found, ReadApplication};
use super::steps::Action;
use super::{Applications, affected, decide};

domain_store! {
    /// Stages and their children, the records, the objects of Flux, and what shows how far a copy is.
    pub trait ApplicationStore: DeliveredStage, VectorDeployment, DeploymentTarget, ConfigMap, Namespace,
        OciRepository, Kustomization, HelmRelease, Application, VectorActivation, Service, Deployment
}

/// It paces requests; safety does not rest on it.
#[derive(Debug, Default)]
pub struct Memory {
    pub(super) refused: RefusedWrites<WriteId>,
    /// The vector that is being read, and that job.
    pub(super) reading: Option<(String, RetriedJob<Arc<Found>, String>)>,
}

impl Memory {
    pub(super) fn read_of(&self, vector: &str) -> Option<&RetriedJob<Arc<Found>, String>> {
        self.reading.as_ref().filter(|(read, _)| read == vector).map(|(_, job)| job)
    }
}

impl Domain for Applications {
    const NAME: &'static str = "application";
    const TIME_BEFORE_READS: bool = false;
    type Store = dyn ApplicationStore;
    type Key = Key<DeliveredStage>;
    type Snapshot = Snapshot;
    type Action = Action;
    type Check = NoCheck;
    type Effect = ReadApplication;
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

    async fn perform(&self, read: &ReadApplication, memory: &mut Memory) -> Result<(), Failure> {
        let work = read.clone().run(self.vectors.clone());
        let job = RetriedJob::start(&self.background, read.stage.clone(), memory.read_of(&read.vector), work);
        memory.reading = Some((read.vector.clone(), job));
        Ok(())
    }

    fn decided(memory: &mut Memory, snapshot: &Snapshot, now: Timestamp) {
        let seen = if let Subject::Stage(view) = &snapshot.0 { view.reading.as_ref() } else { None };
        match (&mut memory.reading, seen) {
            (Some((_, job)), Some(seen)) => job.decided(seen, now),
            (reading, _) => *reading = None,
        }
    }

    fn note(memory: &mut Memory, _: &Snapshot, report: &Report<Self>) -> Vec<Event> {
        if let Task::Write(write) = &report.step.task {
            // A refusal is reported by the condition of the vector.
            memory.refused.note(write_id(write), report);
        }
        Vec::new()
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        affected::kinds(kinds);
    }
}
