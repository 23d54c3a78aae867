//! All that a decision on one Stage reads.

pub(crate) mod apps;
mod components;
mod forms;
pub(crate) mod source;

use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::kernel::Reader;
use konfidence_sdk_core::kernel::retried::JobAttempt;
use konfidence_sdk_core::marks::apps::ADOPTED;
use konfidence_sdk_core::marks::incidents::{DRIFT_CORRECTION, SUSPENDED};
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::marks::rollbacks::{ROLLBACK_STARTED, is_rollback};
use konfidence_sdk_core::marks::version_history::VersionHistory;
use konfidence_sdk_core::marks::{AUTOMATIC, Abort, CLEARANCE, Marked, wanted_generation};
use konfidence_sdk_core::promotion::approval_comment;
use konfidence_sdk_core::release::eligibility::consent::is_by_hand;
use konfidence_sdk_core::release::ids::{split_vector_id, vector_id};
use konfidence_sdk_core::release::stages::{git_target, targets_of};
use konfidence_sdk_core::store::{Index, Key, Query, StoreError, Strict};
use konfidence_types::delivery::{DeploymentTarget, VectorDeployment};
use konfidence_types::git::GitTarget;
use konfidence_types::{Stage, VectorPromotion, VectorTemplate, annotation};
use kube::ResourceExt;

use self::forms::{Clusters, Form};
use crate::exchange::{Answer, Exchange, FailedRun};
use crate::fault::Fault;
use crate::grants::Grants;
use crate::observe::read::Observer;
use crate::observe::{Name, Observed};
use crate::record::Record;
use crate::versions::{Contents, ReadVector, versions_in_name};
use crate::{GitReleases, GitStore, Memory, Remote, access, evidence};

pub(crate) type Read<'a> = Reader<'a, dyn GitStore>;

pub(crate) const DEPLOYMENTS_BY_STAGE: Index<VectorDeployment> =
    Index::<VectorDeployment>::new("stage", |it| stage_of(it["metadata"]["name"].as_str()))
        .typed(|it| stage_of(it.metadata.name.as_deref()));

pub(crate) fn stage_of(id: Option<&str>) -> Vec<String> {
    Vec::from_iter(id.and_then(split_vector_id).map(|(stage, _)| stage.into()))
}

/// What was read. It is empty for a Stage that is not released through git.
pub struct Snapshot(pub(crate) Option<Subject>);

/// What a key stands for.
pub(crate) enum Subject {
    Stage(Box<View>),
    Poll(Box<crate::polls::PollView>),
}

/// A vector on a Stage.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct StageVector {
    pub(crate) id: String,
    pub(crate) vector: String,
}

/// Another Landscape of the project.
pub(crate) struct Sibling {
    pub(crate) name: String,
    pub(crate) namespace: String,
    pub(crate) deployment_target: Option<Arc<DeploymentTarget>>,
    pub(crate) target: Option<GitTarget>,
    pub(crate) stage: Option<Arc<Stage>>,
}

pub(crate) struct View {
    pub(crate) stage: Arc<Stage>,
    pub(crate) deployment_target: Arc<DeploymentTarget>,
    pub(crate) target: GitTarget,
    pub(crate) record: Record,
    /// Why the stored record does not parse. `record` is then empty, and nothing may be decided on it.
    pub(crate) record_fault: Option<String>,
    pub(crate) wanted: StageVector,
    pub(crate) active: Option<StageVector>,
    pub(crate) deployments: Vec<Arc<VectorDeployment>>,
    /// The project's name in the prefixes of registries.
    pub(crate) project: String,
    /// The branch with its credentials, or why the Stage may not use it.
    pub(crate) remote: Result<Remote, Fault>,
    pub(crate) siblings: Vec<Sibling>,
    pub(crate) observed: Vec<Observed>,
    pub(crate) app: Option<apps::App>,
    /// The Stage's Landscape.
    pub(crate) landscape: String,
    pub(crate) source: source::Source,
    /// While a watched release is in trouble: the other apps of the stage that fail, and since when.
    pub(crate) failing_apps: Vec<(String, Timestamp)>,
    /// The promotion that has written the wanted vector.
    pub(crate) promotion: Option<Arc<Strict<VectorPromotion>>>,
    /// The source of that promotion, if that is a template which records tags.
    pub(crate) template: Option<Arc<Strict<VectorTemplate>>>,
    /// The vector that the source of that promotion has now.
    pub(crate) source_vector: Option<String>,
    pub(crate) exchange: Option<(Exchange, JobAttempt<Arc<Answer>, FailedRun>)>,
    pub(crate) reading: Option<(ReadVector, JobAttempt<Contents, Fault>)>,
}

impl View {
    fn promoted_by(&self) -> Option<&str> {
        self.stage.annotations().get(annotation::PROMOTED_BY)?.rsplit('/').next()
    }

    /// Returns whether the wanted vector is another writer's, which is never committed (V30).
    pub(crate) fn is_adoption(&self) -> bool {
        self.app.is_some() && self.stage.has(&ADOPTED)
    }

    /// Returns whether a cluster of the stage or of its source has neither answered nor failed to yet.
    pub(crate) fn is_connecting(&self) -> bool {
        self.source.is_connecting || self.app.as_ref().is_some_and(|app| app.is_connecting)
    }

    /// Returns why a cluster cannot be read.
    pub(crate) fn loss(&self) -> Option<&String> {
        self.app.as_ref()?.lost.first()
    }

    pub(crate) fn is_active(&self, id: &str) -> bool {
        self.active.as_ref().is_some_and(|active| active.id == id)
    }

    /// Returns the abort of the wanted vector. An active vector has none.
    pub(crate) fn abort(&self) -> Option<Abort> {
        Abort::of(&*self.stage, &self.wanted.vector).filter(|_| !self.is_active(&self.wanted.id))
    }

    /// Returns the vectors that have been active, newest first.
    pub(crate) fn activated(&self) -> &[String] {
        self.stage.status.as_ref().map_or(&[], |status| &status.vector_history)
    }

    pub(crate) fn is_rollback(&self) -> bool {
        self.promotion.as_ref().is_some_and(|promotion| is_rollback(promotion, &*self.stage, self.activated()))
    }

    /// Returns the vector that the wanted one is to replace, if that is a rollback. An earlier release has not recorded it.
    pub(crate) fn rolls_back_from(&self) -> Option<String> {
        let started = self.stage.value(&ROLLBACK_STARTED).filter(|started| started.to == self.wanted.vector);
        let in_git = || self.record.committed.as_ref().map(|release| release.vector.clone());
        started.map(|started| started.from).or_else(in_git).filter(|_| self.is_rollback())
    }

    /// Returns whether the Stage asks for an earlier vector because a watch has failed (G54, V97).
    pub(crate) fn is_recall(&self) -> bool {
        self.is_rollback() && self.promotion.as_ref().is_some_and(|promotion| promotion.has(&AUTOMATIC))
    }

    /// Returns whether a person has named the wanted vector, by `promote` or `rollback`.
    pub(crate) fn is_asked_for_by_hand(&self) -> bool {
        let by_hand = self.promotion.as_ref().filter(|promotion| !promotion.has(&AUTOMATIC));
        by_hand.is_some_and(|promotion| self.is_rollback() || is_by_hand(promotion))
    }

    /// Returns the versions that git has had, as they were last recorded.
    pub(crate) fn history(&self) -> VersionHistory {
        let recorded = self.record.history.clone();
        recorded.unwrap_or_else(|| VersionHistory { upstream: Vec::new(), ..VersionHistory::of(&*self.stage) })
    }

    /// Returns the comment with which the wanted vector was approved.
    pub(crate) fn comment(&self) -> &str {
        self.promotion.as_ref().and_then(|promotion| approval_comment(promotion)).unwrap_or_default()
    }

    /// Returns the time of the last `konfidence resume`.
    pub(crate) fn resumed(&self) -> Option<String> {
        self.stage.value(&DRIFT_CORRECTION).filter(|value| value != SUSPENDED)
    }

    /// Returns whether a person has run `konfidence resume` since it had the value `earlier`.
    pub(crate) fn is_resumed_since(&self, earlier: Option<&String>) -> bool {
        self.resumed().is_some_and(|resumed| Some(&resumed) != earlier)
    }

    pub(crate) fn approvers(&self) -> Vec<String> {
        let Some(promotion) = &self.promotion else { return Vec::new() };
        let mut approvers = promotion.value(&CLEARANCE).unwrap_or_default().voters;
        approvers
            .extend(promotion.status.as_ref().and_then(|status| Some(status.approval.as_ref()?.approved_by.clone())));
        approvers.sort();
        approvers.dedup();
        approvers
    }
}

pub(crate) async fn load(
    domain: &GitReleases,
    read: &Read<'_>,
    key: &Key<Stage>,
    memory: &Memory,
) -> Result<Option<Box<View>>, StoreError> {
    let Some(stage) = read.get(key).await?.present().cloned() else { return Ok(None) };
    let targets = targets_of(read, &*stage).await?;
    let Some(listed) = git_target(&targets) else { return Ok(None) };
    let Some(deployment_target) = read.get(&Key::of(listed)).await?.present().cloned() else { return Ok(None) };
    let mut target = deployment_target.spec.git.clone().unwrap_or_default();
    let form = forms::of(&target);
    if stage.spec.vector.is_empty() && !form.adopts_first_vector() {
        return Ok(None);
    }
    let (mut record, record_fault) = match Record::parse(&deployment_target) {
        Ok(record) => (record, None),
        Err(why) => (Record::default(), Some(why.to_string())),
    };
    evidence::learning::complete(&mut target, &record.images);
    let active = stage.active();
    let generation =
        wanted_generation(&*stage, &stage.spec.vector, active.map(|active| (&*active.vector, active.stage_generation)));
    // These need no write of the record, because the name of the vector has them.
    record.versions.extend(versions_in_name(&stage.spec.vector).map(|versions| (stage.spec.vector.clone(), versions)));
    let exchange = memory.exchange.as_ref().map(|(exchange, job)| (exchange.clone(), job.attempt()));
    let grants =
        form.grants(domain, read, key, &target, is_about_to_push(&record, exchange.as_ref()).then_some(memory)).await?;
    let access = match form.obstacle(read, key).await? {
        Some(fault) => Err(fault),
        None => grants.admit(&target),
    };
    let opened = access.clone().and_then(|access| grants.open(access));
    let mut view = Box::new(View {
        wanted: StageVector {
            id: vector_id(key.name(), &stage.spec.vector, generation),
            vector: stage.spec.vector.clone(),
        },
        active: active
            .map(|active| StageVector { id: active.vector_deployment.clone(), vector: active.vector.clone() }),
        deployments: deployments(read, key).await?,
        project: grants.project.clone(),
        promotion: None,
        template: None,
        source_vector: None,
        exchange,
        reading: memory.reading.as_ref().map(|(reading, job)| (reading.clone(), job.attempt())),
        remote: opened.clone().map(|(remote, _)| remote),
        siblings: siblings(read, &grants, form, key.name()).await?,
        observed: Vec::new(),
        app: None,
        landscape: grants.landscape.clone(),
        source: source::Source::default(),
        failing_apps: Vec::new(),
        record_fault,
        record,
        stage,
        deployment_target,
        target,
    });
    view.app = form.app(domain, &view, &grants);
    let (Ok(access), Ok((_, kubeconfigs))) = (access, opened) else { return Ok(Some(view)) };
    let is_granted = |namespace: &str| access::may_read_pods(access, namespace);
    form.observe(Clusters { domain, read, kubeconfigs, is_granted: &is_granted }, &mut view).await?;
    form.add_promotion(read, &mut view, &grants.parent, memory).await?;
    view.source = Box::pin(source::load(domain, read, &view, &grants)).await?;
    Box::pin(source::add_requested_rollbacks(read, &mut view, &grants.parent)).await?;
    view.failing_apps = failing_apps(read, key, &view.record).await?;
    Ok(Some(view))
}

async fn failing_apps(
    read: &Read<'_>,
    key: &Key<Stage>,
    record: &Record,
) -> Result<Vec<(String, Timestamp)>, StoreError> {
    let release = record.committed.as_ref().filter(|release| release.timers.trouble_since.is_some());
    if release.and_then(|release| release.own.as_ref()).is_none_or(|own| own.outcome.is_some()) {
        return Ok(Vec::new());
    }
    let stages = read.list(&Query::<Stage>::within(key.namespace())).await?.items;
    let others = stages.iter().filter(|stage| stage.name_any() != key.name());
    let since = |stage: &Stage| Some(Ledger::of(stage).entries.into_iter().next()?.failure?.since);
    Ok(others.filter_map(|stage| Some((stage.name_any(), since(stage)?))).collect())
}

fn is_about_to_push(record: &Record, last: Option<&(Exchange, JobAttempt<Arc<Answer>, FailedRun>)>) -> bool {
    let is_under_way = last.is_some_and(|(exchange, attempt)| {
        let is_pushed = matches!(&attempt.result, Some(Ok(answer)) if answer.is_pushed);
        attempt.is_running() || (exchange.question.pending == record.pending && is_pushed)
    });
    !is_under_way && record.pending.as_ref().is_some_and(|pending| pending.number.is_none())
}

/// Returns the other Landscapes, each with the Stage and the target that correspond to the Stage `own`.
async fn siblings(read: &Read<'_>, grants: &Grants, form: &dyn Form, own: &str) -> Result<Vec<Sibling>, StoreError> {
    let mut all = Vec::new();
    for (name, namespace) in &grants.others {
        let (deployment_target, stage) = form.counterparts(read, namespace, own).await?;
        let target = deployment_target.as_ref().and_then(|found| found.spec.git.clone());
        all.push(Sibling { name: name.clone(), namespace: namespace.clone(), deployment_target, target, stage });
    }
    Ok(all)
}

async fn deployments(read: &Read<'_>, stage: &Key<Stage>) -> Result<Vec<Arc<VectorDeployment>>, StoreError> {
    let mut own = Vec::new();
    for listed in read.list(&Query::within(stage.namespace()).by(DEPLOYMENTS_BY_STAGE, stage.name())).await?.items {
        // After a conflict, this read is live.
        own.extend(read.get(&Key::of(&*listed)).await?.present().cloned());
    }
    Ok(own)
}

pub(crate) async fn observe(
    mut observer: Observer<'_>,
    target: &GitTarget,
    siblings: &[Sibling],
) -> Result<Vec<Observed>, StoreError> {
    let mut all = Vec::new();
    for entry in &target.observe {
        let Ok(name) = Name::parse(entry) else { continue };
        let rival =
            siblings.iter().find(|sibling| sibling.target.as_ref().is_some_and(|other| other.observe.contains(entry)));
        all.push(observer.observe(name, rival.map(|sibling| sibling.name.clone())).await?);
    }
    Ok(all)
}
