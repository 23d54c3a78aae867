//! All that a decision on one Stage reads.

use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::internal::marks::incidents::{DRIFT_CORRECTION, SUSPENDED};
use konfidence_sdk_core::internal::marks::{
    AUTOMATIC, Abort, CLEARANCE, Marked, REQUESTED_BY, ROLLBACK, wanted_generation,
};
use konfidence_sdk_core::internal::retried::JobAttempt;
use konfidence_sdk_core::internal::stages::{git_target, recorded_namespace};
use konfidence_sdk_core::internal::{split_vector_id, vector_id};
use konfidence_sdk_core::kernel::Reader;
use konfidence_sdk_core::promotion::approval_comment;
use konfidence_sdk_core::store::{Key, Namespace, Query, StoreError, Strict};
use konfidence_types::delivery::{DeliveredStage, DeploymentTarget, VectorDeployment};
use konfidence_types::git::{GIT_ACCESS, GitAccess, GitTarget, RECORD_TAGS};
use konfidence_types::{Landscape, SourceKind, VectorPromotion, VectorTemplate, annotation, label};
use kube::ResourceExt;

use crate::exchange::{Answer, Exchange};
use crate::fault::Fault;
use crate::observe::read::Observer;
use crate::observe::{Name, Observed};
use crate::record::Record;
use crate::versions::{Contents, ReadVector};
use crate::{ClusterStore, GitStore, Memory, Remote, Settings, access};

pub(crate) type Read<'a> = Reader<'a, dyn GitStore>;
type Cluster<'a> = Option<&'a (dyn ClusterStore + 'static)>;

/// What was read. It is empty for a Stage that is not released through git.
pub struct Snapshot(pub(crate) Option<Box<View>>);

/// A vector on a Stage.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Placed {
    pub(crate) id: String,
    pub(crate) vector: String,
}

/// Another Landscape of the project.
pub(crate) struct Sibling {
    pub(crate) name: String,
    namespace: String,
    pub(crate) target: Option<GitTarget>,
}

pub(crate) struct View {
    pub(crate) stage: Arc<DeliveredStage>,
    pub(crate) holder: Arc<DeploymentTarget>,
    pub(crate) target: GitTarget,
    pub(crate) record: Record,
    pub(crate) wanted: Placed,
    pub(crate) active: Option<Placed>,
    pub(crate) deployments: Vec<Arc<VectorDeployment>>,
    /// The project's name in the prefixes of registries.
    pub(crate) project: String,
    /// The branch with its credentials, or why the Stage may not use it.
    pub(crate) remote: Result<Remote, Fault>,
    pub(crate) siblings: Vec<Sibling>,
    pub(crate) observed: Vec<Observed>,
    /// The promotion that has written the wanted vector.
    pub(crate) promotion: Option<Arc<Strict<VectorPromotion>>>,
    /// The source of that promotion, if that is a template which records tags.
    pub(crate) template: Option<Arc<Strict<VectorTemplate>>>,
    /// The vector that the source of that promotion has now.
    pub(crate) source_vector: Option<String>,
    pub(crate) exchange: Option<(Exchange, JobAttempt<Arc<Answer>, Fault>)>,
    pub(crate) reading: Option<(ReadVector, JobAttempt<Contents, Fault>)>,
}

impl View {
    pub(crate) fn is_active(&self, id: &str) -> bool {
        self.active.as_ref().is_some_and(|active| active.id == id)
    }

    /// Returns the abort of the wanted vector. An active vector has none.
    pub(crate) fn abort(&self) -> Option<Abort> {
        Abort::of(&*self.stage, &self.wanted.vector).filter(|_| !self.is_active(&self.wanted.id))
    }

    pub(crate) fn is_rollback(&self) -> bool {
        self.promotion.as_ref().is_some_and(|promotion| promotion.has(&ROLLBACK))
    }

    /// Returns whether the Stage asks for an earlier vector because a policy's watch has failed (G54).
    pub(crate) fn is_recall(&self) -> bool {
        self.is_rollback() && self.promotion.as_ref().is_some_and(|promotion| promotion.has(&AUTOMATIC))
    }

    /// Returns whether a person has named the wanted vector, by `promote` or `rollback`.
    pub(crate) fn is_asked_for_by_hand(&self) -> bool {
        let by_hand = self.promotion.as_ref().filter(|promotion| !promotion.has(&AUTOMATIC));
        by_hand.is_some_and(|it| {
            it.has(&ROLLBACK) || it.has(&REQUESTED_BY) || it.annotations().contains_key(annotation::OVERRULES)
        })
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
    read: &Read<'_>,
    cluster: Cluster<'_>,
    settings: &Settings,
    key: &Key<DeliveredStage>,
    memory: &Memory,
) -> Result<Option<Box<View>>, StoreError> {
    let targets = read.list(&Query::within(key.namespace())).await?;
    let Some(listed) = git_target(&targets) else { return Ok(None) };
    let Some(holder) = read.get(&Key::of(listed)).await?.present().cloned() else { return Ok(None) };
    let Some(stage) = read.get(key).await?.present().filter(|stage| !stage.spec.vector.is_empty()).cloned() else {
        return Ok(None);
    };
    let active = stage.status.as_ref().and_then(|status| status.active.as_ref()?.get().ok());
    let generation =
        wanted_generation(&*stage, &stage.spec.vector, active.map(|active| (&*active.vector, active.stage_generation)));
    let namespace = read.live().get(&Key::<Namespace>::cluster(key.namespace())).await?;
    let labels = namespace.found().map(|own| own.labels().clone()).unwrap_or_default();
    let parent = labels.get(label::PARENT).map_or(key.namespace(), String::as_str);
    let target = holder.spec.git.clone().unwrap_or_default();

    let mut siblings = landscapes(read, cluster, parent).await?;
    let has_landscape = siblings.iter().any(|sibling| sibling.namespace == key.namespace());
    siblings.retain(|sibling| sibling.namespace != key.namespace());
    // Any user who may create a namespace can give it the label, so only the project's own Landscape counts (V10).
    let access = if cluster.is_some() && parent != key.namespace() && !has_landscape {
        Err(Fault::Access(format!(
            "no Landscape of the project {parent} has this namespace; create one, or run `konfidence setup`"
        )))
    } else if read.list(&Query::<DeliveredStage>::within(key.namespace())).await?.items.len() > 1 {
        Err(Fault::Target(
            "the landscape has several Stages, which would share its fields; give each a Landscape of its own".into(),
        ))
    } else {
        admitted(read, &target, parent).await?
    };
    let (remote, observed) = match access {
        Ok(access) => {
            let is_granted = |namespace: &str| access::may_read_pods(&access, namespace);
            let observed = observe(Observer::new(read, cluster, &is_granted), &target, &siblings).await?;
            (remote(read, settings, &target, &access).await?, observed)
        }
        Err(why) => (Err(why), Vec::new()),
    };
    let mut view = View {
        wanted: Placed { id: vector_id(key.name(), &stage.spec.vector, generation), vector: stage.spec.vector.clone() },
        active: active.map(|active| Placed { id: active.vector_deployment.clone(), vector: active.vector.clone() }),
        deployments: deployments(read, key).await?,
        project: labels.get(label::PROJECT).map_or(parent, String::as_str).into(),
        record: Record::of(&holder),
        promotion: None,
        template: None,
        source_vector: None,
        exchange: memory.exchange.as_ref().map(|(exchange, job)| (exchange.clone(), job.attempt())),
        reading: memory.reading.as_ref().map(|(reading, job)| (reading.clone(), job.attempt())),
        remote,
        siblings,
        observed,
        stage,
        holder,
        target,
    };
    add_promotion(read, &mut view, parent).await?;
    Ok(Some(Box::new(view)))
}

/// Adds the promotion of the wanted vector, and its source.
async fn add_promotion(read: &Read<'_>, view: &mut View, project: &str) -> Result<(), StoreError> {
    let Some(name) = view.stage.annotations().get(annotation::PROMOTED_BY).and_then(|name| name.rsplit('/').next())
    else {
        return Ok(());
    };
    let promotion = read.live().get(&Key::<Strict<VectorPromotion>>::new(project, name)).await?;
    view.promotion = promotion.found().filter(|promotion| promotion.spec.vector == view.wanted.vector).cloned();
    let Some(source) = view.promotion.as_ref().map(|promotion| &promotion.spec.source) else { return Ok(()) };
    if source.kind == SourceKind::VectorTemplate {
        let template = read.live().get(&Key::<Strict<VectorTemplate>>::new(project, &source.name)).await?;
        view.template = template.found().filter(|template| template.value(&RECORD_TAGS) == Some(true)).cloned();
        view.source_vector =
            view.template.as_ref().and_then(|template| template.status.as_ref()?.latest_vector.clone());
    } else if let Some(sibling) = view.siblings.iter().find(|sibling| source.landscape.as_ref() == Some(&sibling.name))
    {
        let stage = read.get(&Key::<DeliveredStage>::new(&sibling.namespace, &source.name)).await?;
        view.source_vector = stage.found().map(|stage| stage.spec.vector.clone()).filter(|vector| !vector.is_empty());
    }
    Ok(())
}

async fn landscapes(read: &Read<'_>, cluster: Cluster<'_>, project: &str) -> Result<Vec<Sibling>, StoreError> {
    let Some(cluster) = cluster else { return Ok(Vec::new()) };
    let mut all = Vec::new();
    for landscape in Reader::cached(cluster).list(&Query::<Landscape>::within(project)).await?.items {
        let Some(namespace) = recorded_namespace(&landscape) else { continue };
        let targets = read.list(&Query::within(namespace)).await?;
        let target = git_target(&targets).and_then(|holder| holder.spec.git.clone());
        all.push(Sibling { name: landscape.name_any(), namespace: namespace.into(), target });
    }
    Ok(all)
}

async fn deployments(read: &Read<'_>, stage: &Key<DeliveredStage>) -> Result<Vec<Arc<VectorDeployment>>, StoreError> {
    let mut own = Vec::new();
    for listed in read.list(&Query::<VectorDeployment>::within(stage.namespace())).await?.items {
        if split_vector_id(&listed.name_any()).is_some_and(|(name, _)| name == stage.name()) {
            // After a conflict, this read is live.
            own.extend(read.get(&Key::of(&*listed)).await?.present().cloned());
        }
    }
    Ok(own)
}

/// Returns the entry of the admin's list that allows `target`, or why there is none.
async fn admitted(read: &Read<'_>, target: &GitTarget, project: &str) -> Result<Result<GitAccess, Fault>, StoreError> {
    let namespace = read.live().get(&Key::<Namespace>::cluster(project)).await?;
    let allowed =
        namespace.found().and_then(|namespace| GIT_ACCESS.read(&namespace.metadata)).unwrap_or(Ok(Vec::new()));
    let allowed = access::validate(target).and(allowed.map_err(|why| Fault::Access(why.to_string())));
    Ok(allowed.and_then(|allowed| access::admit(target, &allowed, project).cloned()))
}

async fn remote(
    read: &Read<'_>,
    settings: &Settings,
    target: &GitTarget,
    access: &GitAccess,
) -> Result<Result<Remote, Fault>, StoreError> {
    let remote = Remote::new(&target.url, &target.branch);
    let Some(secret) = &access.secret else { return Ok(Ok(remote)) };
    let key = Key::<Secret>::new(&settings.namespace, secret);
    Ok(match read.live().get(&key).await?.found() {
        Some(secret) => access::credentials(secret, &target.url)
            .map(|credentials| Remote { credentials, ..remote })
            .map_err(Fault::Access),
        None => Err(Fault::Access(format!(
            "the Secret {key} does not exist; run `konfidence setup` with KONFIDENCE_GIT_TOKEN"
        ))),
    })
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
