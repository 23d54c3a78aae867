//! The verdict on drift, and the steps and events that follow from it (P7, P47, P58, R10).

use jiff::Timestamp;
use konfidence_types::{EventReason, VectorPromotion};
use kube::core::ResourceExt;

use super::Deciding;
use crate::event::{Event, Severity};
use crate::promotion::objects::overrule::Overrule;
use crate::promotion::snapshot::missing::Missing;
use crate::promotion::snapshot::ring::Ring;
use crate::promotion::steps::{Action, Step, Write, step};
use crate::store::ObjectRef;

/// The verdict on drift: the promotion to create, or the reason for creating none. The plan, `Ready` and the
/// explanation are all derived from it.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) enum Creation {
    /// The config does not exist or is being deleted.
    #[default]
    NoConfig,
    /// The number base is being stored first (R12).
    NotInitialised,
    /// `spec.suspend` is true (P14).
    Suspended,
    /// The schema dropped a gating field of the config (P57).
    FieldDropped { field: &'static str },
    /// The annotation of the source gate is invalid (R70).
    InvalidGate { message: String },
    /// The config is on a ring (P60).
    Ring(Ring),
    /// Target or source does not resolve.
    Unresolved(Missing),
    /// The source resolves and has no vector yet (P5).
    SourceEmpty,
    /// The target has the source's vector.
    NoDrift,
    /// The newest live promotion pins the source's vector already.
    Pinned { promotion: String },
    /// This promotion takes the target back from a vector that has failed its watch (G54).
    Recalling { promotion: String },
    /// The target has yet to adopt what git has (V30).
    Adopting,
    /// The source asks for a vector that its files in git do not have (V32).
    NotCommitted,
    /// A user rejected the promotion of this vector (P18).
    Rejected { promotion: String },
    /// A manual promotion overrules this vector (P52).
    Held { promotion: String, overrules: Overrule },
    /// The last executions of this vector failed, and the next is not yet due (P38).
    Delayed { promotion: String, failures: u32, until: Timestamp },
    /// Another writer keeps changing the target, and the next correction is not yet due (P51).
    Contested { corrections: u32, until: Timestamp },
    /// A live read differs from the view; the decision waits for the watch (R11, R13).
    StaleView,
    /// All sequences are used up.
    Exhausted,
    /// The name of the next sequence belongs to a promotion that is not a member (R10).
    NameTaken { sequence: i64 },
    /// The API server permanently refuses the creation (P58).
    Refused { message: String },
    /// A promotion is created. `corrections` includes it; above one, the target is contested.
    Create { promotion: Box<VectorPromotion>, corrections: u32 },
}

impl Deciding<'_> {
    /// Plans the creation, if one is due and no start comes first. Returns whether the plan ends here.
    pub(super) fn create(&mut self) -> bool {
        if self.starts_first() {
            return false;
        }
        match self.creation.clone() {
            Creation::Create { promotion, corrections } => {
                let create = step(Action::Create, ObjectRef::of(&*promotion), Write::create(&*promotion));
                let events = self.contested_event(&promotion, corrections).into_iter().collect();
                // Emitted only if the promotion is still live at the end of the pass (P47).
                let held = self.created_event(&promotion).into_iter().collect();
                let is_planned = self.push(Step { events, held, ..create });
                self.note_if_refused(is_planned)
            }
            Creation::NameTaken { sequence } => {
                let is_planned = self.reserve_sequence(sequence);
                self.note_if_refused(is_planned)
            }
            Creation::Delayed { until, .. } | Creation::Contested { until, .. } => {
                self.plan.wake_at(until);
                false
            }
            _ => false,
        }
    }

    /// Changes the verdict if its step was left out as refused, so that the rest of the plan goes ahead. Returns
    /// `is_planned`.
    fn note_if_refused(&mut self, is_planned: bool) -> bool {
        if !is_planned {
            self.creation = Creation::Refused { message: self.refusal.clone().unwrap_or_default() };
        }
        is_planned
    }

    fn created_event(&self, promotion: &VectorPromotion) -> Option<Event> {
        let note = format!("created promotion {} of vector {}", promotion.name_any(), promotion.spec.vector);
        self.config_event(EventReason::PromotionCreated, Severity::Normal, note)
    }

    /// Returns the warning for a repeated correction.
    fn contested_event(&self, promotion: &VectorPromotion, corrections: u32) -> Option<Event> {
        let note = format!(
            "{} is changed by another writer too; correction {corrections} within the hour puts vector {} back",
            promotion.spec.target, promotion.spec.vector
        );
        self.config_event(EventReason::TargetContested, Severity::Warning, note).filter(|_| corrections > 1)
    }

    fn config_event(&self, reason: EventReason, severity: Severity, note: String) -> Option<Event> {
        let regarding = ObjectRef::of(self.config()?);
        Some(Event { regarding, severity, reason: reason.as_str(), action: "Promote", note, identity: None })
    }
}
