//! Restored promotions that would take a Stage backwards although they are above its record (P63).
//!
//! Only stored content of the members is read, so all controllers agree (R3).

use konfidence_types::annotation;
use kube::core::ResourceExt;

use super::Deciding;
use super::queue::Successor;
use crate::promotion::objects::overrule::Overrule;
use crate::promotion::objects::state::needs_approval;
use crate::promotion::snapshot::controller_uid;

impl Deciding<'_> {
    /// Supersedes the restored members that outrank a newer promotion, or that would roll back without an approval.
    pub(super) fn supersede_restored(&mut self) {
        // The nearest lower member that the present config owns: it was numbered before the restored one was back.
        let mut newer = None;
        for index in 0..self.members.len() {
            let Some(member) = self.members.get(index) else { continue };
            if controller_uid(&member.stored).is_some() {
                newer = Some(index);
            } else if member.is_pending() && member.stored.annotations().contains_key(annotation::CONFIG_GENERATION) {
                // Its lost status may have said that it was rejected.
                let rollback = Overrule::of(&member.stored).filter(|_| !needs_approval(&member.stored));
                let overruled = rollback.map(|it| Successor { name: None, vector: it.vector });
                if let Some(successor) = newer.and_then(|at| self.members.get(at)).map(Successor::of).or(overruled) {
                    self.lock_is_refused |= !self.supersede(index, &successor);
                }
            }
        }
    }
}
