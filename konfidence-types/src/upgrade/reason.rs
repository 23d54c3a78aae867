//! States, condition types and reasons of plans and runs.

use crate::vocabulary::vocabulary;

vocabulary! {
    /// State of a run.
    RunState {
        /// The run is queued, or was suspended before it began.
        Pending,
        /// The snapshot exists and the rollout has begun.
        InProgress,
        /// All groups closed within their tolerance.
        Completed,
        /// The run ended early; `RunSucceeded` has the reason.
        Failed,
        /// The run was deleted before it ended, or is a copy from a backup.
        Cancelled,
    }
}

impl RunState {
    /// Returns whether a run never leaves this state.
    pub fn is_terminal(self) -> bool {
        matches!(self, Self::Completed | Self::Failed | Self::Cancelled)
    }
}

vocabulary! {
    /// Condition types of plans and runs.
    UpgradeCondition {
        /// Plan: it passes validation.
        Valid,
        /// Plan, only False: a trigger created no run.
        Scheduled,
        /// Plan, only True: another plan would move its bindings back.
        Contested,
        /// Plan, only True: a run cannot be created.
        WriteRefused,
        /// Run: its plan exists and is valid.
        PlanResolved,
        /// Run: the PromiseRevision of the target exists.
        TargetRevisionReady,
        /// Run: the approval of the last group that required one.
        Approved,
        /// Run, only True: why nothing is started; see [`WaitReason`].
        Waiting,
        /// Run: starts are refused, the progress deadline has passed, or it failed. Plan: it has to be corrected.
        Stalled,
        /// Run: the result; see [`RunReason`].
        RunSucceeded,
        /// Run, only True: the resources of the Promise that are not in its snapshot, by reason.
        LeftOut,
        /// Run, only True: the groups whose selectors match no binding.
        EmptyGroups,
        /// Plan and run, only True: a rollback keeps the rollout from completing.
        Held,
        /// Plan: it can be executed as it is written. Run: it has completed.
        Ready,
        /// Run, only True: it has not ended, and is neither stalled nor superseded.
        Reconciling,
        /// Run, only True: it is superseded, and has nothing left to observe.
        AtRest,
    }
}

vocabulary! {
    /// Reason of the condition `RunSucceeded` (U72).
    RunReason {
        /// All groups closed within their tolerance.
        RunCompleted,
        /// Too many workflows failed.
        ResourceUpgradeFailed,
        /// A resource is unhealthy at the target.
        HealthCheckFailed,
        /// A resource did not become healthy in time.
        HealthTimeoutExceeded,
        /// The target revision does not exist.
        PromiseRevisionNotFound,
        /// The snapshot was deleted or changed.
        SnapshotMissing,
        /// The run is a copy from a backup.
        RunRestored,
        /// The run was deleted.
        RunCancelled,
        /// A resource was rolled back from the target, so it and the groups after its own were not upgraded.
        RolloutHeld,
    }
}

vocabulary! {
    /// Reason of the condition `Waiting`. If several hold, the first is reported (U110).
    WaitReason {
        /// A scheduled run took this one's place.
        Superseded,
        /// The plan is absent, replaced or being deleted.
        PlanNotFound,
        /// The plan fails validation.
        PlanInvalid,
        /// The target revision does not exist yet.
        RevisionNotFound,
        /// A kind of Kratix is not installed or cannot be read.
        KindNotServed,
        /// The API server refused a write for this run.
        WriteRefused,
        /// The status does not fit the snapshot.
        StatusContradicts,
        /// A ConfigMap of another owner has the snapshot's name.
        SnapshotNameTaken,
        /// The plan selects more than a snapshot can hold.
        SnapshotTooLarge,
        /// ConfigMaps of an interrupted attempt are being replaced.
        SnapshotReplaced,
        /// `spec.suspend` is true.
        Suspended,
        /// Another run of the plan has the turn.
        Queued,
        /// A start that may be under way could not be revoked yet.
        FenceFailed,
        /// A group's `waitAfter` has not passed.
        Soaking,
        /// The current group has no approval.
        Approval,
        /// The windows of the current group are closed.
        Window,
        /// Patches of bindings were refused, and are retried later.
        StartRefused,
        /// Kratix is working on the started resources.
        InFlight,
    }
}

vocabulary! {
    /// Reasons of the other conditions and of events, besides those of [`RunReason`] and [`WaitReason`].
    UpgradeReason {
        /// The plan passes validation.
        PlanValid,
        /// The run's plan exists and is valid.
        PlanFound,
        /// The target revision exists.
        PromiseRevisionReady,
        /// The plan's only trigger had passed when it was set.
        ExecuteAtInPast,
        /// A trigger was noticed more than an hour late.
        MissedSchedule,
        /// Condition: another run has the name of a trigger's run.
        RunNameTaken,
        /// Event: another run has the name of a trigger's run.
        RunAlreadyExists,
        /// A trigger created no run because one is active.
        TriggerSkipped,
        /// Two plans would move bindings back and forth.
        BindingsContested,
        /// The run waits for another one.
        RunQueued,
        /// A scheduled run took this one's place.
        RunSuperseded,
        /// The snapshot omits bindings at `latest`.
        FloatingBindingsIgnored,
        /// The snapshot omits bindings at `not-set`, which `from` does not match.
        UnversionedBindingsIgnored,
        /// The snapshot omits bindings. As an event: some that were rolled back, are contested, unreadable or undeployed.
        BindingsIgnored,
        /// A group became current, or its count of successes changed.
        GroupInProgress,
        /// The current group has no approval.
        WaitingForApproval,
        /// A group has its approval.
        GroupApproved,
        /// The windows of the current group are closed.
        WaitingForWindow,
        /// No count changed within `progressDeadline`.
        ProgressDeadlineExceeded,
        /// The run is under way, or no longer stalled.
        Progressing,
        /// The run became Completed.
        UpgradeRunCompleted,
        /// The run became Failed.
        UpgradeRunFailed,
        /// A stored time was too far ahead and was reset.
        StampInFuture,
        /// A plan or run does not parse.
        ObjectUnreadable,
        /// The selectors of a group match no binding.
        NothingSelected,
        /// A resource was set back from the target.
        RolledBack,
    }
}
