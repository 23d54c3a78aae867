//! The life of a project with apps: its set-up from one file, the apps that join, and its end.

mod applied_file;
mod canaries;
mod configuration;
mod evidence;
mod following;
mod gates;
mod pins;
mod recovery;
mod released;
mod safety;
mod world;

use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk::project::{Place, ProjectError, Request, SetupHost, SetupRequest};
use konfidence_sdk::store::Namespace;
use konfidence_sdk::types::delivery::DeploymentTarget;
use konfidence_sdk::types::policy::StagePolicy;
use konfidence_sdk::types::{Landscape, Stage, VectorPromotionConfig};
use serde_json::json;

use self::world::{file, ready, story};

const MARKED: &str = r#"tag: v1 # {"$imagepolicy": "flux-system:cart:tag"}"#;

#[track_caller]
fn has(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in:\n{text}");
}

fn auto_join(request: &mut SetupRequest) {
    request.auto_join = Some(true);
}

#[test]
fn v59_a_new_app_joins_behind_the_gates_without_a_commit() {
    story(|team| {
        has(&team.set_up("approvals: 2", auto_join), "prod/cart is applied by Application/argocd/a1");
        team.git.commit("main", "konfidence.yaml", &file("approval: false"));
        team.add("pay/dev", "tag: v2");
        team.commit("pay/prod", "tag: v1");
        let head = team.head();
        team.wait();
        has(
            &team.status(),
            "pay | v2 | - |\nproject: prod/pay was not added to the project automatically: no Application",
        );
        // An earlier process has crashed after this write.
        let metadata = json!({"namespace": "shop-prod-stage", "name": "pay"});
        ready(team.apply(
            &json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": "Stage", "metadata": metadata, "spec": {}}),
        ))
        .unwrap();
        team.deploy("pay/prod");
        team.wait();
        for approver in ["anna", "ben"] {
            assert_eq!(team.head(), head);
            let waiting = ready(team.project.candidates(Place { landscape: "prod", name: "pay" })).unwrap();
            ready(team.project.approve(&waiting[0].promotion, &Request::by(approver))).unwrap();
            team.wait();
        }
        has(&team.status(), "cart | v1 | v1 |\npay | v2 | v2 |\nproject: the file konfidence.yaml on the branch main");

        // A later set-up can remove what the controllers have written.
        team.commit("pay/prod", MARKED);
        team.set_up("approval: false", |_| ());
        assert_eq!(
            team.plan(&file("approval: false"), |_| ()).unwrap().findings.into_iter().find_map(Result::err),
            None
        );
        assert_eq!(
            team.all::<VectorPromotionConfig>()[3]["spec"]["source"],
            json!({"kind": "VectorTemplate", "name": "git"})
        );
    });
}

#[test]
fn v59_apps_join_only_while_the_admin_wants_that() {
    story(|team| {
        let choices: [(fn(&mut SetupRequest), _); 4] =
            [(|_| (), false), (auto_join, true), (|_| (), true), (|request| request.auto_join = Some(false), false)];
        for (number, (choice, joins)) in choices.into_iter().enumerate() {
            team.set_up("", choice);
            team.add(&format!("new{number}/dev"), "tag: v1");
            team.wait();
            assert_eq!(team.status().contains(&format!("new{number}")), joins, "{number}");
        }
    });
}

#[test]
fn v60_no_commit_gets_an_app_around_the_gates() {
    story(|team| {
        team.add("pair/dev", "tag: v1\ndb: {tag: v1}");
        team.add("bot/dev", "tag: v1");
        team.set_up("", auto_join);
        let specs = || team.all::<DeploymentTarget>().into_iter().map(|it| it["spec"].clone()).collect::<Vec<_>>();
        let before = specs();
        team.add("alone/prod", "tag: v1");
        team.add("bot/prod", MARKED);
        team.add("pair/prod", "tag: v1");
        team.add("broken/dev", "tag: [");
        team.wait();
        for why in [
            "prod/alone was not added to the project automatically: the app is missing from the source stage dev",
            "prod/bot was not added to the project automatically: a comment marks",
            "prod/pair was not added to the project automatically: adding the app would change the existing Stage dev/pair",
            "cannot use their files: broken",
        ] {
            has(&team.status(), why);
        }
        team.commit("cart/prod", "{}");
        team.add("basket/dev", "tag: v1");
        team.wait();
        has(&team.status(), "prod/cart disappeared from the repository, so an app may have been renamed");
        assert_eq!(specs(), before);
    });
}

#[test]
fn v58_a_held_app_takes_no_later_object_without_a_set_up() {
    story(|team| {
        team.commit("pay/dev", "web: {tag: v2}");
        team.add("pay/prod", "web: {tag: v1}");
        has(
            &team.set_up("approval: false", auto_join),
            "warning: dev/pay is held, so nothing is promoted into or out of it: no Application",
        );
        team.deploy("pay/dev");
        team.add("other/dev", "tag: v1");
        team.wait();
        has(&team.status(), "pay | ? unknown | v1");
        has(&team.status(), "write `names: {dev/pay: KIND/NAMESPACE/NAME}`");
        has(&team.set_up("approval: false", |_| ()), "dev/pay is applied by Application/argocd/a3");
        assert_eq!(team.values("pay/prod"), "web: {tag: v1}");
    });
}

#[test]
fn v93_a_renamed_application_needs_only_a_set_up() {
    story(|team| {
        team.set_up("", |_| ());
        team.rename_applications();
        team.wait();
        has(&team.status(), "a1 does not exist; if it was renamed, have an admin run `konfidence setup`");
        team.set_up("", |_| ());
        assert_eq!(team.status(), "cart | v1 | v1 |");
    });
}

#[test]
fn v56_a_stage_of_another_updater_is_only_shown() {
    story(|team| {
        team.commit("cart/prod", MARKED);
        team.set_up("approval: false, soak: 1s", |_| ());
        team.commit("cart/dev", "tag: v3");
        team.commit("cart/prod", &MARKED.replace("v1", "v2"));
        team.wait();
        assert_eq!(
            team.status(),
            "cart | v3 | v2 |\ncart in prod: read-only: another tool updates this stage's versions in git, so Konfidence applies no gates and cannot roll back"
        );
        let request = Request::by("anna");
        assert!(matches!(
            ready(team.project.roll_back(Place { landscape: "prod", name: "cart" }, None, &request)),
            Err(ProjectError::ReadOnly { .. })
        ));
        let promoted = ready(team.project.promote("cart-to-prod", "git//versions:cart=v3", &request));
        assert!(matches!(promoted, Err(ProjectError::ReadOnly { .. })));

        // The team moves the app to Konfidence.
        team.commit("cart/prod", "tag: v2");
        team.set_up("approval: false", |_| ());
        has(&team.status(), "cart | v3 | v2 → v3 waits for approval |");
        team.commit("cart/prod", MARKED);
        has(&team.plan(&file("approval: false"), |_| ()).unwrap().loosened_gates()[0], "prod/cart loses all gates");
    });
}

#[test]
fn v34_ending_read_only_commits_nothing() {
    story(|team| {
        team.commit("cart/prod", MARKED);
        team.set_up("approval: false", |_| ());
        team.commit("cart/dev", "tag: v2");
        team.commit("cart/prod", "tag: v1");
        team.wait();
        team.set_up("approval: false", |_| ());
        has(&team.status(), "cart | v2 | v1 → v2 waits for approval |");
    });
}

#[test]
fn v64_pruning_and_the_end_leave_no_request_token_or_role() {
    story(|team| {
        const PROD: &str = "pullRequest: true, soak: 1s";
        team.add("pay/dev", "tag: v1");
        team.add("pay/prod", "tag: v1");
        team.set_up(PROD, |request| (request.allows_refresh, request.auto_join) = (true, Some(true)));
        team.commit("cart/dev", "tag: v2");
        team.commit("pay/dev", "tag: v2");
        team.wait();
        assert_eq!(team.git.open_pull_requests().len(), 2);
        team.commit("pay/prod", "{}");
        has(&team.set_up(PROD, |request| request.prunes = true), "\nclosed ");
        assert_eq!((team.git.open_pull_requests().len(), team.rbac.borrow().len()), (1, 4));

        let head = team.head();
        let plan = ready(team.project.plan_teardown("konfidence-system", "konfidence")).unwrap();
        ready(team.project.tear_down(&plan, &team.git, team)).unwrap();
        team.wait();
        assert_eq!((team.git.open_pull_requests().len(), team.rbac.borrow().len(), team.head()), (0, 0, head));
        let left = [
            team.all::<Secret>(),
            team.all::<Stage>(),
            team.all::<VectorPromotionConfig>(),
            team.all::<Landscape>(),
            team.all::<StagePolicy>(),
        ];
        assert_eq!(json!(left.concat()), json!([]));
        let namespaces = team.all::<Namespace>();
        assert_eq!(
            namespaces.iter().map(|it| &it["metadata"]["name"]).collect::<Vec<_>>(),
            ["konfidence-system", "shop"]
        );
        assert!(ready(team.project.plan_teardown("konfidence-system", "konfidence")).is_err());
        team.set_up("", |_| ());
        assert!(!team.status().contains("policy"), "{}", team.status());
    });
}
