//! Restored promotions that must not run although they are above the Stage's record (P63).
//!
//! Superseding reads only stored content of the members, so all controllers agree (R3).

use konfidence_types::annotation;
use kube::core::ResourceExt;

use super::Deciding;
use super::member::Member;
use super::queue::Successor;
use crate::marks::Marked;
use crate::marks::holds::{OFFER, REJECTED};
use crate::promotion::objects::state::{Phase, needs_approval};
use crate::promotion::snapshot::controller_uid;
use crate::promotion::steps::Action;

impl Deciding<'_> {
    /// Returns whether the next member to start was restored before its config, which may come back suspended.
    pub(in crate::promotion) fn awaits_config(&self) -> bool {
        let next = self.members.iter().rfind(|member| member.may_start());
        self.snapshot.config.is_absent()
            && next.is_some_and(|next| next.stored.annotations().contains_key(annotation::CONFIG_GENERATION))
    }

    /// Copies the rejection of a version in git to its annotations, so that drift does not offer it again after a restore.
    pub(super) fn keep_rejections(&mut self) {
        let is_unmarked =
            |it: &Member| it.viewed == Phase::Rejected && it.stored.has(&OFFER) && !it.stored.has(&REJECTED);
        if let Some(index) = self.members.iter().rposition(|member| is_unmarked(member) && !member.is_deleting()) {
            self.annotate(index, Action::Stamp, REJECTED.name(), "true");
        }
    }

    /// Supersedes the restored members that outrank a newer promotion, or that would run without an approval.
    pub(super) fn supersede_restored(&mut self) {
        // The nearest lower member that the present config owns: it was numbered before the restored one was back.
        let mut newer = None;
        for index in 0..self.members.len() {
            let Some(member) = self.members.get(index) else { continue };
            if controller_uid(&member.stored).is_some() {
                newer = Some(index);
            } else if member.is_pending() && member.stored.annotations().contains_key(annotation::CONFIG_GENERATION) {
                if let Some(successor) = newer.and_then(|at| self.members.get(at)).map(Successor::of) {
                    self.lock_is_refused |= !self.supersede(index, &successor);
                } else if !needs_approval(&member.stored) {
                    // Its lost status may have said that it was rejected. Drift replaces it if the source still agrees.
                    let message = format!("vector {} is superseded by the source's after a restore", member.vector());
                    self.lock_is_refused |= !self.write_superseded(index, message, None);
                }
            }
        }
    }
}
