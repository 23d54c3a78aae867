//! Previews of plans.

use konfidence_sdk::k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk::store::{Fault, Key, Verb};
use konfidence_sdk::types::kratix::ResourceBinding;
use konfidence_sdk::upgrade::Preview;
use konfidence_sdk::{Value, json};

use super::{Bakery, oven, plan};

async fn preview(bakery: &Bakery) -> Preview {
    bakery.upgrades.preview(&*bakery.get(&plan()).await).await.unwrap()
}

#[tokio::test]
async fn u98_a_preview_is_the_snapshot_and_writes_nothing() {
    let bakery = Bakery::new().with("oat", "shop", "latest").with("corn", "mill", "v1");
    let preview = preview(&bakery).await;
    assert_eq!(bakery.store.writes(), []);
    let ignored = json!({"following latest": [oven("oat")], "selected by no group": [oven("corn")]});
    assert_eq!((json!(preview.ignored), preview.warnings.len()), (ignored, 0));
    assert_eq!([preview.groups[0].limit, preview.groups[1].limit], [Some(1), None]);

    bakery.run("monday").await;
    let stored = bakery.get(&Key::<ConfigMap>::new("kratix-platform-system", "monday-resource-snapshot")).await;
    let stored: Value = stored.data.as_ref().unwrap()["resources"].parse().unwrap();
    let groups = preview.groups.iter().map(|group| json!({"name": group.name, "resources": group.resources}));
    assert_eq!(groups.collect::<Value>(), stored["groups"]);
}

#[tokio::test]
async fn u98_a_preview_shows_gates_and_likely_mistakes() {
    let bakery = Bakery::new();
    let groups = json!([
        {"name": "typo", "selectors": {"matchLabels": {"site": "trail"}}, "approval": "Before"},
        {"name": "all", "selectors": {"matchAll": true}, "approval": "Before",
            "resourceUpgradeWindows": [{"kind": "allow", "schedule": "0 22 * * *", "duration": "4h"}]},
    ]);
    bakery.patch(&plan(), json!({"spec": {"upgradePath": {"to": "v3"}, "rolloutGroups": groups}}));
    let Preview { groups, warnings, .. } = preview(&bakery).await;
    assert!(groups[0].gates.is_empty());
    assert_eq!(groups[1].gates, ["approval", "next window opens at 2027-03-01T22:00:00Z"]);
    assert_eq!(json!(groups[1].next_window_at), "2027-03-01T22:00:00Z");
    let [revision, selector] = &warnings[..] else { panic!("{warnings:?}") };
    assert!(revision.contains("\"v3\" not found") && selector.contains("\"typo\" match no binding"), "{warnings:?}");

    bakery.store.inner().fail_next::<ResourceBinding>(Verb::ListLive, Fault::NotServed);
    assert!(preview(&bakery).await.warnings[0].contains("does not serve"));
}

#[tokio::test]
async fn u107_a_preview_names_what_a_schedule_leaves_out() {
    let bakery = Bakery::rolling().await.with("oat", "shop", "latest");
    bakery.patch(&Key::<ResourceBinding>::new("bakery", "rye"), json!({"spec": {"version": "v1"}}));
    assert!(preview(&bakery).await.ignored_when_scheduled.is_empty());
    bakery.patch(&plan(), json!({"spec": {"upgradeExecutionPolicy": {"repeatSchedule": "0 2 * * *"}}}));
    let preview = preview(&bakery).await;
    assert_eq!(
        json!(preview.ignored_when_scheduled),
        json!({"rolled back": [oven("rye")], "after a group that was rolled back": [oven("wheat")]})
    );
    assert_eq!(preview.groups[0].resources[0].resource, oven("rye"));
}

#[tokio::test]
async fn u23_a_preview_of_a_floating_fleet_names_the_setting() {
    let bakery = Bakery::new();
    for name in ["rye", "spelt", "wheat"] {
        bakery.patch(&Key::<ResourceBinding>::new("bakery", name), json!({"spec": {"version": "latest"}}));
    }
    assert!(preview(&bakery).await.warnings.concat().contains("resourceBindingVersionStrategy: pinned"));
}
