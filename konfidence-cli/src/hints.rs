//! Likely causes of a result that the user did not expect. Each takes further reads, and is left out if one fails.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::coordination::v1::Lease;
use konfidence_kube::election::lease_name;
use konfidence_sdk::store::{Key, Namespace, ObjectStore, Query, StoreError};
use konfidence_sdk_core::indexes::CONFIGS_BY_APP;
use konfidence_types::{Landscape, Stage, VectorPromotionConfig};
use kube::api::ListParams;
use kube::{Api, ResourceExt};

use crate::cluster::Cluster;
use crate::failure::Failure;

/// Age from which a config without conditions shows that no controller works. A lease may take 30 seconds to run out.
const UNATTENDED: Duration = Duration::from_mins(1);

/// Maximum number of promotions that a hint names.
const MAX_NAMED: usize = 3;

/// Returns the key of the config `name`, if that exists and `failure` says that no promotion has the name.
async fn mistaken_config(cluster: &Cluster, name: &str, failure: &Failure) -> Option<Key<VectorPromotionConfig>> {
    let key = Key::new(&cluster.namespace, name);
    (matches!(failure, Failure::NotFound(_)) && matches!(cluster.store.get(&key).await, Ok(Some(_)))).then_some(key)
}

/// Says where to find the promotion to retry, if `name` is that of a config.
pub(crate) async fn config_for_retry(cluster: &Cluster, name: &str, failure: Failure) -> Failure {
    let Some(key) = mistaken_config(cluster, name, &failure).await else { return failure };
    Failure::NotFound(format!(
        "{key} is a config, not a promotion: name one that has ended; see \
         `konfidence get promotions --config {name} -n {}`",
        key.namespace()
    ))
}

/// Names the waiting promotions, if `name` is that of a config.
pub(crate) async fn config_for_promotion(cluster: &Cluster, name: &str, failure: Failure) -> Failure {
    let Some(key) = mistaken_config(cluster, name, &failure).await else {
        return Box::pin(app_for_promotion(cluster, name, failure)).await;
    };
    let Ok(explanation) = cluster.project().explain(name).await else { return failure };
    let waiting = explanation.about("promotion").filter(|it| it.about("wait").any(|wait| wait.reason == "Approval"));
    let names: Vec<_> = waiting.filter_map(|it| Some(&*it.object.as_ref()?.name)).take(MAX_NAMED).collect();
    let remedy = match &*names {
        [] => {
            format!("none of its promotions waits for approval; see `konfidence explain {name} -n {}`", key.namespace())
        }
        [only] => format!("name the one that waits for approval, {only}"),
        newest => format!("name one that waits for approval; the newest are {}", newest.join(", ")),
    };
    Failure::NotFound(format!("{key} is a config, not a promotion: {remedy}"))
}

async fn app_for_promotion(cluster: &Cluster, name: &str, failure: Failure) -> Failure {
    if matches!(failure, Failure::NotFound(_)) && has_app(cluster, name).await == Some(true) {
        return Failure::NotFound(format!("{name} is an app, not a promotion: add its stage with --to"));
    }
    failure
}

/// Returns whether the table of versions has `app`. `None`: there is no such table.
async fn has_app(cluster: &Cluster, app: &str) -> Option<bool> {
    let table = cluster.in_project(async |project| project.versions().await).await.ok()??;
    Some(table.rows.iter().any(|row| row.name.split('/').next() == Some(app)))
}

/// Returns a warning if a config of the command's namespace shows that no controller works on it. With `app`, only those of that app count.
pub(crate) async fn no_controller(cluster: &Cluster, app: Option<&str>) -> Option<String> {
    let all = Query::<VectorPromotionConfig>::within(&*cluster.namespace);
    let query = app.into_iter().fold(all, |all, app| all.by(CONFIGS_BY_APP, app));
    let configs = cluster.store.list(&query).await.ok()?;
    let is_old = |config: &VectorPromotionConfig| {
        let age = config.creation_timestamp().map(|created| cluster.clock.now().duration_since(created.0));
        age.and_then(|age| age.try_into().ok()).is_some_and(|age| cluster.clock.real_time(age) > UNATTENDED)
    };
    // The definition gives every config a status, but only a controller writes conditions.
    let is_untouched =
        |config: &VectorPromotionConfig| config.status.as_ref().is_none_or(|it| it.conditions.is_empty());
    let config = configs.items.iter().find(|config| is_untouched(config) && is_old(config))?;
    Some(format!(
        "warning: no controller has written the status of config {}, which is over a minute old: check that the \
         controllers run, are ready, and watch this namespace",
        Key::of(&**config)
    ))
}

/// Returns a warning if no controller holds the Lease of promotions, which every installation has (D289).
pub(crate) async fn absent_controllers(cluster: &Cluster) -> Option<String> {
    let name = lease_name("promotion");
    let named = ListParams::default().fields(&format!("metadata.name={name}"));
    let leases = match Api::<Lease>::all(cluster.client.clone()).list(&named).await {
        Ok(all) => all.items,
        // The users of a project may read only that one.
        Err(_) => vec![Api::<Lease>::namespaced(cluster.client.clone(), "konfidence-system").get(&name).await.ok()?],
    };
    let is_held = leases.iter().flat_map(|lease| &lease.spec).any(|lease| {
        let term = Duration::from_secs(lease.lease_duration_seconds.unwrap_or(0).unsigned_abs().into());
        let is_fresh =
            lease.renew_time.as_ref().is_some_and(|renewed| cluster.clock.now() - term - UNATTENDED < renewed.0);
        is_fresh && lease.holder_identity.as_ref().is_some_and(|holder| !holder.is_empty())
    });
    // The embedded server runs its controllers itself, without an election.
    if is_held || cluster.client.apiserver_version().await.ok()?.git_version.contains("konfidence") {
        return None;
    }
    Some(format!(
        "warning: no controller of Konfidence holds the Lease {name}, so this status may be out of date: run `konfidence doctor`; \
         if Konfidence was uninstalled, `konfidence detach stage/NAME -n {}` hands each stage back",
        cluster.namespace
    ))
}

/// Returns the namespace of each Landscape whose Stages the user may not read.
pub(crate) async fn hidden_landscapes(cluster: &Cluster) -> BTreeMap<String, String> {
    let mut hidden = BTreeMap::new();
    let landscapes = cluster.store.list(&Query::<Landscape>::within(&*cluster.namespace)).await.unwrap_or_default();
    for landscape in landscapes.items {
        let recorded = landscape.status.as_ref().and_then(|status| status.namespace.clone());
        let Some(namespace) = recorded.or(landscape.spec.namespace.clone()) else { continue };
        if let Err(StoreError::Forbidden { .. }) = cluster.store.list(&Query::<Stage>::within(&namespace)).await {
            hidden.insert(landscape.name_any(), namespace);
        }
    }
    hidden
}

/// Returns whether the command's namespace is known not to exist.
pub(crate) async fn lacks_namespace(cluster: &Cluster) -> bool {
    matches!(cluster.store.get(&Key::<Namespace>::cluster(&cluster.namespace)).await, Ok(None))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use konfidence_apiserver::ApiServer;
    use konfidence_sdk::promotion::Promotions;
    use konfidence_types::{SourceRef, TargetRef, VectorPromotionConfigSpec};

    use super::*;
    use crate::embedded::in_process;

    #[tokio::test]
    async fn only_an_old_config_without_conditions_shows_that_no_controller_works() {
        let mut cluster = Cluster::of_tests(in_process(&ApiServer::builder().our_kinds().build().expect("a server")));
        let spec = VectorPromotionConfigSpec::new(SourceRef::template("menu"), TargetRef::stage("eu", "dev"));
        let mut config = VectorPromotionConfig::new("to-dev", spec);
        config.metadata.namespace = Some(cluster.namespace.clone());
        let config = cluster.store.create(&config).await.expect("a config");
        assert_eq!(no_controller(&cluster, None).await, None);

        cluster.clock = Arc::new(cluster.clock.now() + 2 * UNATTENDED);
        assert!(no_controller(&cluster, None).await.expect("a warning").contains("config default/to-dev"));
        let promotions = Promotions::over(cluster.store.clone()).with_clock(cluster.clock.clone());
        promotions.reconcile(&Key::of(&*config)).await.expect("a pass");
        assert_eq!(no_controller(&cluster, None).await, None);
    }
}
