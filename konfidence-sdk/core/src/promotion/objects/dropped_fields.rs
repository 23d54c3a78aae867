//! Detection of fields that the API server pruned because the schema lacks them (P57).
//!
//! The server prunes unknown fields silently, from the response to a write and from every read of older objects,
//! without changing version or generation. An absent `requireApproval` or `suspend` would then read as permission. Two
//! things survive pruning: `metadata.managedFields` of a config still names the field's owner, and a promotion carries
//! `konfidence.cloud/requires-approval` beside the field. The remaining gap is a config whose `managedFields` were
//! removed manually, between the change of its definition and the watch event that stops the controllers.

use konfidence_types::VectorPromotionConfig;

pub(crate) const SUSPEND: &str = "spec.suspend";

/// Returns the first gating field of `config` that has a field manager but is absent.
pub(crate) fn dropped_gate(config: &VectorPromotionConfig) -> Option<&'static str> {
    dropped_gates(config).next()
}

pub(crate) fn dropped_gates(config: &VectorPromotionConfig) -> impl Iterator<Item = &'static str> {
    let gates = [
        ("spec.requireApproval", "f:requireApproval", config.spec.require_approval.is_none()),
        (SUSPEND, "f:suspend", config.spec.suspend.is_none()),
    ];
    gates.into_iter().filter(|(_, owned, absent)| *absent && is_owned(config, owned)).map(|(field, ..)| field)
}

/// Removes `managedFields` unless they show a dropped gate. Parsed, they are several times the rest of a config.
pub(crate) fn trim_owners(config: &mut VectorPromotionConfig) {
    if dropped_gate(config).is_none() {
        config.metadata.managed_fields = None;
    }
}

fn is_owned(config: &VectorPromotionConfig, field: &str) -> bool {
    let entries = config.metadata.managed_fields.iter().flatten().filter(|entry| entry.subresource.is_none());
    entries
        .filter_map(|entry| entry.fields_v1.as_ref())
        .any(|owned| owned.0.get("f:spec").and_then(|spec| spec.get(field)).is_some())
}
