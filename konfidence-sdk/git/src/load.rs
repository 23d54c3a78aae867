//! All that a decision on one Stage reads.

use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::internal::marks::{Abort, CLEARANCE, Marked, ROLLBACK, wanted_generation};
use konfidence_sdk_core::internal::retried::JobAttempt;
use konfidence_sdk_core::internal::stages::git_target;
use konfidence_sdk_core::internal::{split_vector_id, vector_id};
use konfidence_sdk_core::kernel::Reader;
use konfidence_sdk_core::store::{Key, Namespace, Query, StoreError, Strict};
use konfidence_types::delivery::{DeliveredStage, DeploymentTarget, VectorDeployment};
use konfidence_types::git::{GIT_ACCESS, GitTarget, RECORD_TAGS};
use konfidence_types::{SourceKind, VectorPromotion, VectorTemplate, annotation, label};
use kube::ResourceExt;

use crate::exchange::{Answer, Exchange};
use crate::observe::kinds::{self, Body};
use crate::observe::{Kind, Name, Observed, argocd};
use crate::record::Record;
use crate::versions::{ReadVector, Versions};
use crate::{GitStore, Memory, Remote, Settings, access};

pub(crate) type Read<'a> = Reader<'a, dyn GitStore>;

/// What was read. It is empty for a Stage that is not released through git.
pub struct Snapshot(pub(crate) Option<Box<View>>);

/// A vector on a Stage.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Placed {
    pub(crate) id: String,
    pub(crate) vector: String,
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
    pub(crate) remote: Result<Remote, String>,
    pub(crate) observed: Vec<Observed>,
    /// The promotion that has written the wanted vector.
    pub(crate) promotion: Option<Arc<Strict<VectorPromotion>>>,
    /// The source of that promotion, if that is a template which records tags.
    pub(crate) template: Option<Arc<Strict<VectorTemplate>>>,
    pub(crate) exchange: Option<(Exchange, JobAttempt<Arc<Answer>, String>)>,
    pub(crate) reading: Option<(ReadVector, JobAttempt<Versions, String>)>,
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
    let labels = read
        .live()
        .get(&Key::<Namespace>::cluster(key.namespace()))
        .await?
        .found()
        .map(|own| own.labels().clone())
        .unwrap_or_default();
    let parent = labels.get(label::PARENT).map_or(key.namespace(), String::as_str);
    let target = holder.spec.git.clone().unwrap_or_default();
    let mut view = View {
        wanted: Placed { id: vector_id(key.name(), &stage.spec.vector, generation), vector: stage.spec.vector.clone() },
        active: active.map(|active| Placed { id: active.vector_deployment.clone(), vector: active.vector.clone() }),
        deployments: deployments(read, key).await?,
        project: labels.get(label::PROJECT).map_or(parent, String::as_str).into(),
        remote: remote(read, settings, &target, parent).await?,
        record: Record::of(&holder),
        observed: Vec::new(),
        promotion: None,
        template: None,
        exchange: memory.exchange.as_ref().map(|(exchange, job)| (exchange.clone(), job.attempt())),
        reading: memory.reading.as_ref().map(|(reading, job)| (reading.clone(), job.attempt())),
        stage,
        holder,
        target,
    };
    if read.list(&Query::<DeliveredStage>::within(key.namespace())).await?.items.len() > 1 {
        view.remote =
            Err("the landscape has several Stages, which would share its fields; give each a Landscape of its own"
                .into());
    }
    if view.remote.is_ok() {
        view.observed = observe(read, &view.target).await?;
    }
    if let Some(name) = view.stage.annotations().get(annotation::PROMOTED_BY).and_then(|name| name.rsplit('/').next()) {
        let promotion = read.live().get(&Key::<Strict<VectorPromotion>>::new(parent, name)).await?;
        view.promotion = promotion.found().filter(|promotion| promotion.spec.vector == view.wanted.vector).cloned();
    }
    let source = view.promotion.as_ref().map(|promotion| &promotion.spec.source);
    if let Some(source) = source.filter(|source| source.kind == SourceKind::VectorTemplate) {
        let template = read.live().get(&Key::<Strict<VectorTemplate>>::new(parent, &source.name)).await?;
        view.template = template.found().filter(|template| template.value(&RECORD_TAGS) == Some(true)).cloned();
    }
    Ok(Some(Box::new(view)))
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

async fn remote(
    read: &Read<'_>,
    settings: &Settings,
    target: &GitTarget,
    project: &str,
) -> Result<Result<Remote, String>, StoreError> {
    let namespace = read.live().get(&Key::<Namespace>::cluster(project)).await?;
    let allowed =
        namespace.found().and_then(|namespace| GIT_ACCESS.read(&namespace.metadata)).unwrap_or(Ok(Vec::new()));
    let allowed = access::validate(target).and(allowed.map_err(|why| why.to_string()));
    let remote = Remote::new(&target.url, &target.branch);
    let key = match allowed.and_then(|allowed| Ok(access::admit(target, &allowed, project)?.secret.clone())) {
        Ok(Some(secret)) => Key::<Secret>::new(&settings.namespace, secret),
        other => return Ok(other.map(|_| remote)),
    };
    Ok(match read.live().get(&key).await?.found() {
        Some(secret) => access::credentials(secret, &target.url).map(|credentials| Remote { credentials, ..remote }),
        None => Err(format!("the Secret {key} does not exist; run `konfidence setup` with KONFIDENCE_GIT_TOKEN")),
    })
}

/// Reads the observed objects live. A cache would hold every Application and Deployment of the cluster.
pub(crate) async fn observe(read: &Read<'_>, target: &GitTarget) -> Result<Vec<Observed>, StoreError> {
    let mut observed = Vec::new();
    for name in target.observe.iter().filter_map(|name| Name::parse(name).ok()) {
        let body = body(read, &name).await?;
        let mut workloads = Vec::new();
        for workload in body.as_ref().map(argocd::doubtful_workloads).unwrap_or_default() {
            workloads.push(self::body(read, &workload).await?.unwrap_or_default());
        }
        observed.push(Observed { name, body, workloads });
    }
    Ok(observed)
}

async fn body(read: &Read<'_>, name: &Name) -> Result<Option<Body>, StoreError> {
    let read = read.live().optional();
    macro_rules! by_kind {
        ($($kind:ident),+) => {
            match name.kind {
                $(Kind::$kind => read.get(&Key::<kinds::$kind>::new(&name.namespace, &name.object)).await?.found().map(|it| it.0.clone())),+
            }
        };
    }
    Ok(by_kind!(Application, HelmRelease, Kustomization, Deployment, StatefulSet))
}
