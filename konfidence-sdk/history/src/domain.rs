//! The domain as the kernel drives it. The cache has only the newest release of each history, which is enough to notice a
//! change. The whole history is read live before it is written.

use std::fmt;
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::condition::to_the_second;
use konfidence_sdk_core::indexes::{LANDSCAPES_BY_NAMESPACE, PROMOTIONS_BY_TARGET};
use konfidence_sdk_core::kernel::ApiVerb::{Create, Get, Patch};
use konfidence_sdk_core::kernel::{
    CheckResult, Decision, Domain, DomainKey, Facts, Keys, KindUse, KindVisitor, NoEffect, Plan, Reader, Seen, Step,
    Write, domain_store, keys,
};
use konfidence_sdk_core::release::stages::recorded_namespace;
use konfidence_sdk_core::store::{Key, Namespace, Query, StoreError};
use konfidence_types::history::{StageHistory, StageHistorySpec};
use konfidence_types::pipeline::{Preparation, Serving};
use konfidence_types::policy::GateRecord;
use konfidence_types::{Landscape, Stage, Time, VectorPromotion};
use kube::ResourceExt;

use super::orders::OrderFacts;
use super::stages::{StageFacts, note_deletion};
use super::{Histories, totals};

/// Maximum number of releases in a history (H4).
const MAX_RELEASES: usize = 200;
/// Maximum size of their JSON, well below that of an object.
const MAX_BYTES: usize = 512 * 1024;

domain_store! {
    /// The kinds that this domain reads and writes.
    pub trait HistoryStore: StageHistory, Stage, Landscape, Namespace, VectorPromotion, GateRecord, Serving, Preparation
}

pub(super) type Read<'a> = Reader<'a, dyn HistoryStore>;

/// A stage that has a history. Formats as `LANDSCAPE/NAME` or `Order/NAME`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Unit {
    pub(super) project: String,
    landscape: Option<String>,
    pub(super) name: String,
}

impl Unit {
    /// Names a Stage of a Landscape in the namespace `project`.
    pub fn stage(project: impl Into<String>, landscape: impl Into<String>, name: impl Into<String>) -> Self {
        Self { project: project.into(), landscape: Some(landscape.into()), name: name.into() }
    }

    /// Names an Order.
    pub fn order(project: impl Into<String>, name: impl Into<String>) -> Self {
        Self { project: project.into(), landscape: None, name: name.into() }
    }

    /// Returns the key of its history.
    pub fn key(&self) -> Key<StageHistory> {
        let place = self.landscape.as_ref().map_or("order".into(), |landscape| format!("stage.{landscape}"));
        Key::new(&self.project, format!("{place}.{}", self.name))
    }
}

impl fmt::Display for Unit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.landscape.as_deref().unwrap_or("Order"), self.name)
    }
}

impl DomainKey for Unit {
    fn tenant(&self) -> &str {
        &self.project
    }
}

/// All that one decision reads.
#[derive(Debug, Default)]
pub struct Snapshot {
    history: Option<Arc<StageHistory>>,
    stage: Option<StageFacts>,
    order: Option<OrderFacts>,
}

async fn load(read: &Read<'_>, unit: &Unit) -> Result<Snapshot, StoreError> {
    // The history comes first, so that a write on its version never rests on an older stage than it shows.
    let history = match read.get(&unit.key()).await? {
        Seen::Unreadable(unreadable) => return Err(StoreError::Unreadable(unreadable)),
        seen => seen.found().cloned(),
    };
    Ok(match &unit.landscape {
        Some(landscape) => Snapshot { history, stage: StageFacts::load(read, unit, landscape).await?, order: None },
        None => Snapshot { history, stage: None, order: OrderFacts::load(read, unit).await? },
    })
}

impl Domain for Histories {
    const NAME: &'static str = "history";
    const TIME_BEFORE_READS: bool = false;
    type Store = dyn HistoryStore;
    type Key = Unit;
    type Snapshot = Snapshot;
    /// Every step writes the history.
    type Action = ();
    /// The one check reads everything again.
    type Check = ();
    type Effect = NoEffect;
    type Memory = ();

    async fn load(&self, read: &Read<'_>, unit: &Unit, (): &()) -> Result<Snapshot, StoreError> {
        load(read, unit).await
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        let Snapshot { history, stage, order } = facts.snapshot;
        let stored = history.as_ref().map(|it| it.spec.clone()).unwrap_or_default();
        let mut spec = stored.clone();
        if let Some(stage) = stage {
            // A restore would leave a new history alone, and the old one would be lost.
            if let Some(end) = stage.awaits_history_until().filter(|end| history.is_none() && facts.now < *end) {
                return Ok(Plan { wake_up: Some(end), ..Plan::default() });
            }
            stage.update(&mut spec, facts.now);
        } else if let Some(order) = order {
            order.update(&mut spec.releases, facts.now);
        } else if let Some(last) = spec.releases.first_mut().filter(|_| facts.key.landscape.is_some()) {
            note_deletion(last, Time(to_the_second(facts.now)));
        }
        if spec == stored || !facts.settled(())? {
            return Ok(Plan { gone: true, ..Plan::default() });
        }
        spec.stage = facts.key.to_string();
        count_and_bound(&stored, &mut spec);
        let write = if let Some(history) = history {
            Write::edit(&**history, |history| history.spec = spec)
        } else {
            let mut history = StageHistory::new(facts.key.key().name(), spec);
            history.metadata.namespace = Some(facts.key.project.clone());
            Write::create(&history)
        };
        Ok(Plan { steps: vec![Step::write((), write)], ..Plan::default() })
    }

    async fn verify(
        &self,
        read: &Read<'_>,
        unit: &Unit,
        snapshot: &mut Snapshot,
        (): &(),
    ) -> Result<CheckResult, StoreError> {
        *snapshot = load(read, unit).await?;
        Ok(CheckResult::Agrees)
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        type Row<K> = KindUse<K, Histories>;
        let history = Row::<StageHistory>::watched(|_, it| {
            keys(it.readable().and_then(|history| history.spec.stage.split_once('/')).map(
                |(place, name)| match place {
                    "Order" => Unit::order(it.key.namespace(), name),
                    landscape => Unit::stage(it.key.namespace(), landscape, name),
                },
            ))
        });
        kinds.kind(history.trimmed(|it| it.spec.releases.truncate(1)).verbs([Get, Create, Patch]));
        let stage = Row::<Stage>::watched(|read, it| Box::pin(units_in(read, it.key.namespace(), Some(it.key.name()))));
        kinds.kind(stage.reading(&["/spec/vector"]).packed().verbs([Get]));
        let landscape =
            Row::<Landscape>::watched(|read, it| match it.readable().and_then(|it| recorded_namespace(it)) {
                Some(namespace) => Box::pin(units_in(read, namespace, None)),
                None => keys([]),
            });
        kinds.kind(landscape.reading(&["/spec/namespace", "/status/namespace"]).indexed([LANDSCAPES_BY_NAMESPACE]));
        kinds.kind(Row::<Namespace>::watched(|read, it| Box::pin(units_in(read, it.key.name(), None))));
        let promotion = Row::<VectorPromotion>::watched(|_, _| keys([])).reading(&["/spec", "/status/conditions"]);
        kinds
            .kind(promotion.indexed([PROMOTIONS_BY_TARGET, super::stages::PROMOTIONS_BY_VECTOR]).packed().verbs([Get]));
        let serving = Row::<Serving>::watched(|_, it| keys([Unit::order(it.key.namespace(), it.key.name())]));
        kinds.kind(serving.of_any_product().verbs([Get]));
        kinds.kind(Row::<Preparation>::live().of_any_product());
    }
}

/// Returns the unit of one Stage of a namespace, or those of all.
async fn units_in(read: &Read<'_>, namespace: &str, stage: Option<&str>) -> Result<Keys<Histories>, StoreError> {
    let names = match stage {
        Some(name) => vec![name.to_owned()],
        None => read.list(&Query::<Stage>::within(namespace)).await?.items.iter().map(|it| it.name_any()).collect(),
    };
    let landscapes = read.list(&Query::all().by(LANDSCAPES_BY_NAMESPACE, namespace)).await?.items;
    Ok(landscapes
        .iter()
        .flat_map(|it| names.iter().map(|name| Unit::stage(it.namespace().unwrap_or_default(), it.name_any(), name)))
        .collect())
}

/// Adds what is new to the totals, and then drops the oldest releases.
fn count_and_bound(stored: &StageHistorySpec, spec: &mut StageHistorySpec) {
    let [before, after] = [&stored.releases, &spec.releases].map(|releases| totals(releases, Timestamp::MIN));
    let sums = &mut spec.totals;
    for (sum, added) in [
        (&mut sums.changes, after.changes - before.changes),
        (&mut sums.failures, after.failures - before.failures),
        (&mut sums.lead_count, after.lead_count - before.lead_count),
        (&mut sums.lead_seconds, after.lead_seconds - before.lead_seconds),
        (&mut sums.restore_count, after.restore_count - before.restore_count),
        (&mut sums.restore_seconds, after.restore_seconds - before.restore_seconds),
    ] {
        // They are exported as counters, which must never fall.
        *sum += added.max(0);
    }
    let mut bytes = 0;
    let fitting = spec.releases.iter().take(MAX_RELEASES).take_while(|release| {
        bytes += serde_json::to_string(release).map_or(0, |text| text.len());
        bytes <= MAX_BYTES
    });
    let kept = fitting.count().max(1);
    if kept < spec.releases.len() {
        spec.releases.truncate(kept);
        spec.releases[kept - 1].gap = "older releases no longer fit into the history".into();
    }
}
