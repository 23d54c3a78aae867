//! Freezes, overrides and reports for an app, and places that do not exist.

use std::time::Duration;

use futures::executor::block_on;
use konfidence_sdk::kernel::Classified;
use konfidence_sdk::project::{Place, Project, ProjectError, Request, TestProject};
use konfidence_sdk::promotion::Refusal;
use konfidence_sdk::store::{Fault, FaultyStore, Key, MemoryStore, ObjectStore, Patch, Verb};
use konfidence_sdk::types::GoDuration;
use konfidence_sdk::types::policy::StagePolicy;
use serde_json::{Value, json};

const DEV: Place<'_> = Place { landscape: "dev", name: "cart" };
const PROD: Place<'_> = Place { landscape: "prod", name: "cart" };

/// Returns a project whose prod needs no approval.
fn shop() -> TestProject {
    let file = "project: shop
git: {url: 'https://git.example/shop'}
stages: {dev: {}, prod: {approval: false}}
apps: [{fields: [{file: '{app}/{stage}.yaml', path: tag}]}]";
    block_on(TestProject::new(file, &[("cart/dev.yaml", "tag: 1.0.0"), ("cart/prod.yaml", "tag: 1.0.0")])).unwrap()
}

fn anna() -> Request {
    Request::by("anna").comment("incident")
}

/// Returns the version in prod after five minutes.
fn prod_later(shop: &TestProject) -> String {
    block_on(shop.advance(Duration::from_mins(5))).unwrap();
    block_on(shop.version(PROD)).unwrap()
}

/// Returns a project in which 1.1.0 waits behind a freeze of prod.
fn frozen(request: &Request) -> TestProject {
    let shop = shop();
    block_on(shop.project().freeze(PROD, request)).unwrap();
    block_on(shop.commit(DEV, "1.1.0")).unwrap();
    assert_eq!(prod_later(&shop), "1.0.0");
    shop
}

#[test]
fn unfreeze_names_the_version_that_it_releases() {
    let shop = frozen(&anna());
    for (is_dry_run, version) in [(true, "1.0.0"), (false, "1.1.0")] {
        let ended = block_on(shop.project().unfreeze(PROD, &anna().dry_run(is_dry_run))).unwrap();
        assert_eq!(ended.warnings, ["cart 1.1.0 now goes to prod, unless another gate holds it"]);
        assert_eq!(prod_later(&shop), version);
    }
}

#[test]
fn unfreeze_does_not_name_a_version_that_another_freeze_holds() {
    let shop = frozen(&anna());
    block_on(shop.project().freeze_landscape("prod", &anna())).unwrap();
    let warnings = block_on(shop.project().unfreeze_landscape("prod", &anna())).unwrap().warnings;
    assert!(matches!(&warnings[..], [only] if only.contains("prod/cart is still")), "{warnings:?}");
}

#[test]
fn a_freeze_lasts_as_long_as_its_request_says() {
    let shop = frozen(&anna().lasting(GoDuration::from_secs(7 * 60)));
    assert_eq!(prod_later(&shop), "1.1.0");
    let empty = block_on(shop.project().freeze(PROD, &anna().lasting(GoDuration::ZERO)));
    assert!(matches!(empty, Err(ProjectError::Invalid(_))), "{empty:?}");
}

#[test]
fn v56_a_freeze_warns_of_another_updater() {
    let shop = shop();
    let stage = block_on(shop.project().stage(PROD)).unwrap();
    let patch = Patch::edit(&*stage, |stage| {
        let mark = stage.metadata.annotations.as_mut().unwrap().get_mut("konfidence.cloud/in-git").unwrap();
        let mut in_git: Value = mark.parse().unwrap();
        in_git["isReadOnly"] = json!(true);
        *mark = in_git.to_string();
    });
    block_on(shop.project().store().patch(&Key::of(&*stage), &patch)).unwrap();
    let warnings = |place| block_on(shop.project().freeze(place, &anna())).unwrap().warnings;
    assert_eq!(warnings(PROD), ["another updater writes prod/cart, and a freeze does not stop that one"]);
    assert!(warnings(DEV).is_empty());
}

#[test]
fn d290_a_forbidden_read_for_a_warning_stops_no_freeze() {
    let shop = shop();
    let store = FaultyStore::new(shop.project().store().clone(), 0);
    // A list that fails is repeated, so that each read has its own error.
    (0..2).for_each(|_| store.fail_next::<StagePolicy>(Verb::List, Fault::Forbidden));
    let frozen = block_on(Project::open(store.clone(), "shop").freeze(PROD, &anna())).unwrap();
    assert_eq!(store.injected().len(), 2);
    assert!(frozen.warnings[0].starts_with("some warnings may be missing: "), "{:?}", frozen.warnings);
    block_on(shop.commit(DEV, "1.1.0")).unwrap();
    assert_eq!(prod_later(&shop), "1.0.0");
}

#[test]
fn an_override_lets_only_the_named_version_through() {
    let shop = frozen(&anna());
    let overriding =
        |version| block_on(shop.project().override_version(PROD, &["emergency"], &anna().reviewed(version)));
    assert!(matches!(overriding("1.2.0"), Err(ProjectError::Policy(_))));
    overriding("1.1.0").unwrap();
    assert_eq!(prod_later(&shop), "1.1.0");
}

#[test]
fn a_report_takes_the_version_of_an_app() {
    let shop = shop();
    let spec = json!({"target": {"landscape": "prod"}, "gates": [{"name": "ticket", "reported": {"users": ["anna"]}}]});
    let policy = json!({"metadata": {"namespace": "shop", "name": "tickets"}, "spec": spec});
    shop.project().store().insert_raw::<StagePolicy>(policy).unwrap();
    block_on(shop.commit(DEV, "1.1.0")).unwrap();
    assert_eq!(prod_later(&shop), "1.0.0");
    for (passed, changed, version) in [
        (false, true, "1.0.0"),
        (false, false, "1.0.0"),
        (true, true, "1.1.0"),
        (true, false, "1.1.0"),
        (false, true, "1.1.0"),
    ] {
        let reported = block_on(shop.project().report(PROD, "ticket", "1.1.0", passed, &anna())).unwrap();
        assert_eq!((reported.changed, &*prod_later(&shop)), (changed, version));
    }
}

#[test]
fn a_pause_is_refused_for_another_vector() {
    let paused = block_on(shop().project().pause_rollout(PROD, &anna().reviewed("0.9.0")));
    assert!(matches!(paused, Err(ProjectError::OtherVector { .. })), "{paused:?}");
}

#[test]
fn a_misspelt_place_is_an_error() {
    let shop = Project::open(shop().project().store().clone(), "shop");
    let kart = Place { name: "kart", ..PROD };
    assert_eq!(block_on(shop.stage(PROD)).unwrap().metadata.name.as_deref(), Some("cart"));
    assert!(matches!(block_on(shop.stage(kart)), Err(ProjectError::UnknownStage { .. })));
    assert_eq!(block_on(shop.candidates(PROD)).unwrap(), []);
    assert!(matches!(block_on(shop.candidates(kart)), Err(ProjectError::UnknownApp { .. })));
}

/// Returns the error of each operation on `place`.
fn refusals(shop: &Project<MemoryStore>, place: Place<'_>, request: &Request) -> Vec<ProjectError> {
    vec![
        block_on(shop.freeze(place, request)).unwrap_err(),
        block_on(shop.unfreeze(place, request)).unwrap_err(),
        block_on(shop.override_gates(place, None, &["emergency"], request)).unwrap_err(),
        block_on(shop.override_version(place, &["emergency"], request)).unwrap_err(),
        block_on(shop.report(place, "ticket", "1.0.0", true, request)).unwrap_err(),
        block_on(shop.pause_rollout(place, request)).unwrap_err(),
        block_on(shop.continue_rollout(place, None, request)).unwrap_err(),
        block_on(shop.abort(place, request)).unwrap_err(),
        block_on(shop.retry_stage(place, request)).unwrap_err(),
        block_on(shop.suspend_stage(place, request)).unwrap_err(),
        block_on(shop.resume_stage(place, request)).unwrap_err(),
        block_on(shop.roll_back(place, None, request)).unwrap_err(),
    ]
}

#[test]
fn d290_no_operation_takes_a_blank_user() {
    let (shop, nobody) = (shop(), Request::by(" ").comment("incident"));
    let shop = shop.project();
    let mut errors = refusals(shop, PROD, &nobody);
    errors.extend([
        block_on(shop.freeze_landscape("prod", &nobody)).unwrap_err(),
        block_on(shop.unfreeze_landscape("prod", &nobody)).unwrap_err(),
        block_on(shop.lift("any", &nobody)).unwrap_err(),
        block_on(shop.suspend("any", &nobody)).unwrap_err(),
        block_on(shop.resume("any", &nobody)).unwrap_err(),
        block_on(shop.release("any", &nobody)).unwrap_err(),
    ]);
    for error in errors {
        assert!(matches!(error, ProjectError::Promotion(Refusal::Anonymous { .. })), "{error:?}");
    }
}

#[test]
fn d290_each_method_refuses_a_misspelt_name_in_the_same_words() {
    let store = shop().project().store().clone();
    for (project, place, message) in [
        (
            "shop",
            Place { name: "kart", ..PROD },
            "prod of project shop has no app or Stage named kart: name one of cart",
        ),
        (
            "shop",
            Place { landscape: "prd", ..PROD },
            "project shop has no stage or Landscape named prd: name one of dev, prod",
        ),
        (
            "shpo",
            PROD,
            "project shpo has no stage or Landscape named prod: it has none, so check the name of project shpo",
        ),
    ] {
        let shop = Project::open(store.clone(), project);
        let mut errors = refusals(&shop, place, &anna());
        assert_eq!([errors[0].code(), errors[1].code()], ["NotFound", "NotFrozen"]);
        errors.extend([
            block_on(shop.stage(place)).unwrap_err(),
            block_on(shop.gates(place)).unwrap_err(),
            block_on(shop.rollback_target(place, None, &anna())).unwrap_err(),
            block_on(shop.approve_version(place, "1.0.0", &anna())).unwrap_err(),
            block_on(shop.review_stage(place.landscape, &[place.name.into()])).unwrap_err(),
        ]);
        for (index, error) in errors.iter().enumerate() {
            assert_eq!(error.to_string(), message, "{index}: {error:?}");
        }
    }
}

#[test]
fn a_wrong_version_is_answered_with_the_one_that_waits() {
    let error = block_on(frozen(&anna()).project().approve_version(PROD, "1.2.0", &anna())).unwrap_err();
    assert_eq!(error.to_string(), "cart 1.2.0 is not waiting for promotion to prod; waiting: 1.1.0");
}

#[test]
fn d290_a_freeze_names_the_one_that_it_replaces() {
    let shop = shop();
    let freeze = |request: Request| block_on(shop.project().freeze(PROD, &request)).map(|it| (it.changed, it.warnings));
    let ben = || Request::by("ben").comment("audit");
    assert_eq!(freeze(anna()).unwrap(), (true, vec![]));
    assert_eq!(freeze(anna()).unwrap(), (false, vec![]));
    assert_eq!(freeze(ben().lasting(GoDuration::from_secs(60))).unwrap_err().code(), "AlreadyFrozen");
    let warning =
        "this replaces a freeze that was to last until further notice, so an unfreeze ends both: incident (by anna)";
    assert_eq!(freeze(ben().dry_run(true)).unwrap(), (true, vec![warning.to_owned()]));
    assert_eq!(freeze(ben()).unwrap(), (true, vec![warning.to_owned()]));

    assert!(block_on(shop.project().unfreeze(PROD, &ben())).unwrap().changed);
    assert!(!block_on(shop.project().unfreeze(PROD, &ben())).unwrap().changed);
    assert!(!block_on(shop.project().lift("freeze.prod.cart", &ben())).unwrap().changed);
    assert_eq!(freeze(anna()).unwrap(), (true, vec![]));
}

#[test]
fn d290_an_unfreeze_in_the_wrong_place_names_the_freeze_that_holds() {
    let shop = shop();
    block_on(shop.project().freeze_landscape("prod", &anna())).unwrap();
    let expected =
        "there is no emergency stop freeze.prod.cart: prod has freeze.prod; `konfidence lift freeze.prod` ends one";
    assert_eq!(block_on(shop.project().unfreeze(PROD, &anna())).unwrap_err().to_string(), expected);
}
