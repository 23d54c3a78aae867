//! The domain as the kernel drives it. The cache has only the newest release of each history, which is enough to notice a
//! change. The whole history is read live before it is written, unless this process has just written it itself.

use std::fmt;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::to_the_second;
use konfidence_sdk_core::event::Event;
use konfidence_sdk_core::indexes::{LANDSCAPES_BY_NAMESPACE, PROMOTIONS_BY_TARGET};
use konfidence_sdk_core::kernel::ApiVerb::{Create, Get, Patch};
use konfidence_sdk_core::kernel::{
    CheckResult, Decision, Domain, DomainKey, Facts, Keys, KindUse, KindVisitor, NoEffect, Plan, Reader, Report, Seen,
    Step, Write, Written, domain_store, keys,
};
use konfidence_sdk_core::release::stages::recorded_namespace;
use konfidence_sdk_core::store::{Key, Namespace, Query, StoreError, Version};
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
/// For how long a process remembers the history of a release that is under way.
const USUAL_RELEASE: SignedDuration = SignedDuration::from_mins(15);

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
    /// Whether `history` is the whole one from the [`Memory`].
    is_own: bool,
}

/// While a release is under way: the history as this process has written it, and the Stage on which that write rested (H11).
#[derive(Debug, Default)]
pub struct Memory(Option<(Arc<StageHistory>, Version)>);

impl Memory {
    /// Returns that history, if it is still the cached one and the cached Stage is no older than the one that it shows.
    fn history_for(&self, snapshot: &Snapshot) -> Option<Arc<StageHistory>> {
        let ((written, seen), stage) = (self.0.as_ref()?, Version::of(&*snapshot.stage.as_ref()?.stage));
        let [before, now] = [seen, &stage].map(|version| version.resource_version.parse::<u64>().ok());
        let is_same = Version::of(&**snapshot.history.as_ref()?) == Version::of(&**written);
        (is_same && seen.uid == stage.uid && before? <= now?).then(|| written.clone())
    }
}

/// Returns until when the next write of a history is expected soon, because its newest release is under way.
fn end_of_memory(spec: &StageHistorySpec) -> Option<Timestamp> {
    let last = spec.releases.first()?;
    let is_under_way = last.delivered == Some(true) && last.served_at.is_none() && last.failed_at.is_none();
    last.promoted_at.as_ref().filter(|_| is_under_way).map(|time| after(time.0, USUAL_RELEASE))
}

async fn load(read: &Read<'_>, unit: &Unit) -> Result<Snapshot, StoreError> {
    // The history comes first, so that a write on its version never rests on an older stage than it shows.
    let history = match read.get(&unit.key()).await? {
        Seen::Unreadable(unreadable) => return Err(StoreError::Unreadable(unreadable)),
        seen => seen.found().cloned(),
    };
    let mut snapshot = Snapshot { history, ..Snapshot::default() };
    match &unit.landscape {
        Some(landscape) => snapshot.stage = StageFacts::load(read, unit, landscape).await?,
        None => snapshot.order = OrderFacts::load(read, unit).await?,
    }
    Ok(snapshot)
}

impl Domain for Histories {
    const NAME: &'static str = "history";
    const TIME_BEFORE_READS: bool = false;
    type Store = dyn HistoryStore;
    type Key = Unit;
    type Snapshot = Snapshot;
    /// Every step writes the history.
    type Action = ();
    /// The one check reads everything again, or for a remembered history only the promotions.
    type Check = ();
    type Effect = NoEffect;
    type Memory = Memory;

    async fn load(&self, read: &Read<'_>, unit: &Unit, memory: &Memory) -> Result<Snapshot, StoreError> {
        let snapshot = load(read, unit).await?;
        Ok(match memory.history_for(&snapshot) {
            Some(whole) => Snapshot { history: Some(whole), is_own: true, ..snapshot },
            None => snapshot,
        })
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        let Snapshot { history, stage, order, .. } = facts.snapshot;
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
            let wake_up = end_of_memory(&stored).filter(|end| facts.memory.0.is_some() && facts.now < *end);
            return Ok(Plan { gone: wake_up.is_none(), wake_up, ..Plan::default() });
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
        match snapshot.stage.as_mut().filter(|_| snapshot.is_own) {
            Some(stage) => stage.add_promotions(read, unit).await?,
            None => *snapshot = load(read, unit).await?,
        }
        Ok(CheckResult::Agrees)
    }

    fn note(memory: &mut Memory, snapshot: &Snapshot, report: &Report<Self>) -> Vec<Event> {
        let written = report.result.as_ref().ok().and_then(Written::object::<StageHistory>);
        memory.0 = written.zip(snapshot.stage.as_ref().map(|facts| Version::of(&*facts.stage)));
        Vec::new()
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
