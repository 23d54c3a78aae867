//! Comparison of the documented table of transitions with the code.

use std::collections::BTreeSet;

use konfidence_types::{condition, condition_type};

use super::*;
use crate::decide::judge;

/// Returns the rows of the table, with their cells joined by ` | `.
fn documented() -> BTreeSet<String> {
    let rows = include_str!("../lib.rs").lines().filter_map(|line| line.strip_prefix("//! | "));
    rows.skip(1)
        .map(|row| {
            row.trim_end_matches('|')
                .split('|')
                .map(|cell| cell.trim_matches([' ', '`']))
                .collect::<Vec<_>>()
                .join(" | ")
        })
        .collect()
}

fn row(landscape: &str, namespace: &str, steps: &[Step]) -> String {
    let conditions = conditions(steps);
    let reason = condition(&conditions, condition_type::READY).map(|ready| ready.reason.clone()).unwrap_or_default();
    [landscape, namespace, &step_names(steps).join(", "), &reason].join(" | ")
}

#[test]
fn the_table_of_transitions_is_what_the_code_does() {
    type Arrange = fn(LandscapeSnapshot) -> LandscapeSnapshot;
    let foreign_and_terminating: Arrange = |snapshot| {
        snapshot.with_namespace(|namespace| {
            without_label("landscape")(namespace);
            terminating(namespace);
        })
    };
    let recorded_foreign: Arrange = |snapshot| LandscapeSnapshot { disowned: Some("menu".into()), ..snapshot };
    let cases: [(&str, Arrange); 9] = [
        ("illegal", |snapshot| snapshot.wanting("kube-system").with_namespace(ours)),
        ("absent", |snapshot| snapshot),
        ("foreign", |snapshot| snapshot.with_namespace(without_label("managed-by"))),
        ("foreign, terminating", foreign_and_terminating),
        ("ours", |snapshot| snapshot.with_namespace(ours)),
        ("ours, label drifted", |snapshot| snapshot.with_namespace(without_label("type"))),
        ("ours, unparented", |snapshot| snapshot.with_namespace(unparented)),
        ("recorded foreign", recorded_foreign),
        ("ours, terminating", |snapshot| snapshot.with_namespace(terminating)),
    ];
    let mut seen = BTreeSet::new();
    for (namespace, arrange) in cases {
        seen.insert(row("present", namespace, &arrange(snapshot()).steps(0)));
        seen.insert(row("deleting", namespace, &arrange(snapshot().deleting()).steps(0)));
        let released = arrange(snapshot().deleting()).change(|landscape| landscape.metadata.finalizers = None);
        seen.insert(row("deleting, without our finalizer", "any", &released.steps(0)));
    }
    let refused = judge(&snapshot(), Some((LandscapeAction::CreateNamespace, "quota")), at(0)).steps;
    seen.insert(row("present", "absent, creation refused", &refused));

    assert_eq!(documented(), seen);
}
