//! Phrases for actions and live checks.

use crate::promotion::snapshot::verify::Check;
use crate::promotion::steps::Action;

/// Returns the predicate of a sentence whose subject is the promotion or the config.
pub(super) fn action(action: Action) -> &'static str {
    match action {
        Action::ReportReady => "reports whether it is ready",
        Action::ReserveSequence => "skips a sequence whose name is taken",
        Action::Create => "is created",
        Action::AwaitApproval => "shows that it waits for approval",
        Action::Supersede => "is superseded",
        Action::Block => "is blocked",
        Action::Start => "starts",
        Action::StoreStage => "records which Stage it writes",
        Action::Attempt => "records another attempt",
        Action::WriteStage(_) => "writes its Stage",
        Action::Finish => "succeeds",
        Action::ShowRollback => "shows on its Stage whether a rollback waits",
        Action::Rerun => "has its Stage try a failed hook again",
        Action::Fence => "fences its Stage",
        Action::Fail => "fails",
        Action::NoteRefusal => "reports that its fence is refused",
        Action::NoteReference => "reports why it writes no Stage",
        Action::WriteConfigStatus => "reports its sequence and last results",
        Action::Delete => "is cleaned up",
        Action::OpenSourceGate => "records that its source has served the vector",
        Action::Stamp => "follows the policies of its Stage",
        Action::ShowState => "shows its state",
    }
}

/// Describes what a live check reads.
pub(super) fn check(check: &Check) -> String {
    match check {
        Check::Owner => "which config has this name".into(),
        Check::Initialise => "the highest sequence that a promotion of this name holds".into(),
        Check::Config => "the config, whose view is older than the newest promotion".into(),
        Check::Source => "the source, whose view is older than the newest promotion".into(),
        Check::Creation => "config, source, target and promotions, whose views are not known to be consistent".into(),
        Check::Unrecorded => "config, source and target, which has no record of the last promotion".into(),
        Check::Gone(stage) => format!("whether Stage {stage} is gone"),
        Check::Serving(stage) => format!("whether Stage {stage} has served its vector until now"),
    }
}
