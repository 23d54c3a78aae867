//! From a Product to signed Preparations (K4 to K6, K18 to K23, K82).
//!
//! ```text
//!   Product ──resolve──► revision ─┐
//!   Order ─────────────► intent ───┴─ differs? ─► begin a sequence ─► render, push ─► Preparation ─► sign ─► Ready
//! ```
//!
//! A pass decides for one [`Unit`]. Whatever needs a registry or Helm is an attempt in the background.

mod affected;
mod order;
mod product;
mod signature;
pub(crate) mod stages;
#[cfg(test)]
pub(crate) mod tests;

use std::fmt;
use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::helm::Helm;
use konfidence_sdk_core::kernel::ApiVerb::{Create, Delete, Get, Patch};
use konfidence_sdk_core::kernel::{
    Background, CheckResult, Decision, Domain, DomainKey, Facts, Failure, KindUse, KindVisitor, LiveChecks, Plan, Step,
};
use konfidence_sdk_core::registry::Digest;
use konfidence_sdk_core::store::{Key, StoreError, Version};
use konfidence_types::pipeline::{Environment, Kitchen, NameRef, Order, Preparation, Product, Registry, Serving};

pub use self::order::preparation_name;
use super::access::Read;
use super::attempt::{GoalAttempt, Memory, Problem, Purpose, Start};
use super::render::{Rendered, Sources};
use super::{PipelineStore, Ports, indexes};

/// The reconciler of Products, Orders and the signatures of Preparations.
#[derive(Clone)]
pub struct Orders {
    ports: Ports,
    helm: Arc<dyn Helm>,
    sources: Sources,
    background: Background<Unit>,
}

impl Orders {
    /// Returns the reconciler, which renders charts with `helm`.
    pub fn new(ports: Ports, helm: Arc<dyn Helm>) -> Self {
        Self { ports, helm, sources: Sources::default(), background: Background::default() }
    }

    /// Returns the versions of the Registries `refs` and of the default one, as the retry trigger of a [`Purpose`].
    async fn registries(&self, read: &Read<'_>, namespace: &str, refs: &[&str]) -> Result<String, StoreError> {
        let mut versions = Vec::new();
        for key in refs.iter().map(|name| Key::new(namespace, *name)).chain([self.ports.default_registry()]) {
            versions.push(read.get(&key).await?.found().map(|registry| Version::of(&**registry)));
        }
        Ok(format!("{versions:?}"))
    }
}

fn names(refs: &[NameRef]) -> Vec<&str> {
    refs.iter().map(|it| it.name.as_str()).collect()
}

/// What one pass decides for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Unit {
    /// The source and the revision of a Product.
    Product(Key<Product>),
    /// The Preparations and the Serving of an Order.
    Order(Key<Order>),
    /// The signature of a Preparation.
    Signature(Key<Preparation>),
}

impl fmt::Display for Unit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Product(key) => write!(f, "Product {key}"),
            Self::Order(key) => write!(f, "Order {key}"),
            Self::Signature(key) => write!(f, "signature of Preparation {key}"),
        }
    }
}

impl DomainKey for Unit {
    fn tenant(&self) -> &str {
        match self {
            Self::Product(key) => key.namespace(),
            Self::Order(key) => key.namespace(),
            Self::Signature(key) => key.namespace(),
        }
    }
}

/// Meaning of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// Starts to resolve, render or sign.
    Attempt,
    /// Writes a status.
    Report,
    /// Writes the status of an Order whose render has failed for a new cause.
    ReportFailure,
    /// Step 1 of K21.
    Begin,
    /// Step 3 of K21.
    CreatePreparation,
    /// Removes the commit message that a Preparation has taken over.
    ClearMessage,
    /// Step 4 of K21.
    Finish,
    /// Creates the Serving.
    CreateServing,
    /// Deletes a Serving that the Order does not own.
    DeleteServing,
}

/// The live reads of this reconciler.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Check {
    /// What an attempt needs: Secrets, and for a render the Product and the upstream Orders (K119). The time is that of
    /// the decision, by which the signing key expires.
    Start(Timestamp),
    /// That the Order has not been created again, before a Serving of another owner is deleted.
    Owner,
}

/// The result of an attempt.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Outcome {
    /// The digest of a source, or of a signature's manifest.
    Digest(Digest),
    /// A pushed artifact.
    Rendered(Arc<Rendered>),
}

/// All that one decision reads.
pub struct Snapshot {
    subject: Subject,
    /// Empty if there is nothing to attempt.
    purpose: Purpose,
    attempt: Option<GoalAttempt<Outcome>>,
    /// Set by [`Check::Start`].
    start: Option<Start<Unit, Outcome>>,
}

enum Subject {
    /// The object is gone, is being deleted, or needs nothing.
    Nothing,
    Product(Arc<Product>),
    Order(Box<order::Loaded>),
    Signature(Arc<Preparation>),
}

impl Domain for Orders {
    const NAME: &'static str = "pipeline-orders";
    type Store = dyn PipelineStore;
    type Key = Unit;
    type Snapshot = Snapshot;
    type Action = Action;
    type Check = Check;
    type Effect = Start<Unit, Outcome>;
    type Memory = Memory<Outcome>;

    async fn load(&self, read: &Read<'_>, unit: &Unit, memory: &Self::Memory) -> Result<Snapshot, StoreError> {
        let loaded = match unit {
            Unit::Product(key) => product::load(self, read, key).await?,
            Unit::Order(key) => order::load(self, read, key).await?,
            Unit::Signature(key) => signature::load(self, read, key).await?,
        };
        let (subject, purpose) = loaded.unwrap_or((Subject::Nothing, Purpose::default()));
        Ok(Snapshot { attempt: memory.attempt(&purpose.goal), subject, purpose, start: None })
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        let mut plan = Plan { gone: facts.snapshot.purpose.goal.is_empty(), ..Plan::default() };
        match &facts.snapshot.subject {
            Subject::Nothing => {}
            Subject::Product(product) => product::decide(facts, product, &mut plan)?,
            Subject::Order(loaded) => order::decide(facts, loaded, &mut plan)?,
            Subject::Signature(preparation) => signature::decide(facts, preparation, &mut plan)?,
        }
        Ok(plan)
    }

    async fn verify(
        &self,
        read: &Read<'_>,
        unit: &Unit,
        snapshot: &mut Snapshot,
        check: &Check,
    ) -> Result<CheckResult, StoreError> {
        let (unit, purpose) = (unit.clone(), snapshot.purpose.clone());
        snapshot.start = match (&snapshot.subject, check) {
            (Subject::Order(loaded), Check::Owner) => return order::still_exists(read, loaded).await.map(Into::into),
            (Subject::Order(loaded), Check::Start(_)) => order::start(self, read, loaded, unit, purpose).await?,
            (Subject::Product(product), _) => Some(product::start(self, read, product, unit, purpose).await?),
            (Subject::Signature(it), Check::Start(now)) => {
                Some(signature::start(self, read, it, unit, purpose, *now).await?)
            }
            _ => None,
        };
        Ok(snapshot.start.is_some().into())
    }

    async fn perform(&self, start: &Self::Effect, memory: &mut Self::Memory) -> Result<(), Failure> {
        memory.start(start, &self.background);
        Ok(())
    }

    fn background(&self) -> Option<&Background<Unit>> {
        Some(&self.background)
    }

    fn decided(memory: &mut Self::Memory, snapshot: &Snapshot, now: Timestamp) {
        memory.decided(snapshot.attempt.as_ref(), now);
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        type Row<K> = KindUse<K, Orders>;
        let product = Row::<Product>::watched(|read, it| Box::pin(affected::by_product(read, it)));
        kinds.kind(product.verbs([Get]).writing_status());
        let order = Row::<Order>::watched(|read, it| Box::pin(affected::by_order(read, it)));
        let order = order
            .indexed([indexes::ORDERS_BY_PRODUCT, indexes::ORDERS_BY_UPSTREAM, indexes::ORDERS_BY_ENVIRONMENT])
            .reading_metadata(&["delivery.kokumi.dev/"]);
        kinds.kind(order.verbs([Get, Patch]).writing_status());
        let preparation = Row::<Preparation>::watched(affected::by_preparation).indexed([affected::UNSIGNED]).packed();
        kinds.kind(preparation.verbs([Get, Create]).writing_status());
        kinds.kind(Row::<Serving>::watched(affected::by_serving).verbs([Get, Create, Delete]));
        kinds.kind(Row::<Registry>::watched(|read, it| Box::pin(affected::by_registry(read, it))).verbs([Get]));
        let environment = Row::<Environment>::watched(|read, it| Box::pin(affected::by_environment(read, it)));
        kinds.kind(
            environment.indexed([indexes::ENVIRONMENTS_BY_PROJECT]).verbs([Get]).ignoring(&["status"]).skipping_noise(),
        );
        let kitchen = Row::<Kitchen>::watched(|read, _| Box::pin(affected::unsigned(read, None)));
        kinds.kind(kitchen.verbs([Get]));
        kinds.kind(Row::<Secret>::live());
    }
}

/// Returns the result of the snapshot's attempt, if it has one. Otherwise, and when a failed one is due again, starts it.
fn pursue<'a>(
    facts: &Facts<'a, Orders>,
    plan: &mut Plan<Orders>,
) -> Result<Option<&'a Result<Outcome, Problem>>, LiveChecks<Check>> {
    let snapshot = facts.snapshot;
    if let Some(attempt) = &snapshot.attempt {
        let Some(Err(_)) = &attempt.run.result else { return Ok(attempt.run.result.as_ref()) };
        let retry_at = attempt.retry_at(&snapshot.purpose, facts.now);
        if facts.now < retry_at {
            plan.wake_at(retry_at);
            return Ok(attempt.run.result.as_ref());
        }
    }
    plan.steps.extend(start(facts)?);
    Ok(None)
}

/// Returns the step that starts the attempt, unless live reads show that the snapshot is old.
fn start(facts: &Facts<'_, Orders>) -> Result<Option<Step<Orders>>, LiveChecks<Check>> {
    if !facts.checks.keys().any(|check| matches!(check, Check::Start(_))) {
        return Err(LiveChecks(vec![Check::Start(facts.now)]));
    }
    Ok(facts.snapshot.start.clone().map(|start| Step::effect(Action::Attempt, start)))
}
