//! The start of a promotion to a Stage that a policy guards.

use konfidence_types::Stage;
use serde_json::json;

use super::fixture::{AUTO, Fixture, MANAGED, at, noon, promotion};
use crate::marks::{CLEARANCE, GATED, MARK};
use crate::promotion::Action;

#[test]
fn g7_only_an_unexpired_clearance_for_this_stage_starts_one() {
    // Each case changes one field of a clearance that is valid.
    for (change, starts) in [
        (json!({}), true),
        (json!({"until": noon()}), false),
        (json!({"digest": "other policies"}), false),
        (json!({"stageUid": "an earlier Stage"}), false),
        (json!({"stageGeneration": 99}), false),
    ] {
        let fixture = Fixture::initialised();
        let mark = json!({"policies": {}, "digest": "a"}).to_string();
        let stage = fixture.edit::<Stage>(MANAGED, "dev", json!({"metadata": {"annotations": {MARK.name(): mark}}}));
        let mut clearance = json!({
            "digest": "a", "stageUid": stage.metadata.uid, "stageGeneration": stage.metadata.generation, "until": at("13:00:00"),
        });
        json_patch::merge(&mut clearance, &change);
        let cleared = promotion(AUTO, 1).annotated(CLEARANCE.name(), &clearance.to_string());
        cleared.annotated(GATED.name(), "true").into(&fixture);

        assert_eq!(fixture.steps(AUTO).iter().any(|(action, _)| *action == Action::Start), starts, "{change}");
    }
}
