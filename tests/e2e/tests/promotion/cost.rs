//! Section 12: the number of requests per promotion.

use e2e::Fault;
use konfidence_types::SourceRef;

use crate::cases;
use crate::fixture::{Fixture, until};

cases!(
    c1_an_automatic_promotion_costs_five_writes_and_no_read,
    c2_a_burst_of_a_hundred_vectors_executes_a_few,
    c3_other_configs_cost_nothing,
);

const FIVE: [&str; 5] = [
    "create vectorpromotions",
    "patch vectorpromotions/status menu-to-dev-1",
    "patch stages dev",
    "patch vectorpromotions/status menu-to-dev-1",
    "patch vectorpromotionconfigs/status menu-to-dev",
];

/// Asserts that exactly the five writes happen, and no read.
async fn costs_five_writes(fixture: &Fixture) {
    let asked = || {
        let calls = fixture.calls().into_iter().filter(|call| call.resource != "events");
        calls.map(|call| call.summary()).collect::<Vec<_>>()
    };
    until("the config's status is written", async || asked().last().map(String::as_str) == FIVE.last().copied()).await;
    fixture.rest().await;
    assert_eq!(asked(), FIVE);
}

async fn c1_an_automatic_promotion_costs_five_writes_and_no_read(fixture: &Fixture) {
    fixture.automatic().await;
    fixture.rest().await;
    fixture.wire.clear();
    fixture.assemble("menu:1").await;
    fixture.await_events("menu-to-dev-1", &["PromotionSucceeded"]).await;
    costs_five_writes(fixture).await;
    let calls = fixture.calls();
    // No event request on the path before the Stage is written.
    let stage = calls.iter().position(|call| call.resource == "stages").unwrap();
    let event = calls.iter().position(|call| call.resource == "events").unwrap();
    assert!(stage < event, "{calls:?}");
}

async fn c2_a_burst_of_a_hundred_vectors_executes_a_few(fixture: &Fixture) {
    fixture.automatic_with(|spec| spec.keep_last_promotions = 200).await;
    fixture.rest().await;
    fixture.wire.clear();
    for burst in 0..10 {
        // Otherwise each vector would be executed before the next one arrives.
        fixture.wire.inject(|call| (call.writes() && call.resource == "stages").then_some(Fault::Held));
        for n in 1..=10 {
            fixture.assemble(&format!("menu:{}", 10 * burst + n)).await;
        }
        fixture.rest().await;
        fixture.wire.clear_faults();
        fixture.await_vector("dev", &format!("menu:{}", 10 * burst + 10)).await;
    }
    fixture.rest().await;
    let writes = fixture.writes();
    let count = |what: &str| writes.iter().filter(|write| write.starts_with(what)).count();
    let (executed, created) = (count("patch stages dev"), count("create vectorpromotions"));
    assert!(executed <= 30, "{executed} of 100 were executed");
    // A superseded one costs its create and one status write, an executed one two, the config its own.
    assert!(count("patch vectorpromotions/status") <= created + executed, "{writes:?}");
    assert!(count("patch vectorpromotionconfigs/status") <= executed + 2, "{writes:?}");
}

async fn c3_other_configs_cost_nothing(fixture: &Fixture) {
    fixture.automatic().await;
    fixture.template("snack").await;
    for n in 0..10 {
        fixture.stage(&format!("kiosk-{n}")).await;
        fixture.config(&format!("snack-{n}"), SourceRef::template("snack"), &format!("kiosk-{n}"), |_| {}).await;
        fixture.await_reason(&format!("snack-{n}"), "TargetResolved").await;
    }
    fixture.rest().await;
    fixture.wire.clear();
    fixture.assemble("menu:1").await;
    costs_five_writes(fixture).await;
}
