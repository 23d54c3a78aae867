//! The table of kinds, and the keys that a changed object affects.

use futures::future::BoxFuture;
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk_core::deployers::workload::Tool;
use konfidence_sdk_core::kernel::ApiVerb::{Create, Delete, Get, Patch};
use konfidence_sdk_core::kernel::{self, CacheScope, Changed, KindUse, KindVisitor, keys};
use konfidence_sdk_core::store::{Index, Key, Namespace, Object, Query, StoreError};
use konfidence_types::delivery::condition_type::VECTOR_DEPLOYED;
use konfidence_types::delivery::{DeploymentTarget, VectorDeployment};
use konfidence_types::deployer::{Application, DeployerReason, HelmRelease, Kustomization, OciRepository};
use konfidence_types::{Conditions, label};
use kube::core::{ObjectMeta, ResourceExt};
use serde::Deserialize;

use super::load::Read;
use super::record::Record;
use super::{Deployer, MANAGER, template};

type Row<K> = KindUse<K, Deployer>;

pub(super) const RECORDS_BY_VECTOR: Index<ConfigMap> = Index::new("vector", |map| {
    let record = ConfigMap::deserialize(map).ok().and_then(|map| Record::parse(&map));
    Vec::from_iter(record.map(|record| record.vector))
});
type Keys = kernel::Keys<Deployer>;
type Found = Result<Keys, StoreError>;

const TARGETS_BY_TEMPLATE: Index<DeploymentTarget> =
    Index::new("template", |target| Vec::from_iter(target["spec"]["template"].as_str().map(str::to_owned)));

pub(super) fn kinds(kinds: &mut impl KindVisitor<Deployer>) {
    let deployment = Row::<VectorDeployment>::watched(|read, it| Box::pin(by_deployment(read, it)));
    kinds.kind(deployment.verbs([Get]).writing_status());
    let target = Row::<DeploymentTarget>::watched(|read, it| Box::pin(deployments_in(read, it.key.namespace())));
    kinds.kind(target.indexed([TARGETS_BY_TEMPLATE]));
    let template = Row::<ConfigMap>::watched(|read, it| Box::pin(by_config_map(read, it)))
        .reading(&["/data"])
        .scoped(|deployer| CacheScope::Namespace(deployer.settings.namespace.clone()))
        .only_in(|deployer| &deployer.settings.namespace);
    kinds
        .kind(template.trimmed(keep_templates_and_records).indexed([RECORDS_BY_VECTOR]).verbs([Create, Patch, Delete]));
    kinds.kind(Row::<Namespace>::live());
    kinds.kind(workloads::<OciRepository>());
    kinds.kind(workloads::<Kustomization>());
    kinds.kind(workloads::<HelmRelease>());
    kinds.kind(workloads::<Application>());
}

/// Returns the row of a kind of Flux or Argo CD. A cluster may have thousands of these objects that are not ours.
fn workloads<K: Tool>() -> Row<K> {
    Row::<K>::watched(by_workload)
        .scoped(|_| CacheScope::Labels([(label::MANAGED_BY, MANAGER)].into_iter().collect()))
        .trimmed(|object| object.as_mut().metadata.managed_fields = None)
        .optional()
        .verbs([Create, Patch])
}

fn keep_templates_and_records(map: &mut ConfigMap) {
    (map.binary_data, map.metadata.annotations, map.metadata.managed_fields) = (None, None, None);
    if !template::is_template(map) && Record::deployment_of(map).is_none() {
        map.data = None;
    }
}

/// Skips a VectorDeployment of another deployer, so that its changes cost no pass.
async fn by_deployment(read: &Read<'_>, changed: &Changed<VectorDeployment>) -> Found {
    let targets = read.list(&Query::<DeploymentTarget>::within(changed.key.namespace())).await?;
    // The target may have been deleted first, and the record still has to go.
    let reported = changed.readable().and_then(|deployment| deployment.condition(VECTOR_DEPLOYED));
    let is_ours = targets.items.iter().any(|it| it.spec.template.is_some())
        || reported.is_some_and(|condition| condition.reason.parse::<DeployerReason>().is_ok());
    Ok(is_ours.then(|| changed.key.clone()).into_iter().collect())
}

async fn by_config_map(read: &Read<'_>, changed: &Changed<ConfigMap>) -> Found {
    let mut deployments = Keys::from_iter(changed.readable().and_then(|map| Record::deployment_of(map)));
    for target in read.list(&Query::all().by(TARGETS_BY_TEMPLATE, changed.key.name())).await?.items {
        deployments.extend(deployments_in(read, &target.namespace().unwrap_or_default()).await?);
    }
    Ok(deployments)
}

fn by_workload<'a, K: Object>(_: &'a Read<'a>, changed: &'a Changed<K>) -> BoxFuture<'a, Found> {
    let owners = match &changed.object {
        Ok(object) => object.meta().owner_references.clone(),
        Err(unreadable) => ObjectMeta::deserialize(&unreadable.raw["metadata"]).unwrap_or_default().owner_references,
    };
    // In an agent's cluster, an anchor of the same name stands for it (L4).
    let owners = owners.into_iter().flatten().filter(|owner| ["VectorDeployment", "Anchor"].contains(&&*owner.kind));
    keys(owners.map(|owner| Key::new(changed.key.namespace(), owner.name)))
}

async fn deployments_in(read: &Read<'_>, namespace: &str) -> Found {
    let deployments = read.list(&Query::<VectorDeployment>::within(namespace)).await?;
    Ok(deployments.items.iter().map(|deployment| Key::of(&**deployment)).collect())
}
