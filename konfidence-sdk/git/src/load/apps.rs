//! What is read only for an app. At rest, all of it comes from caches (V36).

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::internal::marks::apps::InGit;
use konfidence_sdk_core::store::{Key, StoreError, Strict};
use konfidence_types::VectorPromotion;

use konfidence_types::git::GitTarget;
use kube::ResourceExt;

use super::{Read, View};
use crate::grants::SharedGrants;
use crate::observe::Name;
use crate::observe::apps::{self, Kubeconfigs, OWN_CLUSTER, clusters_of};
use crate::{GitReleases, Memory};

pub(crate) struct App {
    pub(crate) in_git: InGit,
    /// What git has had in its source. It is empty in a first stage.
    pub(crate) source: InGit,
    /// A sentence about each cluster that cannot be read.
    pub(crate) lost: Vec<String>,
    pub(crate) is_connecting: bool,
    pub(crate) kubeconfigs: Kubeconfigs,
    pub(crate) grants: Arc<SharedGrants>,
    pub(crate) interval: SignedDuration,
}

impl App {
    /// Returns what is known before any cluster is read.
    pub(super) fn new(domain: &GitReleases, view: &View) -> Self {
        let source = view.earlier_stages().next().and_then(|source| source.stage.as_deref());
        Self {
            in_git: InGit::of(&*view.stage),
            source: source.map(InGit::of).unwrap_or_default(),
            lost: Vec::new(),
            is_connecting: false,
            kubeconfigs: Kubeconfigs::new(),
            grants: domain.grants.clone(),
            interval: domain.interval,
        }
    }

    /// Returns the start of the next round after `time`. All apps poll at these times, so that they share one fetch.
    pub(crate) fn next_round(&self, time: Timestamp) -> Timestamp {
        let length = self.interval.as_secs();
        Timestamp::from_second((time.as_second() / length + 1) * length).unwrap_or(Timestamp::MAX)
    }
}

fn observes(target: &GitTarget, name: &Name) -> bool {
    let cluster = if name.cluster.is_empty() { OWN_CLUSTER } else { &name.cluster };
    let entry = format!("{:?}/{}/{}", name.kind, name.namespace, name.object);
    clusters_of(target).contains(&cluster) && apps::observed_in(target, cluster).any(|own| *own == entry)
}

pub(super) fn complete(
    domain: &GitReleases,
    view: &mut View,
    kubeconfigs: Kubeconfigs,
    is_granted: &(dyn Fn(&str) -> bool + Sync),
) {
    let name = view.stage.name_any();
    let sighting = apps::observe(domain.clusters.as_deref(), &kubeconfigs, &name, &view.target, is_granted);
    view.observed = sighting.observed;
    for object in &mut view.observed {
        let rival =
            view.siblings.iter().find(|it| it.target.as_ref().is_some_and(|other| observes(other, &object.name)));
        object.shared_with = rival.map(|sibling| sibling.name.clone());
    }
    if let Some(app) = &mut view.app {
        app.lost = sighting.lost;
        app.is_connecting = sighting.is_connecting;
        app.kubeconfigs = kubeconfigs;
    }
}

/// Returns the promotion of the wanted vector until git has that. What is read of it does not change once it has started.
pub(super) async fn promotion(
    read: &Read<'_>,
    view: &View,
    project: &str,
    memory: &Memory,
) -> Result<Option<Arc<Strict<VectorPromotion>>>, StoreError> {
    let is_committed = view.record.committed.as_ref().is_some_and(|release| release.id == view.wanted.id);
    let Some(name) = view.promoted_by().filter(|_| !is_committed && !view.is_adoption()) else { return Ok(None) };
    let promotion = match memory.promotion.clone().filter(|known| known.name_any() == name) {
        Some(known) => Some(known),
        None => read.live().get(&Key::<Strict<VectorPromotion>>::new(project, name)).await?.found().cloned(),
    };
    Ok(promotion.filter(|promotion| promotion.spec.vector == view.wanted.vector))
}
