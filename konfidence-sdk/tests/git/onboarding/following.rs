//! What a bot reads: the state with its gates, and the stream of changes.

use std::time::Duration;

use futures::{FutureExt, StreamExt};
use konfidence_sdk::BoxStream;
use konfidence_sdk::project::versions::{ChangeKind, StageChange, State};
use konfidence_sdk::project::{Place, Project, ProjectError, Request, TestProject};

use super::world::{file, ready};

const DEV: Place<'static> = Place { landscape: "dev", name: "cart" };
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

fn shop(prod: &str) -> TestProject {
    let files = [("cart/dev/values.yaml", "tag: v1"), ("cart/prod/values.yaml", "tag: v1")];
    ready(TestProject::new(&file(prod), &files)).unwrap()
}

fn pass(shop: &TestProject, minutes: u64) {
    ready(shop.advance(Duration::from_mins(minutes))).unwrap();
}

fn vote(shop: &TestProject, user: &str) -> String {
    let review = ready(shop.project().candidates(PROD)).unwrap().remove(0);
    ready(shop.project().approve(&review.promotion, &Request::by(user))).unwrap();
    pass(shop, 4);
    review.promotion
}

#[test]
fn v136_the_status_and_the_table_count_the_votes() {
    let shop = shop("approvals: 2");
    ready(shop.commit(DEV, "v2")).unwrap();
    pass(&shop, 4);
    let promotion = vote(&shop, "anna");
    let status = ready(shop.project().status()).unwrap();
    let votes = status.gates(&promotion).iter().find_map(|gate| gate.votes.as_ref()).unwrap();
    assert_eq!((&*votes.voters, votes.missing), (&["anna".to_owned()][..], 1));
    assert_eq!(status.state(PROD).unwrap().state, State::Running);

    let table = ready(shop.project().versions()).unwrap().unwrap();
    assert_eq!(table.gates[&promotion], status.gates(&promotion));
    assert_eq!(status.versions, Some(table));
    assert_eq!(ready(Project::list(shop.project().store())).unwrap(), ["shop"]);
}

#[test]
fn v136_an_open_pull_request_is_the_state_of_its_stage() {
    let shop = shop("pullRequest: true");
    let mut changes = ready(shop.project().changes()).unwrap();
    ready(shop.commit(DEV, "v2")).unwrap();
    pass(&shop, 4);
    let state = ready(shop.project().status()).unwrap().state(PROD).unwrap();
    assert_eq!((state.state, state.needs_attention), (State::WaitsForMerge, false));
    assert_eq!(news(&mut changes), ["dev/cart: cart v2 Released", "prod/cart: cart v2 waits for merge"]);
}

#[test]
fn v137_a_version_waits_is_released_and_is_rolled_back() {
    let shop = shop("approvals: 2");
    let mut changes = ready(shop.project().changes()).unwrap();
    assert_eq!(news(&mut changes), [""; 0]);

    ready(shop.commit(DEV, "v2")).unwrap();
    pass(&shop, 1);
    assert_eq!(news(&mut changes), ["dev/cart: cart v2 Released"]);
    pass(&shop, 4);
    let waiting = ["prod/cart: cart v2 waits for approval"];
    assert_eq!(news(&mut changes), waiting);
    assert_eq!(news(&mut ready(shop.project().changes()).unwrap()), waiting, "a bot that starts now");

    vote(&shop, "anna");
    assert_eq!(news(&mut changes), [""; 0]);
    vote(&shop, "ben");
    assert_eq!(news(&mut changes), ["prod/cart: cart v2 Released"]);

    ready(shop.project().roll_back(DEV, None, &Request::by("anna").comment("slow"))).unwrap();
    pass(&shop, 1);
    let mut of_dev = news(&mut changes);
    of_dev.retain(|change| change.starts_with("dev"));
    assert_eq!(of_dev, ["dev/cart: cart v1 Released", "dev/cart: cart v2 RolledBack"]);
}

#[test]
fn v137_a_crash_is_reported_once_also_after_a_lost_watch() {
    for is_lost in [false, true] {
        let shop = shop("approval: false");
        ready(shop.commit(DEV, "v2")).unwrap();
        pass(&shop, 4);
        let mut changes = ready(shop.project().changes()).unwrap();
        ready(shop.crash(PROD, "v2")).unwrap();
        pass(&shop, 5);
        if is_lost {
            let engine = shop.project().store().engine();
            engine.compact(engine.revision());
        }
        assert_eq!(
            news(&mut changes),
            ["prod/cart: cart v1 Released", "prod/cart: cart v2 Failed", "prod/cart: cart v2 RolledBack"]
        );
    }
}
