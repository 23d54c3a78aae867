//! The domain as the kernel drives it.

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::indexes::LANDSCAPES_BY_NAMESPACE;
use konfidence_sdk_core::kernel::ApiVerb::Get;
use konfidence_sdk_core::kernel::retried::{Interrupted, JobAttempt, RetriedJob};
use konfidence_sdk_core::kernel::{
    Background, CheckResult, Decision, Domain, Facts, Failure, Keys, KindUse, KindVisitor, Reader, domain_store, keys,
};
use konfidence_sdk_core::outgoing::{Request, Response};
use konfidence_sdk_core::store::{Key, Namespace, Object, Query, StoreError};
use konfidence_types::history::StageHistory;
use konfidence_types::notification::{Notice, Notifier};
use konfidence_types::pipeline::{Order, Preparation, Product, Serving};
use konfidence_types::policy::{GateRecord, StagePolicy};
use konfidence_types::upgrade::UpgradeRun;
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorTemplate};
use kube::ResourceExt;

use super::formats::Address;
use super::{Notifications, decide, notices};

/// Number of releases of each history that the cache keeps, and so that are announced after the controllers were down.
const RECENT_RELEASES: usize = 10;

domain_store! {
    /// The kinds that this domain reads and writes.
    pub trait NotificationStore:
        Notifier, Secret, StageHistory, Stage, Landscape, Namespace, VectorPromotion, VectorTemplate, StagePolicy, GateRecord,
        Product, Order, Preparation, Serving, UpgradeRun
}

pub(super) type Read<'a> = Reader<'a, dyn NotificationStore>;

/// Meaning of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// Stores new notices, or the next message.
    Queue,
    /// Starts a request.
    Send,
    /// Stores that the receiver has accepted a message.
    Delivered,
    /// Stores that it has not.
    Undelivered,
}

/// Why there is no response.
#[derive(Clone, Debug)]
pub(super) struct Unanswered(pub(super) String);

impl Interrupted for Unanswered {
    fn interrupted() -> Self {
        Self("the request was interrupted".into())
    }
}

/// The effect that starts one request.
#[derive(Clone, Debug, PartialEq)]
pub struct Sending {
    pub(super) key: Key<Notifier>,
    /// The id of its message, and the number of the attempt.
    pub(super) attempt: (String, i64),
    pub(super) request: Request,
}

/// The latest request of a Notifier.
#[derive(Debug, Default)]
pub struct Memory {
    pub(super) attempt: (String, i64),
    request: Option<RetriedJob<Response, Unanswered>>,
}

/// All that one decision reads.
#[derive(Debug)]
pub struct Snapshot {
    pub(super) notifier: Arc<Notifier>,
    /// All that the objects show, each with its id.
    pub(super) notices: Vec<(String, Notice)>,
    /// The name and the team of each of the project's stages, if the Notifier selects by either.
    pub(super) stages: Vec<(String, String)>,
    pub(super) request: Option<JobAttempt<Response, Unanswered>>,
    /// The content of the Secret, once the check has read it.
    pub(super) address: Result<Address, String>,
    pub(super) console: Option<String>,
}

impl Domain for Notifications {
    const NAME: &'static str = "notification";
    const TIME_BEFORE_READS: bool = false;
    type Store = dyn NotificationStore;
    type Key = Key<Notifier>;
    type Snapshot = Option<Snapshot>;
    type Action = Action;
    /// The one check reads the Secret.
    type Check = ();
    type Effect = Sending;
    type Memory = Memory;

    async fn load(&self, read: &Read<'_>, key: &Self::Key, memory: &Memory) -> Result<Self::Snapshot, StoreError> {
        let Some(notifier) = read.get(key).await?.present().cloned() else { return Ok(None) };
        let (notices, request) =
            (notices::of_project(&read.optional(), &notifier).await?, memory.request.as_ref().map(RetriedJob::attempt));
        let stages = if notifier.spec.stages.is_empty() && notifier.spec.teams.is_empty() {
            Vec::new()
        } else {
            notices::stages(&read.optional(), key.namespace()).await?
        };
        Ok(Some(Snapshot {
            notifier,
            notices,
            stages,
            request,
            address: Err(String::new()),
            console: self.console.clone(),
        }))
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        decide::decide(facts)
    }

    async fn verify(
        &self,
        read: &Read<'_>,
        key: &Self::Key,
        snapshot: &mut Self::Snapshot,
        (): &(),
    ) -> Result<CheckResult, StoreError> {
        if let Some(snapshot) = snapshot {
            let spec = &snapshot.notifier.spec;
            let secret = read.get(&Key::<Secret>::new(key.namespace(), &spec.secret_ref.name)).await?;
            snapshot.address = Address::of(spec.type_, secret.found().map(|it| &**it))
                .map_err(|why| format!("Secret {} {why}", spec.secret_ref.name));
        }
        Ok(CheckResult::Agrees)
    }

    async fn perform(&self, sending: &Sending, memory: &mut Memory) -> Result<(), Failure> {
        let (Sending { key, attempt, request }, outgoing) = (sending.clone(), self.outgoing.clone());
        let work = async move {
            let mut response = outgoing.send(&request).await.map_err(Unanswered)?;
            response.body = None;
            Ok(response)
        };
        *memory = Memory { attempt, request: Some(RetriedJob::start(&self.background, key, None, work)) };
        Ok(())
    }

    fn background(&self) -> Option<&Background<Self::Key>> {
        Some(&self.background)
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        kinds.kind(KindUse::<Notifier, _>::watched(|_, it| keys([it.key.clone()])).verbs([Get]).writing_status());
        kinds.kind(KindUse::<Secret, _>::live());
        kinds.kind(
            of_project::<StageHistory>().trimmed(|it| it.spec.releases.truncate(RECENT_RELEASES)).of_any_product(),
        );
        let stage = KindUse::<Stage, Self>::watched(|read, it| {
            Box::pin(async move {
                let mut keys = Keys::<Self>::new();
                for landscape in read.list(&Query::all().by(LANDSCAPES_BY_NAMESPACE, it.key.namespace())).await?.items {
                    keys.extend(notifiers(read, Query::within(landscape.namespace().unwrap_or_default())).await?);
                }
                Ok(keys)
            })
        });
        kinds.kind(stage.reading(&["/spec/vector"]).packed());
        kinds.kind(
            of_project::<Landscape>()
                .reading(&["/spec/namespace", "/status/namespace"])
                .indexed([LANDSCAPES_BY_NAMESPACE]),
        );
        kinds.kind(KindUse::<Namespace, _>::watched(|_, _| keys([])));
        kinds.kind(
            of_project::<VectorPromotion>()
                .reading(&["/spec", "/status/conditions"])
                .indexed([notices::PROMOTIONS_BY_STATE])
                .packed(),
        );
        kinds.kind(
            of_project::<VectorTemplate>()
                .reading(&["/status/latestVector"])
                .trimmed(|it| it.spec.vector_config = None)
                .packed(),
        );
        kinds.kind(of_project::<StagePolicy>().of_any_product());
        kinds.kind(of_project::<GateRecord>().of_any_product());
        kinds.kind(of_project::<Product>().of_any_product());
        kinds.kind(of_project::<Order>().of_any_product());
        kinds.kind(of_project::<Preparation>().of_any_product());
        kinds.kind(of_project::<Serving>().of_any_product());
        let run = KindUse::<UpgradeRun, Self>::watched(|read, _| {
            Box::pin(async move {
                let all = read.list(&Query::<Notifier>::all()).await?.items;
                Ok(all.iter().filter(|it| !it.spec.upgrade_plans.is_empty()).map(|it| Key::of(&**it)).collect())
            })
        });
        kinds.kind(run.of_any_product());
    }
}

fn of_project<K: Object>() -> KindUse<K, Notifications> {
    KindUse::watched(|read, it| Box::pin(notifiers(read, Query::within(it.key.namespace()))))
}

async fn notifiers(read: &Read<'_>, query: Query<Notifier>) -> Result<Keys<Notifications>, StoreError> {
    Ok(read.list(&query).await?.items.iter().map(|it| Key::of(&**it)).collect())
}

pub(super) fn time_of(notice: &Notice) -> Timestamp {
    notice.time.as_ref().map(|time| time.0).unwrap_or_default()
}
