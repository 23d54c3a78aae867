//! What a bot reads: the state with its gates, and the stream of changes.

use futures::{FutureExt, StreamExt};
use konfidence_sdk::BoxStream;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::project::versions::{ChangeKind, StageChange, State};
use konfidence_sdk::project::{Place, Project, ProjectError, Request};

use super::safety::Pod;
use super::world::{Team, ready, story};

const PROD: Place<'static> = Place { landscape: "prod", name: "cart" };

type Changes = BoxStream<'static, Result<StageChange, ProjectError>>;

/// Returns the changes that have arrived, in alphabetical order, because separate watches have no common order.
fn news(changes: &mut Changes) -> Vec<String> {
    let describe = |change: StageChange| {
        let kind = match &change.kind {
            ChangeKind::Waits { state, .. } => state.to_string(),
            ChangeKind::Failed { .. } => "Failed".into(),
            kind => format!("{kind:?}"),
        };
        format!("{}: {} {kind}", change.place(), change.title)
    };
    let mut all: Vec<_> =
        std::iter::from_fn(|| changes.next().now_or_never()).map(|it| describe(it.unwrap().unwrap())).collect();
    all.sort();
    all
}

fn vote(team: &Team, user: &str) -> String {
    let review = team.review();
    ready(team.project.approve(&review.promotion, &Request::by(user))).unwrap();
    team.wait();
    review.promotion
}

#[test]
fn v136_the_status_and_the_table_count_the_votes() {
    story(|team| {
        team.set_up("approvals: 2", |_| ());
        team.change("cart/dev", "tag: v2");
        let promotion = vote(team, "anna");
        let status = ready(team.project.status()).unwrap();
        let votes = status.gates(&promotion).iter().find_map(|gate| gate.votes.as_ref()).unwrap();
        assert_eq!((&*votes.voters, votes.missing), (&["anna".to_owned()][..], 1));
        assert_eq!(status.state(PROD).unwrap().state, State::Running);

        let table = ready(team.project.versions()).unwrap().unwrap();
        assert_eq!(table.gates[&promotion], status.gates(&promotion));
        assert_eq!(status.versions, Some(table));
        assert_eq!(ready(Project::list(team.project.store())).unwrap(), ["shop"]);
    });
}

#[test]
fn v136_an_open_pull_request_is_the_state_of_its_stage() {
    story(|team| {
        team.set_up("pullRequest: true", |_| ());
        let mut changes = ready(team.project.changes()).unwrap();
        team.change("cart/dev", "tag: v2");
        let state = ready(team.project.status()).unwrap().state(PROD).unwrap();
        assert_eq!((state.state, state.needs_attention), (State::WaitsForMerge, false));
        assert_eq!(news(&mut changes), ["dev/cart: cart v2 Released", "prod/cart: cart v2 waits for merge"]);
    });
}

#[test]
fn v137_a_version_waits_is_released_and_is_rolled_back() {
    story(|team| {
        team.set_up("approvals: 2", |_| ());
        let mut changes = ready(team.project.changes()).unwrap();
        assert_eq!(news(&mut changes), [""; 0]);

        team.commit("cart/dev", "tag: v2");
        team.pass(60);
        assert_eq!(news(&mut changes), ["dev/cart: cart v2 Released"]);
        team.wait();
        let waiting = ["prod/cart: cart v2 waits for approval"];
        assert_eq!(news(&mut changes), waiting);
        assert_eq!(news(&mut ready(team.project.changes()).unwrap()), waiting, "a bot that starts now");

        vote(team, "anna");
        assert_eq!(news(&mut changes), [""; 0]);
        vote(team, "ben");
        assert_eq!(news(&mut changes), ["prod/cart: cart v2 Released"]);

        let dev = Place { landscape: "dev", ..PROD };
        ready(team.project.roll_back(dev, None, &Request::by("anna").comment("slow"))).unwrap();
        team.pass(60);
        let mut of_dev = news(&mut changes);
        of_dev.retain(|change| change.starts_with("dev"));
        assert_eq!(of_dev, ["dev/cart: cart v1 Released", "dev/cart: cart v2 RolledBack"]);
    });
}

#[test]
fn v137_a_crash_is_reported_once_also_after_a_lost_watch() {
    for is_lost in [false, true] {
        story(move |team| {
            team.run_well();
            team.set_up("approval: false", |_| ());
            team.release();
            let mut changes = ready(team.project.changes()).unwrap();
            team.in_prod(vec![Pod::Ends(team.clock.now().as_second(), "OOMKilled")], |_, _, _| Vec::new());
            team.pass(300);
            if is_lost {
                let engine = team.project.store().engine();
                engine.compact(engine.revision());
            }
            assert_eq!(
                news(&mut changes),
                ["prod/cart: cart v1 Released", "prod/cart: cart v2 Failed", "prod/cart: cart v2 RolledBack"]
            );
        });
    }
}
