//! The life of runs: their plan, the turn, superseding, and passes (sections 9, 13, 15 and 17).

use futures::FutureExt;
use konfidence_sdk::kernel::{KindTable, Reader};
use konfidence_sdk::upgrade::Upgrades;

use crate::upgrade::fixture::*;

#[test]
fn u8_u70_u75_u85_the_order_of_a_first_pass() {
    let shop = bakery(json!([{}]), "a1");
    shop.pass();
    shop.before("create map", |it| {
        assert_eq!(it.plan().status("turn"), json!({"name": "r", "uid": it.run("r").uid()}));
    });
    shop.before("patch binding", |it| assert_eq!(names(&it.run("r").group(0)["starting"]), "a1"));
    let run = shop.begin("r");
    let order = [
        "patch run r",
        "status plan ovens",
        "create map r-resource-snapshot",
        "event GroupInProgress",
        "status run r",
        "patch binding shop/a1",
        "status plan ovens",
    ];
    assert_eq!(shop.writes(), order);
    let owner = json!({
        "apiVersion": "platform.syntasso.io/v1alpha1", "kind": "UpgradePlan", "name": "ovens",
        "uid": shop.plan().uid(), "controller": true, "blockOwnerDeletion": true,
    });
    assert_eq!(run.at("/metadata/ownerReferences"), json!([owner]));
    assert_eq!(run.annotation("run"), format!("r/{}", run.uid()));
}

#[test]
fn u8_another_controller_owner_stays() {
    let shop = bakery(json!([{}]), "a1");
    let other = json!({"apiVersion": "a.b/v1", "kind": "Shift", "name": "early", "uid": "1", "controller": true});
    shop.add_run("r").set("/metadata/ownerReferences", json!([other]));
    shop.pass();
    let owners = shop.run("r").at("/metadata/ownerReferences");
    assert_eq!((&owners[0], &owners[1]["controller"], shop.started().as_str()), (&other, &json!(false), "a1"));
}

#[test]
fn u8_an_orphaned_run_gets_no_owner_from_a_stale_plan() {
    let (shop, run) = rolling(json!([{"maxConcurrent": 1}]), "a1 a2");
    shop.freeze("plan");
    run.set("/metadata/ownerReferences", json!(null));
    shop.plan().delete();
    shop.try_pass().unwrap();
    assert_eq!(run.at("/metadata/ownerReferences"), json!(null));
}

#[test]
fn u8_u72_a_run_waits_for_its_plan() {
    let shop = bakery(json!([{}]), "a1");
    let plan = shop.plan().at("");
    shop.plan().delete();
    let run = shop.begin("r");
    assert_eq!(run.at("/metadata/finalizers"), json!(["platform.syntasso.io/upgraderun"]));
    assert_eq!(run.condition("PlanResolved"), r#"False/PlanNotFound: UpgradePlan "ovens" not found"#);
    assert_eq!(run.state(), "/PlanNotFound");
    shop.plan().create(plan);
    shop.pass_at("12:01");
    assert_eq!(run.condition("PlanResolved"), r#"True/PlanFound: UpgradePlan "ovens" found"#);
    let ready = r#"True/PromiseRevisionReady: PromiseRevision for promise "oven" version "v2" is ready"#;
    assert_eq!(run.condition("TargetRevisionReady"), ready);
    run.suspend(true);
    shop.pass_at("12:02");
    let resolved = run.raw_condition("PlanResolved").unwrap();
    assert_eq!([&resolved["lastTransitionTime"], &resolved["observedGeneration"]], [&json!(stamp("12:01")), &json!(2)]);
}

#[test]
fn u9_a_replaced_plan_and_its_old_runs_ignore_each_other() {
    let (shop, old) = rolling(json!([{"maxConcurrent": 1}]), "a1 a2");
    old.set("/metadata/ownerReferences", json!([]));
    let plan = shop.plan().recreate(json!({"status": null}));
    shop.finish("a1");
    assert_eq!([old.state(), shop.started()], ["InProgress/PlanNotFound", "a1"]);
    assert_eq!(plan.status("phase"), "Available");
    shop.add_oven("a3");
    shop.hourly();
    shop.pass_at("13:00");
    assert_eq!([old.state(), shop.started()], ["InProgress/PlanNotFound", "a1 a2"]);
    shop.finish("a2");
    assert_eq!((old.state().as_str(), plan.status("lastRun")), ("Completed/RunCompleted", Value::Null));
}

#[test]
fn u54_u60_u70_manual_runs_queue_by_age() {
    let (shop, first) = rolling(json!([{}]), "a1");
    first.suspend(true);
    let (preview, older) = (shop.preview("p"), shop.begin("z"));
    shop.clock.set(at("12:01"));
    let newer = shop.begin("b");
    assert_eq!([&preview, &older].map(|run| shop.snapshot(run).exists()), [true, false]);
    assert_eq!(shop.events("RunQueued"), [r#"Normal: Waiting for run "r" of the same plan"#; 2]);
    assert_eq!(["phase", "activeRunRef", "turn/name"].map(|it| shop.plan().status(it)), ["Running", "r", "r"]);
    shop.add_oven("a2");
    shop.finish("a1");
    assert_eq!([older.state(), newer.state()], ["InProgress/InFlight", "Pending/Queued"]);
    assert_has(&newer.condition("Waiting"), &["\"z\""]);
    shop.finish("a2");
    assert_eq!(["activeRunRef", "turn"].map(|it| shop.plan().status(it)), [json!("p"), Value::Null]);
}

#[test]
fn u70_a_holder_that_the_cache_lacks_keeps_the_turn() {
    let shop = bakery(json!([{}]), "a1");
    shop.preview("s").suspend(false);
    shop.freeze("run");
    shop.plan().set("/status/turn", json!({"name": "r", "uid": shop.add_run("r").uid()}));
    shop.try_pass().unwrap();
    assert_eq!(shop.plan().status("turn/name"), "r");
    assert_ne!(shop.run("s").status("state"), "InProgress");
}

#[test]
fn u56_u57_a_trigger_supersedes_before_its_run_starts() {
    let (shop, old) = rolling(json!([{"maxConcurrent": 1}]), "a1 a2");
    shop.hourly();
    shop.oven("a1").succeeds();
    shop.pass_at("13:00");
    let writes = shop.requests(&["create", "status", "patch run r", "event", "patch binding"]);
    let order =
        ["create run ovens-20260601-1300", "status plan ovens", "patch run r", "event RunSuperseded", "status run r"];
    assert_eq!(writes[..5], order);
    assert_eq!([old.at("/spec/suspend"), old.status("supersededBy")], [json!(true), json!("ovens-20260601-1300")]);
    assert_eq!(shop.events("RunSuperseded"), [r#"Normal: Superseded by run "ovens-20260601-1300""#]);
    assert_eq!(shop.oven("a2").annotation("started-by"), shop.scheduled("1300").uid());
}

#[test]
fn u56_u59_every_older_run_is_superseded() {
    let shop = bakery(json!([{}]), "a1");
    shop.hourly();
    shop.pass_at("13:00");
    let older = [shop.scheduled("1300"), shop.preview("p"), shop.begin("q"), shop.add_run("s")];
    shop.pass_at("14:00");
    let states = ["InProgress/Superseded", "Pending/Superseded", "Pending/Superseded", "/Superseded"];
    assert_eq!(older.each_ref().map(Handle::state), states);
    assert_eq!(older.each_ref().map(|run| shop.snapshot(run).exists()), [true, true, false, false]);
    assert_eq!(shop.events("RunQueued").len(), 1);
    assert_eq!(shop.plan().status("activeRunRef"), "ovens-20260601-1400");
    shop.finish("a1");
    assert_eq!(older[0].state(), "Completed/RunCompleted");
}

#[test]
fn u58_u59_u86_a_superseded_run_comes_to_rest_for_good() {
    let (shop, old) = rolling(json!([{"maxConcurrent": 1}]), "a1 a2");
    assert_eq!(shop.policy(json!({"executeAt": "2026-06-01T13:00"})), Some(at("12:10")));
    shop.pass_at("13:00");
    shop.scheduled("1300").delete();
    old.suspend(false);
    assert_eq!(shop.finish("a1"), None);
    assert_eq!([old.state(), old.counts(0), shop.started()], ["InProgress/Superseded", "1 succeeded", "a1"]);
    assert_eq!(shop.plan().status("phase"), "Available");
    // Either suffices: the condition, or the message that 8397d8f stored in its place.
    for condition in ["AtRest", "Waiting"].map(|type_| old.raw_condition(type_).unwrap()) {
        old.set("/status/conditions", json!([condition]));
        shop.new_controller().finish("a2");
        assert_eq!(shop.requests(&["get map", "status"]), NOTHING);
    }
}

#[test]
fn u82_changes_reach_the_plans_that_they_concern() {
    let (shop, run) = previewed(json!([{}]), "a1");
    let table = KindTable::<Upgrades>::default();
    let affected = || {
        [shop.plan(), shop.run("r"), shop.snapshot(&run), shop.revision(), shop.oven("a1")].map(|object| {
            let read = Reader::cached(shop.controller.store());
            let keys = table.affected(&read, object.at("")).now_or_never().unwrap().unwrap();
            keys.iter().any(|key| key.name() == "ovens")
        })
    };
    assert_eq!(affected(), [true, true, true, true, false]);
    shop.plan().set("/spec/promiseRef/name", "mixer");
    shop.pass();
    assert_eq!(affected(), [true; 5]);
    // Either names the Promise: the checkpoint, or the message that 8397d8f stored in its place.
    let conditions = run.status("conditions");
    run.set("/status/conditions", json!([]));
    assert_eq!(affected(), [true; 5]);
    run.set("/status/conditions", conditions).annotate("checkpoint", "{}");
    assert_eq!(affected(), [true; 5]);
}

#[test]
fn u83_a_pass_queues_itself_again_after_ten_seconds() {
    let (shop, _) = previewed(json!([{}]), "a1 a2");
    shop.before("patch binding", |it| it.clock.set(at("12:00:10")));
    assert_eq!((shop.try_pass().unwrap().wake_up, shop.started().as_str()), (Some(at("12:00:10")), "a1"));
    shop.pass();
    assert_eq!(shop.requests(&["status run", "patch"])[..2], ["status run r", "patch binding shop/a2"]);
}
