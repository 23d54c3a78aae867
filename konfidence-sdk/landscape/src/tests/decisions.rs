//! The exact steps that are decided for a snapshot.

use konfidence_sdk_core::kernel::LiveChecks;

use super::*;

/// Returns `snapshot` with its status step applied.
fn settled(snapshot: LandscapeSnapshot, second: i64) -> LandscapeSnapshot {
    let steps = snapshot.steps(second);
    let status = steps.iter().find(|step| step_name(step) == "status").expect("a status is written");
    let mut before = serde_json::to_value(snapshot.landscape.status.clone().unwrap_or_default()).unwrap();
    json_patch::merge(&mut before, &body(status, "/status"));
    snapshot.change(|landscape| landscape.status = Some(from(before)))
}

#[test]
fn r61_a_new_landscape_gets_its_namespace_with_all_its_labels() {
    let steps = snapshot().steps(0);
    assert_eq!(step_names(&steps), ["finalizer", "create", "status"]);
    assert_eq!(body(&steps[0], "/metadata/finalizers"), json!([LANDSCAPE_FINALIZER]));
    assert_eq!(body(&steps[1], "/metadata"), json!({ "name": DERIVED, "labels": our_labels() }));
    assert_eq!(written(&steps), ["Ready=True/LandscapeReconciled", "NamespaceReady=True/NamespaceReconciled"]);
    assert_eq!(body(&steps[2], "/status/namespace"), DERIVED);
    assert_eq!(body(&steps[2], "/status/projectName"), "bakery");
    assert!(conditions(&steps).iter().all(|condition| condition.observed_generation == Some(1)));
}

#[test]
fn r61_other_finalizers_are_preserved() {
    let other = || vec!["example.com/audit".to_owned()];
    let steps = snapshot().change(|landscape| landscape.metadata.finalizers = Some(other())).steps(0);
    let finalizers = body(&steps[0], "/metadata/finalizers");
    assert_eq!(finalizers, json!(["example.com/audit", LANDSCAPE_FINALIZER]));

    let both = snapshot().deleting().change(|landscape| landscape.metadata.finalizers = from(finalizers));
    let steps = both.steps(0);
    assert_eq!(step_names(&steps), ["release"]);
    assert_eq!(body(&steps[0], "/metadata/finalizers"), json!(other()));
}

#[test]
fn r60_exactly_the_illegal_targets_are_refused() {
    for (wanted, legal) in [
        ("default", false),
        ("kube-system", false),
        ("kube-x", false),
        ("bakery", false),
        ("konfidence-system", false),
        ("kube", true),
        ("kubernetes", true),
        ("default-eu", true),
        ("bakery-eu", true),
    ] {
        let steps = snapshot().wanting(wanted).steps(0);
        if legal {
            assert_eq!(step_names(&steps), ["finalizer", "create", "status"], "{wanted}");
        } else {
            assert_eq!(step_names(&steps), ["status"], "{wanted}");
            assert_eq!(
                written(&steps),
                [
                    "Ready=False/InvalidNamespace",
                    "NamespaceReady=False/InvalidNamespace",
                    "Stalled=True/InvalidNamespace"
                ]
            );
        }
    }
}

#[test]
fn r60_an_illegal_target_is_never_deleted_even_with_our_labels() {
    let steps = snapshot().deleting().wanting("kube-system").recorded().with_namespace(ours).steps(0);
    assert_eq!(step_names(&steps), ["release"]);
}

#[test]
fn r61_only_the_drifted_label_is_written_conditionally() {
    let drifted = snapshot().finalized().recorded().with_namespace(without_label("type"));
    let steps = settled(drifted, 0).steps(1);
    assert_eq!(step_names(&steps), ["label"]);
    assert_eq!(body(&steps[0], "/metadata/labels"), json!({ "konfidence.cloud/type": "landscape" }));
    assert_eq!(expected(&steps[0]), Version { uid: "namespace".into(), resource_version: "7".into() });
}

#[test]
fn r62_a_namespace_that_lacks_a_label_of_the_proof_is_untouched() {
    for label in ["managed-by", "landscape"] {
        let steps = snapshot().with_namespace(without_label(label)).steps(0);
        assert_eq!(step_names(&steps), ["status"], "{label}");
        assert_eq!(
            written(&steps),
            [
                "Ready=False/NamespaceConflict",
                "NamespaceReady=False/NamespaceConflict",
                "Stalled=True/NamespaceConflict"
            ]
        );
        assert_eq!(body(&steps[0], "/status/namespace"), Value::Null, "recorded only once R62 holds");
        assert!(steps[0].events[0].note.contains(label), "{}", steps[0].events[0].note);
        assert_eq!(step_names(&snapshot().deleting().with_namespace(without_label(label)).steps(0)), ["release"]);
    }
}

#[test]
fn r62_the_label_parent_overrides_project_and_status() {
    let of_another = |namespace: &mut Namespace| {
        namespace.metadata.labels.as_mut().unwrap().insert("konfidence.cloud/parent".into(), "confectionery".into());
    };
    let claimed = snapshot().recorded().with_namespace(of_another);
    assert_eq!(written(&claimed.steps(0))[0], "Ready=False/NamespaceConflict");
    assert_eq!(step_names(&claimed.deleting().steps(0)), ["release"]);
}

#[test]
fn r62_the_label_parent_is_added_if_the_project_matches() {
    let steps = snapshot().finalized().with_namespace(unparented).steps(0);
    assert_eq!(step_names(&steps), ["label", "status"]);
    assert_eq!(body(&steps[0], "/metadata/labels"), json!({ "konfidence.cloud/parent": "bakery" }));

    let of_another_project =
        LandscapeSnapshot { project: "ovens".into(), ..snapshot().recorded().with_namespace(unparented) };
    assert_eq!(written(&of_another_project.steps(0))[0], "Ready=False/NamespaceConflict");
}

#[test]
fn r62_the_label_parent_is_not_added_if_there_is_a_rival() {
    let reason = |snapshot: LandscapeSnapshot| written(&snapshot.with_namespace(unparented).steps(0))[0].clone();
    let (ours, conflict) = ("Ready=True/LandscapeReconciled", "Ready=False/NamespaceConflict");
    assert_eq!(reason(snapshot().recorded()), ours);
    // Any writer of the status can forge a record.
    assert_eq!(reason(snapshot().recorded().with_rival(true)), conflict);
    assert_eq!(reason(snapshot().recorded().with_rival(false)), conflict);
    assert_eq!(reason(snapshot().with_rival(true)), conflict);
    assert_eq!(reason(snapshot().with_rival(false)), conflict);
}

#[test]
fn r60_a_record_that_no_label_confirms_is_removed() {
    let forged = LandscapeSnapshot { disowned: Some("menu".into()), ..snapshot() }
        .change(|it| it.status = Some(from(json!({ "namespace": "menu", "projectName": "ovens" }))));
    let foreign = snapshot().recorded().with_namespace(without_label("managed-by"));
    let illegal = snapshot().wanting("kube-system").recorded().with_namespace(ours);
    for (snapshot, reason) in
        [(forged, "NamespaceConflict"), (foreign, "NamespaceConflict"), (illegal, "InvalidNamespace")]
    {
        let steps = snapshot.steps(0);
        assert_eq!(written(&steps)[0], format!("Ready=False/{reason}"));
        let status = body(&steps[0], "/status");
        assert_eq!((status.get("namespace"), status.get("projectName")), (Some(&Value::Null), Some(&Value::Null)));
        assert_eq!(steps.len(), 1);
    }
}

#[test]
fn r62_a_free_name_goes_to_the_oldest_that_recorded_it() {
    let newcomer = snapshot().with_rival(false);
    assert_eq!(written(&newcomer.steps(0))[0], "Ready=False/NamespaceConflict");
    let junior = snapshot().recorded().with_rival(true);
    assert_eq!(written(&junior.steps(0))[0], "Ready=False/NamespaceConflict");
    let senior = snapshot().recorded().with_rival(false);
    assert_eq!(step_names(&senior.steps(0)), ["finalizer", "create", "status"]);
}

#[test]
fn r63_an_unparented_namespace_with_a_rival_is_not_deleted() {
    let snapshot = snapshot().deleting().recorded().with_namespace(unparented);
    assert_eq!(step_names(&snapshot.clone().with_rival(false).steps(0)), ["release"]);
    assert_eq!(step_names(&snapshot.steps(0)), ["status", "label"], "deleted only once it carries the whole proof");
}

#[test]
fn r63_the_delete_is_conditional_on_the_version_read() {
    let steps = snapshot().deleting().recorded().with_namespace(ours).steps(0);
    assert_eq!(written(&steps), ["Ready=False/Terminating", "NamespaceReady=False/NamespaceTerminating"]);
    assert_eq!(step_names(&steps), ["status", "delete"]);
    assert_eq!(expected(&steps[1]), Version { uid: "namespace".into(), resource_version: "7".into() });
}

#[test]
fn r63_a_deletion_without_our_finalizer_writes_nothing() {
    let foreign_finalizer = |landscape: &mut Landscape| {
        landscape.metadata.finalizers = Some(vec!["example.com/audit".into()]);
    };
    assert_eq!(snapshot().deleting().with_namespace(ours).change(foreign_finalizer).steps(0), []);
}

#[test]
fn every_write_is_decided_on_live_reads() {
    let with_work = [
        snapshot(),
        snapshot().finalized().with_namespace(ours),
        snapshot().deleting().recorded().with_namespace(ours),
        snapshot().deleting(),
        snapshot().recorded().with_namespace(without_label("landscape")),
    ];
    for snapshot in with_work {
        assert_eq!(snapshot.decide(&BTreeMap::new(), 0), Err(LiveChecks(vec![LandscapeCheck::Everything])));
    }
    let at_rest = settled(snapshot().finalized().with_namespace(ours), 0);
    assert_eq!(at_rest.decide(&BTreeMap::new(), 1).unwrap().steps, []);
}

#[test]
fn r65_the_transition_time_moves_only_with_the_reason() {
    let conflict = settled(snapshot().with_namespace(without_label("managed-by")), 0);
    assert_eq!(conflict.steps(60), []);

    let renamed = conflict.clone().with_namespace(without_label("landscape"));
    let same_reason = renamed.steps(60);
    assert!(conditions(&same_reason).iter().all(|condition| condition.last_transition_time.0 == at(0)));
    let other_reason = conflict.with_namespace(terminating).steps(60);
    assert!(conditions(&other_reason).iter().all(|condition| condition.last_transition_time.0 == at(60)));
}

#[test]
fn r65_a_new_generation_costs_one_write_and_no_transition() {
    let ready = settled(snapshot().finalized().with_namespace(ours), 0);
    assert_eq!(ready.steps(60), []);
    let renamed = ready.change(|landscape| landscape.metadata.generation = Some(2));
    let steps = renamed.steps(60);
    assert_eq!(step_names(&steps), ["status"]);
    for condition in conditions(&steps) {
        assert_eq!((condition.observed_generation, condition.last_transition_time.0), (Some(2), at(0)));
    }
}

#[test]
fn conditions_of_others_survive() {
    let theirs = json!({ "conditions": [{
        "type": "Audited", "status": "True", "reason": "Seen", "message": "", "lastTransitionTime": "2026-09-01T05:00:00Z",
    }] });
    let steps = snapshot().change(|landscape| landscape.status = Some(from(theirs))).steps(0);
    assert_eq!(written(&steps)[0], "Audited=True/Seen");
    assert_eq!(written(&steps).len(), 3);
}

#[test]
fn a_warning_is_emitted_only_on_a_transition() {
    let conflict = snapshot().with_namespace(without_label("managed-by"));
    let reasons = |snapshot: &LandscapeSnapshot| -> Vec<&str> {
        snapshot.steps(0).iter().flat_map(|step| &step.events).map(|event| event.reason).collect()
    };
    assert_eq!(reasons(&conflict), ["NamespaceConflict"]);
    let relabelled = settled(conflict, 0).with_namespace(without_label("landscape"));
    assert_eq!(reasons(&relabelled), [""; 0]);
}
