//! The review, the approval, the rollback and the history of several apps.

use konfidence_sdk::project::ProjectError;
use konfidence_sdk::project::versions::{StageApproval, StageReview};

use super::*;

const APPS: &[&str] = &["cart", "search", "web"];

impl Fleet {
    /// Returns a fleet in which `2-ok` of each app waits for prod.
    fn waiting_for_prod() -> Self {
        let mut fleet = Self::new(APPS, "", false);
        for app in APPS {
            fleet.commit(&format!("dev/{app}"), "2-ok");
        }
        fleet.wait(80);
        fleet
    }

    fn review_prod(&self) -> StageReview {
        block_on(self.project().review_stage("prod", &[])).unwrap()
    }

    fn approve_all(&mut self, code: &str) -> Result<StageApproval, ProjectError> {
        let approval = block_on(self.project().approve_stage("prod", &[], code, &Request::by("anna")));
        self.wait(40);
        approval
    }

    fn prod(&self) -> String {
        APPS.iter().map(|app| self.tag(&format!("prod/{app}"))).collect::<Vec<_>>().join(" ")
    }
}

#[test]
fn v90_one_code_approves_all_and_finishes_after_a_break() {
    let mut fleet = Fleet::waiting_for_prod();
    let code = fleet.review_prod().code;
    assert!(fleet.approve("prod/cart"));
    fleet.wait(40);
    let freeze = json!({"name": "sale", "freeze": {"until": "2028-01-01T00:00:00Z"}});
    let spec = json!({"target": {"landscape": "prod", "stages": ["web"]}, "gates": [freeze]});
    fleet.insert(json!({"kind": "StagePolicy", "metadata": {"namespace": "shop", "name": "web"}, "spec": spec}));
    fleet.wait(10);

    let approval = fleet.approve_all(&code).unwrap();
    let closed = approval.approvals.iter().map(|it| (&*it.review.app, it.result.as_ref().unwrap().closed.len()));
    assert_eq!((approval.earlier.len(), closed.collect()), (1, vec![("search", 0), ("web", 1)]));
    assert_eq!(fleet.prod(), "2-ok 2-ok 1-ok");
    assert_eq!(fleet.approve_all(&code).unwrap().earlier.len(), 3);
}

#[test]
fn v90_nothing_is_approved_if_one_review_has_changed() {
    let changes: [(fn(&mut Fleet), _); 4] = [
        (|fleet| fleet.release("dev/web", "3-ok"), "the candidate is now web 1-ok → 3-ok"),
        (|fleet| fleet.release("prod/web", "0-ok"), "the candidate is now web 0-ok → 2-ok"),
        (|fleet| fleet.release("dev/web", "1-ok"), "web"),
        (
            |fleet| {
                let name = fleet.waiting("prod/web").pop().unwrap().metadata.name.clone().unwrap();
                block_on(fleet.project().reject(&name, &Request::by("ben").comment("no"))).unwrap();
            },
            "web=2-ok was rejected",
        ),
    ];
    for (change, expected) in changes {
        let mut fleet = Fleet::waiting_for_prod();
        let code = fleet.review_prod().code;
        change(&mut fleet);
        let Err(ProjectError::ReviewsChanged { differences, .. }) = fleet.approve_all(&code) else {
            panic!("{expected}")
        };
        assert!(matches!(&differences[..], [only] if only.contains(expected)), "{differences:?}");
        assert!(fleet.prod().starts_with("1-ok 1-ok"));
    }
}

#[test]
fn v90_a_code_covers_no_hotfix_and_no_later_candidate() {
    let mut fleet = Fleet::new(APPS, "", false);
    fleet.commit("prod/cart", "2-ok");
    fleet.commit("dev/cart", "3-ok");
    fleet.release("dev/search", "2-ok");
    let review = fleet.review_prod();
    let left_out: Vec<_> = review.left_out.iter().map(|it| (&*it.review.app, &*it.reason)).collect();
    assert_eq!(left_out, [("cart", "it replaces a hotfix")]);
    for wrong in ["", &review.code[1..], "00000000"] {
        assert!(matches!(fleet.approve_all(wrong), Err(ProjectError::ReviewsChanged { .. })), "{wrong}");
    }
    fleet.release("dev/web", "2-ok");
    assert_eq!(fleet.approve_all(&review.code).unwrap().rest.reviews[0].app, "web");
    assert_eq!(fleet.prod(), "2-ok 2-ok 1-ok");
}

#[test]
fn v90_a_code_covers_no_version_that_staging_is_leaving() {
    let mut fleet = Fleet::waiting_for_prod();
    fleet.host.state().held = Some(Vec::new());
    fleet.roll_back("staging/web").unwrap();
    fleet.wait(10);
    assert_eq!(fleet.review_prod().reviews.iter().map(|it| &*it.app).collect::<Vec<_>>(), ["cart", "search"]);
}

#[test]
fn v91_one_refusal_stops_no_other_rollback() {
    let mut fleet = Fleet::waiting_for_prod();
    assert!(fleet.approve("prod/cart") && fleet.approve("prod/web"));
    fleet.wait(40);
    let (apps, request) =
        (APPS.iter().map(|app| (*app).into()).collect::<Vec<_>>(), Request::by("anna").comment("slow"));
    let results = block_on(fleet.project().roll_back_apps("prod", &apps, &request));
    assert_eq!(results.iter().map(Result::is_ok).collect::<Vec<_>>(), [true, false, true]);
    fleet.wait(40);
    assert_eq!(fleet.prod(), "1-ok 1-ok 1-ok");
    let histories = block_on(fleet.project().histories("prod")).unwrap();
    let counts: Vec<_> = histories.iter().map(|(app, history)| (&**app, history.spec.releases.len())).collect();
    assert_eq!(counts, [("cart", 3), ("search", 1), ("web", 3)]);
}

#[test]
fn v127_a_stages_review_names_a_freeze_and_a_rejection() {
    let mut fleet = Fleet::waiting_for_prod();
    let freeze = json!({"name": "sale", "freeze": {"until": "2028-01-01T00:00:00Z"}});
    let spec = json!({"target": {"landscape": "prod", "stages": ["web"]}, "gates": [freeze]});
    fleet.insert(json!({"kind": "StagePolicy", "metadata": {"namespace": "shop", "name": "web"}, "spec": spec}));
    let name = fleet.waiting("prod/cart").pop().unwrap().metadata.name.clone().unwrap();
    block_on(fleet.project().reject(&name, &Request::by("ben").comment("too slow"))).unwrap();
    fleet.wait(20);
    let notes = |apps: &[String]| {
        let notes = block_on(fleet.project().review_stage("prod", apps)).unwrap().notes;
        notes.iter().map(|note| format!("{}: {}", note.subject(), note.text)).collect::<Vec<_>>().join("\n")
    };
    let all = notes(&[]);
    assert!(all.contains("web in prod: gate sale is closed"), "{all}");
    assert!(all.contains("cart in prod: cart 2-ok was rejected by ben (too slow)"), "{all}");
    assert_eq!(notes(&["search".into()]), "");
}

#[test]
fn v126_the_history_has_the_votes_comments_and_the_merge() {
    let mut fleet = Fleet::new(&["cart"], "pullRequest: true", false);
    fleet.policy("prod", json!({"gates": [{"name": "approvals", "approvals": {"required": 2}}]}));
    fleet.release("dev/cart", "2-ok");
    let name = fleet.waiting("prod/cart").pop().unwrap().metadata.name.clone().unwrap();
    for (user, comment) in [("anna", "CHG-7"), ("ben", "tested")] {
        block_on(fleet.project().approve(&name, &Request::by(user).comment(comment))).unwrap();
        fleet.wait(20);
    }
    let merge = |fleet: &mut Fleet| {
        let request = fleet.host.open_request().unwrap();
        fleet.host.squash(&request, "prod/cart");
        let commit = fleet.head();
        fleet.commit("dev/other", "1");
        fleet.wait(40);
        [commit, request.url, "carla".into()]
    };
    let release = merge(&mut fleet);
    fleet.roll_back("prod/cart").unwrap();
    fleet.wait(10);
    let rollback = fleet.waiting("prod/cart").into_iter().filter_map(|it| it.metadata.name.clone());
    for (name, user) in rollback.flat_map(|name| [(name.clone(), "ben"), (name, "dora")]).collect::<Vec<_>>() {
        _ = block_on(fleet.project().approve(&name, &Request::by(user)));
    }
    fleet.wait(20);
    let rollback = merge(&mut fleet);

    let releases = block_on(fleet.project().histories("prod")).unwrap()["cart"].spec.releases.clone();
    let merges = releases.iter().map(|it| [&it.commit, &it.pull_request, &it.merged_by].map(String::clone));
    assert_eq!(merges.take(2).collect::<Vec<_>>(), [rollback, release]);
    let comments: Vec<_> = releases[1].comments.iter().map(ToString::to_string).collect();
    assert_eq!(comments, ["anna commented: CHG-7", "ben commented: tested"]);
    assert_eq!(releases[1].reason, "CHG-7");
}
