//! A team's `approvers`. The store has no admission, so a test can write whatever an approver could with kubectl.

use std::time::Duration;

use futures::executor::block_on;
use konfidence_sdk::kernel::{Classified, Reconciler};
use konfidence_sdk::policy::{CheckReport, Policies, StageName};
use konfidence_sdk::project::{Place, ProjectError, Request, TestProject};
use konfidence_sdk::promotion::{Promotions, RollbackRequest};
use konfidence_sdk::store::{Key, ObjectStore, Patch};
use konfidence_sdk::types::policy::Author;
use konfidence_sdk::types::{TargetRef, VectorPromotion, VectorPromotionConfig};
use serde_json::json;

pub(crate) const PROD: Place<'_> = Place { landscape: "prod", name: "cart" };
const CONFIG: &str = "cart-to-prod";
const DIRECT: &str = "approval: false";

/// Returns a project in which the group `leads` approves cart, and web belongs to a team without `approvers`.
pub(crate) fn shop(prod: &str) -> TestProject {
    let file = format!(
        "project: shop\ngit: {{url: 'https://git.example/shop'}}\nstages: {{dev: {{}}, prod: {{{prod}}}}}\n\
         apps: [{{fields: [{{file: '{{app}}/{{stage}}.yaml', path: tag}}]}}]\n\
         teams: {{payments: {{apps: [cart], approvers: [leads]}}, shopfront: {{apps: [web]}}}}"
    );
    let files = ["cart/dev.yaml", "cart/prod.yaml", "web/dev.yaml", "web/prod.yaml"].map(|path| (path, "tag: 1.0.0"));
    block_on(TestProject::new(&file, &files)).unwrap()
}

/// Returns the version of `app` in prod after four minutes.
pub(crate) fn in_prod(shop: &TestProject, app: &str) -> String {
    block_on(shop.advance(Duration::from_mins(4))).unwrap();
    block_on(shop.version(Place { name: app, ..PROD })).unwrap()
}

/// Gives dev a version of `app`, and returns what prod then gets.
pub(crate) fn release(shop: &TestProject, app: &str, version: &str) -> String {
    block_on(shop.commit(Place { landscape: "dev", name: app }, version)).unwrap();
    in_prod(shop, app)
}

fn member() -> Request {
    Request::by("anna").in_groups(["leads"])
}

fn outsider(name: &str) -> Request {
    Request::by(name).in_groups(["designers"])
}

fn vector(version: &str) -> String {
    format!("git//versions:cart={version}")
}

/// Returns the name of the first promotion of cart that waits for prod.
fn waiting(shop: &TestProject) -> String {
    block_on(shop.project().candidates(PROD)).unwrap().remove(0).promotion
}

/// Returns the writes of promotion alone, which know nothing of teams.
fn kubectl(shop: &TestProject) -> Reconciler<Promotions> {
    Promotions::over(shop.project().store().clone()).with_clock(shop.clock().clone())
}

#[test]
fn g82_a_non_member_is_refused_before_any_write() {
    let shop = shop("");
    let (project, ben) = (shop.project(), outsider("ben"));
    release(&shop, "cart", "1.1.0");
    let rejected = waiting(&shop);
    block_on(project.reject(&rejected, &ben.clone().comment("not today"))).unwrap();
    release(&shop, "cart", "1.2.0");

    let revision = project.store().engine().revision();
    for refusal in [
        block_on(project.approve(&waiting(&shop), &ben)).unwrap_err(),
        block_on(project.promote(CONFIG, &vector("1.2.0"), &ben)).unwrap_err(),
        block_on(project.retry(&rejected, &ben)).unwrap_err(),
    ] {
        assert_eq!(refusal.code(), "NotAnApprover", "{refusal}");
        assert!(refusal.to_string().contains("group leads may approve or promote cart of team payments"), "{refusal}");
    }
    assert_eq!(project.store().engine().revision(), revision);

    release(&shop, "web", "1.1.0");
    block_on(project.approve_version(Place { name: "web", ..PROD }, "1.1.0", &ben)).unwrap();
    assert_eq!(in_prod(&shop, "web"), "1.1.0");
}

#[test]
fn v150_no_write_of_a_non_member_releases_a_version() {
    fn approves(shop: &TestProject) {
        release(shop, "cart", "1.1.0");
        block_on(kubectl(shop).approve(&Key::new("shop", waiting(shop)), "ben")).unwrap();
    }
    fn clears_the_flows_approval(shop: &TestProject) {
        let (store, key) = (shop.project().store(), Key::<VectorPromotionConfig>::new("shop", CONFIG));
        let config = block_on(store.get(&key)).unwrap().unwrap();
        block_on(store.patch(&key, &Patch::edit(&*config, |it| it.spec.require_approval = Some(false)))).unwrap();
        release(shop, "cart", "1.1.0");
    }
    fn claims_a_rollback(shop: &TestProject) {
        release(shop, "cart", "1.1.0");
        let (store, key) = (shop.project().store(), Key::<VectorPromotion>::new("shop", waiting(shop)));
        let mut spec = block_on(store.get(&key)).unwrap().unwrap().spec.clone();
        (spec.require_approval, spec.sequence) = (false, spec.sequence + 1);
        let annotations = json!({"konfidence.cloud/rollback": "trust me", "konfidence.cloud/requested-by": "ben"});
        let metadata = json!({"namespace": "shop", "name": "mine", "annotations": annotations});
        store.insert_raw::<VectorPromotion>(json!({"metadata": metadata, "spec": spec})).unwrap();
    }
    for (case, write) in [approves, clears_the_flows_approval, claims_a_rollback].into_iter().enumerate() {
        let shop = shop("");
        write(&shop);
        assert_eq!(in_prod(&shop, "cart"), "1.0.0", "{case}");
        block_on(shop.project().approve(&waiting(&shop), &member())).unwrap();
        // A promotion without the flow's approval takes only the vote, and its version is offered again (V48).
        if in_prod(&shop, "cart") == "1.0.0" {
            assert_ne!(case, 0);
            block_on(shop.project().approve(&waiting(&shop), &member())).unwrap();
        }
        assert_eq!(in_prod(&shop, "cart"), "1.1.0", "{case}");
    }
}

/// G83
#[test]
fn v150_without_an_approval_only_people_need_a_member() {
    let shop = shop(DIRECT);
    let project = shop.project();
    assert_eq!(release(&shop, "cart", "1.1.0"), "1.1.0");

    let refusal = block_on(project.promote(CONFIG, &vector("1.1.1"), &outsider("ben"))).unwrap_err();
    assert_eq!(refusal.code(), "NotAnApprover");
    block_on(kubectl(&shop).promote(&Key::new("shop", CONFIG), &vector("1.1.1"), "ben")).unwrap();
    assert_eq!(in_prod(&shop, "cart"), "1.1.0");

    block_on(project.promote(CONFIG, &vector("1.1.2"), &member().dry_run(true))).unwrap();
    assert_eq!(in_prod(&shop, "cart"), "1.1.0");
    block_on(project.promote(CONFIG, &vector("1.1.2"), &member())).unwrap();
    assert_eq!(in_prod(&shop, "cart"), "1.1.2");
}

#[test]
fn g83_a_held_version_needs_a_member() {
    let shop = shop(DIRECT);
    block_on(shop.commit(PROD, "1.0.1")).unwrap();
    assert_eq!(in_prod(&shop, "cart"), "1.0.1");
    assert_eq!(release(&shop, "cart", "1.1.0"), "1.0.1", "it would replace a hotfix");

    let promotion = waiting(&shop);
    block_on(kubectl(&shop).approve(&Key::new("shop", &promotion), "ben")).unwrap();
    assert_eq!(in_prod(&shop, "cart"), "1.0.1");
    let refusal = block_on(shop.project().approve(&promotion, &member())).unwrap_err();
    let ProjectError::ConsentRequired { names, .. } = refusal else { panic!("{refusal}") };
    block_on(shop.project().approve(&promotion, &member().consenting_to(names))).unwrap();
    assert_eq!(in_prod(&shop, "cart"), "1.1.0");
}

/// G82
#[test]
fn v150_any_approver_rolls_back() {
    for (prod, voters) in [(DIRECT, &[][..]), ("", &["ben"]), ("approvals: 2", &["ben", "cleo"])] {
        let shop = shop(prod);
        let project = shop.project();
        release(&shop, "cart", "1.1.0");
        for name in voters {
            let request = Request::by(format!("{name}'s lead")).in_groups(["leads"]);
            block_on(project.approve_version(PROD, "1.1.0", &request)).unwrap();
        }
        assert_eq!(in_prod(&shop, "cart"), "1.1.0", "{prod}");

        // `Project::roll_back` would also override, which nothing here refuses.
        let target = TargetRef::stage("prod", "cart");
        let request = RollbackRequest::default();
        let rollback = block_on(kubectl(&shop).roll_back("shop", &target, &request, "ben", "errors")).unwrap();
        for name in voters {
            assert_eq!(in_prod(&shop, "cart"), "1.1.0", "{prod}");
            block_on(project.approve(rollback.promotion.metadata.name.as_ref().unwrap(), &outsider(name))).unwrap();
        }
        assert_eq!(in_prod(&shop, "cart"), "1.0.0", "{prod}");
    }
}

#[test]
fn v150_a_rollback_of_a_non_member_overrides_nothing() {
    let shop = shop("");
    release(&shop, "cart", "1.1.0");
    block_on(shop.project().approve(&waiting(&shop), &member())).unwrap();
    in_prod(&shop, "cart");
    let rollback = block_on(shop.project().roll_back(PROD, None, &outsider("ben").comment("errors"))).unwrap();
    assert!(rollback.overridden.is_empty() && rollback.closed.is_empty(), "{rollback:?}");
    assert_eq!(in_prod(&shop, "cart"), "1.0.0");
}

#[test]
fn v150_a_non_member_aborts_and_the_revert_needs_no_vote() {
    let shop = shop("checks: [{name: e2e, reported: {users: [ci]}}], approval: false");
    block_on(shop.advance(Duration::from_mins(1))).unwrap();
    let report = CheckReport::new("e2e", vector("1.0.0"), true, "");
    let policies = Policies::over(shop.project().store().clone()).with_clock(shop.clock().clone());
    let (stage, ci) = (StageName::new("shop", "prod", "cart"), Author::new("ci", Vec::new()));
    block_on(policies.report(&stage, &report, &ci)).unwrap();
    assert_eq!(release(&shop, "cart", "1.1.0"), "1.1.0");
    block_on(shop.project().abort(PROD, &outsider("ben").comment("errors"))).unwrap();
    assert_eq!(in_prod(&shop, "cart"), "1.0.0");
}

#[test]
fn g82_a_gatekeepers_override_lets_a_non_member_approve() {
    let shop = shop("");
    release(&shop, "cart", "1.1.0");
    let (project, promotion) = (shop.project(), waiting(&shop));
    let gatekeeper = outsider("gina").comment("no lead is awake");
    block_on(project.override_gates(PROD, Some(&promotion), &["approvers"], &gatekeeper)).unwrap();
    block_on(project.approve(&promotion, &gatekeeper)).unwrap();
    assert_eq!(in_prod(&shop, "cart"), "1.1.0");
}
