//! What is announced, and how it is delivered. The tests of the command line have the formats, over HTTP.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::outgoing::{Request, Response};
use konfidence_types::VectorTemplate;
use konfidence_types::notification::Notifier;
use konfidence_types::upgrade::UpgradeRun;

use super::world::*;

fn notifying(policy: &str, fields: &str) -> World {
    let mut world = World::with(policy);
    add_notifier(&mut world, fields);
    world
}

pub(super) fn add_notifier(world: &mut World, fields: &str) {
    world.write::<Secret>(
        "hook",
        json!({"stringData": {"url": "https://chat.example/t0ken\n", "signingSecret": "a".repeat(32)}}),
    );
    world.write::<Notifier>("chat", json!({"spec": yaml(&format!("secretRef: {{name: hook}}, {fields}"))}));
    world.settle();
}

pub(super) fn titles(requests: &[Request]) -> Vec<Value> {
    let bodies = requests.iter().map(|it| serde_json::from_str::<Value>(it.body.as_ref().unwrap()).unwrap());
    bodies.flat_map(|body| body["data"]["notices"].as_array().unwrap().clone()).map(|it| it["title"].clone()).collect()
}

#[test]
fn n1_each_occasion_is_announced_once_and_nothing_from_before_the_notifier() {
    let policy = "gates: [{name: vote, approvals: {required: 1}}], rollout: {steps: [{traffic: 0, approval: true}]}";
    let mut world = notifying(policy, "type: Webhook, stages: [prod], upgradePlans: [ovens]");
    world.publish("test", 2);
    world.publish("prod", 2);
    world.overrule("vote");
    world.abort().unwrap();
    world.wait(1);
    world.roll_back();
    world.wait(10);
    let run =
        yaml("spec: {upgradePlanRef: {name: ovens}}, status: {state: Failed, finishedAt: '2026-09-01T06:00:15Z'}");
    world.write::<UpgradeRun>("ovens-1", run);
    world.restart();
    world.wait(60);
    let expected = [
        "menu:2 needs approval for eu/prod",
        "olga overrides vote of eu/prod for menu:2",
        "menu:2 needs approval to continue in eu/prod",
        "menu:2 is aborted in eu/prod",
        "eu/prod is rolled back to menu:1",
        "eu/prod serves menu:1",
        "The upgrade ovens-1 of the plan ovens has failed",
    ];
    assert_eq!(titles(&world.sent()), expected);
}

#[test]
fn n2_n3_a_message_survives_an_outage_and_a_restart_under_its_id() {
    let mut world = notifying("", "type: Webhook, events: [Serves]");
    world.answer(|_| {
        Ok(changed(Response::new(429, ""), |it| it.headers = [("retry-after".into(), "1000".into())].into()))
    });
    (2..5).for_each(|version| world.publish("prod", version));
    world.restart();
    world.wait(HOUR);
    assert_has(&world.condition::<Notifier>("chat", "Ready"), "False/Unavailable");
    let refused = world.sent();
    world.answer(|_| Ok(Response::new(204, "")));
    world.wait(HOUR);
    let accepted = world.sent();
    let distinct: BTreeSet<_> = refused.iter().chain(&accepted[..1]).map(|it| (&it.headers[1], &it.body)).collect();
    assert_eq!((refused.len(), distinct.len()), (4, 1));
    assert_eq!(titles(&accepted), [2, 3, 4].map(|version| format!("eu/prod serves menu:{version}")));
}

#[test]
fn n4_a_burst_becomes_a_digest() {
    let mut world = notifying("", "type: Teams");
    (2..14).for_each(|version| world.publish("prod", version));
    world.wait(60);
    let sent = world.sent();
    assert_eq!(sent.len(), 2);
    for part in ["serves menu:13", "And 1 more"] {
        assert_has(sent[1].body.as_ref().unwrap(), part);
    }
}

#[test]
fn n5_a_message_that_can_never_arrive_is_counted_in_the_next() {
    let mut world = notifying("", "type: Slack");
    world.answer(|_| Ok(Response::new(400, "")));
    world.publish("prod", 2);
    world.wait(HOUR);
    assert_eq!(world.sent().len(), 1);
    world.publish("prod", 3);
    assert_has(world.sent()[0].body.as_ref().unwrap(), "And 1 more");
}

#[test]
fn n8_a_misspelt_stage_and_a_quoted_url_are_reported() {
    let mut world = notifying("", "type: Slack, stages: [prod, eu/*, porod]");
    assert_has(&world.condition::<Notifier>("chat", "StagesFound"), "matches porod in");
    world.write::<Secret>("hook", json!({"stringData": {"url": "'https://chat.example/'"}}));
    world.publish("prod", 2);
    assert_has(&world.condition::<Notifier>("chat", "Ready"), "False/SecretInvalid");
}

#[test]
fn n1_a_stage_without_delivery_a_lift_and_a_policy_that_closes_a_selected_stage_are_announced() {
    let mut world = World::without(vec!["delivery"]);
    world.policy("main", "gates: []");
    add_notifier(&mut world, "type: Webhook, stages: [prod]");
    world.publish("prod", 1);
    world.lift("main");
    world.policy("odd", "gates: [{name: a, moonPhase: full}]");
    world.wait(60);
    let expected = ["menu:1 is promoted to eu/prod", "eu/prod: olga lifted policy main", "StagePolicy odd has failed"];
    assert_eq!(titles(&world.sent()), expected);
}

/// V81
#[test]
fn n1_an_outage_of_git_is_announced_once_at_each_end() {
    let mut world = notifying("", "type: Webhook, events: [Failed], stages: [prod]");
    let since = world.clock.now();
    let record = |world: &mut World, ended: Option<jiff::Timestamp>| {
        let outage =
            json!({"repository": "r", "cause": "AccessRefused", "message": "", "since": since, "ended": ended});
        let ledger = json!({"entries": [{"vector": vector(1)}], "outage": outage}).to_string();
        for stage in ["test", "prod"] {
            world.write::<Stage>(stage, json!({"metadata": {"annotations": {"konfidence.cloud/versions": ledger}}}));
        }
    };
    record(&mut world, None);
    world.wait(59);
    assert!(world.sent().is_empty());
    world.wait(HOUR);
    assert_eq!(titles(&world.sent()), ["Promotion through the repository r has stopped"]);
    let now = world.clock.now();
    record(&mut world, Some(now));
    world.restart();
    world.wait(HOUR);
    assert_eq!(titles(&world.sent()), ["Promotion through the repository r works again"]);
}

#[test]
fn n2_an_edit_keeps_what_was_to_be_sent_and_adds_no_old_news() {
    let mut world = notifying("", "type: Webhook, stages: [prod]");
    world.down = vec!["notification"];
    for stage in ["prod", "test"] {
        world.publish(stage, 2);
    }
    world.write::<Notifier>("chat", yaml("spec: {stages: [prod, test]}"));
    world.down.clear();
    world.wait(60);
    assert_eq!(titles(&world.sent()), ["eu/prod serves menu:2"]);
}

#[test]
fn n5_a_receiver_that_is_gone_gets_nothing_more_until_an_edit() {
    let mut world = notifying("", "type: Webhook");
    world.answer(|_| Ok(Response::new(410, "")));
    (2..4).for_each(|version| world.publish("prod", version));
    world.wait(HOUR);
    assert_eq!(world.sent().iter().map(|it| it.timeout.as_secs()).collect::<Vec<_>>(), [30]);
    world.answer(|_| Ok(Response::new(204, "")));
    world.write::<Notifier>("chat", yaml("spec: {events: [Serves]}"));
    world.wait(60);
    assert_eq!(titles(&world.sent()).len(), 2);
}

/// V124
#[test]
fn n1_a_pull_request_is_announced_once_when_its_merge_is_due() {
    let mut world = notifying("", "type: Slack, events: [NeedsApproval], stages: [prod]");
    let due = world.clock.now() + jiff::SignedDuration::from_mins(2);
    let link = "https://git.example/deploy/pulls/7";
    let awaited = json!({"link": link, "vector": "git//versions:web=v1", "goesBack": true, "due": due});
    let ledger = json!({"entries": [{"vector": "git//versions:web=v2"}], "awaitedMerge": awaited}).to_string();
    world.write::<Stage>("prod", json!({"metadata": {"annotations": {"konfidence.cloud/versions": ledger}}}));
    world.wait(119);
    assert!(world.sent().is_empty());
    world.wait(HOUR);
    world.restart();
    world.wait(HOUR);
    let [sent] = &world.sent()[..] else { panic!("one message") };
    for part in ["is not rolled back to web v1 until its pull request is merged", &format!("<{link}|Review>")] {
        assert_has(sent.body.as_ref().unwrap(), part);
    }
}

/// V125
#[test]
fn n1_approvers_are_called_only_when_the_source_has_passed() {
    let mut world =
        notifying("rollout: {steps: [{traffic: 50, duration: 10m}]}", "type: Webhook, events: [NeedsApproval]");
    world.publish("test", 1);
    world.promote_onward();
    world.write::<VectorPromotionConfig>("onward", yaml("spec: {requireApproval: true}"));
    world.publish("prod", 2);
    world.wait(300);
    let offers =
        world.all::<VectorPromotion>().into_iter().filter(|it| it["spec"]["vectorPromotionConfigName"] == "onward");
    assert_eq!(offers.map(|it| it["spec"]["vector"].clone()).collect::<Vec<_>>(), [vector(2)]);
    assert!(world.sent().is_empty());
    world.wait(HOUR);
    assert_eq!(titles(&world.sent()), ["menu:2 needs approval for eu/test"]);
}

/// V125
#[test]
fn n1_a_promotion_with_all_its_votes_calls_nobody() {
    let gates =
        "gates: [{name: vote, approvals: {required: 2}}, {name: sale, freeze: {until: '2027-01-01T00:00:00Z'}}]";
    for (voters, calls) in [(&["anna"][..], 1), (&["anna", "ben"], 0)] {
        let mut world = notifying(gates, "type: Webhook, events: [NeedsApproval]");
        world.down = vec!["notification"];
        world.publish("prod", 2);
        for voter in voters {
            world.approve(voter).unwrap();
        }
        world.down.clear();
        world.wait(60);
        assert_eq!(world.sent().len(), calls);
    }
}

fn give_to(world: &mut World, stage: &str, team: &str) {
    world.write::<Stage>(stage, json!({"metadata": {"labels": {"konfidence.cloud/team": team}}}));
}

#[test]
fn n20_a_notifier_of_a_team_hears_only_of_its_stages() {
    for (selection, expected) in [
        ("teams: [payments]", &["eu/prod serves menu:2", "StagePolicy odd has failed"][..]),
        ("teams: [docs]", &["eu/test serves menu:2"]),
        ("teams: [payments], stages: [test]", &[]),
    ] {
        let mut world = World::with("");
        give_to(&mut world, "prod", "payments");
        give_to(&mut world, "test", "docs");
        add_notifier(&mut world, &format!("type: Webhook, {selection}"));
        for stage in ["test", "prod"] {
            world.publish(stage, 2);
        }
        world.policy("odd", "gates: [{name: a, moonPhase: full}]");
        world.wait(60);
        assert_eq!(titles(&world.sent()), expected, "{selection}");
    }
    let world = notifying("", "type: Slack, teams: [paymnets]");
    assert_has(&world.condition::<Notifier>("chat", "StagesFound"), "no Stage belongs to paymnets in spec.teams");
}

#[test]
fn n20_the_votes_that_another_team_needs_call_nobody() {
    for (team, calls) in [("payments", 1), ("docs", 0)] {
        let mut world = notifying("gates: [{name: sale, freeze: {}}]", "type: Webhook, events: [NeedsApproval]");
        give_to(&mut world, "prod", team);
        world.policy("votes", "target: {team: payments}, gates: [{name: vote, approvals: {required: 1}}]");
        world.publish("prod", 2);
        world.wait(60);
        assert_eq!(world.sent().len(), calls, "{team}");
    }
}

#[test]
fn n21_a_check_that_waits_for_its_report_is_announced_once_for_each_attempt() {
    let policy = "rollout: {checks: [{name: e2e, reported: {users: [ci]}}], steps: [{traffic: 10, checks: [e2e]}]}";
    let mut world = notifying(policy, "type: Webhook, events: [NeedsReport]");
    world.publish("prod", 2);
    for _ in 0..2 {
        world.wait(60);
        world.restart();
        world.wait(60);
        let sent = world.sent();
        assert_eq!(titles(&sent), ["menu:2 needs a report for the check e2e in eu/prod"]);
        let command = format!("`konfidence report stage/eu/prod e2e passed --vector {} -n bakery`", vector(2));
        assert_has(sent[0].body.as_ref().unwrap(), &command);
        world.abort().unwrap();
        world.wait(60);
        assert!(world.sent().is_empty());
        world.retry().unwrap();
    }
}

#[test]
fn n22_a_file_that_stays_unapplied_is_announced_once() {
    for (selection, lasts, calls) in
        [("", 290, 0), ("", HOUR, 1), (", teams: [docs]", HOUR, 0), (", teams: [docs], events: [FileDiffers]", HOUR, 1)]
    {
        let mut world = notifying("", &format!("type: Webhook{selection}"));
        for (status, time) in [("False", lasts), ("True", HOUR)] {
            let since = world.clock.now();
            let applied = json!({"type": "FileApplied", "status": status, "reason": "Any", "message": "", "lastTransitionTime": since});
            let spec = json!({"uploadTarget": "git//versions", "components": [{"name": "git//versions"}]});
            world.write::<VectorTemplate>("git", json!({"spec": spec, "status": {"conditions": [applied]}}));
            world.wait(time);
        }
        assert_eq!(titles(&world.sent()), ["The konfidence.yaml of bakery is not applied"; 1][..calls], "{selection}");
    }
}

#[test]
fn n23_a_chat_message_links_to_the_source_changes_from_the_older_version_to_the_newer() {
    let url = "https://git.example/web/compare/1a2b3c4...5d6e7f8";
    let [old, new] = ["sha-1a2b3c4", "sha-5d6e7f8"].map(|tag| format!("git//versions:web={tag}"));
    for (receiver, present, wanted, expected) in [
        ("Slack", &old, &new, format!("<{url}|Changes>")),
        ("Slack", &new, &old, format!("<{url}|Changes>")),
        ("Teams", &old, &new, format!(r#""url":"{url}""#)),
        ("Webhook", &old, &new, format!(r#""changes":["{url}"]"#)),
    ] {
        let mut world = notifying("", &format!("type: {receiver}, events: [NeedsApproval]"));
        let (link, due) = ("https://git.example/deploy/pulls/7", world.clock.now());
        let ledger = json!({
            "entries": [{"vector": present}],
            "awaitedMerge": {"link": link, "vector": wanted, "goesBack": *wanted == old, "due": due},
            "changesUrl": "https://git.example/{component}/compare/{fromCommit}...{toCommit}",
        });
        let annotations = json!({"konfidence.cloud/versions": ledger.to_string()});
        world.write::<Stage>("prod", json!({"metadata": {"annotations": annotations}}));
        world.wait(60);
        assert_has(world.sent()[0].body.as_ref().unwrap(), &expected);
    }
}
