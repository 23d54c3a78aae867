//! The actors of promotion: publishers of sources, approvers, and users who edit whatever the API permits.

mod corrupt;
mod edit;
mod operation;
mod populate;

use std::sync::Arc;

use konfidence_types::{Landscape, Stage, TargetRef, VectorPromotion, VectorPromotionConfig};

pub(super) use self::corrupt::restore_unreadable;
pub(super) use self::operation::Operation;
pub(super) use self::populate::{correct_references, remove_finalizers};
use super::Flows;
use crate::Cluster;
use konfidence_sdk_core::promotion::Phase;
use konfidence_sdk_core::store::{Key, MemoryStore};

impl Flows {
    fn new_vector(&mut self) -> String {
        self.vectors += 1;
        vector(self.vectors)
    }

    /// Returns a new vector three times out of four, else an earlier one.
    fn some_vector(&mut self, pick: usize) -> String {
        if !pick.is_multiple_of(4) || self.vectors == 0 {
            return self.new_vector();
        }
        vector(1 + (pick / 4) % self.vectors)
    }
}

fn vector(number: usize) -> String {
    format!("bakery//menu:{number}")
}

/// Returns the namespace that a Landscape manages, or its default one while it manages none.
pub(super) fn managed(store: &MemoryStore, project: &str, landscape: &str) -> String {
    let stored = store.collection::<Landscape>().get(project, landscape);
    let managed = stored.as_ref().and_then(|landscape| landscape.json()["status"]["namespace"].as_str());
    managed.map_or_else(|| format!("{project}-{landscape}"), str::to_owned)
}

fn stage_of(cluster: &Cluster, project: &str, target: &TargetRef) -> Key<Stage> {
    Key::new(managed(cluster.store(), project, &target.landscape), &target.name)
}

/// Returns the readable promotions of a flow whose phase passes `test`, newest first.
fn promotions(
    cluster: &Cluster,
    flow: &Key<VectorPromotionConfig>,
    test: fn(Phase) -> bool,
) -> Vec<Arc<VectorPromotion>> {
    let listing = cluster.store().collection::<VectorPromotion>().list(Some(flow.namespace()));
    let mut own: Vec<_> = listing.items.iter().filter_map(|object| object.parse::<VectorPromotion>().ok()).collect();
    own.retain(|it| it.spec.vector_promotion_config_name == flow.name() && test(Phase::of_promotion(it)));
    own.sort_by(|a, b| (b.spec.sequence, &b.metadata.uid).cmp(&(a.spec.sequence, &a.metadata.uid)));
    own
}

/// Returns the promotions of a flow that wait for approval, newest first.
pub(super) fn waiting(cluster: &Cluster, flow: &Key<VectorPromotionConfig>) -> Vec<Arc<VectorPromotion>> {
    promotions(cluster, flow, |phase| phase == Phase::Waiting)
}

fn picked<T>(items: &[T], pick: usize) -> Option<&T> {
    items.get(pick.checked_rem(items.len())?)
}
