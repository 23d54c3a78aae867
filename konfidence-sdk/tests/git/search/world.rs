//! The app `cart` in its stages, under the real rules of all domains that take part. A world can be saved and restored.

use std::cell::{RefCell, RefMut};
use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk::clock::{Clock, ManualClock};
use konfidence_sdk::event::NoEvents;
use konfidence_sdk::git::{GitReleases, Settings};
use konfidence_sdk::kernel::{Reconciler, Runner};
use konfidence_sdk::outgoing::{Request, Response};
use konfidence_sdk::project::Project;
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::store::{MemoryStore, Namespace, ObjectStore, Query};
use konfidence_sdk::types::delivery::{DeploymentTarget, StageVersion, VectorActivation, VectorDeployment};
use konfidence_sdk::types::policy::{GateRecord, StagePolicy};
use konfidence_sdk::types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};
use konfidence_sdk_core::marks::unknown::unknown_annotations;
use konfidence_sdk_core::policy::{Checks, Policies};
use konfidence_sdk_core::store::engine::{self, Collection, Engine, Options};
use konfidence_sdk_delivery::{self as delivery, Delivery};
use konfidence_sdk_landscape::{self as landscape, Landscapes};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::clusters::{self, Caches};
use super::facts::{Cluster, Facts, Writer};
use super::host::{self, Host};
use super::{judge, ready};

/// The time between two syncs of Argo CD. It is longer than the interval at which the controllers read git.
const TICK: SignedDuration = SignedDuration::from_secs(30);
/// The number of ticks after which a crash has lasted long enough for a revert.
const PATIENCE: u32 = 4;

/// A whole world, without the memory of its controllers.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Saved {
    now: Timestamp,
    revision: u64,
    /// By the plural of their kind.
    objects: BTreeMap<String, Vec<Value>>,
    pub(super) host: host::State,
    pub(super) facts: Facts,
}

impl Saved {
    pub(super) fn has_open_promotion(&self) -> bool {
        let mut states = self.objects["vectorpromotions"].iter().map(|promotion| &promotion["status"]["state"]);
        states.any(|state| state != "Succeeded" && state != "Superseded")
    }
}

pub(super) struct World {
    pub(super) store: MemoryStore,
    pub(super) clock: Arc<ManualClock>,
    pub(super) host: Arc<Host>,
    caches: Arc<Caches>,
    facts: RefCell<Facts>,
}

/// A world with one process of controllers.
pub(super) struct Running<'a> {
    pub(super) world: &'a World,
    /// Gives each controller one turn.
    turn: RefCell<&'a mut dyn FnMut()>,
}

pub(crate) fn collections(store: &MemoryStore) -> Vec<Collection> {
    macro_rules! of_kinds {
        ($($kind:ident)+) => { vec![$(store.collection::<$kind>()),+] };
    }
    of_kinds!(Namespace Secret Landscape VectorTemplate VectorPromotionConfig VectorPromotion Stage StageVersion
        VectorDeployment VectorActivation DeploymentTarget StagePolicy GateRecord)
}

/// Answers the range query `zero` as Prometheus does, and no other.
fn prometheus(request: &Request) -> Result<Response, String> {
    if request.query[0].1 != "zero" {
        return Err("Prometheus does not answer".into());
    }
    let [start, end, step] = [1, 2, 3].map(|at| request.query[at].1.parse::<i64>().unwrap());
    let values: Value = (start..=end).step_by(step.try_into().unwrap()).map(|time| json!([time, "0"])).collect();
    let data = json!({"resultType": "matrix", "result": [{"values": values}]});
    Ok(Response::new(200, json!({"status": "success", "data": data}).to_string()))
}

impl World {
    pub(super) fn empty() -> Self {
        let now = "2027-01-04T10:00:00Z".parse().unwrap();
        let (objects, host, facts) = Default::default();
        Self::restore(Saved { now, revision: 1, objects, host, facts })
    }

    pub(super) fn restore(mut saved: Saved) -> Self {
        let clock = Arc::new(ManualClock::new(saved.now));
        let of_kind =
            |kind: &Collection| (kind.resource(), saved.objects.remove(&*kind.resource().plural).unwrap_or_default());
        let resources = collections(&MemoryStore::new()).iter().map(of_kind).collect();
        // With an earlier seed, new objects would get the uids of old ones.
        let options = Options { entropy: engine::seeded(saved.revision), ..Options::new(clock.clone()) };
        let engine = Engine::holding(options, engine::Saved { revision: saved.revision, resources }).unwrap();
        let host = Arc::new(Host::restore(saved.host));
        let caches = Arc::new(Caches::default());
        let store = MemoryStore::over(engine);
        caches.show(&saved.facts, &host.main(), &store);
        Self { store, clock, host, caches, facts: saved.facts.into() }
    }

    pub(super) fn save(&self) -> Saved {
        let of_kind = |kind: &Collection| {
            let objects = kind.list(None).items.iter().map(|object| object.json().clone()).collect();
            (kind.resource().plural.to_string(), objects)
        };
        Saved {
            now: self.clock.now(),
            revision: self.store.engine().revision(),
            objects: collections(&self.store).iter().map(of_kind).collect(),
            host: self.host.state().clone(),
            facts: self.facts().clone(),
        }
    }

    pub(super) fn collection(&self, kind: &str) -> Option<Collection> {
        collections(&self.store).into_iter().find(|collection| *collection.resource().kind == *kind)
    }

    pub(super) fn facts(&self) -> RefMut<'_, Facts> {
        self.facts.borrow_mut()
    }

    pub(super) fn project(&self) -> Project<MemoryStore> {
        Project::open(self.store.clone(), "shop").with_clock(self.clock.clone())
    }

    /// Starts the controllers, and ends them after `action`.
    pub(super) fn run<T>(&self, action: impl FnOnce(&Running<'_>) -> T) -> T {
        let store = || self.store.clone();
        let clock = || self.clock.clone();
        let git = GitReleases::new(self.host.clone(), Settings::default());
        let git = git.with_cluster(store()).with_clusters(self.caches.clone()).over(store()).with_clock(clock());
        let promotions = Promotions::over(store()).with_clock(clock());
        let checks = Checks::new(Arc::new(prometheus), "konfidence-system");
        let policies = Reconciler::new(Policies::new(checks), Arc::new(store()), clock(), Arc::new(NoEvents));
        let delivery = Delivery::over(store(), delivery::Settings::default()).with_clock(clock());
        let landscapes = Landscapes::over(store(), landscape::Settings::default()).with_clock(clock());
        let mut git = Runner::new(&git, store());
        let mut promotions = Runner::new(&promotions, store());
        let mut policies = Runner::new(&policies, store());
        let mut delivery = Runner::new(&delivery, store());
        let mut landscapes = Runner::new(&landscapes, store());
        let mut turn = || {
            ready(git.run_until_idle()).unwrap();
            ready(promotions.run_until_idle()).unwrap();
            ready(policies.run_until_idle()).unwrap();
            ready(delivery.run_until_idle()).unwrap();
            ready(landscapes.run_until_idle()).unwrap();
        };
        action(&Running { world: self, turn: RefCell::new(&mut turn) })
    }

    /// Adds the new commits to the log, and judges those of Konfidence by what was known before each.
    pub(super) fn judge_commits(&self) -> Result<(), String> {
        let mut facts = self.facts();
        let mut verdict = Ok(());
        for (stage, version, writer) in std::mem::take(&mut self.host.state().unjudged) {
            // With `components`, Konfidence commits to dev what CI has named.
            if writer == Writer::Konfidence && !(stage == "dev" && facts.settings.has_components) {
                verdict = verdict.and(judge::judge_write(&facts, &stage, &version));
            }
            facts.note_change(stage, version, writer);
        }
        verdict
    }

    /// Requires that `status` warns of no annotation that the controllers or the commands have written.
    fn require_known_annotations(&self) -> Result<(), String> {
        let stages = ready(self.store.list(&Query::<Stage>::all())).unwrap().items;
        let promotions = ready(self.store.list(&Query::<VectorPromotion>::all())).unwrap().items;
        let of_promotions = promotions.iter().flat_map(|promotion| unknown_annotations(&**promotion));
        stages.iter().flat_map(|stage| unknown_annotations(&**stage)).chain(of_promotions).next().map_or(Ok(()), Err)
    }

    /// Returns what changes whenever a controller does anything.
    fn progress(&self) -> (u64, String, usize) {
        (self.store.engine().revision(), self.host.main(), self.host.open_pull_requests())
    }
}

impl Running<'_> {
    /// Runs the controllers until none has anything to do now.
    pub(super) fn reconcile(&self) -> Result<(), String> {
        let world = self.world;
        if world.facts().is_paused {
            return Ok(());
        }
        for _ in 0..50 {
            let before = world.progress();
            self.turn.borrow_mut()();
            world.judge_commits()?;
            world.facts().rollbacks.values_mut().for_each(|rollback| rollback.is_unseen = false);
            if world.progress() == before {
                let mut facts = world.facts();
                facts.observed = facts.now;
                return Ok(());
            }
        }
        Err("the controllers do not come to rest".into())
    }

    /// Lets time pass, the clusters sync, and the controllers answer.
    pub(super) fn tick(&self) -> Result<(), String> {
        let world = self.world;
        world.judge_commits()?;
        world.clock.advance(TICK);
        let head = world.host.main();
        clusters::sync(&mut world.facts(), &head);
        world.facts().neighbour = world.host.versions_of_neighbour();
        world.caches.show(&world.facts(), &head, &world.store);
        self.reconcile()
    }

    /// Ticks until nothing more happens, and then judges the pull requests that are green.
    pub(super) fn settle(&self) -> Result<(), String> {
        let world = self.world;
        for ticks in 0.. {
            let before = world.progress();
            self.tick()?;
            let facts = world.facts();
            let prod = &facts.clusters["prod"];
            let awaits_revert = (1..=PATIENCE).contains(&facts.run("prod", &prod.version).crash_ticks);
            let is_young = |cluster: &Cluster| {
                cluster
                    .runs
                    .get(&cluster.version)
                    .is_some_and(|run| run.ticks_to_wait > 0 && run.has_run && run.crash_ticks == 0)
            };
            let awaits_time = !facts.settings.has_no_wait && facts.clusters.values().any(is_young);
            if world.progress() == before && !awaits_revert && !awaits_time {
                break;
            } else if ticks == 40 {
                return Err("the controllers keep writing".into());
            }
        }
        world.require_known_annotations()?;
        let mut facts = world.facts();
        if facts.is_paused || world.host.state().is_down {
            return Ok(());
        }
        for stage in facts.settings.all_stages() {
            let version = facts.present(&stage).version.clone();
            let cluster = facts.cluster(&stage);
            let is_visible = cluster.lost_since.is_none() && cluster.version == version;
            let run = facts.run_mut(&stage, &version);
            run.was_seen_to_run |= is_visible && run.has_run && run.crashes_since.is_none();
        }
        let mut green = world.host.green_pull_requests().into_iter();
        green.try_for_each(|(_, stage, version)| {
            judge::judge_write(&facts, &stage, &version).map_err(|fault| format!("a status is green: {fault}"))
        })
    }
}
