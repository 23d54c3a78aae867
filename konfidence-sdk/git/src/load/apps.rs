//! What is read only for an app. At rest, all of it comes from caches (V36).

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::marks::apps::InGit;
use konfidence_sdk_core::marks::{Marked, UNPROVEN};
use konfidence_sdk_core::store::{Key, StoreError, Strict};
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::GitTarget;
use konfidence_types::{Stage, VectorPromotion};
use kube::ResourceExt;

use super::forms::{Clusters, Counterparts, Form};
use super::source::Source;
use super::{Read, View};
use crate::exchange::Answer;
use crate::grants::{Grants, SharedGrants};
use crate::observe::Name;
use crate::observe::apps::{self, Kubeconfigs, OWN_CLUSTER, clusters_of};
use crate::polls::{self, Polls};
use crate::record::{Phase, Release, Timers};
use crate::{GitReleases, Memory};

pub(crate) struct App {
    pub(crate) in_git: InGit,
    /// What git has had in its source. It is empty in a first stage.
    pub(crate) source: InGit,
    /// A sentence about each cluster that cannot be read.
    pub(crate) lost: Vec<String>,
    pub(crate) is_connecting: bool,
    pub(crate) kubeconfigs: Kubeconfigs,
    /// A hash of what the clusters show, if the app is settled.
    pub(crate) sighting: Option<u64>,
    pub(crate) grants: Arc<Grants>,
    pub(crate) shared_grants: Arc<SharedGrants>,
    pub(crate) polls: Arc<Polls>,
    pub(crate) interval: SignedDuration,
}

/// Returns the start of the next round of polls after `time`. All apps poll at these times, so that they share one fetch.
pub(crate) fn next_round(interval: SignedDuration, time: Timestamp) -> Timestamp {
    let length = interval.as_secs();
    Timestamp::from_second((time.as_second() / length + 1) * length).unwrap_or(Timestamp::MAX)
}

/// Returns how old the head of that fetch may be.
pub(crate) fn shared_head_age(interval: SignedDuration) -> Duration {
    (interval * 3 / 4).unsigned_abs()
}

impl View {
    /// Returns whether git has the active vector, nothing else is on its way, and no timer runs.
    fn is_settled(&self) -> bool {
        let record = &self.record;
        let runs = |release: &Release| {
            let Timers { trouble_since, working_since, .. } = release.timers;
            release.id == self.wanted.id && release.phase == Phase::Running && trouble_since.or(working_since).is_none()
        };
        record.committed.as_ref().is_some_and(runs)
            && self.is_active(&self.wanted.id)
            && record.pending.is_none()
            && record.edit.is_none()
            && record.leftovers.is_empty()
            && !self.stage.value(&UNPROVEN).is_some_and(|vectors| vectors.contains(&self.wanted.vector))
    }

    /// Returns git's last answer if this is an app at rest, for which its namespace's poll looks out (V88).
    pub(crate) fn answer_at_rest(&self) -> Option<&Answer> {
        self.app.as_ref()?.sighting?;
        let (exchange, attempt) = self.exchange.as_ref()?;
        let answer = attempt.result.as_ref()?.as_deref().ok()?;
        let has_one_branch = exchange.sides.as_ref().is_none_or(|sides| sides.source.remote == sides.target.remote);
        let is_whole = answer.leftovers.is_some() && !answer.readings.has_fault();
        let is_present = exchange.sides == self.source.sides && self.remote.as_ref() == Ok(&exchange.question.remote);
        (is_whole && is_present && (has_one_branch || !answer.compares_configuration())).then_some(answer)
    }
}

fn observes(target: &GitTarget, name: &Name) -> bool {
    let cluster = if name.cluster.is_empty() { OWN_CLUSTER } else { &name.cluster };
    let entry = format!("{:?}/{}/{}", name.kind, name.namespace, name.object);
    clusters_of(target).contains(&cluster) && apps::observed_in(target, cluster).any(|own| *own == entry)
}

pub(super) struct Apps;

#[async_trait]
impl Form for Apps {
    fn adopts_first_vector(&self) -> bool {
        true
    }

    async fn grants(
        &self,
        domain: &GitReleases,
        read: &Read<'_>,
        key: &Key<Stage>,
        target: &GitTarget,
        pushing: Option<&Memory>,
    ) -> Result<Arc<Grants>, StoreError> {
        match pushing {
            Some(memory) => domain.grants.read_after(domain, read, key.namespace(), memory.round_began).await,
            None => domain.grants.get(domain, read, key.namespace(), target).await,
        }
    }

    async fn counterparts(&self, read: &Read<'_>, namespace: &str, name: &str) -> Result<Counterparts, StoreError> {
        let target = read.get(&Key::<DeploymentTarget>::new(namespace, name)).await?.present().cloned();
        Ok((target, read.get(&Key::<Stage>::new(namespace, name)).await?.present().cloned()))
    }

    fn app(&self, domain: &GitReleases, view: &View, grants: &Arc<Grants>) -> Option<App> {
        let source = view.earlier_stages().next().and_then(|source| source.stage.as_deref());
        Some(App {
            in_git: InGit::of(&*view.stage),
            source: source.map(InGit::of).unwrap_or_default(),
            lost: Vec::new(),
            is_connecting: false,
            kubeconfigs: Kubeconfigs::new(),
            sighting: None,
            grants: grants.clone(),
            shared_grants: domain.grants.clone(),
            polls: domain.polls.clone(),
            interval: domain.interval,
        })
    }

    async fn observe(&self, clusters: Clusters<'_>, view: &mut View) -> Result<(), StoreError> {
        let Clusters { domain, kubeconfigs, is_granted, .. } = clusters;
        let name = view.stage.name_any();
        let since = view.exchange.as_ref().map_or(Timestamp::MIN, |(exchange, _)| exchange.now);
        let sighting = apps::observe(domain.clusters.as_deref(), &kubeconfigs, &name, &view.target, is_granted);
        // The trouble of a pod ends with time, and not with a change.
        let mut workloads = sighting.observed.iter().flat_map(|object| &object.workloads);
        let is_calm =
            sighting.lost.is_empty() && !sighting.is_connecting && !workloads.any(|it| it.is_unhealthy(since));
        let fingerprint = (is_calm && view.is_settled()).then(|| polls::fingerprint(&sighting));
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
            app.sighting = fingerprint;
        }
        Ok(())
    }

    async fn observe_source(&self, clusters: Clusters<'_>, stored: &DeploymentTarget, source: &mut Source) {
        let Clusters { domain, kubeconfigs, is_granted, .. } = clusters;
        let sighting =
            apps::observe(domain.clusters.as_deref(), &kubeconfigs, &stored.name_any(), &source.target, is_granted);
        source.observed = sighting.observed;
        source.loss = sighting.lost.into_iter().next();
        source.is_connecting = sighting.is_connecting;
    }

    /// Adds it only until git has the vector. What is read of a promotion does not change once it has started.
    async fn add_promotion(
        &self,
        read: &Read<'_>,
        view: &mut View,
        project: &str,
        memory: &Memory,
    ) -> Result<(), StoreError> {
        let is_committed = view.record.committed.as_ref().is_some_and(|release| release.id == view.wanted.id);
        let Some(name) = view.promoted_by().filter(|_| !is_committed && !view.is_adoption()) else { return Ok(()) };
        let promotion = match memory.promotion.clone().filter(|known| known.name_any() == name) {
            Some(known) => Some(known),
            None => read.live().get(&Key::<Strict<VectorPromotion>>::new(project, name)).await?.found().cloned(),
        };
        view.promotion = promotion.filter(|promotion| promotion.spec.vector == view.wanted.vector);
        Ok(())
    }
}
