//! Promotion in the simulator: flows, their users, and the checker of the promotion specification.
//!
//! [`Scenario::of`] takes configs; the objects that they refer to are created with the world. [`run`](super::run())
//! chooses the steps at random, and a [`Script`] lets the caller choose them.

mod action;
mod actors;
mod check;
pub mod invariants;
mod scenario;
mod script;
mod server_bug;
mod settle;
mod timeline;

use futures::FutureExt;
use jiff::SignedDuration;
use konfidence_types::{VectorPromotion, VectorPromotionConfig};

pub use self::action::UserAction;
pub use self::check::PromotionChecker;
pub use self::script::{Script, ScriptError};
pub use self::server_bug::Bug;
pub use self::timeline::{Timeline, TimelineEntry};
use super::{Cluster, Plug, Scenario, SimStore, UserOperation, Violation, World};
use konfidence_sdk_core::promotion::Promotions;
use konfidence_sdk_core::store::engine::Document;
use konfidence_sdk_core::store::{Key, ObjectStore, Query};

/// The name of a flow without a config, which promotions created by hand can refer to.
const LOOSE: &str = "loose";

/// The plug of promotion. Its keys are the configs in their order, then a name without a config.
#[derive(Clone, Debug, Default)]
pub struct Flows {
    /// The initial configs.
    pub configs: Vec<VectorPromotionConfig>,
    /// Whether P13 is checked for every number, although the scenario can free names.
    pub(super) counts_exactly: bool,
    /// Number of vectors so far.
    vectors: usize,
    /// Number of promotions created by hand so far.
    hand_made: usize,
}

impl Plug for Flows {
    type Domain = Promotions;
    type Action = UserAction;
    type Checker = PromotionChecker;

    const LIVENESS: &'static str = "S6";
    const NO_POLLING: &'static str = "P50";
    /// The deadline of an execution (P37): beyond it each controller would retire what the other starts.
    const MAX_CLOCK_OFFSET: SignedDuration = SignedDuration::from_mins(5);
    const KIND_WEIGHTS: &'static [(&'static str, u32)] = &[
        ("VectorPromotion", 5),
        ("VectorPromotionConfig", 3),
        ("Stage", 3),
        ("Landscape", 1),
        ("VectorTemplate", 2),
        ("Namespace", 1),
    ];

    fn process(&self) -> Promotions {
        Promotions::default()
    }

    fn checker(scenario: &Scenario<Self>, _: &Cluster) -> PromotionChecker {
        let numbers_are_exact = scenario.plug.counts_exactly || scenario.has_exact_numbers();
        PromotionChecker::new(scenario.plug.keys(), numbers_are_exact, scenario.clock_offset.max(SignedDuration::ZERO))
    }

    fn keys(&self) -> Vec<Key<VectorPromotionConfig>> {
        let loose = self.configs.first().map(|config| Key::new(Key::of(config).namespace(), LOOSE));
        self.configs.iter().map(Key::of).chain(loose).collect()
    }

    fn populate(&mut self, cluster: &Cluster) {
        self.create_references(cluster);
        for config in &self.configs {
            cluster.create(&Key::of(config), serde_json::json!(config));
        }
    }

    fn act(&mut self, cluster: &Cluster, action: UserAction, flow: usize, pick: usize) -> Option<String> {
        let counts = (self.vectors, self.hand_made);
        let description = self.edit(cluster, action, flow, pick);
        // A replay omits impossible steps, and has to give the same world.
        if description.is_none() {
            (self.vectors, self.hand_made) = counts;
        }
        description
    }

    fn operation(&mut self, cluster: &Cluster, action: UserAction, flow: usize, pick: usize) -> Option<UserOperation> {
        self.choose_operation(cluster, action, flow, pick).map(|operation| operation.on(cluster))
    }

    fn resynced(cache: &SimStore) -> Option<Vec<Key<VectorPromotionConfig>>> {
        let configs = cache.list(&Query::all()).now_or_never()?.ok()?.items;
        let promotions = cache.list(&Query::<VectorPromotion>::all()).now_or_never()?.ok()?.items;
        let named =
            promotions.iter().map(|it| Key::new(Key::of(&**it).namespace(), &it.spec.vector_promotion_config_name));
        Some(configs.iter().map(|config| Key::<VectorPromotionConfig>::of(&**config)).chain(named).collect())
    }

    fn describe(kind: &str, object: &Document) -> String {
        invariants::describe(kind, object)
    }

    fn heal(&mut self, scenario: &Scenario<Self>, cluster: &Cluster) {
        if !scenario.unreadable_stay {
            actors::restore_unreadable(cluster);
        }
        actors::remove_finalizers(cluster);
        self.create_references(cluster);
    }

    fn settle(world: &mut World<Self>) -> Result<(), Violation> {
        settle::settle(world)
    }
}

/// The kinds that promotion reads, as steps number them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Kind {
    Promotion,
    Config,
    Stage,
    Landscape,
    Template,
    Namespace,
}

impl Kind {
    pub(super) const ALL: [Self; 6] =
        [Self::Promotion, Self::Config, Self::Stage, Self::Landscape, Self::Template, Self::Namespace];

    fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| Flows::KIND_WEIGHTS[*kind as usize].0 == name)
    }
}
