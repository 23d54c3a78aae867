//! The reads that tell whether a stage may have its host names: what its project is allowed, and who else wants them (R101, R102).
//!
//! A Stage's annotation is its claim. Of two claims, the list that has the later one also has the earlier one, so at most
//! one stage finds a host free.

use konfidence_sdk_core::kernel::Reader;
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::store::{Index, Key, Namespace, ObjectRef, Query, StoreError};
use konfidence_types::cluster::CLUSTER;
use konfidence_types::delivery::annotation;
use konfidence_types::gateway::HttpRoute;
use konfidence_types::{Stage, label};
use kube::core::ResourceExt;
use serde::Deserialize;

use super::snapshot::{Claim, HostsView, StageView, is_route_of_a_stage};
use super::{DeliveryStore, hosts, route};

type Read<'a> = Reader<'a, dyn DeliveryStore>;

/// Stages by the host names that they have or ask for.
pub(super) const STAGES_BY_HOST: Index<Stage> =
    Index::new("host", |stage| Stage::deserialize(stage).map(|it| claims(&it)).unwrap_or_default()).typed(claims);

pub(super) const ROUTES_BY_HOST: Index<HttpRoute> =
    Index::<HttpRoute>::new("host", |route| Vec::deserialize(&route["spec"]["hostnames"]).unwrap_or_default())
        .typed(|route| route.spec.hostnames.clone());

/// The namespaces of landscapes by that of their project.
pub(super) const NAMESPACES_BY_PARENT: Index<Namespace> = Index::<Namespace>::new("parent", |namespace| {
    namespace["metadata"]["labels"][label::PARENT].as_str().map(str::to_owned).into_iter().collect()
})
.typed(|namespace| namespace.labels().get(label::PARENT).cloned().into_iter().collect());

fn claims(stage: &Stage) -> Vec<String> {
    let mut claims = hosts::asked_by(stage).unwrap_or_default();
    claims.extend_from_slice(hosts::recorded(stage));
    claims.sort();
    claims.dedup();
    claims
}

pub(super) async fn load(read: &Read<'_>, view: &StageView) -> Result<HostsView, StoreError> {
    let asked = hosts::asked_by(&view.stage).unwrap_or_default();
    if asked.is_empty() {
        return Ok(HostsView::default());
    }
    let (project, allowed) = allowance(read, view.namespace_name()).await?;
    let mut found = HostsView { project, allowed, rival: None };
    for host in asked.into_iter().filter(|host| !view.present_hosts().contains(host)) {
        if let Some(claim) = claim(read, &Key::of(&*view.stage), &host).await? {
            found.rival = Some((host, claim));
            break;
        }
    }
    Ok(found)
}

/// Returns the namespace of the project that the namespace of a landscape belongs to, and its patterns of hosts.
async fn allowance(read: &Read<'_>, namespace: &str) -> Result<(String, String), StoreError> {
    let own = read.get(&Key::<Namespace>::cluster(namespace)).await?;
    let project = own.found().and_then(|it| it.labels().get(label::PARENT)).map_or(namespace, String::as_str);
    let found = read.get(&Key::<Namespace>::cluster(project)).await?;
    let allowed = found.found().and_then(|it| it.annotations().get(annotation::ALLOWED_HOSTS).cloned());
    Ok((project.to_owned(), allowed.unwrap_or_default()))
}

async fn claim(read: &Read<'_>, own: &Key<Stage>, host: &str) -> Result<Option<Claim>, StoreError> {
    let mut stages = read.list(&Query::all().by(STAGES_BY_HOST, host)).await?.items;
    // Their hosts are on the Gateways of other clusters.
    stages.retain(|stage| !stage.has(&CLUSTER));
    let others = || stages.iter().filter(|stage| Key::of(&***stage) != *own);
    if let Some(holder) = others().find(|stage| hosts::recorded(stage).iter().any(|it| it == host)) {
        return Ok(Some(Claim::Held(ObjectRef::of(&**holder))));
    }
    // A route has the host before the first record, and for a moment after the record has given it up.
    for route in read.optional().list(&Query::all().by(ROUTES_BY_HOST, host)).await?.items {
        let name = route.name_any();
        let stage = route::stage_of_route(&name).filter(|stage| is_route_of_a_stage(&route, stage));
        if stage.is_some_and(|stage| Key::new(route.namespace().unwrap_or_default(), stage) != *own) {
            return Ok(Some(Claim::Held(ObjectRef::of(&*route))));
        }
    }
    for other in others() {
        // Otherwise one project could keep another from its own hosts.
        if hosts::is_among(host, &allowance(read, &other.namespace().unwrap_or_default()).await?.1) {
            return Ok(Some(Claim::Asked(ObjectRef::of(&**other))));
        }
    }
    Ok((others().count() == stages.len()).then_some(Claim::Unknown))
}
