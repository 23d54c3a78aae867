//! The domain as the kernel drives it, and its table of kinds.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::event::{Event, Severity};
use konfidence_sdk_core::kernel::ApiVerb::{Get, Patch};
use konfidence_sdk_core::kernel::{
    Background, CheckResult, Decision, Domain, Facts, Failure, KindUse, KindVisitor, Reader, Report, domain_store,
};
use konfidence_sdk_core::store::{ObjectRef, StoreError};

use super::steps::STYLE;
use super::{Action, Assembly, Check, Effect, Memory, Snapshot, Template, TemplateKey, affected, decide, keys, load};

domain_store! {
    /// The kinds that this domain reads and writes.
    pub trait AssemblyStore: Template, Secret
}

impl Domain for Assembly {
    const NAME: &'static str = "assembly";
    // The time of a decision becomes a version.
    const TIME_BEFORE_READS: bool = false;
    type Store = dyn AssemblyStore;
    type Key = TemplateKey;
    type Snapshot = Snapshot;
    type Action = Action;
    type Check = Check;
    type Effect = Effect;
    type Memory = Memory;

    async fn load(
        &self,
        read: &Reader<'_, Self::Store>,
        key: &TemplateKey,
        memory: &Memory,
    ) -> Result<Snapshot, StoreError> {
        load::load(self, read, key, memory).await
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        decide::decide(facts)
    }

    async fn verify(
        &self,
        read: &Reader<'_, Self::Store>,
        key: &TemplateKey,
        snapshot: &mut Snapshot,
        Check::Secrets: &Check,
    ) -> Result<CheckResult, StoreError> {
        if let Some(template) = snapshot.template.clone() {
            snapshot.keys = Some(keys::read(read, self, key, &template.spec).await?);
        }
        Ok(CheckResult::Agrees)
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        let templates = KindUse::<Template, Self>::watched(|read, it| Box::pin(affected::by_template(read, it)));
        kinds.kind(templates.indexed([affected::BY_BASE, affected::BY_TARGET]).verbs([Get, Patch]).writing_status());
        kinds.kind::<Secret>(KindUse::live());
    }

    fn perform(&self, effect: &Effect, memory: &mut Memory) -> impl Future<Output = Result<(), Failure>> + Send {
        memory.perform(self, effect);
        std::future::ready(Ok(()))
    }

    fn background(&self) -> Option<&Background<TemplateKey>> {
        Some(&self.background)
    }

    fn events(snapshot: &Snapshot) -> Vec<Event> {
        let note = "the annotation konfidence.cloud/assembly does not parse and counts as absent";
        let broken = snapshot.template.iter().filter(|_| snapshot.warns_of_record);
        broken.map(|it| STYLE.event(ObjectRef::of(&**it), Severity::Warning, "RecordUnreadable", note)).collect()
    }

    fn decided(memory: &mut Memory, snapshot: &Snapshot, now: Timestamp) {
        memory.read(snapshot, now);
    }

    fn note(memory: &mut Memory, _: &Snapshot, report: &Report<Self>) -> Vec<Event> {
        if let Ok(written) = &report.result {
            memory.done(&report.step.action, written, report.at);
        }
        Vec::new()
    }
}
