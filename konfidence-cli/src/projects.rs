//! The projects that a user may read, for `status -A` and `freeze -A`.

use std::collections::BTreeSet;

use k8s_openapi::api::authorization::v1::{SelfSubjectRulesReview, SelfSubjectRulesReviewSpec};
use konfidence_sdk::project::{Project, ProjectError};
use konfidence_sdk::store::{Namespace, ObjectStore, Query, StoreError};
use konfidence_types::{Landscape, label};
use kube::api::PostParams;
use kube::{Api, ResourceExt};

use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::complain;

/// Returns their names in order, and says if others may have been left out.
pub(crate) async fn readable(cluster: &Cluster) -> Result<BTreeSet<String>, Failure> {
    match Project::list(&cluster.store).await {
        Ok(names) => return Ok(names.into_iter().collect()),
        Err(ProjectError::Store(StoreError::Forbidden { .. })) => {}
        Err(error) => return Err(cluster.read_failure(error)),
    }
    let mut projects = BTreeSet::new();
    for name in candidates(cluster).await {
        match cluster.store.list(&Query::<Landscape>::within(&name)).await {
            Ok(listed) => projects.extend((!listed.items.is_empty()).then_some(name)),
            Err(StoreError::Forbidden { .. }) => {}
            Err(error) => return Err(cluster.read_failure(error)),
        }
    }
    if projects.is_empty() {
        return Err(Failure::Refused(
            "you may not list the landscapes of all namespaces, and no project was found in which you have a role: \
             name yours with -n, or ask an admin for the role viewer"
                .into(),
        ));
    }
    complain("note: you may not read all projects, so any others were left out; name one with -n");
    Ok(projects)
}

/// Returns the command's namespace, those that the chart's roles name for this user, and the projects among all namespaces.
async fn candidates(cluster: &Cluster) -> BTreeSet<String> {
    let spec = SelfSubjectRulesReviewSpec { namespace: Some(cluster.namespace.clone()) };
    let (api, review) = (Api::all(cluster.client.clone()), SelfSubjectRulesReview { spec, ..Default::default() });
    let status = api.create(&PostParams::default(), &review).await.ok().and_then(|review| review.status);
    let rules = status.into_iter().flat_map(|status| status.resource_rules);
    let named = rules.filter(|rule| rule.resources.iter().flatten().any(|resource| resource == "namespaces"));
    let listed = cluster.store.list(&Query::<Namespace>::all()).await.map(|listed| listed.items).unwrap_or_default();
    let parents = listed.iter().filter_map(|namespace| namespace.labels().get(label::PARENT).cloned());
    named.filter_map(|rule| rule.resource_names).flatten().chain(parents).chain([cluster.namespace.clone()]).collect()
}
