//! The end of the token for another cluster.

use futures::executor::block_on;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk::store::{Key, ObjectStore, Patch, Query, Version};
use konfidence_sdk::types::Stage;
use konfidence_sdk::types::delivery::DeploymentTarget;
use konfidence_sdk_git::project::internal::{HostFinding, Signals, examine_host};
use serde_json::json;

use super::Fleet;

#[test]
fn v118_a_grant_is_reported_two_weeks_before_its_end() {
    let mut fleet = Fleet::new(&["cart"], "approval: false", false);
    let key = Key::<Secret>::new("konfidence-system", "git-shop");
    // The claims are `{"exp":1800000000}`, which is in eleven days, `{"exp":1830000000}`, and `{"sub":"a"}`.
    for (claims, is_reported) in
        [("eyJleHAiOjE4MDAwMDAwMDB9", true), ("eyJleHAiOjE4MzAwMDAwMDB9", false), ("eyJzdWIiOiJhIn0", false)]
    {
        let kubeconfig = ByteString(format!(r#"us {{"token":"eyJhIjoxfQ.{claims}.c2ln"}}"#).into());
        let version = Version::of(&*block_on(fleet.store.get(&key)).unwrap().unwrap());
        let secret =
            block_on(fleet.store.patch(&key, &Patch::new(version, json!({"data": {"cluster.us": kubeconfig}}))))
                .unwrap();
        fleet.wait(60);
        let stages = block_on(fleet.store.list(&Query::<Stage>::all())).unwrap().items;
        let reported: Vec<_> = stages.iter().filter_map(|stage| Signals::of(stage).expiring_grant).collect();
        assert_eq!(reported, Vec::from_iter(is_reported.then_some("us")), "{claims}");

        let targets = block_on(fleet.store.list(&Query::<DeploymentTarget>::all())).unwrap().items;
        let targets: Vec<_> = targets.iter().filter_map(|target| Some(("stage", target.spec.git.as_ref()?))).collect();
        let findings = block_on(examine_host(&*fleet.host, &secret, &targets, "2027-01-04T10:00:00Z".parse().unwrap()));
        let names_end = |it: &HostFinding| matches!(it, HostFinding::Warning(text) if text.contains("us is valid only until 2027-01-15"));
        assert_eq!(findings.iter().any(names_end), is_reported, "{findings:?}");
    }
}
