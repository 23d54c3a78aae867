//! The phases of a version, and the part of the status that concerns one team.

use std::time::Duration;

use futures::executor::block_on;
use konfidence_sdk::kernel::Classified;
use konfidence_sdk::project::versions::ReleasePhase::{self, Active, Deploying, Failed, Overtaken, Running, Waiting};
use konfidence_sdk::project::{Place, Request, TestProject};

const DEV: Place<'_> = Place { landscape: "dev", name: "cart" };
const STAGING: Place<'_> = Place { landscape: "staging", name: "cart" };
const PROD: Place<'_> = Place { landscape: "prod", name: "cart" };
const TESTED: &str = "approval: false, checks: [{name: e2e, reported: {users: [ci]}}]";

fn project(staging: &str, rest: &str) -> TestProject {
    let file = format!(
        "project: shop
git: {{url: 'https://git.example/shop'}}
stages: {{dev: {{}}, staging: {{{staging}}}, prod: {{}}}}
apps: [{{fields: [{{file: '{{app}}/{{stage}}.yaml', path: tag}}]}}]
{rest}"
    );
    let paths = ["cart", "web"].map(|app| ["dev", "staging", "prod"].map(|stage| format!("{app}/{stage}.yaml")));
    let files: Vec<_> = paths.iter().flatten().map(|path| (path.as_str(), "tag: v1")).collect();
    block_on(TestProject::new(&file, &files)).unwrap()
}

fn pass(shop: &TestProject, minutes: u64) {
    block_on(shop.advance(Duration::from_mins(minutes))).unwrap();
}

fn build(shop: &TestProject, version: &str) {
    block_on(shop.commit(DEV, version)).unwrap();
    pass(shop, 5);
}

/// Returns the phase, which the table of `status` has too if it shows the version.
fn phase(shop: &TestProject, place: Place<'_>, version: &str) -> ReleasePhase {
    let (phase, why) = block_on(shop.project().phase(place, version)).unwrap();
    let table = block_on(shop.project().versions()).unwrap().unwrap();
    let column = table.stages.iter().position(|stage| stage == place.landscape).unwrap();
    let cell = table.rows.iter().find(|row| row.name == place.name).unwrap().cells[column].as_ref().unwrap();
    let shown = [(&cell.version, cell.phase)].into_iter().chain(cell.next.iter().map(|it| (&it.version, it.phase)));
    let last = shown.rev().find(|(own, _)| *own == version);
    assert!(last.is_none_or(|(_, shown)| shown == phase), "{place} {version} is {phase} ({why}), but: {cell:?}");
    phase
}

fn phases(shop: &TestProject, version: &str) -> [ReleasePhase; 3] {
    [DEV, STAGING, PROD].map(|place| phase(shop, place, version))
}

/// Returns the phases through which `version` goes in staging, until it has `last`. Git has it whenever they say so.
fn follow(shop: &TestProject, version: &str, last: ReleasePhase) -> Vec<ReleasePhase> {
    let mut seen = Vec::new();
    for _ in 0..90 {
        let now = phase(shop, STAGING, version);
        assert!(now > Deploying || block_on(shop.version(STAGING)).unwrap() == version, "{version} is {now}");
        seen.push(now);
        if now == last {
            break;
        }
        block_on(shop.advance(Duration::from_secs(10))).unwrap();
    }
    seen.dedup();
    seen
}

fn report(shop: &TestProject, version: &str, passed: bool) {
    block_on(shop.project().report(STAGING, "e2e", version, passed, &Request::by("ci"))).unwrap();
}

#[test]
fn v166_a_version_runs_until_its_report_and_then_is_active_or_fails() {
    let shop = project(TESTED, "");
    assert_eq!(follow(&shop, "v1", Running).last(), Some(&Running));
    report(&shop, "v1", true);
    assert_eq!(follow(&shop, "v1", Active).last(), Some(&Active));
    assert_eq!(phases(&shop, "v2"), [Waiting; 3]);

    for (version, passed, end) in [("v2", true, Active), ("v3", false, Failed)] {
        block_on(shop.commit(DEV, version)).unwrap();
        assert_eq!(follow(&shop, version, Running), [Waiting, Deploying, Running]);
        assert_eq!(phase(&shop, STAGING, "v1"), Overtaken);
        report(&shop, version, passed);
        assert_eq!(follow(&shop, version, end), [Running, end]);
    }
    pass(&shop, 5);
    assert_eq!(phases(&shop, "v3")[1..], [Failed; 2]);
    assert_eq!(phase(&shop, STAGING, "v2"), Active);

    block_on(shop.project().retry_stage(STAGING, &Request::by("anna"))).unwrap();
    assert!(!follow(&shop, "v3", Running).ends_with(&[Failed]));
}

#[test]
fn v167_a_failure_or_a_rejection_on_the_way_ends_the_later_stages_too() {
    let shop = project("", "");
    block_on(shop.crash(DEV, "v2")).unwrap();
    build(&shop, "v2");
    assert_eq!(phases(&shop, "v2"), [Failed; 3]);

    build(&shop, "v3");
    assert_eq!(phases(&shop, "v3"), [Active, Waiting, Waiting]);
    let promotion = block_on(shop.project().candidate(STAGING, "v3")).unwrap().promotion;
    let request = Request::by("anna").comment("not now");
    block_on(shop.project().reject(&promotion, &request)).unwrap();
    pass(&shop, 1);
    assert_eq!(phases(&shop, "v3"), [Active, Failed, Failed]);
    block_on(shop.project().retry(&promotion, &request)).unwrap();
    assert_eq!(phases(&shop, "v3"), [Active, Waiting, Waiting]);
}

#[test]
fn v167_a_version_is_overtaken_once_no_promotion_can_bring_it() {
    let shop = project("", "");
    build(&shop, "v2");
    build(&shop, "v3");
    assert_eq!(phases(&shop, "v2"), [Overtaken, Waiting, Waiting]);
    block_on(shop.project().approve_version(STAGING, "v3", &Request::by("anna"))).unwrap();
    pass(&shop, 5);
    assert_eq!(phases(&shop, "v2"), [Overtaken; 3]);
    assert_eq!(phases(&shop, "v1"), [Overtaken, Overtaken, Active]);

    block_on(shop.project().roll_back(STAGING, None, &Request::by("anna").comment("slow"))).unwrap();
    assert!(matches!(follow(&shop, "v1", Active)[..], [Waiting, Active] | [Waiting, Deploying, Active]));
    assert_eq!(phases(&shop, "v3")[1..], [Failed; 2]);

    let code = |place| block_on(shop.project().phase(place, "v1")).unwrap_err().code();
    assert_eq!(code(Place { name: "kart", ..PROD }), "UnknownApp");
    assert_eq!(code(Place { landscape: "qa", ..PROD }), "UnknownLandscape");
}

#[test]
fn v169_the_status_of_a_team_has_only_its_apps() {
    let shop = project("", "teams: {payments: {apps: [cart]}, site: {apps: [web]}}");
    block_on(shop.commit(Place { name: "web", ..DEV }, "v2")).unwrap();
    build(&shop, "v2");
    block_on(shop.project().freeze_landscape("staging", &Request::by("anna").comment("incident"))).unwrap();
    pass(&shop, 1);
    let apps = block_on(shop.project().apps_of_team("payments", Some("prod"))).unwrap();
    assert_eq!(apps, ["cart"]);
    let status = block_on(shop.project().status_of(&apps)).unwrap();
    let text = serde_json::to_string(&status).unwrap();
    assert!(text.contains("incident") && !text.contains("web"), "{text}");
    let table = status.versions.unwrap();
    assert_eq!((table.rows[0].team.as_deref(), table.decisions.len()), (Some("payments"), 1));

    let error = block_on(shop.project().apps_of_team("pay", None)).unwrap_err().to_string();
    assert!(error.contains("name one of payments, site"), "{error}");
    assert_eq!(block_on(shop.project().status_of(&["kart".into()])).unwrap_err().code(), "UnknownApp");
}
