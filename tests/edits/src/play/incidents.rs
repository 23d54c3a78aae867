//! The incidents, and their invariant: only a new release undoes what a person did to end one.

use super::Team;
use crate::app::{App, Fault};
use crate::sequence::{ByHand, Incident, Outage};

impl Team<'_> {
    pub(super) fn go_through(&mut self, incident: Incident, app: App) {
        let good = App { needs_broker: true, has_hook: incident == Incident::HookFailsOnce, has_search: false, ..app };
        let next = App { version: good.version + 1, ..good.clone() };
        self.release(&good, false);
        self.rest();
        match incident {
            Incident::RollbackDuring(outage) => {
                self.release(&next, false);
                self.stage.set_outage(outage, true);
                self.stage.roll_back();
                self.active = good;
                self.require_to_stay("a rollback", if outage == Outage::Broker { "worker" } else { "" });
                self.stage.set_outage(outage, false);
            }
            Incident::HookFailsOnce => {
                self.stage.set_outage(Outage::Broker, true);
                self.stage.push(&next, false);
                self.stage.await_end();
                self.stage.set_outage(Outage::Broker, false);
                self.require_to_stay("a failure", "smoke");
                self.stage.push_again();
                self.stage.await_end();
                (self.active, self.pushed) = (next.clone(), next);
            }
            Incident::ChangeByHand => {
                self.stage.by_hand(ByHand::StopWorker, &good);
                self.stage.push_again();
                self.require_to_stay("a change by hand", "Deployment worker is scaled");
                if self.seen.running().contains("Deployment worker") {
                    self.played.faults.insert("a change by hand is undone without a release".into());
                }
                self.release(&next, false);
            }
            Incident::JobsRunTwice => {
                self.release(&next, false);
                self.stage.roll_back();
                self.active = good;
                self.stage.push_again();
                self.require_to_stay("a rollback", "");
                self.abort(&App { version: next.version + 1, ..next }, Fault::Crash);
                self.stage.push_again();
                self.require_to_stay("an abort", "it fails");
            }
        }
    }

    /// Checks that after a while the active version still answers alone, and that `status` has this `remark`.
    fn require_to_stay(&mut self, deed: &str, remark: &str) {
        let (seen, status) = self.stage.linger();
        let answering = seen.answering();
        if answering != [self.active.version].into() {
            self.played.faults.insert(format!("{deed} is undone without a release: {answering:?} answer{status}"));
        } else if seen.named.as_ref().is_some_and(|named| *named != answering || !status.contains(remark)) {
            self.played.faults.insert(format!("status is wrong after {deed}: {status}"));
        }
        self.seen = seen;
    }
}
