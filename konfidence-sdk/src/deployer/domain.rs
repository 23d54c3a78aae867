//! The domain as the kernel drives it, and what a process remembers between passes.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_types::delivery::{DeploymentTarget, VectorDeployment};
use konfidence_types::deployer::{Application, DeployerEvent, HelmRelease, Kustomization, OciRepository};

use super::components::Attempts;
use super::steps::{STYLE, write_id};
use super::{Action, Deployer, ReadVector, Snapshot, affected, decide, load};
use crate::event::{Event, Severity};
use crate::kernel::{
    Background, CheckResult, Decision, Domain, Facts, Failure, KindVisitor, NoCheck, Reader, RefusedWrites, Report,
    Task, WriteId, domain_store,
};
use crate::store::{Key, Namespace, StoreError};

domain_store! {
    /// The kinds that this domain reads and writes.
    pub trait DeployerStore:
        VectorDeployment, DeploymentTarget, ConfigMap, Namespace, OciRepository, Kustomization, HelmRelease, Application
}

/// What a process remembers of a VectorDeployment between passes. It paces requests; safety does not rest on it.
#[derive(Debug, Default)]
pub struct Memory {
    pub(super) refused: RefusedWrites<WriteId>,
    pub(super) attempts: Attempts,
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
        memory.attempts.job = Some(self.background.spawn([read.deployment.clone()], reading));
        Ok(())
    }

    fn decided(memory: &mut Memory, snapshot: &Snapshot, now: Timestamp) {
        match snapshot.vector() {
            Some(load::Reading::Started(state)) => memory.attempts.note(state, now),
            Some(load::Reading::Wanted(_)) => {}
            None => memory.attempts = Attempts::default(),
        }
    }

    fn note(memory: &mut Memory, _: &Snapshot, report: &Report<Self>) -> Vec<Event> {
        let Task::Write(write) = &report.step.task else { return Vec::new() };
        // A refused create is reported by the condition and its event.
        let refusal = memory.refused.note(write_id(write), report).filter(|_| report.step.action == Action::Report);
        let reason = DeployerEvent::WriteRefused.as_str();
        Vec::from_iter(refusal.map(|it| STYLE.event((&write.target).into(), Severity::Warning, reason, it)))
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        affected::kinds(kinds);
    }
}
