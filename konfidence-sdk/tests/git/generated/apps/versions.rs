//! What an approver sees.

use futures::executor::block_on;
use konfidence_sdk::policy::{CheckReport, Policies, StageName};
use konfidence_sdk::project::versions::{Review, VersionTable};
use konfidence_sdk::project::{Place, Project};
use konfidence_sdk::store::{ObjectStore, Query, RecordingStore};
use konfidence_sdk::types::history::StageHistory;
use konfidence_sdk::types::policy::Author;
use serde_json::json;

use super::Fleet;

impl Fleet {
    fn table(&self) -> VersionTable {
        block_on(self.project().versions()).unwrap().unwrap()
    }

    fn rows(&self) -> Vec<String> {
        let rows = self.table().rows.into_iter();
        rows.map(|row| row.cells.iter().flatten().map(ToString::to_string).collect::<Vec<_>>().join(" | ")).collect()
    }

    fn review(&self, app: &str) -> Review {
        block_on(self.project().candidates(Place { landscape: "prod", name: app })).unwrap().remove(0)
    }
}

#[test]
fn v40_each_cell_says_what_runs_waits_or_has_failed() {
    let mut fleet = Fleet::new(&["cart", "ledger", "search", "web"], "", false);
    fleet.release("dev/cart", "2-ok");
    for (place, tag) in
        [("dev/cart", "3-ok"), ("prod/ledger", "2-fix"), ("dev/search", "2-bad"), ("dev/web", "2-staging")]
    {
        fleet.commit(place, tag);
    }
    fleet.wait(80);
    assert!(fleet.approve("staging/web"));
    fleet.wait(200);
    let expected = [
        "3-ok | 3-ok | 1-ok → 3-ok waits for approval",
        "1-ok | 1-ok | 2-fix hotfix",
        "2-bad failed | 1-ok | 1-ok",
        "2-staging | 1-ok (2-staging failed) | 1-ok",
    ];
    assert_eq!(fleet.rows(), expected);
    let table = fleet.table();
    assert_eq!(table.decisions.iter().map(|review| &*review.version).collect::<Vec<_>>(), ["3-ok"]);
    let notes: Vec<_> = table.notes.iter().map(|note| format!("{}: {}", note.subject(), note.text)).collect();
    assert!(
        notes[0].starts_with("search in dev: since commit ") && notes[0].contains("ImagePullBackOff"),
        "{notes:#?}"
    );
    assert!(notes.len() == 3 && notes[1].contains("`konfidence retry web --to staging -n shop`"), "{notes:#?}");
    assert_eq!(notes[2], "web in dev: warning: this stage runs web 2-staging, which has failed in staging");
    let histories = block_on(fleet.store.list(&Query::<StageHistory>::all())).unwrap().items;
    assert!(histories.iter().any(|history| history.spec.releases[0].changes == "cart 2-ok → 3-ok"));

    fleet.lost.insert("eu");
    fleet.wait(30);
    assert_eq!(fleet.rows()[1], "1-ok | 1-ok | 2-fix unknown");
    let lost: Vec<_> = fleet.table().notes.into_iter().filter(|note| note.stage == "prod").collect();
    assert!(lost.len() == 1 && lost[0].apps.len() == 4, "{lost:#?}");
}

#[test]
fn v40_a_release_that_a_freeze_has_stopped_waits_for_gates() {
    let mut fleet = Fleet::new(&["cart"], "", false);
    fleet.release("dev/cart", "2-ok");
    fleet.host.state().is_down = true;
    assert!(fleet.approve("prod/cart"));
    fleet.wait(10);
    fleet.policy("prod", json!({"gates": [{"name": "sale", "freeze": {"until": "2028-01-01T00:00:00Z"}}]}));
    fleet.host.state().is_down = false;
    fleet.wait(60);
    assert!(fleet.rows()[0].ends_with("1-ok → 2-ok waits for gates"), "{:?}", fleet.rows());
}

#[test]
fn v41_v43_a_review_has_the_evidence_of_all_skipped_versions() {
    let mut fleet = Fleet::new(&["postgres", "web"], "", false);
    fleet.host.git.commit("main", "dev/postgres", "tag: 2-ok \nreplicas: 3");
    fleet.release("dev/web", "2-ok");
    assert!(fleet.approve("staging/postgres"));
    fleet.wait(80);
    fleet.host.git.commit("main", "dev/postgres", "tag: 3-ok \nreplicas: 3");
    fleet.wait(80);
    assert!(fleet.approve("staging/postgres"));
    fleet.wait(200);
    fleet.host.git.commit("main", "staging/postgres", "tag: 3-ok \nreplicas: 3");
    fleet.wait(30);
    let review = fleet.review("postgres");
    let [database, config] = &review.warnings[..] else { panic!("{review:#?}") };
    assert!(
        database.contains("PostgreSQL from 1 to 3") && config.starts_with("staging changed 1 configuration key"),
        "{review:#?}"
    );
    assert_eq!(
        review.runs.iter().map(|run| (&*run.stage, run.commits.len(), run.has_run)).collect::<Vec<_>>(),
        [("dev", 2, true), ("staging", 2, true)]
    );
    assert!(!review.is_named_by("3-ok") && review.is_named_by(&review.version));

    let seen = fleet.review("web");
    assert_eq!((&*seen.version, seen.not_examined.len()), ("2-ok", 2));
    assert!(seen.not_examined[1].starts_with("configuration that staging got before this version"));
    fleet.release("prod/web", "1-fix");
    let review = fleet.review("web");
    assert!(review.warnings.iter().any(|it| it.contains("hotfix web 1-fix in prod is lost")), "{review:#?}");
    assert!(!review.is_named_by(&seen.version));
    fleet.release_approved("web", "3-staging", &["staging"]);
    fleet.wait(240);
    assert_eq!(fleet.review("web").vector, seen.vector);
}

#[test]
fn v42_a_pull_request_names_the_checks_that_have_passed() {
    let mut fleet = Fleet::new(&["cart"], "pullRequest: true", false);
    let checks = json!([{"name": "smoke", "reported": {"users": ["ci"]}}]);
    fleet.policy("dev", json!({"rollout": {"steps": [{"traffic": 100, "checks": ["smoke"]}], "checks": checks}}));
    fleet.release("dev/cart", "2-ok");
    let policies = Policies::over(fleet.store.clone()).with_clock(fleet.clock.clone());
    let report = CheckReport::new("smoke", "git//versions:cart=2-ok", true, "");
    block_on(policies.report(&StageName::new("shop", "dev", "cart"), &report, &Author::new("ci", Vec::new()))).unwrap();
    fleet.wait(80);
    let description = fleet.host.state().last_description.clone();
    for part in [
        "`1-ok` → `2-ok`",
        "passed checks: smoke",
        "no passed checks are recorded",
        "by `someone`",
        "**Not examined:** the impact",
    ] {
        assert!(description.contains(part), "{description}");
    }
    assert_eq!(fleet.rows(), ["2-ok | 2-ok | 1-ok → 2-ok waits for merge"]);
}

#[test]
fn v44_more_apps_cost_no_more_requests() {
    let [few, many] = [&["cart"][..], &["cart", "search", "web"]].map(|apps| {
        let mut fleet = Fleet::new(apps, "", false);
        fleet.policy("prod", json!({"gates": [{"name": "votes", "approvals": {"required": 2}}]}));
        for app in apps {
            fleet.commit(&format!("dev/{app}"), "2-ok");
        }
        fleet.wait(80);
        let store = RecordingStore::new(fleet.store.clone());
        assert_eq!(
            block_on(Project::open(store.clone(), "shop").versions()).unwrap().unwrap().decisions.len(),
            apps.len()
        );
        store.take().len()
    });
    assert_eq!(few, many);
}
