//! The graph, the open promotions and the explanation.

use konfidence_sdk_core::kernel::FactState;
use konfidence_types::pipeline::Decision::{Approve, Reject};
use serde_json::json;

use super::approvals::voting;
use super::world::{World, after, manual};
use crate::{Graph, GraphStage, User, UserStep, Viewer};

fn stages(graph: &Graph) -> impl Iterator<Item = &GraphStage> {
    graph.columns.iter().flat_map(|column| &column.environments).flat_map(|environment| &environment.stages)
}

fn edges(graph: &Graph) -> Vec<String> {
    graph.edges.iter().map(|edge| format!("{}>{}", edge.from, edge.to)).collect()
}

#[test]
fn k7_k8_k9_environments_are_columns_and_their_stages_waves() {
    let mut world = World::new();
    world.stage("qa", after(&[]));
    world.stage("dev", after(&[]));
    world.stage_in("int-us", "int", after(&[("dev", 0)]));
    world.stage_in("int-eu", "int", after(&[("int-us", 0)]));
    world.stage("prod", after(&[("qa", 0), ("int-eu", 60), ("absent", 0)]));
    let graph = world.pipelines().graph("till").unwrap();
    assert_eq!(graph.columns.iter().map(|column| &column.title).collect::<Vec<_>>(), ["dev · qa", "int", "prod"]);
    let waves: Vec<_> = stages(&graph).map(|it| (&*it.order, it.wave, it.after_in_environment.join(""))).collect();
    let alone = |order| (order, None, String::new());
    let int = [("int-us", Some(1), String::new()), ("int-eu", Some(2), "int-us".into())];
    assert_eq!(waves, [&[alone("dev"), alone("qa")][..], &int, &[alone("prod")]].concat());
    assert_eq!(edges(&graph), ["dev>int-us", "int-eu>prod", "qa>prod"]);
}

#[test]
fn k10_environments_in_a_cycle_leave_the_stages_alone() {
    let mut world = World::new();
    world.stage_in("first", "int", after(&[]));
    world.stage_in("second", "prod", after(&[("first", 0)]));
    world.stage_in("third", "int", after(&[("second", 0), ("first", 0)]));
    let graph = world.pipelines().graph("till").unwrap();
    assert!(graph.cycle.as_ref().unwrap().ends_with("does not affect deployment: int → prod → int"));
    assert_eq!(graph.columns.iter().map(|column| &column.title).collect::<Vec<_>>(), [""; 3]);
    assert_eq!(edges(&graph), ["first>second", "first>third", "second>third"]);
    world.healthy("first");
    world.healthy("second");
    assert_eq!(world.deployed("third"), Some(1));
    // Orders in a cycle are invalid, and are still shown.
    world.stage_in("first", "int", after(&[("third", 0)]));
    assert_eq!(stages(&world.pipelines().graphs()[0]).count(), 3);
    assert!(world.pipelines().graphs()[0].cycle.as_ref().unwrap().contains("so they render nothing: first → "));
}

#[test]
fn k128_a_revision_that_was_rolled_back_is_offered_with_a_warning() {
    let mut world = World::new();
    world.stage("dev", manual(after(&[])));
    let warning = |world: &World| world.pipelines().open_promotions(&Viewer::default()).remove(0).warning;
    world.promote("dev", 1);
    world.healthy("dev");
    world.change();
    assert_eq!(warning(&world), None);
    world.promote("dev", 2);
    world.healthy("dev");
    world.promote("dev", 1);
    assert_eq!(warning(&world).unwrap(), "it was rolled back here");
    world.stage("dev", manual(after(&[("qa", 0)])));
    assert_eq!(warning(&world).unwrap(), "its revision was rolled back here");
    world.change();
    assert_eq!(warning(&world), None);
}

#[test]
fn k11_a_stage_shows_what_it_runs_and_what_holds_the_next() {
    let mut world = voting(1);
    world.stage("edge", manual(after(&[])));
    let lines = |world: &World| {
        let graph = world.pipelines().graph("till").unwrap();
        stages(&graph).map(|it| (it.is_current, it.next.as_ref().map_or("", |next| next.line))).collect::<Vec<_>>()
    };
    assert_eq!(lines(&world), [(true, ""), (false, "Not promoted"), (false, "Queued · upstream")]);
    world.healthy("dev");
    assert_eq!(lines(&world)[2], (false, "Waits for approvals"));
    world.promote("edge", 1);
    world.change();
    world.stage("prod", json!({"mode": "Manual"}));
    assert_eq!(lines(&world), [(true, ""), (false, "Not promoted"), (false, "Waits for approvals")]);
}

#[test]
fn k11_k93_k115_the_views_show_what_has_failed() {
    let mut world = World::new();
    world.stage("dev", manual(after(&[])));
    world.change();
    world.promote("dev", 2);
    world.argo("dev", "Degraded");
    let troubles = |world: &World| stages(&world.pipelines().graphs()[0]).next().unwrap().troubles.join("\n");
    assert!(troubles(&world).contains("its workloads are degraded"));
    world.promote("dev", 1);
    assert_eq!(world.pipelines().open_promotions(&Viewer::default())[0].waits_for, "promote (it was degraded here)");

    let broken = json!({"signing": {"trustedKeys": [{"name": "old", "publicKey": "none"}]}});
    world.spec::<konfidence_types::pipeline::Kitchen>("kokumi/default", broken);
    world.change();
    let explained = world.pipelines().explain("dev", None, world.now()).unwrap();
    assert!(explained.about("signing").next().unwrap().text.contains("the trusted key old"));
    world.order("dev", json!({"values": {"colour": "red"}}));
    let troubles = troubles(&world);
    assert!(troubles.starts_with("nothing is rendered: ") && troubles.contains("is not signed: "), "{troubles}");
}

#[test]
fn k115_open_promotions_say_what_a_person_has_to_do() {
    let mut world = voting(2);
    world.stage("soaking", after(&[("dev", 60)]));
    world.stage("prod", json!({"mode": "Manual"}));
    let open = |world: &World, group: &str, may_approve, may_promote| {
        let open = world.pipelines().open_promotions(&Viewer::new(User::new("ada", [group]), may_approve, may_promote));
        open.into_iter().map(|it| (it.waits_for, it.step)).collect::<Vec<_>>()
    };
    let (review, promote) = (Some(UserStep::Review), Some(UserStep::Promote));
    let text = "2 approvals from head-bakers, then promote".to_owned();
    assert_eq!(open(&world, "head-bakers", true, true), [(text.clone(), review)]);
    assert_eq!(open(&world, "staff", true, true), [(text.clone(), promote)]);
    assert_eq!(open(&world, "head-bakers", false, false), [(text, None)]);
    world.vote("prod", "ada", Reject).unwrap();
    assert_eq!(open(&world, "head-bakers", true, true), [("changes requested by ada".into(), review)]);
    world.vote("prod", "ada", Approve).unwrap();
    world.promote("prod", 1);
    world.wait(1);
    world.stage("edge", manual(after(&[])));
    assert_eq!(
        open(&world, "head-bakers", true, true),
        [("1 approval from head-bakers".into(), None), ("promote".into(), promote)]
    );
}

#[test]
fn k93_explain_shows_every_gate_also_behind_a_closed_one() {
    let mut world = voting(1);
    world.stage("prod", after(&[("dev", 60)]));
    world.healthy("dev");
    let explain = |world: &World| world.pipelines().explain("prod", None, world.now()).unwrap();
    let (fact, next) = (explain(&world), world.newest("prod"));
    let (name, revision) = (world.name("prod", 2), &next.spec.product_revision[..19]);
    let expected = format!(
        "Order bakery/prod of Product till, in Environment prod, Automatic
  deployed: nothing yet
  next: {name} (revision {revision}) is queued, and is deployed once its gates are open
  upstream: waits for a soak
    dev runs revision {revision}, soak ends 2026-03-02T05:01:00Z
  checks: there are no checks
  approvals: waits for 1 approval from head-bakers
  evidence: not checked yet; the Serving reads the registry when it gets there"
    );
    assert_eq!(fact.to_string(), expected);
    assert_eq!(fact.about("upstream").next().unwrap().facts[0].until.unwrap().to_string(), "2026-03-02T05:01:00Z");

    let upstream = |world: &World| explain(world).about("upstream").map(|it| (it.state, it.reason)).next().unwrap();
    world.clock.advance(jiff::SignedDuration::from_secs(60));
    assert_eq!(upstream(&world), (FactState::Note, "NotChecked"));
    world.settle();
    assert_eq!(upstream(&world), (FactState::Done, "Satisfied"));
    world.forge("dev", |status| status.history[0].deployment_record = status.history[0].promotion_record.clone());
    assert_eq!(upstream(&world), (FactState::Blocked, "SignatureInvalid"));
    let older = world.pipelines().explain("prod", Some(&world.name("prod", 1)), world.now()).unwrap();
    assert!(older.to_string().contains("is not the newest Ready Preparation"));
}
