//! The test kit: `TestProject` with each sort of applier, and the mocks of the ports.

use std::time::Duration;

use futures::executor::block_on;
use konfidence_sdk::outgoing::Response;
use konfidence_sdk::project::{Place, Request, TestProject};

const DEV: Place<'_> = Place { landscape: "dev", name: "cart" };
const PROD: Place<'_> = Place { landscape: "prod", name: "cart" };
const TAG: &str = "fields: [{file: '{app}/{stage}.yaml', path: tag}]";
const CHART: &str = "fields: [{file: '{app}/{stage}.yaml', path: tag, value: '{version}'}]";
const FILES: [(&str, &str); 2] = [("cart/dev.yaml", "tag: 1.0.0"), ("cart/prod.yaml", "tag: 1.0.0")];

fn file(prod: &str, apps: &str) -> String {
    format!(
        "project: shop\ngit: {{url: 'https://git.example/shop'}}\nstages: {{dev: {{}}, prod: {{{prod}}}}}\napps: [{{{apps}}}]"
    )
}

fn shop(prod: &str, apps: &str) -> TestProject {
    block_on(TestProject::new(&file(prod, apps), &FILES)).unwrap()
}

/// Returns the version in prod after these minutes.
fn prod_after(shop: &TestProject, minutes: u64) -> String {
    block_on(shop.advance(Duration::from_mins(minutes))).unwrap();
    block_on(shop.version(PROD)).unwrap()
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn each_applier_releases_a_version_and_shows_its_crash() {
    let cases = [
        ("", TAG.to_owned()),
        ("", CHART.to_owned()),
        ("", format!("{TAG}, argocd: 'argocd/{{stage}}'")),
        ("", format!("{TAG}, flux: 'Kustomization/flux-system/{{app}}-{{stage}}'")),
        ("", format!("{TAG}, flux: 'HelmRelease/{{stage}}/{{app}}'")),
        ("", format!("{CHART}, flux: 'HelmRelease/{{stage}}/{{app}}'")),
        ("", format!("{TAG}, names: {{cart: 'Deployment/{{stage}}/web'}}")),
        ("", format!("{TAG}, names: {{cart: 'StatefulSet/{{stage}}/web'}}")),
        ("cluster: [eu, us]", TAG.to_owned()),
    ];
    for (prod, apps) in cases {
        let shop = shop(&format!("approval: false, {prod}"), &apps);
        block_on(shop.commit(DEV, "1.1.0")).unwrap();
        assert_eq!(prod_after(&shop, 5), "1.1.0", "{prod} {apps}");
        block_on(shop.crash(PROD, "1.1.0")).unwrap();
        assert_eq!(prod_after(&shop, 8), "1.0.0", "{prod} {apps}");
    }
}

#[test]
fn votes_and_a_window_hold_a_version() {
    let shop = shop("approvals: 2, window: {schedule: '0 12 * * *', duration: 1h, timeZone: UTC}", TAG);
    block_on(shop.commit(DEV, "1.1.0")).unwrap();
    for user in ["anna", "ben"] {
        assert_eq!(prod_after(&shop, 5), "1.0.0");
        block_on(shop.project().approve_version(PROD, "1.1.0", &Request::by(user))).unwrap();
    }
    assert_eq!(prod_after(&shop, 60), "1.0.0");
    assert_eq!(prod_after(&shop, 60), "1.1.0");
}

#[test]
fn the_test_answers_the_checks() {
    for (status, version) in [(200, "1.1.0"), (500, "1.0.0")] {
        let check = "{name: smoke, http: {server: cart, path: /health}}";
        let shop = shop(&format!("approval: false, checks: [{check}]"), TAG);
        shop.answer_checks(|_| Ok(Response::new(200, "")));
        assert_eq!(prod_after(&shop, 5), "1.0.0");
        shop.answer_checks(move |_| Ok(Response::new(status, "")));
        block_on(shop.commit(DEV, "1.1.0")).unwrap();
        assert_eq!(prod_after(&shop, 10), version);
    }
}

#[test]
fn apps_may_share_a_file_and_have_several_components() {
    let values = "cart: {api: {tag: v1}, web: {tag: v1}}\npay: {api: {tag: v1}}";
    let file = file("approval: false", "fields: [{file: '{stage}.yaml', path: '{app}.*.tag'}]");
    let shop = block_on(TestProject::new(&file, &[("dev.yaml", values), ("prod.yaml", values)])).unwrap();
    let error = block_on(shop.commit(DEV, "v2")).unwrap_err().to_string();
    assert!(error.contains("write COMPONENT=VERSION with one of api, web"), "{error}");
    block_on(shop.commit(DEV, "web=v2")).unwrap();
    assert_eq!(prod_after(&shop, 5), "api=v1,web=v2");
}

#[test]
fn a_misspelt_app_is_an_error() {
    let error = block_on(shop("", TAG).crash(Place { name: "kart", ..PROD }, "1.0.0")).unwrap_err();
    assert_eq!(error.to_string(), "the repository has no app prod/kart; name one of dev/cart, prod/cart");
}

#[test]
fn a_misspelt_path_is_an_error() {
    let error = |path, others: &[(&str, &str)]| {
        let files = [&[FILES[0], (path, "tag: 1.0.0")], others].concat();
        block_on(TestProject::new(&file("", TAG), &files)).err().map(|error| error.to_string()).unwrap_or_default()
    };
    let pay = [("pay/dev.yaml", "tag: 1.0.0"), ("pay/prod.yaml", "tag: 1.0.0")];
    for (path, part) in [("cart/prd.yaml", "name one of dev, prod"), ("kart/prod.yaml", "cart and kart share no stage")]
    {
        for error in [error(path, &[]), error(path, &pay)] {
            assert!(error.contains(part), "{path}: {error}");
        }
    }
    assert_eq!(error("cart/base.yaml", &FILES[1..]), "");
    assert_eq!(error("cart/README.md", &pay), "");
}

#[cfg(feature = "mock")]
#[test]
fn mocks_stand_in_for_the_clock_the_events_and_git() {
    use konfidence_sdk::clock::{Clock, MockClock};
    use konfidence_sdk::event::{Event, EventSink, MockEventSink};
    use konfidence_sdk::git::{Git, GitError, MockGit};
    use konfidence_sdk::store::ObjectRef;

    // The provided methods of these two need no expectations.
    let mut clock = MockClock::new();
    clock.expect_now().return_const(jiff::Timestamp::UNIX_EPOCH);
    assert_eq!(clock.real_time(Duration::from_secs(1)), Duration::from_secs(1));
    let mut events = MockEventSink::new();
    events.expect_emit().once().return_const(());
    block_on(events.post(Event::normal(ObjectRef::default(), "Baked", "Bake", ""))).unwrap();

    let mut git = MockGit::new();
    git.expect_head().returning(|_, _| Err(GitError::Unavailable("no route".into())));
    assert!(block_on(git.head(&crate::host::remote(), Duration::ZERO)).is_err());
}

#[test]
fn an_empty_name_ends_no_freeze_of_a_whole_landscape() {
    let shop = shop("", TAG);
    let request = Request::by("anna").comment("an incident");
    block_on(shop.project().freeze_landscape("prod", &request)).unwrap();
    let refusal = block_on(shop.project().unfreeze(Place { name: "", ..PROD }, &request)).unwrap_err();
    assert!(refusal.to_string().contains("no Stage or app of prod is named"), "{refusal}");
}

#[test]
fn a_rollback_takes_the_bare_version_of_an_app() {
    let shop = shop("approval: false", TAG);
    block_on(shop.commit(DEV, "1.1.0")).unwrap();
    assert_eq!(prod_after(&shop, 5), "1.1.0");
    block_on(shop.project().roll_back(PROD, Some("1.0.0"), &Request::by("anna").comment("errors"))).unwrap();
    assert_eq!(prod_after(&shop, 1), "1.0.0");
}
