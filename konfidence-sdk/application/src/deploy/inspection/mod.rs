//! The look at a stage before the first change of a vector: its objects, the live ones, and a dry run (D72).
//!
//! It runs in the background while Flux fetches the vector. `findings` says which findings come from the live objects. Without
//! those, all come from the stored vectors.

mod adoption;
mod findings;
mod selectors;
mod trial;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::join_all;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::deployers::source::{VectorSource, open};
use konfidence_sdk_core::registry::Reference;
use konfidence_sdk_core::store::Key;
use konfidence_types::Stage;
use konfidence_types::deployer::COPY_LABEL;

use super::live::{
    Access, CLAIMS, DAEMON_SETS, DEPLOYMENTS, LiveError, LiveObjects, Look, ObjectName, Place, SERVICES, STATEFUL_SETS,
    Survey,
};
use super::record::{Contents, Release, id_of_copy};
use crate::format::{self, Pin, StagePlan};
use crate::impact::rules::waive;
use crate::impact::{Direction, Finding, Impact, StoredStage};
use crate::object::{Kind, Object, Owner, Ownership, Store};

/// An effect of this domain.
#[derive(Clone, Debug, PartialEq)]
pub struct Inspect {
    /// Tells the attempt from every other.
    pub(super) attempt: String,
    pub(super) stage: Key<Stage>,
    pub(super) project: String,
    pub(super) wanted: Release,
    /// The installed vector, and then the active one if the record lacks its contents, each with its id.
    pub(super) earlier: Vec<(String, Release)>,
    pub(super) direction: Direction,
    /// Whether Flux has installed nothing in the namespace.
    pub(super) is_first: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Inspection {
    pub(super) access: Access,
    pub(super) contents: Contents,
    /// Those of the earlier vectors that could be read, by their id.
    pub(super) earlier: BTreeMap<String, Contents>,
    pub(super) impact: Impact,
    /// What a first release takes from the installation that runs.
    pub(super) losses: Vec<Finding>,
    /// The new stores that take the place of others, as `KIND NAME`.
    pub(super) successors: BTreeSet<String>,
    /// The objects of a chart that change, and of which the command `helm` may own fields.
    pub(super) of_helm: BTreeSet<ObjectName>,
    /// The pins that would only do harm to what a first release takes over (D24).
    pub(super) adopted: Vec<Pin>,
    /// Whether the namespace is known to have no workload and no claim of the application.
    pub(super) is_empty: bool,
}

impl Inspection {
    /// Returns what the record alone says about a rollback from `installed` to `wanted` (D281).
    pub(super) fn of_record(access: Access, installed: Option<&Release>, wanted: &Release) -> Self {
        let successors = installed.map(|it| successors(&it.contents.stores, &wanted.contents)).unwrap_or_default();
        Self { access, contents: wanted.contents.clone(), successors, ..Self::default() }
    }
}

impl Inspect {
    /// Fails if another attempt may succeed.
    pub(super) async fn run(
        self,
        source: Option<VectorSource>,
        port: Option<Arc<dyn LiveObjects>>,
    ) -> Result<Arc<Inspection>, String> {
        let unreadable = |error: LiveError| format!("the objects that run cannot be read: {}", foreign(&error.message));
        let earlier = join_all(self.earlier.iter().map(|(_, release)| self.read(source.as_ref(), release)));
        let (wanted, earlier, survey) =
            futures::join!(self.read(source.as_ref(), &self.wanted), earlier, self.survey(port.as_deref()));
        let (wanted, contents) = wanted?;
        let survey = survey.map_err(unreadable)?;

        // A registry may have dropped an old vector, which must not keep a new one out.
        let running = earlier.first().and_then(|read| read.as_ref().ok()).map(|(stage, _)| stage);
        let mut inspection = Inspection { access: survey.access, contents, ..Inspection::default() };
        for ((id, _), read) in self.earlier.iter().zip(&earlier) {
            inspection.earlier.extend(read.as_ref().ok().map(|(_, contents)| (id.clone(), contents.clone())));
        }
        inspection.impact = Impact::between(running, &wanted, self.direction);
        if let Some(port) = port.as_deref().filter(|_| survey.access == Access::Granted) {
            self.compare_live(port, &survey, running, &wanted, &mut inspection).await.map_err(unreadable)?;
        } else if let Some(running) = running {
            let before = Store::all(&running.installed().collect::<Vec<_>>(), Some(&running.plan));
            inspection.successors = successors(&before, &inspection.contents);
        }
        Ok(Arc::new(inspection))
    }

    async fn read(&self, source: Option<&VectorSource>, release: &Release) -> Result<(StoredStage, Contents), String> {
        let scheme = if release.is_http { "http" } else { "https" };
        let reference = format!("{scheme}://{}/{}@{}", release.parent, release.name, release.digest);
        let reference: Reference = reference.parse().map_err(|why| format!("{reference}: {why}"))?;
        let (registry, keyring) = open(source, &reference, &self.project, self.stage.namespace())?;
        let read = format::read_parts(registry, &keyring, &reference, self.stage.name()).await;
        let (_, mut parts) = read.map_err(|failure| super::read::with_remedy(&failure))?;
        let stage = StoredStage::new(release.plan.clone(), std::mem::take(&mut parts.objects));
        let contents = Contents::of(&stage, &parts);
        Ok((stage, contents))
    }

    async fn survey(&self, port: Option<&dyn LiveObjects>) -> Result<Survey, LiveError> {
        let mut survey = Survey::default();
        let looks = [CLAIMS, DAEMON_SETS, DEPLOYMENTS, SERVICES, STATEFUL_SETS].map(Look::List);
        match port {
            Some(port) => survey.take(port, &Place::of(&self.wanted.plan), &looks.into()).await?,
            None => survey.access = Access::NotOffered,
        }
        Ok(survey)
    }

    async fn compare_live(
        &self,
        port: &dyn LiveObjects,
        survey: &Survey,
        running: Option<&StoredStage>,
        wanted: &StoredStage,
        inspection: &mut Inspection,
    ) -> Result<(), LiveError> {
        let all: Vec<_> = survey.all().filter(|object| !object.is_foreign_to(&wanted.plan)).collect();
        let titles: BTreeSet<_> = wanted.objects.iter().map(Object::title).collect();
        let belongs = |object: &&Object| {
            titles.contains(&object.title()) || belongs_to(object, &all, &wanted.plan, &inspection.contents)
        };
        let live: Vec<_> = all.iter().copied().filter(belongs).collect();
        let earlier_plan = self.earlier.first().map(|(_, release)| &release.plan);
        let of_stored = std::mem::take(&mut inspection.impact.findings);
        let findings = if !port.runs_workloads() && running.is_some() {
            of_stored
        } else {
            findings::merge(of_stored, &live, running, earlier_plan, wanted, self.direction)
        };
        let tried = trial::run(port, running, wanted, &live, self.direction).await?;
        // The server may name another field for the same mistake.
        let is_news = |finding: &Finding| {
            !findings
                .iter()
                .any(|known| known.object == finding.object && known.effect <= finding.effect && !known.is_waived)
        };
        let mut news: Vec<_> = tried.findings.into_iter().filter(is_news).collect();
        news.extend(selectors::findings(survey, &live, running, wanted, self.direction));
        waive(&mut news, &wanted.objects);
        inspection.impact = Impact::from_findings([findings, news].concat());
        inspection.of_helm = tried.of_helm;

        let not_stopped: Vec<_> = live.iter().copied().filter(|object| !object.is_stopped()).collect();
        inspection.successors = successors(&Store::all(&not_stopped, None), &inspection.contents);
        if self.is_first {
            let has_copy = all.iter().any(|object| object.label(COPY_LABEL).is_some());
            inspection.is_empty = !has_copy && live.iter().all(|object| object.is(Kind::Service));
            inspection.adopted = wanted.plan.images.iter().filter(|pin| only_harms(pin, &live)).cloned().collect();
            inspection.losses = adoption::losses(port, self.stage.name(), wanted, &live).await?;
            waive(&mut inspection.losses, &wanted.objects);
        }
        Ok(())
    }
}

/// Returns whether a live object that the vector lacks is of the application, or is a database in the way of one of its stores.
///
/// A copy is not, because it has other names and no data. `all` are the live objects.
pub(super) fn belongs_to(object: &Object, all: &[&Object], plan: &StagePlan, contents: &Contents) -> bool {
    if object.label("kustomize.toolkit.fluxcd.io/name").is_some_and(|owner| id_of_copy(owner).is_some()) {
        return false;
    }
    match object.owner_in(plan) {
        Owner::Ours => return true,
        Owner::Nobody if !plan.is_shared() => {}
        // No acceptance stops a store that may be a neighbour's (D208).
        Owner::Nobody | Owner::Foreign(_) => return false,
    }
    object.is_database() && {
        let foreign = Store::of(object, all, None);
        let mut databases = contents.stores.iter().filter(|store| store.is_database);
        databases.any(|store| store.shared_claim(&foreign).is_some() || store.shared_service(&foreign).is_some())
    }
}

/// Returns whether a pin only adds a digest to the image of a `live` workload that does not restart without harm.
fn only_harms(pin: &Pin, live: &[&Object]) -> bool {
    let only_adds_digest =
        pin.only_pins_store || pin.to.strip_prefix(&pin.from).is_some_and(|rest| rest.starts_with('@'));
    let is_delicate = |workload: &Object| {
        let has_no_room = workload.pods.node.has_port || !workload.repulsions().is_empty();
        workload.is_store() || workload.pods.are_recreated || has_no_room
    };
    only_adds_digest && live.iter().any(|workload| workload.images.contains(&pin.from) && is_delicate(workload))
}

/// Returns the stores of `contents` that do not run, and take the place of one that does.
fn successors(running: &[Store], contents: &Contents) -> BTreeSet<String> {
    let replaced: Vec<_> = running.iter().filter(|store| !contents.has(&store.title)).collect();
    let added = contents.stores.iter().filter(|store| running.iter().all(|other| other.title != store.title));
    added
        .filter(|store| replaced.iter().any(|earlier| store.succeeds(earlier)))
        .map(|store| store.title.clone())
        .collect()
}
