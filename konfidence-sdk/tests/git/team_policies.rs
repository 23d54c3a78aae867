//! Policies and freezes that select Stages by their team.

use futures::executor::block_on;
use konfidence_sdk::project::{Place, Request, TestProject};
use konfidence_sdk::store::{Key, ObjectStore, Patch};
use konfidence_sdk::types::policy::{PolicyTarget, StagePolicy};
use konfidence_sdk::types::{Stage, label};
use konfidence_sdk_core::marks::journal::JOURNAL;
use konfidence_sdk_core::marks::{MARK, Marked};
use kube::ResourceExt;
use serde_json::{Value, json};

use crate::approvers::{PROD, in_prod, release, shop};

fn add_policy(shop: &TestProject, name: &str, spec: &Value) {
    let policy = json!({"metadata": {"namespace": "shop", "name": name}, "spec": spec});
    shop.project().store().insert_raw::<StagePolicy>(policy).unwrap();
}

/// Returns the reasons of the gates of `app` in prod that are closed for every version.
fn closed(shop: &TestProject, app: &str) -> Vec<&'static str> {
    block_on(shop.advance(std::time::Duration::from_secs(10))).unwrap();
    let gates = block_on(shop.project().gates(Place { name: app, ..PROD })).unwrap().gates;
    gates.iter().filter(|gate| !gate.is_open).map(|gate| gate.reason).collect()
}

#[test]
fn g80_a_policy_follows_the_label_and_lifts_nothing() {
    let shop = shop("approval: false");
    let gates = json!([{"name": "scan", "reported": {"users": ["ci"]}}]);
    add_policy(&shop, "others", &json!({"target": {"landscape": "prod", "exceptTeams": ["payments"]}, "gates": gates}));
    assert_eq!([closed(&shop, "cart"), closed(&shop, "web")], [vec![], vec!["WaitingForReport"]]);

    let (store, key) = (shop.project().store(), Key::<Stage>::new("shop-prod-stage", "web"));
    let stage = || block_on(store.get(&key)).unwrap().unwrap();
    let moved = Patch::edit(&*stage(), |it| _ = it.labels_mut().insert(label::TEAM.into(), "payments".into()));
    block_on(store.patch(&key, &moved)).unwrap();
    assert!(closed(&shop, "web").is_empty());
    assert_eq!(stage().value(&MARK).unwrap().policies.into_keys().collect::<Vec<_>>(), ["setup-prod.payments"]);
    let journal = json!(stage().value(&JOURNAL)).to_string();
    assert!(!journal.contains("others"), "{journal}");
}

#[test]
fn g80_a_misspelt_team_opens_nothing() {
    let shop = shop("approval: false");
    let gates = json!([{"name": "scan", "reported": {"users": ["ci"]}}]);
    add_policy(&shop, "scan", &json!({"target": {"landscape": "prod", "team": "shopfront"}, "gates": gates}));
    assert_eq!(closed(&shop, "web"), ["WaitingForReport"]);

    let (store, key) = (shop.project().store(), Key::<StagePolicy>::new("shop", "scan"));
    for (team, reasons) in [("shopfrnt", &["PolicyMissing"][..]), ("payments", &[])] {
        let policy = block_on(store.get(&key)).unwrap().unwrap();
        block_on(store.patch(&key, &Patch::edit(&*policy, |it| it.spec.target.team = Some(team.into())))).unwrap();
        assert_eq!(closed(&shop, "web"), reasons, "{team}");
    }
}

#[test]
fn g81_rollouts_conflict_only_on_a_common_stage() {
    let rollout = json!({"steps": [{"traffic": 100, "duration": "1m"}]});
    for (target, conflicts) in [
        (json!({"team": "payments"}), false),
        (json!({"exceptTeams": ["shopfront"]}), false),
        (json!({"stages": ["cart"]}), false),
        (json!({"stages": ["web"]}), true),
        (json!({"exceptTeams": ["payments"]}), true),
        (json!({}), true),
    ] {
        let shop = shop("approval: false");
        add_policy(&shop, "one", &json!({"target": {"landscape": "prod", "team": "shopfront"}, "rollout": rollout}));
        let mut spec = json!({"target": target, "rollout": rollout});
        spec["target"]["landscape"] = "prod".into();
        add_policy(&shop, "other", &spec);
        assert_eq!(closed(&shop, "web").contains(&"InvalidPolicy"), conflicts, "{target}");
    }
}

#[test]
fn g84_a_teams_freeze_holds_only_its_apps() {
    let shop = shop("approval: false");
    let (project, request) = (shop.project(), Request::by("gina").comment("an audit"));
    let refusal = block_on(project.freeze_team("prod", "paymnts", &request)).unwrap_err().to_string();
    assert!(refusal.contains("team paymnts"), "{refusal}");

    block_on(project.freeze_team("prod", "payments", &request)).unwrap();
    assert_eq!([release(&shop, "cart", "1.1.0"), release(&shop, "web", "1.1.0")], ["1.0.0", "1.1.0"]);
    let gates = block_on(project.gates(PROD)).unwrap();
    let frozen: Vec<_> = gates.gates.iter().filter_map(|gate| gate.frozen_target(&gates.stage)).collect();
    assert_eq!(frozen, [PolicyTarget::of_team("prod", "payments")]);

    block_on(project.freeze(Place { name: "web", ..PROD }, &request)).unwrap();
    release(&shop, "web", "1.2.0");
    let warnings = block_on(project.unfreeze_team("prod", "payments", &request)).unwrap().warnings;
    assert_eq!(warnings, ["cart 1.1.0 now goes to prod, unless another gate holds it"]);
    assert_eq!(in_prod(&shop, "cart"), "1.1.0");
}
