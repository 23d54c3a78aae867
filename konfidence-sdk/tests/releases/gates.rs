//! The gates, the override and the rollback.

use konfidence_sdk::policy::CheckReport;
use konfidence_types::policy::{GateRecord, PolicyTarget};

use super::world::*;

/// It opens an hour after the start of a world, for an hour.
const HOURS: &str = "{name: hours, window: {kind: allow, schedule: '0 9 * * *', duration: 1h, timeZone: Europe/Berlin}, overriders: {groups: [on-call]}}";
const VOTE: &str = "{name: vote, approvals: {required: 1}}";

#[test]
fn g5_g20_promotions_wait_for_a_window_without_writes_and_only_the_newest_runs() {
    let mut world = World::with(&format!("gates: [{HOURS}]"));
    (2..6).for_each(|version| world.publish("prod", version));
    assert_eq!(world.gates().gates[0].until.unwrap().to_string(), "2026-09-01T07:00:00Z");
    let before = world.revision();
    world.wait(HOUR - 60);
    assert_eq!((world.state(), world.revision()), ((1, 1, 100), before));
    world.wait(60);
    assert_eq!(world.get::<Stage>("prod")["status"]["vectorHistory"], json!([vector(5), vector(1)]));
}

#[test]
fn g24_a_vector_that_becomes_ready_after_the_window_waits_for_the_next() {
    for rollout in ["", ", rollout: {timeout: 3h, steps: [{traffic: 0}, {traffic: 10}]}"] {
        let mut world = World::with(&format!("gates: [{HOURS}]{rollout}"));
        world.down = vec!["deployer"];
        world.publish("prod", 2);
        world.wait(2 * HOUR);
        world.down.clear();
        world.wait(22 * HOUR);
        assert_eq!((world.state(), world.gates().holding_traffic.len()), ((1, 2, 0), 1));
        world.wait(HOUR);
        assert_eq!(world.state(), (2, 2, 100));
    }
}

#[test]
fn g11_g21_an_emergency_stop_holds_a_manual_promotion_and_leaves_nothing_behind() {
    let (mut world, all) = (World::new(), PolicyTarget::new("eu", vec![]));
    block_on(world.policies.freeze("bakery", &all, "olga", "an incident", None)).unwrap();
    world.settle();
    world.promote(1, "anna", "now");
    assert_eq!(world.closed(), ["Frozen"]);
    assert_has(
        &block_on(world.policies.freeze("bakery", &all, "ben", "briefly", Some(jiff::Timestamp::UNIX_EPOCH)))
            .unwrap_err(),
        "an incident",
    );
    block_on(world.policies.unfreeze("bakery", &all, "olga")).unwrap();
    assert_eq!((world.state(), world.all::<StagePolicy>(), world.gates().policies), ((1, 1, 100), vec![], vec![]));
}

#[test]
fn g10_g28_neither_a_misspelt_target_nor_an_earlier_override_opens_a_stage() {
    let mut world = World::with(&format!("gates: [{{name: stop, freeze: {{}}}}, {VOTE}]"));
    world.publish("prod", 2);
    world.overrule("stop");
    world.policy("main", "target: {stages: [prd]}");
    world.policy("later", "gates: [{name: stop, freeze: {}}]");
    assert_eq!(world.closed(), ["PolicyMissing", "Frozen"]);
    world.policy("later", "gates: []");
    world.policy("main", "target: {stages: [test]}");
    world.wait(10);
    assert_eq!(world.state(), (2, 2, 100));
}

#[test]
fn g25_votes_count_once_for_each_member_who_has_not_asked_and_for_one_promotion() {
    let mut world =
        World::with("gates: [{name: two, approvals: {required: 2, groups: [bakers], excludeRequester: true}}]");
    world.promote(2, "anna", "now");
    assert_has(&world.approve("anna:bakers").unwrap_err(), "anna has asked for this promotion");
    assert_has(&world.approve("eve:guests").unwrap_err(), "not in the group bakers");
    assert_has(&world.approve("ben:bakers").unwrap().closed[0].message, "1 of 2 votes (ben), 1 missing");
    assert!(!world.approve("ben:bakers").unwrap().changed);
    for name in ["anna", "ben"] {
        let mut spec = world.all::<GateRecord>()[0]["spec"].clone();
        spec["author"]["name"] = name.into();
        world.write::<GateRecord>(name, json!({"spec": spec}));
    }
    assert_eq!(world.state(), (1, 1, 100));
    world.promote(3, "anna", "rather this");
    world.approve("cleo:bakers").unwrap();
    assert_eq!(world.state(), (1, 1, 100));
    world.approve("ben:bakers").unwrap();
    assert_eq!(world.state(), (3, 3, 100));
}

#[test]
fn g26_a_served_time_counts_after_the_stage_has_moved_on_but_not_after_a_rollback() {
    let mut world =
        World::with(&format!("gates: [{{name: tested, servedIn: [{{landscape: eu, name: test, for: 30m}}]}}, {VOTE}]"));
    world.publish("prod", 2);
    assert_eq!(world.closed()[0], "NotServed");
    world.publish("test", 2);
    world.wait(1790);
    assert_eq!(world.closed()[0], "Soaking");
    world.wait(10);
    world.publish("test", 3);
    world.approve("anna").unwrap();
    assert_eq!(world.state(), (2, 2, 100));

    world.wait(HOUR);
    world.publish("test", 2);
    world.publish("prod", 3);
    assert_eq!(world.closed()[0], "RolledBack");
    (4..8).for_each(|version| world.publish("test", version));
    world.publish("prod", 7);
    assert_eq!(world.closed()[0], "Starved");
}

#[test]
fn g27_g29_the_newest_report_counts_and_a_failure_wins_within_a_second() {
    let mut world = World::with("gates: [{name: ticket, reported: {users: [ci]}}]");
    let report = |world: &World, by, passed| {
        block_on(world.policies.report(&prod(), &CheckReport::new("ticket", vector(2), passed, ""), &user(by)))
    };
    assert_has(&report(&world, "eve", true).unwrap_err(), "has to come from ci");
    report(&world, "ci", false).and_then(|_| report(&world, "ci", true)).unwrap();
    world.publish("prod", 2);
    assert_eq!(world.closed(), ["ReportedFailure"]);
    report(&world, "ci", true).unwrap();
    assert_eq!(world.state(), (2, 2, 100));
    world.wait(90 * 24 * HOUR);
    assert!(world.all::<GateRecord>().is_empty());
}

#[test]
fn g28_an_override_opens_its_gates_for_its_time_and_only_from_an_overrider() {
    let mut world =
        World::with(&format!("gates: [{{name: stop, freeze: {{}}, overriders: {{groups: [on-call]}}}}, {VOTE}]"));
    world.publish("prod", 2);
    world.overrule("stop");
    assert_eq!(world.closed(), ["WaitingForVotes"]);
    world.wait(HOUR);
    let mut spec = world.all::<GateRecord>()[0]["spec"].clone();
    spec["author"] = json!({"name": "eve"});
    world.write::<GateRecord>("eve", json!({"spec": spec}));
    world.approve("anna").unwrap();
    assert_eq!(world.closed(), ["Frozen"]);
    world.overrule("stop");
    assert_eq!(world.state(), (2, 2, 100));
}

#[test]
fn g28_the_override_of_one_stop_does_not_open_the_next() {
    let (mut world, target) = (World::with(&format!("gates: [{VOTE}]")), PolicyTarget::new("eu", vec!["prod".into()]));
    let soon = konfidence_sdk::clock::Clock::now(&world.clock) + jiff::SignedDuration::from_secs(3);
    block_on(world.policies.freeze("bakery", &target, "olga", "briefly", Some(soon))).unwrap();
    world.publish("prod", 2);
    world.overrule("emergency");
    world.wait(10);
    block_on(world.policies.freeze("bakery", &target, "ben", "an incident", None)).unwrap();
    world.approve("anna").unwrap();
    assert_eq!((world.state(), world.closed()), ((1, 1, 100), vec!["Frozen"]));
}

#[test]
fn g3_a_policy_closes_a_new_stage_before_its_controller_has_seen_either() {
    let mut world = World::new();
    world.down = vec!["policy"];
    world.policy("main", &format!("gates: [{VOTE}]"));
    world.publish("prod", 1);
    assert_eq!(world.state(), (0, 0, 0));
    world.delete::<StagePolicy>("main");
    world.wait(10);
    assert_eq!(world.state(), (1, 1, 100));
}

#[test]
fn g3_without_its_flag_promotion_lists_the_policies_that_it_may() {
    use konfidence_sdk::promotion::Promotions;
    use konfidence_sdk::store::{Fault, FaultyStore, Verb};
    for (is_permitted, expected) in [(true, ""), (false, &*vector(1))] {
        let mut world = World::new();
        world.down = vec!["policy", "promotion"];
        world.policy("main", &format!("gates: [{VOTE}]"));
        world.publish("prod", 1);
        let policies = FaultyStore::new(world.store.clone(), 0);
        if !is_permitted {
            (0..10).for_each(|_| policies.fail_next::<StagePolicy>(Verb::ListLive, Fault::Forbidden));
        }
        let promotions = Promotions::over(world.store.clone()).with_clock(world.clock.clone());
        promotions.domain().await_permitted_policies(policies);
        (0..3).for_each(|_| _ = block_on(promotions.reconcile(&world.key("prod"))).unwrap());
        assert_eq!(world.get::<Stage>("prod")["spec"]["vector"].as_str().unwrap_or_default(), expected);
    }
}

#[test]
fn g25_a_vote_is_refused_while_the_policy_is_missing() {
    let mut world = World::with(&format!("gates: [{VOTE}]"));
    world.publish("prod", 2);
    world.delete::<StagePolicy>("main");
    assert_has(&world.approve("anna").unwrap_err(), "while policy main is missing");
}

#[test]
fn a_misspelt_annotation_is_reported_with_the_nearest_name() {
    let mut world = World::new();
    world.write::<VectorPromotionConfig>(
        "prod",
        yaml("metadata: {annotations: {konfidence.cloud/require-source-activ: 1m}}"),
    );
    world.publish("prod", 1);
    let problems = block_on(world.promotions.overview("bakery")).unwrap().problems;
    assert_eq!(problems.len(), 1);
    for said in [&problems[0], &world.condition::<VectorPromotionConfig>("prod", "Ready")] {
        assert_has(said, "the nearest name is konfidence.cloud/require-source-active");
    }
}

#[test]
fn g23_a_waiting_vector_stays_out_once_its_source_has_gone_back() {
    let mut world = World::with(&format!("gates: [{HOURS}]"));
    world.publish("prod", 2);
    world.publish("prod", 1);
    world.wait(HOUR);
    assert_eq!(world.get::<Stage>("prod")["status"]["vectorHistory"], json!([vector(1)]));
}

#[test]
fn g23_a_waiting_vector_does_not_replace_the_hotfix_of_another_config() {
    let mut world = World::with("gates: [{name: ticket, reported: {users: [ci]}}]");
    let spec = yaml("source: {kind: VectorTemplate, name: test}, target: {kind: Stage, landscape: eu, name: prod}");
    world.publish("prod", 2);
    world.write::<VectorPromotionConfig>("hotfix", json!({"spec": spec}));
    world.publish("test", 3);
    for version in [3, 2] {
        block_on(world.policies.report(&prod(), &CheckReport::new("ticket", vector(version), true, ""), &user("ci")))
            .unwrap();
        assert_eq!(world.state(), (3, 3, 100));
    }
    assert_eq!(world.closed(), ["Overtaken"]);
}

#[test]
fn g30_g31_a_rollback_passes_what_its_user_may_and_the_bad_vector_needs_an_override_to_return() {
    let mut world = World::new();
    (1..5).for_each(|version| world.publish("prod", version));
    world.roll_back();
    assert_eq!(world.state(), (3, 3, 100));
    world.policy("main", &format!("gates: [{HOURS}, {VOTE}, {{name: ticket, reported: {{users: [ci]}}}}], rollout: {{steps: [{{traffic: 0, approval: true}}]}}"));
    assert_eq!((world.roll_back().overridden, world.state()), (vec!["hours".into()], (2, 2, 100)));
    world.policy("main", "gates: []");
    world.promote(4, "anna", "once more");
    assert_eq!(world.closed(), ["RolledBack"]);
    world.overrule("rolled-back");
    assert_eq!(world.state(), (2, 4, 0));
}

#[test]
fn g13_a_mistake_is_reported_and_opens_nothing() {
    let check =
        |check: &str| format!("rollout: {{steps: [{{traffic: 0, checks: [a]}}], checks: [{{name: a, {check}}}]}}");
    for (policy, said) in [
        ("gates: [{name: a, window: {kind: allow, schedule: '0 0 30 2 *', duration: 1h}}]", "never"),
        (
            "gates: [{name: a, window: {kind: deny, schedule: '0 0 * * *', duration: 1h, timeZone: Mars/Base}}]",
            "Mars/Base",
        ),
        (
            "gates: [{name: a, freeze: {from: '2020-02-01T00:00:00Z', until: '2020-01-01T00:00:00Z'}}]",
            "correct from or until",
        ),
        ("gates: [{name: a, approvals: {required: 0}}]", "require at least 1"),
        ("gates: [{name: a, servedIn: [{landscape: eu, name: prod}]}]", "cycle"),
        ("gates: [{name: a, servedIn: [{landscape: eu, name: nowhere}]}]", "eu/nowhere"),
        ("gates: [{name: a, moonPhase: full}]", "moonPhase"),
        ("rollout: {steps: [{traffic: 50}, {traffic: 10}]}", "never go down"),
        ("rollout: {steps: [{traffic: 101}]}", "write 0 to 100"),
        ("rollout: {steps: [{traffic: 10, checks: [a]}]}", "unknown check"),
        (&check("prometheus: {server: main, query: up}"), "give it min or max"),
        (&check("prometheus: {server: main, preset: TraefikErrorRate, max: 1}"), "a share is at most 1"),
        (&check("prometheus: {server: main, preset: TraefikErrorRate, min: 99}"), "give it a max and no min"),
        (&check("prometheus: {server: main, preset: TraefikLatencyP99, max: 5}"), "measures up to 5 seconds"),
        (&check("prometheus: {server: main, query: 'up{job=\"$id\"}', min: 1}"), "${id}"),
        (&check("prometheus: {server: main, query: 'up{job=\"{{args.service}}\"}', min: 1}"), "${"),
        ("rollout: {watch: {checks: [a], duration: 1m}}", "unknown check"),
        ("gate: []", "gate"),
        (&check("http: {server: main, path: '/${vector}'}"), "unknown placeholder"),
    ] {
        let mut world = World::with(policy);
        world.publish("prod", 2);
        assert_eq!(world.state(), (1, 1, 100), "{policy}");
        assert_has(&json!(world.gates().promotions), said);
        assert!(!world.condition::<StagePolicy>("main", "Ready").starts_with("True"), "{policy}");
    }
    let mut world = World::with("rollout: {steps: [{traffic: 0}]}");
    world.policy("second", "rollout: {keepPrevious: 1h}");
    assert_has(&world.condition::<StagePolicy>("main", "Ready"), "False/InvalidPolicy: policy second has a rollout");
    world.policy("second", "target: {landscape: us}");
    assert_has(&world.condition::<StagePolicy>("second", "Ready"), "False/TargetNotFound: Landscape us");
    assert_has(&world.condition::<StagePolicy>("main", "Ready"), "True/Enforced");
}
