//! The `teams` of `konfidence.yaml`, and their set-up.

use std::cell::Cell;
use std::time::Duration;

use futures::FutureExt;
use futures::executor::block_on;
use konfidence_sdk::project::pushes::PushesError;
use konfidence_sdk::project::{Place, ProjectError, Request, SetupHost, SetupPlan, SetupRequest, TestProject};
use konfidence_sdk::store::{Key, Object, ObjectStore, Patch};
use konfidence_sdk::types::Stage;
use konfidence_sdk::types::policy::{Author, StagePolicy};
use konfidence_sdk_git::project::internal::Apps;
use serde_json::{Value, json};

const TEAM: &str = "konfidence.cloud/team";
const WINDOW: &str = "window: {schedule: '0 9 * * MON', duration: 1h}";
const CHECK: &str = "checks: [{name: e2e, reported: {users: [ci]}}]";

#[track_caller]
fn has(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in:\n{text}");
}

/// Returns a file whose fifth line has the teams.
fn file(prod: &str, teams: &str) -> String {
    let teams = if teams.is_empty() { String::new() } else { format!("teams: {{{teams}}}") };
    format!(
        "project: shop\ngit: {{url: 'https://git.example/shop'}}\nstages: {{dev: {{}}, prod: {{{prod}}}}}\n\
         apps: [{{fields: [{{file: '{{app}}/{{stage}}.yaml', path: tag}}]}}]\n{teams}"
    )
}

fn team(name: &str, apps: &str, prod: &str) -> String {
    format!("{name}: {{apps: [{apps}], stages: {{prod: {{{prod}}}}}}},")
}

/// Returns a project in which cart and web have v1.
fn shop(prod: &str, teams: &str) -> TestProject {
    let files = ["cart/dev.yaml", "cart/prod.yaml", "web/dev.yaml", "web/prod.yaml"].map(|path| (path, "tag: v1"));
    block_on(TestProject::new(&file(prod, teams), &files)).unwrap()
}

fn plan_with(shop: &TestProject, file: &str, options: fn(&mut SetupRequest)) -> Result<SetupPlan, ProjectError> {
    let mut request = shop.setup_request(file);
    options(&mut request);
    let mut plan = block_on(shop.project().plan_setup(&request, shop))?;
    plan.allow_loosening();
    Ok(plan)
}

fn plan(shop: &TestProject, prod: &str, teams: &str) -> SetupPlan {
    plan_with(shop, &file(prod, teams), |_| ()).unwrap()
}

fn set_up(shop: &TestProject, plan: &SetupPlan) {
    block_on(shop.project().set_up(plan, shop)).unwrap();
    wait(shop);
}

fn wait(shop: &TestProject) {
    block_on(shop.advance(Duration::from_mins(4))).unwrap();
}

fn release(shop: &TestProject, app: &str) {
    block_on(shop.commit(Place { landscape: "dev", name: app }, "v2")).unwrap();
    wait(shop);
}

fn in_prod(shop: &TestProject, app: &str) -> String {
    block_on(shop.version(Place { landscape: "prod", name: app })).unwrap()
}

fn add_app(shop: &TestProject, app: &str) {
    for stage in ["dev", "prod"] {
        shop.git().commit("main", &format!("{app}/{stage}.yaml"), "tag: v1");
    }
    wait(shop);
}

fn all<K: Object>(shop: &TestProject) -> Vec<Value> {
    shop.project().store().collection::<K>().list(None).items.iter().map(|object| object.json().clone()).collect()
}

/// Returns the label of each app in prod.
fn labels(shop: &TestProject) -> Value {
    let stages = all::<Stage>(shop).into_iter().map(|stage| stage["metadata"].clone());
    let of_prod = stages.filter(|it| it["namespace"] == "shop-prod-stage");
    of_prod.map(|it| (it["name"].as_str().unwrap().to_owned(), it["labels"][TEAM].clone())).collect()
}

/// Returns the target of each policy.
fn policies(shop: &TestProject) -> Value {
    let policies = all::<StagePolicy>(shop).into_iter();
    policies.map(|it| (it["metadata"]["name"].as_str().unwrap().to_owned(), it["spec"]["target"].clone())).collect()
}

fn notes(shop: &TestProject) -> String {
    let table = block_on(shop.project().versions()).unwrap().unwrap();
    table.notes.iter().map(|note| note.text.as_str()).collect::<Vec<_>>().join("\n")
}

#[test]
fn v153_a_key_of_a_team_replaces_that_of_the_stage() {
    let strict = format!("approvals: 2, soak: 1h, watch: 1h, {WINDOW}, {CHECK}");
    for (stage, of_team, result) in [
        (&*strict, "", strict.clone()),
        (&strict, "approvals: 3, soak: 4h, watch: 0s", format!("approvals: 3, soak: 4h, watch: 0s, {WINDOW}, {CHECK}")),
        (&strict, "approval: false, window: [], checks: []", "approval: false, soak: 1h, watch: 1h".into()),
        ("approvals: 2", "approval: true", "approvals: 2".into()),
        ("approvals: 2", "approval: false, approvals: 3", "approval: false, approvals: 3".into()),
        ("approval: false", &strict, format!("approval: false, {strict}")),
        ("", "pullRequest: true", "pullRequest: true".into()),
        ("pullRequest: true", "autoMerge: true", "autoMerge: true".into()),
        ("autoMerge: true", "autoMerge: false", "pullRequest: true".into()),
        ("autoMerge: true", "pullRequest: false", String::new()),
    ] {
        let apps = Apps::parse(&file(stage, &team("pay", "cart", of_team))).unwrap().unwrap();
        let plain = Apps::parse(&file(&result, "")).unwrap().unwrap();
        let (mut target, mut policy) = (plain.environments[1].target.clone(), plain.environments[1].policy.clone());
        target.app.as_mut().unwrap().team = Some("pay".into());
        if let Some(policy) = &mut policy {
            policy.target.team = Some("pay".into());
        }
        let own = &apps.teams[0].environments[1];
        assert_eq!((&own.target, &own.policy), (&target, &policy), "{stage} with {of_team}");
    }
}

#[test]
fn v153_the_host_is_asked_about_each_way_of_writing_once() {
    let teams = [team("a", "cart", "pullRequest: true"), team("b", "web", "pullRequest: true"), team("c", "pay", "")];
    let apps = Apps::parse(&file("", &teams.concat())).unwrap().unwrap();
    let ways: Vec<_> = apps.ways_of_writing().into_iter().map(|(stage, target)| (stage, target.pull_request)).collect();
    assert_eq!(ways, [("dev", false), ("prod", false), ("prod", true)]);
}

#[test]
fn v154_approvers_become_a_gate_of_each_stage() {
    let votes = |required: i32| json!({"required": required, "groups": ["leads"], "exclusive": true});
    let of_people = json!({"required": 1, "groups": ["leads"], "exclusive": true, "exceptAutomatic": true});
    for (prod, gate, requires_approval) in [
        ("", votes(1), true),
        ("approvals: 2", votes(2), true),
        ("pullRequest: true", votes(1), true),
        ("approval: false", of_people.clone(), false),
    ] {
        let apps = Apps::parse(&file(prod, "pay: {apps: cart, approvers: leads}")).unwrap().unwrap();
        let stages = &apps.teams[0].environments;
        let gates = [0, 1].map(|at| json!(stages[at].policy.as_ref().unwrap().gates.last().unwrap().approvals));
        assert_eq!(gates, [of_people.clone(), gate], "{prod}");
        assert_eq!(stages[1].target.flow.as_ref().unwrap().require_approval, requires_approval, "{prod}");
    }
}

#[test]
fn v153_v155_a_mistake_of_a_team_has_its_field_and_its_line() {
    let shop = shop("", "");
    let of_prod = |keys: &str| team("pay", "cart", keys);
    let query = "checks: [{name: errors, prometheus: {server: main, query: up}}]";
    for (teams, field, remedy) in [
        ("Pay: {apps: cart}".into(), "Pay", "lower-case"),
        ("pay: {apps: []}".into(), "pay.apps", "at least one app"),
        ("pay: {apps: '{app}'}".into(), "pay.apps", "without placeholders"),
        ("pay: {apps: cart, approvers: []}".into(), "pay.approvers", "list 1 to 32 groups"),
        ("pay: {apps: cart, approvers: }".into(), "pay.approvers", "list 1 to 32 groups"),
        ("pay: {apps: cart, stages: {prd: {}}}".into(), "pay.stages.prd", "name one of dev, prod"),
        ("pay: {apps: cart, stages: {dev: {soak: 1h}}}".into(), "pay.stages.dev.soak", "first stage"),
        (of_prod("cluster: eu"), "pay.stages.prod", "unknown field"),
        (of_prod("approvals: 0"), "pay.stages.prod.approvals", "from 1 to 32"),
        (of_prod("approval: "), "pay.stages.prod.approval", "has no value"),
        (of_prod("checks: "), "pay.stages.prod.checks", "has no value"),
        (of_prod("window: "), "pay.stages.prod.window", "list of windows"),
        (of_prod(query), "pay.stages.prod.checks[0]", "max"),
        ("a: {apps: 'c*'}, b: {apps: [web, cart]}".into(), "b.apps", "the app cart is in the teams a and b"),
    ] {
        let refusal = plan_with(&shop, &file("", &teams), |_| ()).err().expect(&teams).to_string();
        for part in [&format!("teams.{field}"), remedy, "line 5"] {
            has(&refusal, part);
        }
    }
    assert_eq!(
        plan(&shop, "", "pay: {apps: ['c*', ledger]}").notes,
        ["the pattern ledger of the team pay matches no app; correct it in `teams.pay.apps`, or remove it"]
    );
}

#[test]
fn v153_each_app_follows_its_team_and_a_freeze_holds_all() {
    let (prod, teams) = ("approvals: 2", team("docs", "web", "approval: false"));
    let shop = shop(prod, &teams);
    assert_eq!(labels(&shop), json!({"cart": null, "web": "docs"}));
    let request = Request::by("anna").comment("an incident");
    block_on(shop.project().freeze_landscape("prod", &request)).unwrap();
    release(&shop, "cart");
    release(&shop, "web");
    assert_eq!(in_prod(&shop, "web"), "v1");
    block_on(shop.project().unfreeze_landscape("prod", &request)).unwrap();
    wait(&shop);
    assert_eq!([in_prod(&shop, "cart"), in_prod(&shop, "web")], ["v1", "v2"]);
    assert_eq!(plan(&shop, prod, &teams).findings.into_iter().find_map(Result::err), None);
}

#[test]
fn v159_a_file_without_teams_stores_none() {
    let shop = shop("soak: 1h", "");
    let stored = || (labels(&shop), policies(&shop));
    let plain = (json!({"cart": null, "web": null}), json!({"setup-prod": {"landscape": "prod"}}));
    assert_eq!(stored(), plain);
    set_up(&shop, &plan(&shop, "soak: 1h", &team("pay", "cart", "")));
    let of_teams = json!({
        "setup-prod": {"landscape": "prod", "exceptTeams": ["pay"]},
        "setup-prod.pay": {"landscape": "prod", "team": "pay"},
    });
    assert_eq!(stored(), (json!({"cart": "pay", "web": null}), of_teams));
    set_up(&shop, &plan(&shop, "soak: 1h", ""));
    assert_eq!(stored(), plain);
}

#[test]
fn v159_a_trial_leaves_the_teams_out() {
    let apps = Apps::parse(&file("", "pay: {apps: cart, approvers: leads}")).unwrap().unwrap();
    assert!(Apps::parse(&apps.for_trial("https://git.example/clone")).unwrap().unwrap().teams.is_empty());
    has(&apps.notes_on_trial().concat(), "leaves out `teams`");
}

#[test]
fn v156_a_new_app_without_a_team_waits_for_a_set_up() {
    let teams = team("pay", "'pay-*'", "soak: 4h");
    let shop = shop("", &teams);
    let joining = || plan_with(&shop, &file("", &teams), |request| request.auto_join = Some(true)).unwrap();
    set_up(&shop, &joining());
    add_app(&shop, "pay-api");
    add_app(&shop, "stray");
    assert_eq!(labels(&shop), json!({"cart": null, "pay-api": "pay", "web": null}));
    has(&notes(&shop), "dev/stray was not added to the project automatically: the app is in no team");
    set_up(&shop, &joining());
    assert_eq!(labels(&shop), json!({"cart": null, "pay-api": "pay", "stray": null, "web": null}));
}

#[test]
fn v157_looser_rules_for_an_app_are_a_loosening() {
    const PAY: &str = "pay: {apps: [cart], approvers: [leads, seniors], stages: {prod: {soak: 4h}}}";
    let shop = shop("soak: 1h", PAY);
    let with_docs = |prod: &str| format!("{PAY}, {}", team("docs", "web", prod));
    let cases: [(String, &[&str]); _] = [
        (PAY.into(), &[]),
        (PAY.replace("pay", "payments"), &[]),
        (PAY.replace("4h", "5h"), &[]),
        (PAY.replace("4h", "3h"), &["in the stage prod of the team pay, the gate soak changes"]),
        (PAY.replace("4h", "4h, watch: 1m"), &["the stage prod of the team pay watches its releases for 1m"]),
        (PAY.replace(", seniors", ""), &[]),
        (PAY.replace("seniors", "all"), &["stage dev of the team pay", "to 1 required from all or leads"]),
        (PAY.replace("[cart]", "[cart, web]"), &[]),
        (with_docs(""), &[]),
        (with_docs("soak: 2h"), &[]),
        (
            with_docs("soak: 5m"),
            &["moving web from no team to the team docs: in the stage prod, the gate soak changes"],
        ),
        (with_docs("approval: false"), &["team docs: promotions into the stage prod no longer wait for an approval"]),
        (format!("{PAY}, {}", team("new", "none", "approval: false, soak: 0s")), &[]),
        (
            String::new(),
            &[
                "moving cart from the team pay to no team: in the stage prod, the gate soak changes from a soak of 4h",
                "the gate approvers is removed from the stage dev",
                "the gate approvers is removed from the stage prod",
            ],
        ),
    ];
    for (teams, parts) in cases {
        let plan = plan(&shop, "soak: 1h", &teams);
        assert_eq!(plan.loosened_gates().len(), parts.len(), "{teams}: {:?}", plan.loosened_gates());
        plan.loosened_gates().iter().zip(parts).for_each(|(sentence, part)| has(sentence, part));
    }

    block_on(shop.project().freeze_team("prod", "pay", &Request::by("anna").comment("an incident"))).unwrap();
    let renamed = plan(&shop, "soak: 1h", &PAY.replace("pay", "payments"));
    assert_eq!(
        renamed.loosened_gates(),
        ["moving cart from the team pay to the team payments: the freeze of the stage prod no longer applies"]
    );
    has(&renamed.summary.concat(), "the StagePolicy freeze.prod.team.pay refers to the team pay");
}

#[test]
fn v157_an_app_does_not_leave_its_team_by_another_name() {
    let teams = team("pay", "cart", "soak: 4h");
    let shop = shop("", &teams);
    let loosened =
        |file: &str| plan_with(&shop, file, |request| request.prunes = true).unwrap().loosened_gates().concat();
    let joined = file("", &teams).replace("{fields: [{file: '{app}/", "{name: web, fields: [{file: '*/");
    has(&loosened(&joined), "moving web from the team pay to no team: the gate soak is removed");
    for stage in ["dev", "prod"] {
        shop.git().commit("main", &format!("cart/{stage}.yaml"), "{}");
    }
    add_app(&shop, "basket");
    has(&loosened(&file("", &teams)), "moving basket (perhaps the former cart) from the team pay to no team");
    assert_eq!(loosened(&file("", &teams.replace("cart", "basket"))), "");
}

#[test]
fn v158_a_stage_that_is_kept_keeps_the_gates_of_its_team() {
    let shop = shop("soak: 1h", &team("pay", "cart", "soak: 4h"));
    let before = (labels(&shop), policies(&shop));
    let without_cart = file("soak: 1h", "").replace("{fields:", "{except: cart, fields:");
    set_up(&shop, &plan_with(&shop, &without_cart, |_| ()).unwrap());
    assert_eq!((labels(&shop), policies(&shop)), before);
    set_up(&shop, &plan_with(&shop, &without_cart, |request| request.prunes = true).unwrap());
    assert_eq!(policies(&shop), json!({"setup-prod": {"landscape": "prod"}}));
}

#[test]
fn v158_a_stage_with_another_label_only_goes_back() {
    let (prod, teams) = ("approval: false", team("pay", "cart", ""));
    let shop = shop(prod, &teams);
    release(&shop, "cart");
    let (store, key) = (shop.project().store(), Key::<Stage>::new("shop-prod-stage", "cart"));
    let stored = block_on(store.get_live(&key)).unwrap().unwrap();
    block_on(store.patch(&key, &Patch::edit(&*stored, |stage| stage.metadata.labels = None))).unwrap();
    let place = Place { landscape: "prod", name: "cart" };
    block_on(shop.project().roll_back(place, None, &Request::by("anna").comment("errors"))).unwrap();
    wait(&shop);
    block_on(shop.commit(Place { landscape: "dev", ..place }, "v3")).unwrap();
    wait(&shop);
    assert_eq!(in_prod(&shop, "cart"), "v1");
    has(&notes(&shop), "name different teams; have an admin run `konfidence setup`");
    set_up(&shop, &plan(&shop, prod, &teams));
    assert_eq!(in_prod(&shop, "cart"), "v3");
}

/// An admin whose process ends after a number of applies and pauses.
struct Interrupted<'a>(&'a TestProject, Cell<usize>);

impl Interrupted<'_> {
    async fn step(&self) {
        match self.1.get() {
            0 => std::future::pending().await,
            left => self.1.set(left - 1),
        }
    }
}

impl SetupHost for Interrupted<'_> {
    async fn apply(&self, object: &Value) -> Result<(), PushesError> {
        self.step().await;
        self.0.apply(object).await
    }

    async fn author(&self) -> Result<Author, PushesError> {
        self.0.author().await
    }

    async fn pause(&self, duration: Duration) {
        self.step().await;
        self.0.pause(duration).await;
    }
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v158_no_version_slips_through_an_interrupted_move() {
    // One team has its rule in the target and the other in a policy, so a mix of the two would have none.
    let (asks, soaks) = (team("asks", "cart", ""), team("soaks", "cart", "approval: false, soak: 100h"));
    for (from, to, name) in [(&asks, &soaks, "soaks"), (&soaks, &asks, "asks")] {
        for steps in 0.. {
            let files = [("cart/dev.yaml", "tag: v1"), ("cart/prod.yaml", "tag: v1")];
            let shop = block_on(TestProject::new(&file("", from), &files)).unwrap();
            release(&shop, "cart");
            let (first, host) = (plan(&shop, "", to), Interrupted(&shop, Cell::new(steps)));
            let result = Box::pin(shop.project().set_up(&first, &host)).now_or_never();
            wait(&shop);
            set_up(&shop, &plan(&shop, "", to));
            assert_eq!((in_prod(&shop, "cart"), labels(&shop)), ("v1".into(), json!({"cart": name})), "{steps}");
            if result.transpose().unwrap().is_some() {
                assert!(steps > 8);
                break;
            }
        }
    }
}
