//! The flows of a project with their states. All users share one board, and a change costs only the flows that it touches.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex};

use konfidence_sdk::ResourceExt;
use konfidence_sdk::kernel::Seen;
use konfidence_sdk::project::Place;
use konfidence_sdk::project::versions::StageState;
use konfidence_sdk::project::versions::internal::{is_futile, is_of_app, is_through_git, version_in};
use konfidence_sdk::store::{Key, ObjectStore, Query, StoreError};
use konfidence_sdk::types::{SourceRef, Stage, VectorPromotion, VectorPromotionConfig};
use konfidence_sdk_core::promotion::{
    FlowState, FlowSummary, Inbox, Snapshot, awaits_clearance, conditions_of, gate_is_open, load, needs_approval,
};

use crate::auth::{Resource, Right};
use crate::digest::digest;
use crate::lock::lock;
use crate::problem::{Answer, Problem};
use crate::read::{Call, Service, app_page, encode};

/// Maximum number of changes that are remembered for a board that nobody reads.
const MAX_STALE: usize = 1000;

/// A config with its promotions, source and target.
pub(crate) struct Flow {
    pub(crate) name: String,
    pub(crate) config: Arc<VectorPromotionConfig>,
    pub(crate) snapshot: Snapshot,
    pub(crate) summary: FlowSummary,
    /// That of its target, unless its source has failed. `None`: the target does not resolve.
    pub(crate) stage_state: Option<StageState>,
    /// Names of the candidates for which a gate lacks votes.
    lacking_votes: BTreeSet<String>,
    /// Names of the promotions that are not worth a person's look (V43).
    futile: BTreeSet<String>,
    /// The rights that a vote was predicted to need, by the user's ID and the promotion's name.
    pub(crate) votes: Mutex<HashMap<(String, String), VoteNeeds>>,
}

/// `None`: the vote would be refused.
type VoteNeeds = Option<Vec<Right>>;

impl Flow {
    /// Returns the flow that the route names.
    pub(crate) async fn named(call: &Call) -> Answer<Self> {
        call.object::<VectorPromotionConfig>().await?;
        Self::load(&call.service, &call.key()).await?.ok_or_else(|| {
            Problem::not_found(Resource::of::<VectorPromotionConfig>().describe(&call.project, &call.name))
        })
    }

    pub(crate) async fn load(service: &Service, key: &Key<VectorPromotionConfig>) -> Answer<Option<Self>> {
        let snapshot = load(&service.store, &Inbox::default(), key).await?;
        let Some((config, summary)) = snapshot.config.found().cloned().zip(FlowSummary::of(&snapshot)) else {
            return Ok(None);
        };
        let mut lacking_votes = BTreeSet::new();
        if let Some(gated) =
            summary.candidates.iter().find(|it| awaits_clearance(it)).filter(|_| service.serves(super::Area::Policy))
            && let Ok(gates) = service.project(key.namespace()).gates(Place::from(&gated.spec.target)).await
        {
            let lacking = gates
                .promotions
                .into_iter()
                .filter(|it| it.gates.iter().any(|gate| gate.votes.is_some() && !gate.passes()));
            lacking_votes.extend(lacking.map(|promotion| promotion.name));
        }
        let (name, futile, votes) = (key.name().to_owned(), BTreeSet::new(), Mutex::default());
        let mut flow = Self { name, config, snapshot, summary, stage_state: None, lacking_votes, futile, votes };
        flow.summary.waiting = flow.waiting().count();
        let [source, target] = flow.ends().map(|end| flow.stage(&end).map(|stage| &**stage));
        let through_git = target.filter(|target| is_through_git(target));
        let futile = flow.snapshot.members().filter(|it| through_git.is_some_and(|stage| is_futile(it, source, stage)));
        let futile = futile.map(|promotion| promotion.name_any()).collect();
        let [source, target] = [source, target].map(|stage| stage.map(StageState::of));
        Ok(Some(Self { stage_state: source.filter(|source| source.has_failed()).or(target), futile, ..flow }))
    }

    /// Returns whether its source or its target has failed.
    pub(crate) fn has_failed_stage(&self) -> bool {
        self.stage_state.is_some_and(StageState::has_failed)
    }

    pub(crate) fn project(&self) -> &str {
        self.snapshot.key.namespace()
    }

    /// Returns the name of its app, in a project with `apps`.
    pub(crate) fn app(&self) -> Option<&str> {
        is_of_app(self.stage(&target_of(&self.config))?).then_some(&*self.config.spec.target.name)
    }

    /// Returns the path of the page on which users act on it.
    pub(crate) fn page(&self) -> String {
        match self.app() {
            Some(app) => app_page(self.project(), app),
            None => format!("/p/{}/flows/{}", encode(self.project()), encode(&self.name)),
        }
    }

    /// Returns the version by which its target knows `vector`.
    pub(crate) fn version(&self, vector: &str) -> String {
        self.stage(&target_of(&self.config)).map_or_else(|| vector.into(), |stage| version_in(stage, vector))
    }

    /// Returns its source and its target.
    pub(crate) fn ends(&self) -> [SourceRef; 2] {
        [self.config.spec.source.clone(), target_of(&self.config)]
    }

    /// Returns its source or its target, if that is a Stage that resolves.
    pub(crate) fn stage(&self, end: &SourceRef) -> Option<&Arc<Stage>> {
        let namespace = self.snapshot.managed_namespace(end.landscape.as_deref()?).ok()?;
        self.snapshot.stages.get(&Key::new(namespace, &*end.name)).and_then(Seen::present)
    }

    /// Returns its promotions, highest sequence first.
    pub(crate) fn promotions(&self) -> Vec<&Arc<VectorPromotion>> {
        let mut promotions: Vec<_> = self.snapshot.members().collect();
        promotions.sort_by_key(|promotion| std::cmp::Reverse(promotion.spec.sequence));
        promotions
    }

    /// Returns whether a candidate is not worth a person's look (V43).
    pub(crate) fn is_futile(&self, promotion: &VectorPromotion) -> bool {
        promotion.metadata.name.as_ref().is_some_and(|name| self.futile.contains(name))
    }

    /// Returns the candidates that wait for approval, highest sequence first.
    pub(crate) fn waiting(&self) -> impl Iterator<Item = &Arc<VectorPromotion>> {
        self.summary.candidates.iter().filter(|it| {
            !gate_is_open(conditions_of(it), needs_approval(it)) || self.lacking_votes.contains(&it.name_any())
        })
    }
}

fn target_of(config: &VectorPromotionConfig) -> SourceRef {
    SourceRef::stage(&config.spec.target.landscape, &config.spec.target.name)
}

/// Returns the `etag` of a flow (W15).
pub(crate) fn flow_tag(snapshot: &Snapshot) -> String {
    let config = snapshot.config.found();
    let identity = config.map(|config| (&config.metadata.uid, config.metadata.generation));
    let source = config.and_then(|config| snapshot.source(&config.spec.source).ok()).map(|source| source.vector);
    digest(format!("{identity:?} {} {source:?}", snapshot.highest_sequence()))[..20].to_owned()
}

/// Flows that are connected through their sources and targets.
pub(crate) struct Set {
    /// That of its first source.
    pub(crate) name: String,
    /// Positions in [`Board::flows`].
    pub(crate) flows: Vec<usize>,
    pub(crate) nodes: usize,
}

#[derive(Clone, Default)]
pub(crate) struct Board {
    /// Ordered by name.
    pub(crate) flows: Vec<Arc<Flow>>,
    /// Ordered by name.
    pub(crate) sets: Arc<Vec<Set>>,
    /// The number of flows by their state, whether they have a candidate that waits for approval, and their Stages' state.
    pub(crate) counts: BTreeMap<(FlowState, bool, Option<StageState>), usize>,
    /// A message for each config that does not parse.
    pub(crate) unreadable: Vec<String>,
}

/// What has changed since a board was read.
#[derive(Default)]
struct Stale {
    is_all: bool,
    /// Whether a config may have come or gone.
    has_configs: bool,
    flows: BTreeSet<String>,
    /// Names of Stages and templates.
    ends: BTreeSet<String>,
}

#[derive(Default)]
struct Slot {
    stale: Mutex<Stale>,
    board: tokio::sync::Mutex<Option<Arc<Board>>>,
}

#[derive(Default)]
pub(crate) struct Boards(Mutex<HashMap<String, Arc<Slot>>>);

impl Boards {
    /// Notes the change of an object of `kind`. `flow` is the flow of a promotion.
    pub(super) fn touch(&self, project: &str, kind: &str, flow: Option<&str>, name: &str) {
        let Some(slot) = lock(&self.0).get(project).cloned() else { return };
        let mut stale = lock(&slot.stale);
        match (kind, flow) {
            _ if stale.is_all || stale.flows.len() + stale.ends.len() > MAX_STALE => stale.is_all = true,
            (_, Some(flow)) => _ = stale.flows.insert(flow.to_owned()),
            ("VectorPromotionConfig", _) => {
                stale.flows.insert(name.to_owned());
                stale.has_configs = true;
            }
            ("Stage" | "VectorTemplate", _) => _ = stale.ends.insert(name.to_owned()),
            ("VectorActivation", _) => {}
            _ => stale.is_all = true,
        }
    }
}

impl Board {
    /// Returns the board of `project`. The caller has checked the user's right.
    pub(crate) async fn of(service: &Service, project: &str) -> Answer<Arc<Self>> {
        let store = &service.store;
        if let Some(error) = store.watch_error::<VectorPromotionConfig>().or(store.watch_error::<VectorPromotion>()) {
            return Err(Problem::outage(format!("the flows cannot be read from the cluster: {error}")));
        }
        if service.changes.number(project, &Resource::of::<VectorPromotionConfig>()) == 0 {
            // Any request can name a project, so only those with flows get a slot.
            lock(&service.boards.0).remove(project);
            return Ok(Arc::new(Self::default().updated(service, project, &Stale::all()).await?));
        }
        let slot = lock(&service.boards.0).entry(project.to_owned()).or_default().clone();
        let mut kept = slot.board.lock().await;
        // Taken out, so that an update that fails or is cancelled leaves no board that lacks its changes.
        let (board, stale) = (kept.take(), std::mem::take(&mut *lock(&slot.stale)));
        let board = match board {
            Some(board) if !stale.is_all && stale.flows.is_empty() && stale.ends.is_empty() => board,
            Some(board) if !stale.is_all => {
                Arc::new(Arc::unwrap_or_clone(board).updated(service, project, &stale).await?)
            }
            _ => Arc::new(Self::default().updated(service, project, &Stale::all()).await?),
        };
        Ok(kept.insert(board).clone())
    }

    async fn updated(mut self, service: &Service, project: &str, stale: &Stale) -> Answer<Self> {
        let mut names = stale.flows.clone();
        if stale.has_configs {
            let listed = service.store.list(&Query::<VectorPromotionConfig>::within(project)).await?;
            names.extend(listed.items.iter().filter(|_| stale.is_all).map(|config| config.name_any()));
            let messages = listed.unreadable.into_iter().map(|it| StoreError::Unreadable(Box::new(it)).to_string());
            self.unreadable = messages.collect();
        }
        let is_touched = |flow: &&Arc<Flow>| {
            stale.ends.contains(&flow.config.spec.source.name) || stale.ends.contains(&flow.config.spec.target.name)
        };
        names.extend(self.flows.iter().filter(is_touched).map(|flow| flow.name.clone()));

        let mut is_reshaped = false;
        for name in names {
            let flow = Flow::load(service, &Key::new(project, &*name)).await?.map(Arc::new);
            match (self.flows.binary_search_by(|known| known.name.cmp(&name)), flow) {
                (Ok(index), Some(flow)) => {
                    is_reshaped |= self.flows[index].ends() != flow.ends();
                    self.flows[index] = flow;
                }
                (Ok(index), None) => {
                    self.flows.remove(index);
                    is_reshaped = true;
                }
                (Err(index), Some(flow)) => {
                    self.flows.insert(index, flow);
                    is_reshaped = true;
                }
                (Err(_), None) => {}
            }
        }
        if is_reshaped {
            self.sets = Arc::new(sets(&self.flows));
        }
        self.counts.clear();
        for flow in &self.flows {
            *self.counts.entry((flow.summary.state, flow.summary.waiting > 0, flow.stage_state)).or_default() += 1;
        }
        Ok(self)
    }
}

impl Stale {
    fn all() -> Self {
        Self { is_all: true, has_configs: true, ..Self::default() }
    }
}

fn sets(flows: &[Arc<Flow>]) -> Vec<Set> {
    let ends: Vec<_> = flows.iter().map(|flow| flow.ends()).collect();
    let mut unvisited = BTreeMap::<&SourceRef, Vec<usize>>::new();
    for (index, end) in ends.iter().enumerate().flat_map(|(index, ends)| ends.iter().map(move |end| (index, end))) {
        unvisited.entry(end).or_default().push(index);
    }
    let mut sets = Vec::new();
    while let Some(first) = unvisited.keys().next().copied() {
        let (mut nodes, mut members, mut next) = (Vec::new(), BTreeSet::new(), vec![first]);
        while let Some(node) = next.pop() {
            let Some(touching) = unvisited.remove(node) else { continue };
            next.extend(touching.iter().flat_map(|index| &ends[*index]));
            members.extend(touching);
            nodes.push(node);
        }
        let targets: BTreeSet<_> = members.iter().map(|index| &ends[*index][1]).collect();
        let source = nodes.iter().min_by_key(|node| (targets.contains(**node), **node)).unwrap_or(&first);
        let name = source.landscape.as_ref().map_or(source.name.clone(), |it| format!("{} in {it}", source.name));
        sets.push(Set { name, flows: members.into_iter().collect(), nodes: nodes.len() });
    }
    sets.sort_by(|a, b| a.name.cmp(&b.name));
    sets
}
