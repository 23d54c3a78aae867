//! A third party's controller: Konfidence's domains and one of its own in a single process.
//!
//! A `Tasting` with the name of a Stage has the vector of that Stage in its status. The test runs everything against an
//! API server in the same process, and `docs/testing.md` quotes it.

use konfidence_kube::process::Process;
use konfidence_sdk::kernel::{
    ApiVerb, CheckResult, Decision, Domain, Facts, KindUse, KindVisitor, NoCheck, NoEffect, Plan, Reader, Seen, Step,
    Write, domain_store, keys,
};
use konfidence_sdk::landscape::Landscapes;
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::store::{Key, StoreError, Version};
use konfidence_sdk::types::Stage;
use kube::{Client, CustomResource};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// Request to taste every vector of the Stage of the same name.
#[derive(CustomResource, Clone, Debug, Deserialize, Serialize, JsonSchema)]
#[kube(group = "bakery.example", version = "v1", kind = "Tasting", namespaced, status = "TastingStatus")]
pub struct TastingSpec {
    /// Name of the taster.
    #[schemars(length(min = 1))]
    pub taster: String,
}

/// Result of tasting.
#[derive(Clone, Debug, Default, Deserialize, Serialize, JsonSchema)]
pub struct TastingStatus {
    /// The vector that was tasted last.
    pub vector: String,
}

/// Returns the controllers of all three domains. Promotion and tasting share one watch of Stages.
pub fn controllers(client: Client) -> Process {
    Process::new(client).with(Landscapes::default()).with(Promotions::default()).with(Tastings)
}

domain_store! {
    /// The kinds that the domain reads and writes.
    trait TastingStore: Tasting, Stage
}

struct Tastings;

impl Domain for Tastings {
    const NAME: &'static str = "tasting";
    type Store = dyn TastingStore;
    type Key = Key<Tasting>;
    type Snapshot = (Seen<Tasting>, Seen<Stage>);
    type Action = &'static str;
    type Check = NoCheck;
    type Effect = NoEffect;
    type Memory = ();

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        let tastings = KindUse::<Tasting, Self>::watched(|_, tasting| keys([tasting.key.clone()]));
        // After a conflict the object is read live, which takes `get`.
        kinds.kind(tastings.checking_definition().verbs([ApiVerb::Get]).writing_status());
        kinds.kind::<Stage>(KindUse::watched(|_, stage| keys([Key::new(stage.key.namespace(), stage.key.name())])));
    }

    async fn load(
        &self,
        read: &Reader<'_, Self::Store>,
        key: &Self::Key,
        (): &(),
    ) -> Result<Self::Snapshot, StoreError> {
        Ok((read.get(key).await?, read.get(&Key::new(key.namespace(), key.name())).await?))
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        let (tasting, stage) = facts.snapshot;
        let mut plan = Plan { gone: tasting.is_absent(), ..Plan::default() };
        let (Some(tasting), Some(stage)) = (tasting.present(), stage.present()) else { return Ok(plan) };
        let vector = &stage.spec.vector;
        if !vector.is_empty() && tasting.status.as_ref().is_none_or(|status| status.vector != *vector) {
            let status = json!({"status": {"vector": vector}});
            plan.push(Step::write("taste", Write::status(facts.key, Version::of(&**tasting), status)));
        }
        Ok(plan)
    }

    async fn verify(
        &self,
        _: &Reader<'_, Self::Store>,
        _: &Self::Key,
        _: &mut Self::Snapshot,
        check: &NoCheck,
    ) -> Result<CheckResult, StoreError> {
        match *check {}
    }
}
