//! What a project is told about its repository: a file that is not applied, a team's new app, and configuration that it lacks.

use konfidence_sdk::project::{Place, Request, SetupHost, SetupRequest};
use konfidence_sdk::types::delivery::DeploymentTarget;
use konfidence_sdk::types::policy::{Author, StagePolicy};
use konfidence_sdk::types::{Stage, VectorTemplate};
use serde_json::{Value, json};

use super::world::{Team, file, ready, story};
use super::{auto_join, has};

const SETTLED: &str = "cart | v1 | v1 |";

fn push(team: &Team, text: &str) {
    team.git.commit("main", "konfidence.yaml", text);
    team.wait();
}

fn specs(team: &Team) -> Vec<Value> {
    let all = [team.all::<StagePolicy>(), team.all::<DeploymentTarget>()].concat();
    all.into_iter().map(|it| it["spec"].clone()).collect()
}

#[test]
fn v171_a_commit_changes_no_gate_and_is_named_until_it_is_applied() {
    for options in [(|_| ()) as fn(&mut SetupRequest), auto_join] {
        story(|team| {
            team.set_up("approvals: 2", options);
            let before = specs(team);
            let of_another_project = file("").replace("project: shop", "project: bank");
            for harmless in [format!("# Our rules\n{}", file("approvals:   2")), of_another_project] {
                push(team, &harmless);
                assert_eq!(team.status(), SETTLED);
            }
            push(team, &file("approvals: hunter2"));
            has(&team.status(), "has a mistake, so the rules of the applied file still hold");
            assert!(!team.status().contains("hunter2"));

            push(team, &file("approval: false"));
            let note =
                format!("project: the file konfidence.yaml on the branch main (commit {:.7}) differs", team.head());
            has(&team.status(), &note);
            let template = team.all::<VectorTemplate>();
            team.git.commit("main", "README.md", "");
            team.wait();
            assert_eq!((team.all::<VectorTemplate>(), specs(team)), (template, before));

            team.set_up("approval: false", options);
            assert_eq!(team.status(), SETTLED);
        });
    }
}

#[test]
fn v171_a_file_from_outside_the_repository_is_not_compared() {
    story(|team| {
        team.set_up("", |_| ());
        push(team, &file("approval: false"));
        assert_ne!(team.status(), SETTLED);
        team.set_up("", |request| request.path = None);
        assert_eq!(team.status(), SETTLED);
    });
}

fn set_up_teams(team: &Team) {
    let teams = "\nteams: {payments: {apps: ['pay*', cart], approvers: [leads], stages: {prod: {approval: true}}}}";
    let plan = team.plan(&(file("approval: false") + teams), auto_join).unwrap();
    ready(team.project.set_up(&plan, team)).unwrap();
    team.wait();
}

#[test]
fn v172_a_new_app_has_the_gates_of_its_team_from_the_start() {
    story(|team| {
        set_up_teams(team);
        team.add("pay/dev", "tag: v2");
        team.add("pay/prod", "tag: v1");
        team.add("stray/dev", "tag: v1");
        team.wait();
        team.wait();
        has(&team.status(), "dev/stray was not added to the project automatically");
        let waiting = ready(team.project.candidates(Place { landscape: "prod", name: "pay" })).unwrap();
        let approve = |request| ready(team.project.approve(&waiting[0].promotion, &request));
        has(&approve(Request::by("ben")).unwrap_err().to_string(), "leads");
        team.wait();
        assert_eq!(team.values("pay/prod"), "tag: v1");
        approve(Request::from(Author::new("anna", vec!["leads".into()]))).unwrap();
        team.wait();
        assert_eq!(team.values("pay/prod"), "tag: v2");
    });
}

#[test]
fn v172_a_stage_without_the_label_of_its_team_is_not_adopted() {
    story(|team| {
        set_up_teams(team);
        let metadata = json!({"namespace": "shop-prod-stage", "name": "pay"});
        let stage =
            json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": "Stage", "metadata": metadata, "spec": {}});
        ready(team.apply(&stage)).unwrap();
        team.add("pay/dev", "tag: v2");
        team.add("pay/prod", "tag: v1");
        team.wait();
        team.wait();
        let is_it = |object: &Value| ["namespace", "name"].iter().all(|key| object["metadata"][key] == metadata[key]);
        assert!(team.all::<Stage>().iter().any(is_it) && !team.all::<DeploymentTarget>().iter().any(is_it));
        has(&team.status(), "cannot create the Kubernetes objects for a new app");
        assert_eq!(team.values("pay/prod"), "tag: v1");
    });
}

#[test]
fn v173_what_a_stage_lacks_raises_no_warning() {
    story(|team| {
        team.set_up("", |_| ());
        team.change("cart/dev", "tag: v1\nqueue: orders");
        let lacking =
            |landscape| ready(team.project.lacking_configuration(Place { landscape, name: "cart" }, &team.git));
        assert_eq!(lacking("prod").unwrap().unwrap().keys[0].key, "queue");
        assert_eq!((lacking("dev").unwrap(), &*team.status()), (None, SETTLED));
        assert!(lacking("porod").is_err());

        team.change("cart/dev", "tag: v2\nqueue: orders");
        assert_eq!((&*team.review().version, team.review().warnings), ("v2", Vec::new()));
    });
}
