//! The stream of a project's changes (V137).
//!
//! It watches the Landscapes, the promotions and the Stages. A changed Stage is compared with what it showed before, which
//! needs no read. After an interruption everything is listed again and compared in the same way, so nothing is reported twice.

mod outcomes;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use futures::stream::{self, BoxStream, SelectAll};
use futures::{StreamExt, future};
use konfidence_sdk_core::marks::apps::ADOPTED;
use konfidence_sdk_core::marks::{Marked, awaits_source};
use konfidence_sdk_core::promotion::{Phase, awaits_clearance, conditions_of, gate_is_open, needs_approval};
use konfidence_types::{Landscape, Stage, VectorPromotion};
use kube::ResourceExt;

use self::outcomes::Outcomes;
use super::{State, decisions};
use crate::policy::GateState;
use crate::project::{Place, Project, ProjectError, ReleaseStore};
use crate::store::{Key, Object, ObjectStore, ObjectWatch, Query, StoreError, WatchEvent};

/// Something that has happened to a version in one Stage, as [`Project::changes`] reports it. Its strings are not
/// escaped.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StageChange {
    /// The name of the Stage's Landscape.
    pub landscape: String,
    /// The name of the Stage. For an app in git, this is the app's name.
    pub name: String,
    /// The vector that the change is about.
    pub vector: String,
    /// That vector as people name it, such as `cart 1.4.0`.
    pub title: String,
    /// What has happened.
    pub kind: ChangeKind,
}

/// What has happened in a [`StageChange`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ChangeKind {
    /// The version has passed its source stage, and waits for an approval, for a closed gate, or for the merge of its
    /// pull request.
    #[non_exhaustive]
    Waits {
        /// What the version waits for: `WaitsForApproval`, `WaitsForGates` or `WaitsForMerge`.
        state: State,
        /// The name of the promotion that waits. It is `None` for a pull request.
        promotion: Option<String>,
    },
    /// The version has become the Stage's active one. After a rollback, the earlier version is released again.
    Released,
    /// The version's release has failed.
    #[non_exhaustive]
    Failed {
        /// Why it has failed, as a message for people.
        cause: String,
    },
    /// The Stage has gone back from the version, automatically or at a person's request.
    RolledBack,
}

impl StageChange {
    /// Returns the Stage, as the methods of [`Project`] name it.
    pub fn place(&self) -> Place<'_> {
        Place { landscape: &self.landscape, name: &self.name }
    }

    fn new(place: Place<'_>, vector: &str, title: String, kind: ChangeKind) -> Self {
        Self { landscape: place.landscape.into(), name: place.name.into(), vector: vector.into(), title, kind }
    }
}

impl<S> Project<S>
where
    S: ReleaseStore + ObjectWatch<Landscape> + ObjectWatch<Stage> + ObjectWatch<VectorPromotion> + Clone + 'static,
{
    /// Returns a stream of what happens to the project's versions from now on: a version waits, was released, has
    /// failed, or was rolled back.
    ///
    /// The stream begins with the versions that are waiting already. It reports a promotion once, and only if that still
    /// waits when the stream is read. Of a Stage that the user may not read, it reports only what waits for an
    /// approval.
    ///
    /// The stream never ends. After an error, pause for a moment and read on: the stream then reconnects, and reports
    /// how each Stage differs from before.
    ///
    /// # Errors
    /// [`ProjectError::Store`] if the project's Landscapes, promotions or Stages cannot be listed or watched.
    pub async fn changes(&self) -> Result<BoxStream<'static, Result<StageChange, ProjectError>>, ProjectError> {
        let mut follower = Follower {
            project: self.clone(),
            watches: SelectAll::new(),
            landscapes: BTreeMap::new(),
            stages: BTreeMap::new(),
            announced: BTreeSet::new(),
            unexamined: VecDeque::new(),
            ready: VecDeque::new(),
        };
        follower.connect().await?;
        follower.ready.retain(|change| matches!(change.kind, ChangeKind::Waits { .. }));
        Ok(stream::unfold(follower, |mut follower| async move { Some((follower.next().await, follower)) }).boxed())
    }
}

/// What one of the watches reports.
enum Observation {
    Landscapes,
    /// The name of the Landscape, and the event.
    Stage(String, WatchEvent<Stage>),
    Promotion(WatchEvent<VectorPromotion>),
    /// The watch has to be started again, from a new list.
    Ended,
    Failed(StoreError),
}

struct Follower<S> {
    project: Project<S>,
    /// Empty while it is not connected.
    watches: SelectAll<BoxStream<'static, Observation>>,
    /// The namespace of each Landscape.
    landscapes: BTreeMap<String, String>,
    /// What each Stage has last shown, by its Landscape and its name.
    stages: BTreeMap<(String, String), Outcomes>,
    /// The uids of the promotions that were reported, and that still exist.
    announced: BTreeSet<String>,
    /// The promotions that may have begun to wait.
    unexamined: VecDeque<Arc<VectorPromotion>>,
    ready: VecDeque<StageChange>,
}

impl<S> Follower<S>
where
    S: ReleaseStore + ObjectWatch<Landscape> + ObjectWatch<Stage> + ObjectWatch<VectorPromotion> + Clone + 'static,
{
    async fn next(&mut self) -> Result<StageChange, ProjectError> {
        loop {
            if let Some(change) = self.ready.pop_front() {
                return Ok(change);
            }
            if let Err(error) = self.advance().await {
                self.watches.clear();
                self.unexamined.clear();
                return Err(error);
            }
        }
    }

    async fn advance(&mut self) -> Result<(), ProjectError> {
        if let Some(promotion) = self.unexamined.pop_front() {
            return self.examine(&promotion).await;
        }
        match self.watches.next().await.unwrap_or(Observation::Ended) {
            Observation::Ended | Observation::Failed(StoreError::Expired { .. }) => self.connect().await?,
            Observation::Failed(error) => return Err(error.into()),
            Observation::Landscapes => {
                if self.project.stage_namespaces().await?.by_landscape != self.landscapes {
                    self.connect().await?;
                }
            }
            Observation::Stage(landscape, WatchEvent::Added(stage) | WatchEvent::Modified(stage)) => {
                self.compare(&landscape, &stage);
            }
            Observation::Stage(landscape, WatchEvent::Deleted(stage)) => {
                self.stages.remove(&(landscape, stage.name_any()));
            }
            Observation::Promotion(WatchEvent::Added(promotion) | WatchEvent::Modified(promotion)) => {
                self.unexamined.push_back(promotion);
            }
            Observation::Promotion(WatchEvent::Deleted(promotion)) => {
                self.announced.remove(&uid(&promotion));
            }
            Observation::Stage(..) | Observation::Promotion(_) => {}
        }
        Ok(())
    }

    /// Lists all objects, compares them with what was last seen, and watches them from there.
    async fn connect(&mut self) -> Result<(), ProjectError> {
        let Project { store, name, .. } = self.project.clone();
        let mut watches = SelectAll::new();
        // This watch starts first, so that it reports each Landscape that the next read misses.
        let (_, watch) = follow(&store, &name, |_: WatchEvent<Landscape>| Observation::Landscapes).await?;
        watches.push(watch);
        self.landscapes = self.project.stage_namespaces().await?.by_landscape;
        let mut present = BTreeSet::new();
        for (landscape, namespace) in self.landscapes.clone() {
            let own = landscape.clone();
            let (stages, watch) =
                match follow(&store, &namespace, move |event| Observation::Stage(own.clone(), event)).await {
                    Err(StoreError::Forbidden { .. }) => continue,
                    followed => followed?,
                };
            watches.push(watch);
            for stage in stages {
                present.insert((landscape.clone(), stage.name_any()));
                self.compare(&landscape, &stage);
            }
        }
        self.stages.retain(|key, _| present.contains(key));
        let (promotions, watch) = follow(&store, &name, Observation::Promotion).await?;
        watches.push(watch);
        let existing: BTreeSet<_> = promotions.iter().map(|promotion| uid(promotion)).collect();
        self.announced.retain(|announced| existing.contains(announced));
        self.unexamined = promotions.into();
        self.watches = watches;
        Ok(())
    }

    fn compare(&mut self, landscape: &str, stage: &Stage) {
        let name = stage.name_any();
        let outcomes = self.stages.entry((landscape.to_owned(), name.clone())).or_default();
        for (vector, kind) in outcomes.update(stage) {
            let title = outcomes.title(&vector);
            self.ready.push_back(StageChange::new(Place { landscape, name: &name }, &vector, title, kind));
        }
    }

    /// Reports `promotion` if it waits for an approval or for a closed gate.
    async fn examine(&mut self, promotion: &VectorPromotion) -> Result<(), ProjectError> {
        if self.announced.contains(&uid(promotion)) || !may_wait(promotion) {
            return Ok(());
        }
        // The watch may be behind, and nobody should be called for a promotion that has gone on.
        let current = ObjectStore::<VectorPromotion>::get_live(&self.project.store, &Key::of(promotion)).await?;
        let Some(promotion) = current.filter(|current| uid(current) == uid(promotion) && may_wait(current)) else {
            return Ok(());
        };
        let place = Place::from(&promotion.spec.target);
        let state = if lacks_approval(&promotion) {
            State::WaitsForApproval
        } else {
            let gates = match self.project.gates(place).await {
                Err(ProjectError::Policy(_) | ProjectError::Store(StoreError::Forbidden { .. })) => return Ok(()),
                gates => gates?,
            };
            let gates = gates.of_promotion(&promotion.name_any());
            if gates.iter().all(GateState::passes) {
                return Ok(());
            }
            if decisions::lacks_votes(gates) { State::WaitsForApproval } else { State::WaitsForGates }
        };
        // The Stage's own watch may be behind this one.
        let outcomes = self.stages.entry((place.landscape.to_owned(), place.name.to_owned())).or_default();
        let vector = &promotion.spec.vector;
        let kind = ChangeKind::Waits { state, promotion: Some(promotion.name_any()) };
        self.ready.push_back(StageChange::new(place, vector, outcomes.title(vector), kind));
        self.announced.insert(uid(&promotion));
        Ok(())
    }
}

/// Lists the objects of a namespace, and starts a watch that goes on from that list.
async fn follow<K: Object>(
    store: &(impl ObjectStore<K> + ObjectWatch<K>),
    namespace: &str,
    observe: impl Fn(WatchEvent<K>) -> Observation + Send + 'static,
) -> Result<(Vec<Arc<K>>, BoxStream<'static, Observation>), StoreError> {
    let query = Query::within(namespace);
    let listed = store.list_live(&query).await?;
    let events = store.watch(&query, Some(&listed.resource_version)).await?;
    let observations = events.filter_map(move |event| {
        future::ready(match event {
            Ok(WatchEvent::Bookmark { .. }) => None,
            Ok(event) => Some(observe(event)),
            Err(error) => Some(Observation::Failed(error)),
        })
    });
    Ok((listed.items, observations.chain(stream::iter([Observation::Ended])).boxed()))
}

fn uid(promotion: &VectorPromotion) -> String {
    promotion.uid().unwrap_or_default()
}

fn lacks_approval(promotion: &VectorPromotion) -> bool {
    !gate_is_open(conditions_of(promotion), needs_approval(promotion))
}

/// Returns whether only an approval or a gate may hold `promotion`. People are not called while its source holds it (V125).
fn may_wait(promotion: &VectorPromotion) -> bool {
    !Phase::of_promotion(promotion).is_terminal()
        && !promotion.has(&ADOPTED)
        && !awaits_source(promotion)
        && (lacks_approval(promotion) || awaits_clearance(promotion))
}
