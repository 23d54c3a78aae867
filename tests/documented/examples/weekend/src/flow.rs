//! Flow of five stages, of which two require approval.

use konfidence_sdk::sim::Scenario;
use konfidence_sdk::sim::promotion::Flows;
use konfidence_sdk::store::Key;
use konfidence_sdk::types::{SourceRef, TargetRef, VectorPromotionConfig, VectorPromotionConfigSpec, VectorTemplate};

const PROJECT: &str = "bakery";
const LANDSCAPE: &str = "eu";
const FRIDAY_NOON: &str = "2026-03-06T12:00:00Z";

/// Returns the key of the template.
pub(crate) fn menu() -> Key<VectorTemplate> {
    Key::new(PROJECT, "menu")
}

/// Returns the key of a config.
pub(crate) fn config(name: &str) -> Key<VectorPromotionConfig> {
    Key::new(PROJECT, name)
}

/// Returns the key of a Stage, in the namespace of the Landscape.
#[cfg(test)]
pub(crate) fn stage(name: &str) -> Key<konfidence_sdk::types::Stage> {
    Key::new(format!("{PROJECT}-{LANDSCAPE}"), name)
}

/// Returns the scenario: five stages in a row, on a Friday at noon.
pub(crate) fn scenario() -> Scenario<Flows> {
    let after = |stage| SourceRef::stage(LANDSCAPE, stage);
    let mut scenario = Scenario::of(
        "weekend",
        vec![
            step("menu-to-dev", SourceRef::template("menu"), "dev", false),
            step("dev-to-test", after("dev"), "test", false),
            step("test-to-tasting", after("test"), "tasting", true),
            step("tasting-to-preview", after("tasting"), "preview", false),
            step("preview-to-prod", after("preview"), "prod", true),
        ],
    );
    scenario.beginning = FRIDAY_NOON.parse().unwrap_or(scenario.beginning);
    scenario
}

fn step(name: &str, source: SourceRef, target: &str, require_approval: bool) -> VectorPromotionConfig {
    let mut config =
        VectorPromotionConfig::new(name, VectorPromotionConfigSpec::new(source, TargetRef::stage(LANDSCAPE, target)));
    config.metadata.namespace = Some(PROJECT.to_owned());
    config.spec.require_approval = Some(require_approval);
    config
}
