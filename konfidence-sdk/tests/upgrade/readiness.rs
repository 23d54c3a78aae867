//! The conditions that Helm and Flux read (U116).

use crate::upgrade::fixture::*;

/// Returns `status/reason` of `Ready`, `Reconciling` and `Stalled`.
fn summary(object: &Handle) -> [String; 3] {
    ["Ready", "Reconciling", "Stalled"].map(|type_| object.condition(type_).split(':').next().unwrap().to_owned())
}

#[test]
fn u116_a_plan_that_never_fires_is_stalled() {
    let shop = bakery(json!([{}]), "a1");
    for (policy, reason) in [
        (json!({"repeatSchedule": "0 2 31 2 *"}), "PlanInvalid"),
        (json!({"repeatSchedule": null, "executeAt": "2020-01-01T00:00"}), "ExecuteAtInPast"),
    ] {
        shop.policy(policy);
        assert_eq!(summary(&shop.plan()), [format!("False/{reason}"), String::new(), format!("True/{reason}")]);
    }
    shop.hourly();
    assert_eq!(summary(&shop.plan()), ["True/PlanValid", "", ""]);
}

#[test]
fn u116_a_run_reconciles_until_it_is_ready_or_stalled() {
    let ends: [(Change, _); 3] = [
        (|it| _ = it.oven("a1").succeeds(), ["True/RunCompleted", "", ""]),
        (|it| _ = it.oven("a1").fails(), ["False/ResourceUpgradeFailed", "", "True/ResourceUpgradeFailed"]),
        (|it| it.clock.set(at("12:05")), ["False/Progressing", "", "True/ProgressDeadlineExceeded"]),
    ];
    for (end, expected) in ends {
        let shop = bakery(json!([{"progressDeadline": "5m"}]), "a1");
        shop.add_run("r").set("/status/observedGeneration", -1);
        shop.pass();
        let run = shop.run("r");
        assert_eq!(summary(&run), ["False/Progressing", "True/InFlight", ""]);
        assert_eq!(run.status("observedGeneration"), Value::Null);
        end(&shop);
        shop.pass();
        assert_eq!(summary(&run), expected);
        assert_eq!(summary(&shop.plan()), ["True/PlanValid", "", ""]);
    }
}
