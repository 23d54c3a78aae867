//! The reads with which `setup` learns who else uses the namespaces of a project (D203, D205).

use std::collections::BTreeSet;

use k8s_openapi::api::apps::v1::{DaemonSet, Deployment, StatefulSet};
use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::api::rbac::v1::RoleBinding;
use konfidence_sdk_application::{Config, Object, RenderedStage, setup};
use konfidence_types::deployer::APPLICATION_ACCOUNT;
use konfidence_types::{Landscape, label};
use kube::api::{ApiResource, DynamicObject, ListParams};
use kube::{Api, Resource, ResourceExt};
use serde_json::json;

use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::complain;

/// Lists the objects of a kind. One that is not served has none.
pub(super) async fn list<K: Resource<DynamicType = ()>>(
    cluster: &Cluster,
    namespace: &str,
) -> Result<Vec<Object>, Failure> {
    let kind = ApiResource::erase::<K>(&());
    let api = Api::<DynamicObject>::namespaced_with(cluster.client.clone(), namespace, &kind);
    let items = match api.list(&ListParams::default()).await {
        Err(kube::Error::Api(status)) if status.code == 404 => Vec::new(),
        listed => listed.map_err(|error| cluster.failure(error))?.items,
    };
    let typed = |item: DynamicObject| {
        let mut json = json!(item);
        json["apiVersion"] = kind.api_version.as_str().into();
        json["kind"] = kind.kind.as_str().into();
        Object::new(json, "")
    };
    Ok(items.into_iter().map(typed).collect())
}

/// Refuses a set-up file whose `objects` would move a stage or mix up who has a namespace, and warns of neighbours.
///
/// `new` are its namespaces that do not exist yet.
pub(super) async fn check(
    cluster: &Cluster,
    config: &Config,
    objects: &[Object],
    stages: &[RenderedStage],
    new: &BTreeSet<String>,
) -> Result<(), Failure> {
    let of_kind = |kind: &'static str| objects.iter().filter(move |object| object.json()["kind"] == kind);
    let namespaces = Api::<Namespace>::all(cluster.client.clone());
    for wanted in of_kind("Landscape").filter(|_| !new.contains(&config.project)) {
        let live = Api::<Landscape>::namespaced(cluster.client.clone(), &config.project).get_opt(wanted.name()).await?;
        live.map_or(Ok(()), |live| setup::require_same_landscape(wanted, &json!(live)))?;
    }
    for name in setup::shared_namespaces(objects) {
        let live = namespaces.get_opt(name).await?.map(|live| json!(live));
        setup::require_shareable(name, live.as_ref(), !list::<Landscape>(cluster, name).await?.is_empty())?;
    }
    for name in of_kind("Namespace").map(Object::name).filter(|name| !new.contains(*name)) {
        if namespaces.get(name).await?.labels().contains_key(label::LANDSCAPE) {
            continue;
        }
        setup::require_unshared(name, &list::<RoleBinding>(cluster, name).await?, config)?;
        let runs_here =
            of_kind("ServiceAccount").any(|it| it.name() == APPLICATION_ACCOUNT && it.namespace() == Some(name));
        if let Some(stage) = stages.iter().find(|stage| runs_here && !stage.is_shared() && stage.namespace() == name) {
            let listed = tokio::join!(
                list::<Deployment>(cluster, name),
                list::<StatefulSet>(cluster, name),
                list::<DaemonSet>(cluster, name)
            );
            // This only advises, so an admin who may not read workloads can go on.
            let workloads: Vec<_> = <[_; 3]>::from(listed).into_iter().flatten().flatten().collect();
            if let Some(warning) = setup::neighbours(config, stage, &workloads) {
                complain(format!("warning: {warning}"));
            }
        }
    }
    Ok(())
}
