//! The config's status: `Ready` early in the plan, sequence and mirrors last (P2, P40 to P42, C2, R14).

use konfidence_types::{
    Condition, ReadyReason, VectorPromotionConfig, VectorPromotionConfigStatus, condition, condition_type,
};
use serde_json::{Map, Value, json};

use super::Deciding;
use super::creation::Creation;
use super::exhausted::exhausted;
use super::member::Member;
use crate::clock::MAX_CLOCK_SKEW;
use crate::condition::{Moves, foreign, merge, with};
use crate::kernel::Seen;
use crate::marks::unknown::unknown_annotations;
#[cfg(feature = "ablation")]
use crate::promotion::ablation;
use crate::promotion::memory;
use crate::promotion::objects::dropped_fields::dropped_gate;
use crate::promotion::objects::source_gate::{describe_gates, invalid_gate};
use crate::promotion::objects::state::Phase;
use crate::promotion::steps::{Action, Write, step};
use crate::store::{Key, ObjectRef, Unreadable, Version};

impl Deciding<'_> {
    /// Returns whether the config or one of its promotions does not parse, which stops this config and no other.
    pub(super) fn something_is_unreadable(&self) -> bool {
        matches!(self.snapshot.config, Seen::Unreadable(_)) || !self.snapshot.unreadable.is_empty()
    }

    pub(super) fn report_unreadable(&mut self) {
        let remedy = "correct it, or upgrade Konfidence; nothing is done for this config meanwhile";
        match &self.snapshot.config {
            Seen::Unreadable(config) => {
                let message = format!("{} does not parse: {}; {remedy}", config.object, foreign(&config.message));
                self.report_raw(config, &message);
            }
            Seen::Found(config) => {
                if let Some(first) = self.snapshot.unreadable.first() {
                    let message = format!("{} does not parse: {}; {remedy}", first.object, foreign(&first.message));
                    let ready = self.ready(config, false, ReadyReason::ObjectUnreadable, message);
                    self.report(config, ready, None, 0);
                }
            }
            Seen::Absent | Seen::NotServed => {}
        }
    }

    /// Writes `Ready` on a config that does not parse, using its raw JSON.
    fn report_raw(&mut self, config: &Unreadable, message: &str) {
        let stored: Vec<Condition> = config
            .raw
            .pointer("/status/conditions")
            .and_then(|conditions| serde_json::from_value(conditions.clone()).ok())
            .unwrap_or_default();
        let before = condition(&stored, condition_type::READY);
        let ready = merge(
            before,
            condition_type::READY,
            ("False", ReadyReason::ObjectUnreadable.as_str()),
            message,
            config.raw.pointer("/metadata/generation").and_then(Value::as_i64),
            Moves::OnReason,
            self.now,
        );
        if before == Some(&ready) {
            return;
        }
        let version = Version {
            uid: config.object.uid.clone(),
            resource_version: config
                .raw
                .pointer("/metadata/resourceVersion")
                .and_then(Value::as_str)
                .unwrap_or_default()
                .to_owned(),
        };
        let merge = json!({"status": {"conditions": with_ready(&stored, ready)}});
        let write = Write::status(&self.snapshot.key, version, merge);
        self.push(step(Action::ReportReady, config.object.clone(), write));
    }

    /// Inserts the write of `Ready`, `observedGeneration` and a new number base at `place` in the plan.
    pub(super) fn report_ready(&mut self, place: usize) {
        let Some(config) = self.config() else { return };
        let missing = self
            .snapshot
            .target_stage(&config.spec.target)
            .err()
            .or_else(|| self.snapshot.source(&config.spec.source).err());
        let ready = if let Some(field) = dropped_gate(config) {
            let message = format!(
                "{field} was set and is absent: the CRD lacks the field, or lacked it for a while; nothing is created or \
                 started until the CRDs of this release are installed and the field is set again"
            );
            self.ready(config, false, ReadyReason::FieldDropped, message)
        } else if let Some(why) = invalid_gate(config) {
            self.ready(config, false, ReadyReason::InvalidGate, format!("{why}; nothing is created meanwhile"))
        } else if let Creation::Ring(ring) = &self.creation {
            // A ring is a property of the configs alone, so it takes precedence over missing objects.
            let message = format!(
                "{ring} promote into each other without approval, which never ends: require approval on one of them, or \
                 change a source or a target; nothing is created meanwhile"
            );
            self.ready(config, false, ReadyReason::PromotionRing, message)
        } else if let Some(missing) = missing {
            self.ready(config, false, missing.reason(), missing.to_string())
        } else if let Some(refusal) = &self.refusal {
            self.ready(config, false, ReadyReason::WriteRefused, memory::ready_message(refusal))
        } else if let Some(stored) = self.refusal_of_other_controller(config) {
            stored
        } else {
            let message = self.ready_message(config);
            self.ready(config, true, ReadyReason::TargetResolved, message)
        };
        self.report(config, ready, self.base, place);
    }

    /// Returns the stored `WriteRefused` while this decision has steps, or waits for a time that another controller's
    /// clock may have reached. Only that controller may know of the refusal, and the two would otherwise overwrite each
    /// other's `Ready` for ever.
    fn refusal_of_other_controller(&self, config: &VectorPromotionConfig) -> Option<Condition> {
        let acts = !self.plan.steps.is_empty();
        let waits = self.plan.wake_up.is_some_and(|at| at.duration_since(self.now) <= MAX_CLOCK_SKEW);
        memory::stored_ready(config).filter(|_| acts || waits).cloned()
    }

    fn report(&mut self, config: &VectorPromotionConfig, ready: Condition, base: Option<i64>, place: usize) {
        let none = VectorPromotionConfigStatus::default();
        let status = config.status.as_ref().unwrap_or(&none);
        let mut changes = Map::new();
        let conditions = with_ready(&status.conditions, ready);
        if conditions != status.conditions {
            changes.insert("conditions".into(), json!(conditions));
        }
        if status.observed_generation != config.metadata.generation {
            changes.insert("observedGeneration".into(), json!(config.metadata.generation));
        }
        if let Some(base) = base {
            changes.insert("sequence".into(), json!(base));
        }
        if let Some(write) = config_status(config, &changes) {
            // `Ready` is already computed, so it never reports a refusal of its own write.
            if self.push(step(Action::ReportReady, ObjectRef::of(config), write)) {
                let place = place.min(self.plan.steps.len() - 1);
                self.plan.steps[place..].rotate_right(1);
            }
        }
    }

    fn ready(&self, config: &VectorPromotionConfig, is_ready: bool, reason: ReadyReason, message: String) -> Condition {
        let before = config.status.as_ref().and_then(|status| condition(&status.conditions, condition_type::READY));
        let status = if is_ready { "True" } else { "False" };
        let generation = config.metadata.generation;
        merge(before, condition_type::READY, (status, reason.as_str()), message, generation, Moves::OnReason, self.now)
    }

    /// Returns the message of `Ready=True`. It must not change with time, because every change is a write.
    fn ready_message(&self, config: &VectorPromotionConfig) -> String {
        let gate = describe_gates(config);
        let flow = format!("promotes from {} to {} {gate}", config.spec.source, config.spec.target);
        let flow = unknown_annotations(config).fold(flow, |flow, warning| format!("{flow}; {warning}"));
        match &self.creation {
            Creation::Suspended => format!("{flow}; suspended: nothing is created or started"),
            Creation::Held { promotion, overrules } if let Some(recall) = self.snapshot.recall_by(promotion) => {
                format!("{flow}; vector {} {recall}", overrules.vector)
            }
            Creation::Held { promotion, overrules } => format!(
                "{flow}; held by {} with promotion {promotion} against vector {}: release it, or wait for a new vector",
                overrules.by, overrules.vector
            ),
            // Reported even without drift, before the next vector runs into it.
            _ => exhausted(self.snapshot).map_or(flow.clone(), |exhausted| format!("{flow}; {exhausted}")),
        }
    }

    /// Stores `sequence` as used, because its name is taken (R10). Returns whether the step is planned.
    pub(super) fn reserve_sequence(&mut self, sequence: i64) -> bool {
        let Some(config) = self.config() else { return false };
        let changes = Map::from_iter([("sequence".to_owned(), json!(sequence))]);
        config_status(config, &changes)
            .is_none_or(|write| self.push(step(Action::ReserveSequence, ObjectRef::of(config), write)))
    }

    /// Returns the stored sequence after this plan, which never decreases.
    pub(super) fn settled_sequence(&self) -> i64 {
        let highest = self.members.last().map_or(0, Member::sequence);
        if self.number_is_refused { self.stored_sequence() } else { highest.max(self.stored_sequence()) }
    }

    /// Returns `status.sequence` or the number base that this plan stores, which may be above every member (R12).
    fn stored_sequence(&self) -> i64 {
        let status = self.config().and_then(|config| config.status.as_ref());
        status.and_then(|status| status.sequence).or(self.base).unwrap_or(0)
    }

    /// Returns the number to store, if it is above the stored one (R14).
    fn sequence_to_store(&self) -> Option<i64> {
        ablate!(NumberFalls => return ablation::number_of_members(self));
        Some(self.settled_sequence()).filter(|sequence| self.stored_sequence() < *sequence)
    }

    /// Writes sequence and mirrors. Called once nothing is left to create or start.
    pub(super) fn write_config_status(&mut self) {
        let Some(config) = self.config() else { return };
        let none = VectorPromotionConfigStatus::default();
        let status = config.status.as_ref().unwrap_or(&none);
        let mut changes = Map::new();
        if let Some(sequence) = self.sequence_to_store() {
            changes.insert("sequence".into(), json!(sequence));
        }
        // The mirrored result of a deleted promotion is kept, even if a waiting one remains (P42). A non-terminal
        // state, such as an execution, is no longer true once its promotion is deleted.
        let acting = self.acting();
        let has_result = Phase::of(&status.last_promotion_conditions, true).is_terminal();
        let is_kept = has_result && acting.is_none_or(|acting| acting.succeeded().is_none());
        let mirrored = acting.map_or(&[][..], Member::conditions);
        if !is_kept && mirrored != status.last_promotion_conditions {
            changes.insert("lastPromotionConditions".into(), json!(mirrored));
        }
        if let Some(succeeded) = self
            .newest_succeeded()
            .filter(|succeeded| succeeded.conditions() != status.last_successful_promotion_conditions)
        {
            changes.insert("lastSuccessfulPromotionConditions".into(), json!(succeeded.conditions()));
        }
        if let Some(write) = config_status(config, &changes) {
            self.number_is_refused = !self.push(step(Action::WriteConfigStatus, ObjectRef::of(config), write));
        }
    }

    /// Returns the member to mirror: the one in progress, else the highest with `Succeeded`, else the highest (P40).
    pub(super) fn acting(&self) -> Option<&Member> {
        let newest = |test: fn(&Member) -> bool| self.members.iter().rev().find(|member| test(member));
        newest(|member| member.phase == Phase::InProgress)
            .or_else(|| newest(|member| member.succeeded().is_some()))
            .or_else(|| newest(|_| true))
    }

    pub(super) fn newest_succeeded(&self) -> Option<&Member> {
        self.members.iter().rev().find(|member| member.phase == Phase::Succeeded)
    }
}

fn config_status(config: &VectorPromotionConfig, changes: &Map<String, Value>) -> Option<Write> {
    (!changes.is_empty()).then(|| {
        let merge = json!({ "status": changes });
        Write::status(&Key::of(config), Version::of(config), merge)
    })
}

/// Returns `stored` with `ready`, and with `Stalled` if that is false for more than a missing object (P2).
fn with_ready(stored: &[Condition], ready: Condition) -> Vec<Condition> {
    use ReadyReason::{FieldDropped, InvalidGate, ObjectUnreadable, PromotionRing, WriteRefused};
    let is_stalled = matches!(
        ready.reason.parse(),
        Ok(FieldDropped | InvalidGate | ObjectUnreadable | PromotionRing | WriteRefused)
    );
    let stalled =
        is_stalled.then(|| Condition { type_: condition_type::STALLED.into(), status: "True".into(), ..ready.clone() });
    let mut conditions = with(stored, ready);
    conditions.retain(|condition| condition.type_ != condition_type::STALLED);
    conditions.extend(stalled);
    conditions
}
