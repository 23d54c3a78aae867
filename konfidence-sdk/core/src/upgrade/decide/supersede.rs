//! Superseding: a scheduled run stops the older runs of its plan (U56, U57).

use konfidence_types::upgrade::{UpgradeReason, UpgradeRun};

use super::Deciding;
use crate::kernel::Write;
use crate::store::ObjectRef;
use crate::upgrade::run::{RunExt, Stored, superseded_message};
use crate::upgrade::{UpgradeAction, steps};

impl Deciding<'_> {
    pub(super) fn supersede(&mut self) {
        let view = self.view;
        let active = || view.members().filter(|run| run.is_active() && !run.is_deleting() && !run.has_unknown_state());
        let scheduled = active().filter_map(|run| Some((run.trigger()?, run)));
        let Some((_, newest)) = scheduled.max_by_key(|(trigger, _)| *trigger) else { return };
        for run in active().filter(|run| is_older(run, newest)) {
            if !self.may_write(run) {
                continue;
            }
            if !run.is_suspended() {
                let suspend = Write::edit(run, |run| run.spec.suspend = Some(true));
                self.plan.push(steps::write(UpgradeAction::Suspend(run.name().into()), suspend));
            }
            let by = newest.name();
            let event =
                steps::normal(ObjectRef::of(run), UpgradeReason::RunSuperseded.as_str(), superseded_message(by));
            let mark =
                Write::edit_status(run, |run| run.status.get_or_insert_default().superseded_by = Some(by.into()));
            let mark = steps::write(UpgradeAction::Supersede(run.name().into()), mark);
            self.plan.steps.extend(steps::announced(vec![event], mark));
        }
    }
}

fn is_older(run: &UpgradeRun, scheduled: &UpgradeRun) -> bool {
    ablate!(SparesSuspended => if run.is_suspended() { return false });
    match run.trigger() {
        Some(trigger) => Some(trigger) < scheduled.trigger(),
        None => (run.created(), run.name()) < (scheduled.created(), scheduled.name()),
    }
}
