//! The domain as the kernel drives it.

use std::fmt;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_types::delivery::VectorActivation;
use konfidence_types::policy::{GateRecord, Job, StagePolicy};
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};

use super::checks::Evidence;
use super::load::Subject;
use super::{Action, Live, Memory, Policies, Probe, Snapshot, StageName, affected, decide, load};
use crate::kernel::{
    Background, CheckResult, Decision, Domain, DomainKey, Facts, Failure, KindVisitor, Reader, domain_store,
};
use crate::store::{Key, Namespace, StoreError};

domain_store! {
    /// The kinds that this domain reads and writes.
    pub trait PolicyStore:
        StagePolicy, GateRecord, Stage, Landscape, Namespace, VectorPromotion, VectorPromotionConfig, VectorTemplate,
        VectorActivation, Job, ConfigMap
}

/// What one pass decides for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Unit {
    /// A Stage: its mark, the clearance of its promotions, its rollout and its records.
    Stage(StageName),
    /// The status of a policy.
    Policy(Key<StagePolicy>),
    /// The list of policies on the Namespace of a project.
    Project(String),
    /// The checks of the active vector of a Stage with a pushed application.
    ActiveVector(StageName),
}

impl fmt::Display for Unit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stage(stage) => write!(f, "Stage {stage} of {}", stage.project),
            Self::Policy(key) => write!(f, "StagePolicy {key}"),
            Self::Project(project) => write!(f, "policies of {project}"),
            Self::ActiveVector(stage) => write!(f, "active vector of Stage {stage} of {}", stage.project),
        }
    }
}

impl DomainKey for Unit {
    fn tenant(&self) -> &str {
        match self {
            Self::Stage(stage) | Self::ActiveVector(stage) => &stage.project,
            Self::Policy(key) => key.namespace(),
            Self::Project(project) => project,
        }
    }
}

impl Domain for Policies {
    const NAME: &'static str = "policy";
    type Store = dyn PolicyStore;
    type Key = Unit;
    type Snapshot = Snapshot;
    type Action = Action;
    type Check = Live;
    type Effect = Probe<Unit>;
    type Memory = Memory;

    async fn load(&self, read: &Reader<'_, Self::Store>, unit: &Unit, memory: &Memory) -> Result<Snapshot, StoreError> {
        let mut snapshot = load::load(read, unit).await?.examined(&self.checks);
        let running = match &mut snapshot.0 {
            Subject::Stage(view) => view.run().map(|run| (run, view)),
            Subject::ActiveVector(view) => view.active_run().map(|run| (run, view)),
            _ => None,
        };
        if let Some((run, view)) = running.filter(|_| !read.is_dry_run()) {
            view.evidence = if view.is_remote() {
                Evidence::from_agent(&run, view.readings.as_deref())
            } else {
                self.checks.evidence(read, &run, memory).await?
            };
        }
        Ok(snapshot)
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        decide::decide(facts)
    }

    async fn verify(
        &self,
        read: &Reader<'_, Self::Store>,
        unit: &Unit,
        snapshot: &mut Snapshot,
        _: &Live,
    ) -> Result<CheckResult, StoreError> {
        let cached = std::mem::replace(snapshot, load::load(read, unit).await?.examined(&self.checks));
        if let (Subject::Stage(cached), Subject::Stage(live)) = (cached.0, &mut snapshot.0) {
            live.evidence = cached.evidence;
        }
        Ok(CheckResult::Agrees)
    }

    async fn perform(&self, probe: &Probe<Unit>, memory: &mut Memory) -> Result<(), Failure> {
        self.checks.start(&self.background, probe, memory);
        Ok(())
    }

    fn background(&self) -> Option<&Background<Unit>> {
        Some(&self.background)
    }

    fn decided(memory: &mut Memory, snapshot: &Snapshot, _: Timestamp) {
        if let Subject::Stage(view) | Subject::ActiveVector(view) = &snapshot.0 {
            memory.retain(&view.evidence);
        }
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        affected::kinds(kinds);
    }
}
