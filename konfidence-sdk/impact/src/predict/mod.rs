//! The second step: what becomes of each object when its applier has run.
//!
//! The applier says what it would do. With a cluster, its own requests are then sent as dry runs, and the server returns the object
//! as it would store it (F15). Without one, the files stand for that result.
//!
//! | file | predicts |
//! |---|---|
//! | `cluster` | all objects of a deployment, with its deletions |
//! | `dry_run` | one write, also for Konfidence's deployer |
//! | `strategic` `merge_patch` `takeover` | the patches of client-side apply, and the fields that a first server-side apply deletes |
//! | `refusal` `warnings` | what the server's answer means |
//! | `immutable` | what a server would refuse, where there is none |

mod cluster;
mod dry_run;
mod immutable;
mod merge_patch;
mod refusal;
mod strategic;
mod takeover;
mod warnings;

use std::collections::BTreeMap;

pub use self::cluster::on_cluster;
pub use self::dry_run::{Attempt, DryRun, Outcome, Target};
pub(crate) use self::immutable::changed_immutable_fields;
pub(crate) use self::refusal::printable;
pub use self::refusal::{Cause, Refusal};
pub(crate) use self::warnings::Warning;
use crate::appliers::{Applies, Role};
use crate::object::json::mark;
use crate::object::{GENERATED, Id, Kind, Object, REGENERATED};
pub use crate::read::port::Reply;
use crate::read::{Entry, Notes, Proposal, Sides};

/// A cluster before and after a deployment.
pub struct Prediction {
    pub changes: BTreeMap<Id, Change>,
    pub(crate) notes: Notes,
    /// Why Helm cannot store its record of the release.
    pub(crate) of_record: Option<Refusal>,
}

/// What becomes of one object.
pub struct Change {
    pub(crate) entry: Entry,
    pub(crate) role: Role,
    pub fate: Fate,
    /// As the server would store it.
    pub result: Option<Box<Object>>,
    /// Why the request for its fate fails.
    pub refusal: Option<Box<Refusal>>,
    pub(crate) warnings: Vec<Warning>,
    /// Whether a server has judged it.
    pub is_tried: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    Created,
    Changed,
    Unchanged,
    /// It is deleted and created again, because of this option or annotation.
    Forced(&'static str),
    /// It is a hook that exists, and is deleted. It exists again afterwards if it `stays`.
    Renewed {
        stays: bool,
    },
    /// It is a hook that exists only while hooks run.
    Passing,
    Pruned,
    /// It exists, and is neither written nor deleted.
    Left,
    /// It neither exists nor is created.
    Absent,
}

impl Prediction {
    /// Returns what the applier sets out to do.
    pub(crate) fn of(proposal: &Proposal, sides: Sides) -> Self {
        let changes = sides.entries.into_iter().map(|(id, entry)| (id, Change::of(proposal.applier(), entry)));
        Self { changes: changes.collect(), notes: sides.notes, of_record: None }
    }
}

impl Change {
    fn of(applier: &dyn Applies, entry: Entry) -> Self {
        let (live, wanted) = (entry.live.as_deref(), entry.wanted.as_deref());
        let role = wanted.map(|wanted| applier.role(wanted, live)).unwrap_or_default();
        let is_pruned = |object: &Object| entry.is_in_inventory && applier.prunes(object);
        let fate = match (live, wanted, role) {
            (None, Some(_), Role::Hook(hook)) if hook.is_deleted_after => Fate::Passing,
            (None, Some(_), Role::Ordinary | Role::Hook(_)) => Fate::Created,
            (None, ..) => Fate::Absent,
            (Some(live), Some(wanted), Role::Ordinary) => {
                match applier.force(wanted, live).filter(|force| force.is_always) {
                    Some(force) => Fate::Forced(force.switch),
                    None if live.is_changed_by(wanted) => Fate::Changed,
                    None => Fate::Unchanged,
                }
            }
            // An object that becomes a hook leaves the release, so it is pruned between the early hooks and the late ones.
            (Some(_), Some(wanted), Role::Hook(hook)) if !hook.is_late && is_pruned(wanted) => Fate::Pruned,
            (Some(live), _, Role::Hook(hook))
                if hook.is_deleted_before || hook.is_deleted_after || (hook.is_late && is_pruned(live)) =>
            {
                Fate::Renewed { stays: !hook.is_deleted_after }
            }
            (Some(_), _, Role::Hook(_)) => Fate::Changed,
            (Some(live), _, Role::Ordinary | Role::IdleHook { .. }) if is_pruned(live) => Fate::Pruned,
            (Some(_), ..) => Fate::Left,
        };
        Self { entry, role, fate, result: None, refusal: None, warnings: Vec::new(), is_tried: false }
    }

    /// Returns the object of the files, if its applier writes it.
    pub(crate) fn written(&self) -> Option<&Object> {
        self.entry.wanted.as_deref().filter(|_| matches!(self.role, Role::Ordinary | Role::Hook(_)))
    }

    /// Returns the object that exists, in the form in which it is compared.
    ///
    /// Without a result from the server, only the applied object shows which fields a deployment removes, because the live one has the
    /// server's defaults. That counts unless somebody has changed the live object since. A PVC gets its class and its size from the cluster.
    pub(crate) fn before(&self) -> Option<&Object> {
        let live = self.entry.live.as_deref()?;
        let applied = self
            .entry
            .applied
            .as_deref()
            .filter(|applied| !live.is_complete() && !applied.is(Kind::Claim) && !live.is_changed_by(applied));
        applied.or(Some(live))
    }

    /// Returns the object that exists afterwards. A hook counts also if it exists only for a while, since other hooks may need it.
    pub(crate) fn after(&self) -> Option<&Object> {
        match (self.fate, self.role) {
            (Fate::Left, _) => self.before().filter(|left| !matches!(left.kind, Kind::Job | Kind::Pod)),
            // The rules say when a pod needs a hook that does not run at that time.
            (Fate::Absent, Role::IdleHook { is_skipped: false }) => {
                self.entry.wanted.as_deref().filter(|hook| hook.images.is_empty())
            }
            _ => self.result.as_deref().or(self.written()),
        }
    }

    /// Brings the objects from a cluster into the form in which they are compared.
    fn settle(&mut self, proposal: &Proposal) {
        let entry = &mut self.entry;
        for side in [&mut entry.applied, &mut entry.wanted] {
            *side = side.take().map(|object| Box::new(object.normalized()));
        }
        if self.result.is_some() {
            entry.live = entry.live.take().map(|live| Box::new(live.complete()));
        }
        if let (Fate::Changed | Fate::Unchanged, Some(before), Some(after)) = (self.fate, self.before(), self.after()) {
            self.fate = if before.is_changed_by(after) { Fate::Changed } else { Fate::Unchanged };
        }
        self.mark_regenerated(proposal);
    }

    /// Marks the values that a Secret has now, and that the chart generates anew (F9). One that is generated for the first time
    /// may well be kept by `lookup`.
    fn mark_regenerated(&mut self, proposal: &Proposal) {
        let masked = self
            .written()
            .filter(|object| object.is(Kind::Secret))
            .and_then(|secret| proposal.without_generated(secret));
        let (Some(masked), Some(live), Some(secret)) =
            (masked, &self.entry.live, self.result.as_mut().or(self.entry.wanted.as_mut()))
        else {
            return;
        };
        for (key, value) in masked.entries() {
            if value.contains(GENERATED) && live.json()["data"][key].is_string() {
                secret.edit(|json| {
                    json["data"][key] = GENERATED.into();
                    mark(json, "annotations", REGENERATED, "true");
                });
            }
        }
    }
}
