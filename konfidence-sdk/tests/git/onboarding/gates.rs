//! The gates in `konfidence.yaml`.

use konfidence_sdk::project::SetupHost;
use konfidence_sdk::types::policy::StagePolicy;
use konfidence_sdk_git::project::internal::Apps;
use serde_json::{Value, json};

use super::has;
use super::world::{Team, file, ready, story};

const ALL: &str = "approvals: 2, soak: 1h, window: {schedule: '0 9 * * MON-THU', duration: 7h, timeZone: Europe/Berlin}, \
                   checks: [{name: errors, for: 10m, prometheus: {server: main, query: 'e{a=\"${app}\",s=\"${stage}\"}', max: 0.1}}]";

#[test]
fn v61_the_keys_of_a_stage_become_its_policy() {
    let more = "}}, {name: up, for: 1m, http: {server: web, path: '/${app}'}}, {name: ci, reported: {users: [ci]}}]";
    let policy = json!(Apps::parse(&file(&ALL.replace("}}]", more))).unwrap().unwrap().environments[1].policy);
    let gates = json!([
        {"name": "approvals", "approvals": {"required": 2}},
        {"name": "soak", "servedIn": [{"landscape": "dev", "for": "1h0m0s"}]},
        {"name": "window", "window": {"kind": "allow", "schedule": "0 9 * * MON-THU", "duration": "7h0m0s", "timeZone": "Europe/Berlin"}},
    ]);
    let steps = json!([
        {"traffic": 100, "duration": "1m0s", "checks": ["errors", "up", "ci"]},
        {"traffic": 100, "duration": "9m0s", "checks": ["errors"]},
    ]);
    assert_eq!([&policy["gates"], &policy["rollout"]["steps"]], [&gates, &steps]);
    assert_eq!(policy["rollout"]["checks"][0]["prometheus"]["query"], r#"e{a="${stage}",s="prod"}"#);
    assert_eq!(policy["rollout"]["checks"][1]["http"]["path"], "/${stage}");
}

#[test]
fn v61_v63_a_mistake_has_its_field_and_its_line() {
    story(|team| {
        for (right, wrong, field, line) in [
            ("approvals: 2", "approvals: 0", "prod.approvals", 5),
            ("1h", "", "prod.soak", 5),
            ("1h", "1 month", "prod.soak", 5),
            ("MON-THU", "MON-THU *", "prod.window.schedule", 5),
            ("* * MON-THU", "30 2 *", "prod.window.schedule", 5),
            ("7h", "0s", "prod.window.duration", 5),
            ("Berlin", "Bonn", "prod.window.timeZone", 5),
            ("${app}", "{app}", "prod.checks[0].prometheus.query", 5),
            ("${app}", "${namespace}", "prod.checks[0].prometheus.query", 5),
            (", max: 0.1", "", "prod.checks[0]", 5),
            ("10m", "0s", "prod.checks[0].for", 5),
            ("}}]", "}}, {name: errors}]", "prod.checks[1].name", 5),
            ("}}]", "}}, {name: other}]", "prod.checks[1]", 5),
            ("dev: {}", "dev: {soak: 1h}", "dev.soak", 4),
        ] {
            let refusal = team.plan(&file(ALL).replace(right, wrong), |_| ()).err().unwrap().to_string();
            has(&refusal, &format!("stages.{field}: "));
            has(&refusal, &format!("line {line}"));
        }
    });
}

#[test]
fn v92_settings_are_read_as_people_write_them() {
    let policy = |text: &str| Apps::parse(text).unwrap().map(|apps| json!(apps.environments[1].policy));
    let spelled = file(&ALL.replace("1h", "1H").replace("7h", "420min").replace("10m", "10 min"));
    let anchored = format!("x-gates: &gates {{{ALL}}}\n{}", file("<<: *gates"));
    assert_eq!([policy(&spelled), policy(&anchored)], [policy(&file(ALL)), policy(&file(ALL))]);
    for (prod, remedy) in [
        ("approvals: true", "write `approvals: 2`, or `approval: true`"),
        ("approval: 2", "write `approvals: 2`"),
        ("window: []", "list 1 to 8 windows"),
        ("window: ", "or a list of windows"),
        ("x-gates: 1", "unknown field"),
    ] {
        has(&policy(&file(prod)).unwrap_err(), remedy);
    }
}

#[test]
fn v92_a_version_enters_during_either_window() {
    const NIGHT: &str = "{schedule: '0 2 * * *', duration: 1h}";
    story(|team| {
        let one = format!("approval: false, window: {NIGHT}");
        let two = format!("approval: false, window: [{NIGHT}, {{schedule: '* 9-16 * * 1-5', duration: 8h}}]");
        let shown = team.set_up(&one, |_| ());
        has(
            &shown,
            "the gate window of the stage prod next opens on Tue 2027-01-05 02:00 UTC, and closes on Tue 2027-01-05 03:00",
        );
        assert!(!shown.contains("overlap"), "{shown}");
        team.change("cart/dev", "tag: v2");
        assert_eq!(team.values("cart/prod"), "tag: v1");

        let shown = team.set_up(&two, |_| ());
        for part in [
            "loosens a gate or check: the gate window-2",
            "open until Tue 2027-01-05 00:59",
            "window-2 of the stage prod overlap",
        ] {
            has(&shown, part);
        }
        assert_eq!(team.values("cart/prod"), "tag: v2");
        assert!(team.plan(&file(&one), |_| ()).unwrap().loosened_gates().is_empty());
    });
}

#[test]
fn v62_a_gate_is_loosened_only_with_consent() {
    story(|team| {
        team.set_up(ALL, |_| ());
        for (old, new, loosens) in [
            ("approvals: 2", "approvals: 3", false),
            ("approvals: 2", "approvals: 1", true),
            ("approvals: 2,", "", true),
            ("approvals: 2", "approvals: 2, approval: false", true),
            ("1h", "2h", false),
            ("1h", "59m", true),
            ("7h", "6h", false),
            ("7h", "8h", true),
            ("THU", "FRI", true),
            ("10m", "20m", false),
            ("10m", "5m", true),
            ("0.1", "0.2", true),
            ("errors", "renamed", true),
        ] {
            let plan = team.plan(&file(&ALL.replace(old, new)), |_| ()).unwrap();
            assert_eq!(plan.loosened_gates().len(), usize::from(loosens), "{old} → {new}");
            assert!(plan.findings.iter().any(Result::is_err));
            if loosens {
                has(&ready(team.project.set_up(&plan, team)).unwrap_err().to_string(), "--allow-loosening");
            }
        }
        team.commit("cart/dev", "{}");
        has(
            &team.plan(&file(ALL), |_| ()).unwrap().loosened_gates().concat(),
            "prod no longer wait until the version has run in dev",
        );
        team.commit("cart/dev", "tag: v1");
        let outdated = team.plan(&file(&ALL.replace("1h", "2h")), |_| ()).unwrap();
        team.set_up(&ALL.replace("1h", "3h"), |_| ());
        has(&ready(team.project.set_up(&outdated, team)).unwrap_err().to_string(), "was changed after setup read it");
    });
}

#[test]
fn v62_no_version_slips_between_an_old_gate_and_a_new_one() {
    story(|team| {
        team.set_up("approval: false, soak: 1h", |_| ());
        team.commit("cart/dev", "tag: v2");
        team.wait();
        for prod in ["soak: 1s", "approval: false, soak: 1h", "approval: true"] {
            team.set_up(prod, |_| ());
            assert_eq!(team.values("cart/prod"), "tag: v1", "{prod}");
        }
        assert_eq!(team.all::<StagePolicy>().len(), 0);
    });
}

#[test]
fn v62_policies_of_people_stay_and_orphans_are_named() {
    story(|team| {
        team.set_up("soak: 1h", |_| ());
        for (name, spec) in [
            ("renamed", json!({"target": {"landscape": "production"}})),
            ("of-app", json!({"target": {"landscape": "prod", "stages": ["basket"]}})),
            ("slow", json!({"target": {"landscape": "prod"}, "rollout": {"steps": [{"traffic": 100}]}})),
        ] {
            let metadata = json!({"namespace": "shop", "name": name});
            ready(team.apply(&json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": "StagePolicy", "metadata": metadata, "spec": spec}))).unwrap();
        }
        has(
            &team.plan(&file(ALL), |_| ()).err().unwrap().to_string(),
            "the StagePolicy slow already defines a `rollout`",
        );
        let shown = team.set_up("", |request| request.prunes = true);
        has(&shown, "the StagePolicy renamed refers to the stage production");
        has(&shown, "the StagePolicy of-app refers to the app basket in prod");
        assert_eq!(team.all::<StagePolicy>().len(), 3);
    });
}

#[test]
fn v133_a_provider_without_an_api_is_refused() {
    story(|team| {
        let with = |provider: &str| file("").replace("git: {", &format!("git: {{provider: {provider}, "));
        let refusal = team.plan(&with("azure"), |_| ()).err().unwrap().to_string();
        has(&refusal, "git.provider: Konfidence has no API for \"azure\"");
        assert!(team.plan(&with("forgejo"), |_| ()).is_ok());
    });
}

/// Applies the policy `own` with one gate, and returns its condition `Ready`.
fn own_policy(team: &Team, target: &Value, mut gate: Value) -> String {
    gate["name"] = "own".into();
    let policy = json!({
        "apiVersion": "konfidence.cloud/v1alpha1", "kind": "StagePolicy",
        "metadata": {"namespace": "shop", "name": "own"},
        "spec": {"target": target, "gates": [gate]},
    });
    ready(team.apply(&policy)).unwrap();
    readiness(team)
}

fn readiness(team: &Team) -> String {
    let policies = team.all::<StagePolicy>();
    let conditions = policies[0]["status"]["conditions"].as_array().unwrap();
    let ready = conditions.iter().find(|condition| condition["type"] == "Ready").unwrap();
    format!("{} {}", ready["reason"], ready["message"])
}

#[test]
fn v130_a_served_in_that_can_never_open_is_named() {
    story(|team| {
        team.add("pay/prod", "tag: v1");
        team.set_up("", |_| ());
        let pay = json!({"landscape": "prod", "stages": ["pay"]});
        let served_in = |landscape: &str, name: &str| json!({"servedIn": [{"landscape": landscape, "name": name}]});
        has(
            &own_policy(team, &pay, served_in("dev", "cart")),
            "InvalidPolicy\" \"servedIn names dev/cart, which is another app",
        );

        let namesake = json!({"servedIn": [{"landscape": "dev"}]});
        has(&own_policy(team, &pay, namesake), "TargetNotFound\" \"Stage dev/pay of servedIn");
        team.add("pay/dev", "tag: v1");
        team.set_up("", |_| ());
        has(&readiness(team), "Enforced");

        own_policy(team, &json!({"landscape": "dev", "stages": ["cart"]}), served_in("prod", "cart"));
        has(&team.set_up("", |_| ()), "prod gets its versions through dev, so the gate never opens");
    });
}

#[test]
fn v134_pruning_joins_two_apps_and_names_what_they_lose() {
    story(|team| {
        team.add("pay/dev", "tag: v2");
        team.add("pay/prod", "tag: v1");
        team.set_up("", |_| ());
        own_policy(team, &json!({"landscape": "prod", "stages": ["pay"]}), json!({"approvals": {"required": 2}}));
        let joined = |name: &str, prod: &str| {
            file(prod).replace("{fields: [{file: '{app}/", &format!("{{name: {name}, fields: [{{file: '*/"))
        };
        has(&team.plan(&joined("cart", ""), |_| ()).err().unwrap().to_string(), "pass --prune to remove dev/pay");

        let pruning = |file: &str| team.plan(file, |request| request.prunes = true).unwrap();
        has(&pruning(&joined("all", "approval: false")).loosened_gates().concat(), "no longer wait for an approval");
        let mut plan = pruning(&joined("cart", ""));
        assert_eq!(plan.loosened_gates(), ["the StagePolicy own of prod/pay does not cover prod/cart"]);
        plan.allow_loosening();
        let head = team.head();
        ready(team.project.set_up(&plan, team)).unwrap();
        team.wait();
        has(&team.status(), "cart | v1 | v1 |\ncart/pay | v2 | v1 → v2 waits for approval |");
        assert_eq!(team.head(), head);
    });
}
