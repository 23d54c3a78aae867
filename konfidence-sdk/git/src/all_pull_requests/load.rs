//! The Stages of one repository, and what their gates say about each pull request.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::SignedDuration;
use konfidence_sdk_core::kernel::retried::{JobAttempt, RetriedJob};
use konfidence_sdk_core::marks::version_history::VersionHistory;
use konfidence_sdk_core::release::named::is_same_version;
use konfidence_sdk_core::release::proposed::{ClosedGate, GateReader, ProposedChange, StageAddress};
use konfidence_sdk_core::release::versions::{Change, Versions, committed_changes};
use konfidence_sdk_core::store::{ObjectRef, Query, StoreError};
use konfidence_types::Stage;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::GitTarget;
use kube::ResourceExt;

use super::ownership::{Edit, StageFiles};
use super::survey::{Branch, Content, Survey};
use super::{AllPullRequests, Memory, needs_statuses};
use crate::access::repository_of;
use crate::branches::Purpose;
use crate::fields::{self, Values};
use crate::grants::Grants;
use crate::load::Read;
use crate::load::source::named_by;
use crate::record::Record;
use crate::review::LandscapeStage;
use crate::versions::{Version, adoptable};

/// What was read. It is empty if no target in the repository asks for the statuses.
pub struct Snapshot(pub(super) Option<View>);

pub(super) struct View {
    /// The target on which faults are reported.
    pub(super) subject: ObjectRef,
    pub(super) branches: Vec<Arc<Branch>>,
    /// The branches of our own pull requests.
    pub(super) own: BTreeSet<String>,
    pub(super) job: Option<JobAttempt<Arc<Survey>, String>>,
    pub(super) last: Arc<Survey>,
    /// By the number of a pull request, while the survey awaits its statuses.
    pub(super) cases: BTreeMap<u64, Vec<Case>>,
    pub(super) grants: BTreeMap<String, Arc<Grants>>,
    pub(super) interval: SignedDuration,
}

/// What one pull request does to one Stage, and what is known about that.
pub(super) struct Case {
    pub(super) address: StageAddress,
    pub(super) change: ProposedChange,
    /// The versions that it changes.
    pub(super) versions: Vec<Change>,
    /// `None`: the Stage does not exist, or has not read git yet.
    pub(super) closed_gates: Option<Vec<ClosedGate>>,
    /// The Stage, and then the stages before it.
    pub(super) stages: Vec<Arc<LandscapeStage>>,
}

/// The targets of the repository that an admin has granted it to.
type Targets = BTreeMap<StageAddress, (Arc<DeploymentTarget>, GitTarget)>;

pub(super) async fn load(
    domain: &AllPullRequests,
    read: &Read<'_>,
    repository: &str,
    memory: &Memory,
) -> Result<Option<View>, StoreError> {
    let mut all = read.list(&Query::<DeploymentTarget>::all()).await?.items;
    all.retain(|stored| stored.spec.git.as_ref().is_some_and(|target| repository_of(&target.url) == repository));
    let asking = all.iter().find(|stored| needs_statuses(stored));
    let Some((asking, gates)) = asking.zip(domain.gates.get()) else { return Ok(None) };
    let job = memory.job.as_ref().map(RetriedJob::attempt);
    let mut view = View {
        subject: ObjectRef::of(&**asking),
        branches: Vec::new(),
        own: BTreeSet::new(),
        last: job.as_ref().and_then(|job| job.latest()?.clone().ok()).unwrap_or_default(),
        job,
        cases: BTreeMap::new(),
        grants: memory.grants.clone(),
        interval: domain.releases.interval,
    };
    if view.job.as_ref().is_some_and(JobAttempt::is_running) {
        return Ok(Some(view));
    }
    let targets = granted(domain, read, all, &mut view).await?;
    for record in targets.values().map(|(stored, _)| Record::of(stored)) {
        // No gate holds a revert.
        let reverts = record.leftovers.into_iter().filter(|it| it.purpose == Purpose::Revert).map(|it| it.branch);
        view.own.extend(reverts.chain(record.pending.map(|pending| pending.branch)));
    }
    let mut reader =
        CaseReader { gates: &**gates, targets: &targets, stages: BTreeMap::new(), answers: BTreeMap::new() };
    for open in view.last.open.iter().filter(|open| view.last.awaits_statuses && !open.is_among(&view.own)) {
        let Content::Read(effects) = &open.content else { continue };
        let mut cases = Vec::new();
        for (address, edit) in &effects.edits {
            cases.push(reader.case(address, edit).await?);
        }
        view.cases.insert(open.listed.request.number, cases);
    }
    Ok(Some(view))
}

/// Returns those of `all` whose project may use their branch, and gives `view` the branches for which one asks for the statuses.
async fn granted(
    domain: &AllPullRequests,
    read: &Read<'_>,
    all: Vec<Arc<DeploymentTarget>>,
    view: &mut View,
) -> Result<Targets, StoreError> {
    let (mut targets, mut remotes) = (Targets::new(), BTreeMap::new());
    for stored in all {
        let (namespace, target) = (stored.namespace().unwrap_or_default(), stored.spec.git.clone().unwrap_or_default());
        let grants = match view.grants.entry(namespace.clone()) {
            Entry::Occupied(known) => known.get().clone(),
            Entry::Vacant(entry) => {
                entry.insert(Arc::new(Grants::read(&domain.releases, read, &namespace).await?)).clone()
            }
        };
        let Some(access) = grants.entry_for(&target) else { continue };
        if !remotes.contains_key(&target.branch) && needs_statuses(&stored) {
            remotes.extend(grants.open(access).map(|(remote, _)| (target.branch.clone(), remote)));
        }
        let name = match target.app {
            Some(_) => stored.name_any(),
            None => read
                .list(&Query::<Stage>::within(&namespace))
                .await?
                .items
                .pop()
                .map(|it| it.name_any())
                .unwrap_or_default(),
        };
        let address = StageAddress { project: grants.parent.clone(), landscape: grants.landscape.clone(), name };
        targets.insert(address, (stored, target));
    }
    for (name, remote) in remotes {
        let on_branch = || targets.iter().filter(|(_, (_, target))| target.branch == name);
        let leftovers = on_branch().flat_map(|(_, (stored, _))| Record::of(stored).leftovers).map(|it| it.branch);
        let only = on_branch().all(|(_, (_, target))| !target.gate_all_pull_requests).then(|| leftovers.collect());
        let stages = on_branch().map(|(address, (_, target))| StageFiles {
            address: address.clone(),
            is_later: named_by(target).is_some(),
            fields: target.fields.clone(),
        });
        view.branches.push(Arc::new(Branch { remote, stages: stages.collect(), only }));
    }
    Ok(targets)
}

/// Reads each Stage and each answer of the policies once.
struct CaseReader<'a> {
    gates: &'a dyn GateReader,
    targets: &'a Targets,
    stages: BTreeMap<StageAddress, Option<Arc<LandscapeStage>>>,
    answers: BTreeMap<(StageAddress, ProposedChange), Option<Vec<ClosedGate>>>,
}

impl CaseReader<'_> {
    async fn case(&mut self, address: &StageAddress, edit: &Edit) -> Result<Case, StoreError> {
        let mut case = Case {
            address: address.clone(),
            change: ProposedChange::Files,
            versions: Vec::new(),
            closed_gates: None,
            stages: Vec::new(),
        };
        match edit {
            Edit::Files => {}
            Edit::Unreadable => case.change = ProposedChange::UnknownVersions,
            Edit::Values(values) => {
                case.stages = self.chain(address).await?;
                if self.targets.get(address).and_then(|(stored, target)| case.propose(stored, target, values)).is_none()
                {
                    return Ok(case);
                }
            }
        }
        case.closed_gates = match self.answers.entry((address.clone(), case.change.clone())) {
            Entry::Occupied(known) => known.get().clone(),
            Entry::Vacant(entry) => entry.insert(self.gates.closed_gates(address, &case.change).await?).clone(),
        };
        Ok(case)
    }

    /// Returns a Stage and the stages before it, as far as they exist.
    async fn chain(&mut self, address: &StageAddress) -> Result<Vec<Arc<LandscapeStage>>, StoreError> {
        let mut chain = Vec::new();
        let mut next = Some(address.clone());
        while let Some(address) =
            next.filter(|it| chain.iter().all(|known: &Arc<LandscapeStage>| known.landscape != it.landscape))
        {
            if !self.stages.contains_key(&address) {
                let stage = self.gates.read_stage(&address).await?;
                self.stages
                    .insert(address.clone(), stage.map(|it| Arc::new(LandscapeStage::new(&address.landscape, it))));
            }
            let Some(Some(stage)) = self.stages.get(&address) else { break };
            chain.push(stage.clone());
            next = self.source_of(&address);
        }
        Ok(chain)
    }

    fn source_of(&self, address: &StageAddress) -> Option<StageAddress> {
        let (_, target) = self.targets.get(address)?;
        let source = named_by(target)?;
        let is_source = |other: &&StageAddress| {
            other.project == address.project
                && other.landscape == source
                && (target.app.is_none() || other.name == address.name)
        };
        self.targets.keys().find(is_source).cloned()
    }
}

/// Returns whether `versions` has each version that `changes` lead to.
pub(super) fn has_all(versions: &Versions, changes: &[Change]) -> bool {
    changes
        .iter()
        .all(|it| versions.get(&it.component).zip(it.to.as_ref()).is_some_and(|(own, to)| is_same_version(own, to)))
}

impl Case {
    /// Notes the vector that the Stage has once `values` are merged. `None`: what it has now is not known.
    fn propose(&mut self, stored: &DeploymentTarget, target: &GitTarget, values: &Values) -> Option<()> {
        let mut merged = Record::of(stored).present_values()?.clone();
        let present = Versions::in_name(&adoptable(&target.fields, &merged).ok()?)?;
        merged.extend(values.clone());
        // A stranger's value must not add a component to the name of a vector, or a word to a command.
        let is_plain = |version: &Version| {
            version.to_string().chars().all(|it| it.is_ascii_alphanumeric() || "._+-@:".contains(it))
        };
        let are_plain = fields::versions(&target.fields, values).is_ok_and(|versions| versions.values().all(is_plain));
        let vector = adoptable(&target.fields, &merged).ok().filter(|_| are_plain);
        let Some((next, named)) = vector.and_then(|vector| Some((Versions::in_name(&vector)?, vector))) else {
            self.change = ProposedChange::UnknownVersions;
            return Some(());
        };
        self.versions = committed_changes(&present, &next);
        if self.versions.is_empty() {
            return Some(());
        }
        let known = self.stages.iter().flat_map(|stage| {
            stage.ledger.entries.iter().filter_map(|entry| Some((&entry.vector, stage.ledger.versions(&entry.vector)?)))
        });
        // An app's components move together. With `components`, a vector has the whole stage, and has a name of its own.
        let containing: Vec<_> =
            known.filter(|(_, versions)| target.app.is_none() && has_all(versions, &self.versions)).collect();
        let same = containing.iter().find(|(_, versions)| committed_changes(versions, &next).is_empty());
        let history = VersionHistory::of(&*self.stages.first()?.stage);
        let was_kept = |change: &Change| {
            let entry = next.get(&change.component).and_then(|version| history.entry(&change.component, version));
            entry.is_some_and(|entry| entry.departure.is_none())
        };
        self.change = ProposedChange::Versions {
            vector: same.map_or(named, |(vector, _)| (*vector).clone()),
            containing: containing.iter().map(|(vector, _)| (*vector).clone()).collect(),
            goes_back: self.versions.iter().all(was_kept),
        };
        Some(())
    }
}
