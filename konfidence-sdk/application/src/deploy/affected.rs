//! The table of kinds, and the Stages that a changed object affects.

use futures::future::BoxFuture;
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk_core::deployers::workload::Tool;
use konfidence_sdk_core::kernel::ApiVerb::{Create, Delete, Get, Patch};
use konfidence_sdk_core::kernel::{self, CacheScope, Changed, KindUse, KindVisitor};
use konfidence_sdk_core::release::stages::{APPLIED_FROM, application_target, applied_from};
use konfidence_sdk_core::store::{Key, Namespace, Object, Query, StoreError};
use konfidence_types::delivery::condition_type::IN_PLACE;
use konfidence_types::delivery::label::STAGE_NAME;
use konfidence_types::delivery::{DeploymentTarget, Service, VectorActivation, VectorDeployment};
use konfidence_types::deployer::{
    APPLICATION_MANAGER, COPY_LABEL, Deployment, HelmRelease, Kustomization, OciRepository,
};
use konfidence_types::{Conditions, Stage, label};
use kube::core::{Expression, ObjectMeta, ResourceExt};

use super::Applications;
use super::load::Read;
use super::record::{RESTARTED_AT, Record};

type Row<K> = KindUse<K, Applications>;
type Found = Result<kernel::Keys<Applications>, StoreError>;

pub(super) fn kinds(kinds: &mut impl KindVisitor<Applications>) {
    let stage = Row::<Stage>::watched(|read, it| Box::pin(by_stage(read, it)));
    kinds.kind(stage.reading(&["/spec/vector", "/status/active"]).verbs([Get, Patch]));
    kinds.kind(Row::<VectorDeployment>::watched(by_neighbour).verbs([Get]).writing_status());
    kinds.kind(Row::<VectorActivation>::watched(by_neighbour));
    kinds.kind(Row::<DeploymentTarget>::watched(by_neighbour));
    kinds.kind(Row::<Namespace>::watched(|read, it| Box::pin(stages_in(read, it.key.name()))));
    let records = Row::<ConfigMap>::watched(|read, it| Box::pin(by_record(read, it)))
        .reading(&["/data"])
        .scoped(|domain| CacheScope::Namespace(domain.settings.namespace.clone()))
        .only_in(|domain| &domain.settings.namespace);
    kinds.kind(records.trimmed(keep_records).verbs([Create, Patch, Delete]));
    kinds.kind(workloads::<OciRepository>().verbs([Delete]));
    kinds.kind(workloads::<Kustomization>().verbs([Delete]));
    kinds.kind(workloads::<HelmRelease>());
    kinds.kind(of_copies::<Service>().trimmed(|service| keep_ours(&mut service.metadata)));
    kinds.kind(of_copies::<Deployment>().trimmed(keep_restart));
}

fn of_copies<K: Object>() -> Row<K> {
    Row::<K>::watched(|read, it| Box::pin(by_applied(read, it)))
        .scoped(|_| CacheScope::Labels(Expression::Exists(COPY_LABEL.into()).into()))
        .skipping_noise()
}

fn keep_restart(deployment: &mut Deployment) {
    keep_ours(&mut deployment.metadata);
    if let Some(template) = &mut deployment.spec.template {
        template.metadata.labels = None;
        template.metadata.annotations.iter_mut().for_each(|all| all.retain(|name, _| name == RESTARTED_AT));
    }
}

fn keep_ours(metadata: &mut ObjectMeta) {
    metadata.managed_fields = None;
    let own = metadata.namespace.clone().unwrap_or_default();
    for texts in [&mut metadata.labels, &mut metadata.annotations].into_iter().flatten() {
        texts.retain(|name, text| {
            name.starts_with("konfidence.cloud/") || (APPLIED_FROM.contains(&&**name) && *text != own)
        });
    }
}

fn workloads<K: Tool>() -> Row<K> {
    Row::<K>::watched(|read, it| Box::pin(by_workload(read, it)))
        .scoped(|_| CacheScope::Labels([(label::MANAGED_BY, APPLICATION_MANAGER)].into_iter().collect()))
        .trimmed(|object| object.as_mut().metadata.managed_fields = None)
        .optional()
        .verbs([Create, Patch])
}

fn keep_records(map: &mut ConfigMap) {
    (map.binary_data, map.metadata.annotations, map.metadata.managed_fields) = (None, None, None);
    if Record::stage_of(map).is_none() {
        map.data = None;
    }
}

/// A deleted Stage is no longer listed, and leaves its landscape to the others.
async fn by_stage(read: &Read<'_>, changed: &Changed<Stage>) -> Found {
    let mut stages = stages_in(read, changed.key.namespace()).await?;
    let is_in_place = changed.readable().is_some_and(|it| it.is(IN_PLACE));
    stages.extend(is_in_place.then(|| changed.key.clone()));
    Ok(stages)
}

fn by_neighbour<'a, K>(read: &'a Read<'a>, changed: &'a Changed<K>) -> BoxFuture<'a, Found> {
    Box::pin(stages_in(read, changed.key.namespace()))
}

/// An object in a shared namespace wakes only the stage that has applied it, however many neighbours that has.
async fn by_applied<K: Object>(read: &Read<'_>, changed: &Changed<K>) -> Found {
    let mut stages = stages_in(read, changed.key.namespace()).await?;
    let landscapes: Vec<_> = changed.readable().into_iter().flat_map(|object| applied_from(&**object)).collect();
    for landscape in landscapes {
        stages.extend(stages_in(read, landscape).await?);
    }
    Ok(stages)
}

async fn by_record(read: &Read<'_>, changed: &Changed<ConfigMap>) -> Found {
    let Some(stage) = changed.readable().and_then(|map| Record::stage_of(map)) else { return Ok([].into()) };
    Ok(stages_in(read, stage.namespace()).await?.into_iter().chain([stage]).collect())
}

/// The label leads to a Stage that is gone, whose record goes with its last object.
async fn by_workload<K: Tool>(read: &Read<'_>, changed: &Changed<K>) -> Found {
    let labelled = changed.readable().and_then(|it| it.labels().get(STAGE_NAME));
    let labelled = labelled.map(|stage| Key::new(changed.key.namespace(), stage));
    Ok(stages_in(read, changed.key.namespace()).await?.into_iter().chain(labelled).collect())
}

/// Returns the Stages of a namespace that has an application. Any other costs no pass.
async fn stages_in(read: &Read<'_>, namespace: &str) -> Found {
    if application_target(&read.list(&Query::within(namespace)).await?).is_none() {
        return Ok([].into());
    }
    let stages = read.list(&Query::<Stage>::within(namespace)).await?;
    Ok(stages.items.iter().map(|stage| Key::of(&**stage)).collect())
}
