//! The overview of a project.

use konfidence_sdk::promotion::Overview;
use konfidence_sdk::store::Namespace;
use konfidence_sdk::types::{Landscape, SourceRef, Stage, TargetRef, label};
use serde_json::json;

use crate::operations::fixture::{Fixture, config};

/// Returns the names in each chain.
fn names(overview: &Overview) -> Vec<Vec<&str>> {
    let chains = overview.chains.iter().map(|chain| {
        chain.template.iter().map(|template| &*template.name).chain(chain.stages.iter().map(|stage| &*stage.name))
    });
    chains.map(Iterator::collect).collect()
}

#[tokio::test]
async fn it_shows_each_vector_and_what_waits_and_writes_nothing() {
    let fixture = Fixture::automatic().await;
    fixture.config("dev-to-test", SourceRef::stage("eu", "dev"), TargetRef::stage("eu", "test")).await;
    fixture.settle("dev-to-test").await;
    fixture.client().suspend(&config("menu-to-dev")).await.unwrap();
    fixture.forget();

    let resume = json!({"operation": "ResumeConfig", "namespace": "bakery", "config": "menu-to-dev"});
    let approve = json!({"operation": "Approve", "namespace": "bakery", "promotion": "dev-to-test-1"});
    let suspended = "suspended; nothing is created or started until it is resumed";
    let dev = json!({"landscape": "eu", "name": "dev", "found": true, "vector": "menu:1", "flows": [{
        "config": "menu-to-dev", "source": {"kind": "VectorTemplate", "name": "menu"}, "requiresApproval": false,
        "waits": [{"reason": "Suspended", "state": "Blocked", "text": suspended, "remedy": resume}], "promotions": [], "live": 0,
    }]});
    let test = json!({"landscape": "eu", "name": "test", "found": true, "flows": [{
        "config": "dev-to-test", "source": {"kind": "Stage", "landscape": "eu", "name": "dev"}, "requiresApproval": true,
        "waits": [], "live": 1, "promotions": [{
            "name": "dev-to-test-1", "vector": "menu:1", "state": "Waiting",
            "waits": [{"reason": "Approval", "state": "Blocked", "text": "waits for approval", "remedy": approve}],
        }],
    }]});
    let chain = json!({"template": {"name": "menu", "found": true, "vector": "menu:1"}, "stages": [dev, test]});
    let overview = fixture.client().overview("bakery").await.unwrap();
    assert_eq!(json!(overview), json!({"project": "bakery", "chains": [chain], "problems": []}));
    assert_eq!(fixture.store.writes(), []);
}

#[tokio::test]
async fn every_stage_is_listed_once_after_its_source() {
    let fixture = Fixture::new();
    fixture.config("menu", SourceRef::template("menu"), TargetRef::stage("eu", "test")).await;
    let flows = [("test", "b"), ("test", "c"), ("b", "a"), ("c", "a"), ("y", "z"), ("z", "y"), ("z", "end")];
    for (source, target) in flows {
        fixture
            .config(&format!("{source}-{target}"), SourceRef::stage("eu", source), TargetRef::stage("eu", target))
            .await;
    }
    let overview = fixture.client().overview("bakery").await.unwrap();
    assert_eq!(names(&overview), [vec!["menu", "test", "b", "a", "c"], vec!["dev"], vec!["y", "z", "end"]]);
    let joined = &overview.chains[0].stages[2];
    assert_eq!((joined.found, joined.flows.len()), (false, 2));
}

#[tokio::test]
async fn p1_the_stages_of_another_project_are_not_shown() {
    let fixture = Fixture::new();
    let labels = json!({label::LANDSCAPE: "us", label::PARENT: "butcher"});
    fixture.memory().insert_raw::<Namespace>(json!({"metadata": {"name": "butcher-us", "labels": labels}})).unwrap();
    fixture.memory().insert_raw::<Stage>(json!({"metadata": {"namespace": "butcher-us", "name": "secret"}})).unwrap();
    let forged =
        json!({"metadata": {"namespace": "bakery", "name": "us"}, "spec": {}, "status": {"namespace": "butcher-us"}});
    fixture.memory().insert_raw::<Landscape>(forged).unwrap();
    let overview = fixture.client().overview("bakery").await.unwrap();
    assert_eq!(names(&overview), [["menu"], ["dev"], ["test"]]);
    assert!(matches!(&overview.problems[..], [problem] if problem.contains("Landscape us")), "{:?}", overview.problems);
}
