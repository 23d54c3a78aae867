//! Objects of the benchmark: ovens of a hundred shops, their plan and its run.

use futures::{StreamExt, TryStreamExt, stream};
use k8s_openapi::api::core::v1::Namespace;
use konfidence_sdk::upgrade::UpgradeSettings;
use konfidence_sdk_sim::kratix;
use konfidence_types::crds;
use konfidence_types::kratix::{PromiseRevision, ResourceBinding};
use konfidence_types::upgrade::{UpgradePlan, UpgradeRun, UpgradeRunSpec};
use kube::api::{Patch, PatchParams, PostParams};
use kube::runtime::wait::{await_condition, conditions};
use kube::{Api, Client, ResourceExt};
use serde_json::json;

use crate::BenchResult;

/// Limit of every group.
pub(super) const MAX_CONCURRENT: u32 = 50;
/// Groups of 5 and 20 percent of the fleet, which come before the rest.
pub(super) const RINGS: [&str; 2] = ["trial", "early"];
/// Number of namespaces.
const SHOPS: u32 = 100;
/// Number of concurrent requests that create the fleet.
const CREATORS: usize = 16;

/// Returns a binding at `v1`. Namespace and name are those of the request.
pub(super) fn binding(number: u32) -> ResourceBinding {
    let mut binding = kratix::binding(&shop(number), &format!("oven-{number:05}"), "oven", "v1");
    let ring = match number % 20 {
        0 => RINGS[0],
        1..=4 => RINGS[1],
        _ => "late",
    };
    binding.labels_mut().insert("ring".into(), ring.into());
    binding
}

fn shop(number: u32) -> String {
    format!("shop-{:02}", number % SHOPS)
}

pub(super) fn revisions() -> [PromiseRevision; 3] {
    ["v1", "v2", "v3"].map(|version| kratix::revision("oven", version))
}

/// Returns the plan from `v1` to `v2`, with a group for each of `rings` and one for the rest.
pub(super) fn plan(rings: &[&str]) -> BenchResult<UpgradePlan> {
    let groups: Vec<_> = rings
        .iter()
        .map(|ring| (*ring, json!({"matchLabels": {"ring": ring}})))
        .chain([("rest", json!({"matchAll": true}))])
        .map(|(name, selectors)| json!({"name": name, "selectors": selectors, "maxConcurrent": MAX_CONCURRENT}))
        .collect();
    let spec =
        json!({"promiseRef": {"name": "oven"}, "upgradePath": {"from": ["v1"], "to": "v2"}, "rolloutGroups": groups});
    Ok(UpgradePlan::new("ovens", serde_json::from_value(spec)?))
}

pub(super) fn run() -> UpgradeRun {
    UpgradeRun::new("ovens-1", UpgradeRunSpec::new("ovens"))
}

/// Returns the number of resources that `run` has upgraded.
pub(super) fn upgraded(run: &UpgradeRun) -> i64 {
    run.status.as_ref().and_then(|status| status.completed_resources).unwrap_or_default()
}

/// Creates the definitions of all domains and of Kratix.
pub(crate) async fn define(client: &Client) -> BenchResult {
    for definition in crds::all().into_iter().chain(kratix::definitions()) {
        let (api, name) = (Api::all(client.clone()), definition.name_any());
        if api.get_opt(&name).await?.is_none() {
            api.create(&PostParams::default(), &definition).await?;
        }
        await_condition(api, &name, conditions::is_crd_established()).await?;
    }
    Ok(())
}

/// Creates definitions, namespaces, revisions and bindings.
pub(super) async fn install(client: &Client, bindings: u32) -> BenchResult {
    let post = &PostParams::default();
    define(client).await?;
    for name in (0..SHOPS).map(shop).chain([UpgradeSettings::default().namespace]) {
        let namespace: Namespace = serde_json::from_value(json!({"metadata": {"name": name}}))?;
        Api::all(client.clone()).create(post, &namespace).await?;
    }
    for revision in revisions() {
        Api::all(client.clone()).create(post, &revision).await?;
    }
    let created = stream::iter(0..bindings).map(Ok).try_for_each_concurrent(CREATORS, |number| async move {
        let (api, binding) = (Api::namespaced(client.clone(), &shop(number)), binding(number));
        api.create(post, &binding).await?;
        let status = Patch::Merge(json!({"status": binding.status}));
        api.patch_status(&binding.name_any(), &PatchParams::default(), &status).await.map(drop)
    });
    Ok(created.await?)
}
