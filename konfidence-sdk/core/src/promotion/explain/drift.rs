//! Explanation of drift: one fact for each variant of [`Creation`].

use kube::core::ResourceExt;

use super::{Explainer, REMEDY};
use crate::kernel::FactState::{self, Active, Blocked, Done, Note, Waiting};
use crate::kernel::{Fact, Remedy};
use crate::list;
use crate::promotion::decide::Creation;
use crate::promotion::decide::exhausted::exhausted;
use crate::promotion::snapshot::Snapshot;

impl Explainer<'_> {
    pub(super) fn drift(&self) -> Fact {
        if let Some(unreadable) = self.unreadable() {
            let (object, message) = (&unreadable.object, &unreadable.message);
            let remedy = "nothing is done until it is corrected or Konfidence is upgraded";
            return drift(Blocked, "Unreadable", format!("{object} does not parse ({message}); {remedy}"))
                .object(object.clone());
        }
        let snapshot = self.facts.snapshot;
        let creation = match &self.decided.creation {
            _ if self.owner_differs() => &Creation::StaleView,
            // Reported before the next vector runs into it (P13).
            Creation::SourceEmpty | Creation::NoDrift | Creation::Pinned { .. } | Creation::Rejected { .. }
                if exhausted(snapshot).is_some() =>
            {
                &Creation::Exhausted
            }
            creation => creation,
        };
        describe(creation, snapshot).remedied(remedy(creation, snapshot))
    }
}

fn remedy(creation: &Creation, snapshot: &Snapshot) -> Option<Remedy> {
    let (namespace, config) = (snapshot.key.namespace().to_owned(), snapshot.key.name().to_owned());
    match creation {
        Creation::Suspended => Some(Remedy::ResumeConfig { namespace, config }),
        // A release would only lead to the closed gate `rolled-back`.
        Creation::Held { promotion, .. } if snapshot.recall_by(promotion).is_none() => {
            Some(Remedy::ReleaseConfig { namespace, config })
        }
        Creation::Rejected { promotion } => {
            Some(Remedy::RetryPromotion { namespace, config, promotion: promotion.clone() })
        }
        _ => None,
    }
}

fn describe(creation: &Creation, snapshot: &Snapshot) -> Fact {
    match creation {
        Creation::NoConfig if snapshot.config.found().is_some() => {
            drift(Note, "ConfigDeleting", "the config is being deleted; nothing is created or started")
        }
        Creation::NoConfig => drift(Note, "NoConfig", "the config does not exist; only hand-made promotions take part"),
        Creation::NotInitialised => drift(Active, "NotInitialised", "the initial sequence is stored first"),
        Creation::Suspended => {
            drift(Blocked, "Suspended", "suspended; nothing is created or started until it is resumed")
        }
        Creation::FieldDropped { field } => {
            let text = format!(
                "{field} was set and is absent; nothing is created or started until the CRDs of this release are \
                 installed and it is set again"
            );
            drift(Blocked, "FieldDropped", text).detail("field", *field)
        }
        Creation::InvalidGate { message } => {
            drift(Blocked, "InvalidGate", format!("{message}; nothing is created meanwhile"))
        }
        Creation::Ring(ring) => {
            let text = format!(
                "{} promote into each other without approval; nothing is created until one requires approval, or the \
                 ring is cut",
                list(ring.names(), " -> ")
            );
            drift(Blocked, "Ring", text).detail("configs", ring.names())
        }
        Creation::Unresolved(missing) => {
            drift(Waiting, "Unresolved", format!("{missing}; promotion continues when that changes"))
        }
        Creation::Adopting => {
            drift(Waiting, "Adopting", "waiting until Konfidence has read the stage's current versions from git")
        }
        Creation::NotCommitted => {
            drift(Waiting, "NotCommitted", "waiting until the source stage's vector is committed to git")
        }
        Creation::SourceEmpty => drift(Waiting, "SourceEmpty", "the source has no vector yet"),
        Creation::NoDrift => drift(Done, "NoDrift", "none; the target has the source's vector"),
        Creation::Pinned { promotion } => drift(Waiting, "Pinned", format!("{promotion} carries the source's vector"))
            .detail("promotion", &**promotion),
        Creation::Recalling { promotion } => drift(
            Waiting,
            "Recalling",
            format!("waiting for promotion {promotion} to roll back the target stage's failed vector"),
        )
        .detail("promotion", &**promotion),
        Creation::Rejected { promotion } => {
            let by = rejecter(snapshot, promotion);
            let text = format!(
                "the source's vector was rejected with {promotion}{}; wait for a new vector, or retry that promotion",
                by.map_or_else(String::new, |by| format!(" by {by}"))
            );
            drift(Blocked, "Rejected", text).detail("promotion", &**promotion).detail("by", by)
        }
        Creation::Held { promotion, overrules } => {
            let (by, vector) = (&*overrules.by, &*overrules.vector);
            let text = snapshot.recall_by(promotion).map_or_else(|| format!(
                "held by {by} with {promotion} against vector {vector}, until the source has a new vector or it is \
                 released"
            ), |recall| format!("vector {vector} {recall}"));
            drift(Blocked, "Held", text).detail("promotion", &**promotion).detail("by", by).detail("vector", vector)
        }
        Creation::Delayed { promotion, failures, until } => {
            let text =
                format!("{promotion} failed, {}; the next one is created at {until}", count(*failures, "failure"));
            drift(Waiting, "Delayed", text)
                .until(*until)
                .detail("promotion", &**promotion)
                .detail("failures", *failures)
        }
        Creation::Contested { corrections, until } => {
            let so_far = count(*corrections, "correction");
            let text = format!("another writer changes the target too, {so_far}; the next one is created at {until}");
            drift(Waiting, "Contested", text).until(*until).detail("corrections", *corrections)
        }
        Creation::StaleView => {
            drift(Waiting, "StaleView", "undecided until the view has caught up with the API server")
        }
        Creation::Exhausted => drift(Blocked, "Exhausted", exhausted(snapshot).unwrap_or_default()),
        Creation::NameTaken { sequence } => {
            let text = format!("sequence {sequence} is skipped: a promotion of another config has its name");
            drift(Active, "NameTaken", text).detail("sequence", *sequence)
        }
        Creation::Refused { message } => {
            drift(Blocked, "Refused", format!("creations are refused: {message}; {REMEDY}"))
                .detail("message", &**message)
        }
        Creation::Create { promotion, .. } => {
            let (name, vector) = (promotion.name_any(), &*promotion.spec.vector);
            let text = format!("{name} is created for vector {vector}");
            drift(Active, "Create", text).detail("promotion", name).detail("vector", vector)
        }
    }
}

fn drift(state: FactState, reason: &'static str, text: impl AsRef<str>) -> Fact {
    Fact::new("drift", state, format!("drift: {}", text.as_ref())).reason(reason)
}

fn rejecter<'a>(snapshot: &'a Snapshot, name: &str) -> Option<&'a str> {
    let rejected = snapshot.promotions.iter().find(|promotion| promotion.name_any() == name)?;
    Some(&rejected.status.as_ref()?.rejection.as_ref()?.rejected_by)
}

fn count(count: u32, noun: &str) -> String {
    if count == 1 { format!("1 {noun}") } else { format!("{count} {noun}s in a row") }
}
