//! Rule ablation: rules disabled one at a time, so that tests can show what each of them prevents.
//!
//! A hook is the first line of the function that is the rule. Without the feature `ablation`, which only tests
//! enable, it expands to nothing.
//!
//! ```text
//! ablate!(NoFloor => return false);
//! ```
//!
//! The simulator's tests run every ablation; `cargo xtask ablation` writes a report with their traces.

#[cfg(not(feature = "ablation"))]
#[doc(hidden)]
#[macro_export]
macro_rules! ablate {
    ($($hook:tt)*) => {};
}

#[cfg(feature = "ablation")]
#[doc(hidden)]
#[macro_export]
macro_rules! ablate {
    ($($ablation:ident)|+ => $instead:expr) => {
        if $($crate::kernel::ablation::Ablation::$ablation.is_active())||+ {
            $instead;
        }
    };
}

#[cfg(feature = "ablation")]
pub use enabled::*;

#[cfg(feature = "ablation")]
mod enabled {
    use std::cell::Cell;

    /// Which rule is broken, and how.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Ablation {
        /// R2: another owner's uid causes no live check.
        AnyOwnerIsCertain,
        /// R3: a lower promotion whose target resolves overtakes a higher one whose target does not.
        LowerOvertakesBlocked,
        /// R4: lower promotions are left alone.
        SupersedesNothing,
        /// R4: lower promotions are superseded after the start.
        SupersedesAfterStart,
        /// R4: something else starts while one is in progress.
        StartsBesideOneInProgress,
        /// R5: what was executed is no floor.
        NoFloor,
        /// R5: an equal number is above the floor.
        EqualIsAboveFloor,
        /// R6: a resumption does not write the promotion.
        NoAttempt,
        /// R6: a resumption looks for a fence on the Stage instead of writing the promotion.
        ReadsTheFence,
        /// R7: no fence.
        NoFence,
        /// R7: the fence comes after the failure.
        FencesAfterFailing,
        /// R7: the fence's value does not name the version of the promotion.
        FenceNamesNoVersion,
        /// R7: a Stage that the view does not show is absent.
        TrustsCachedAbsence,
        /// R8: the deadline is checked before the record.
        DeadlineFirst,
        /// R8: the name of the promotion on the Stage is evidence.
        NameIsEvidence,
        /// R9: an execution continues at the Stage that resolves now.
        ResolvesAgain,
        /// R9: the start does not store its Stage.
        StartStoresNoStage,
        /// P53: a stored reference is followed wherever it leads.
        FollowsAnyReference,
        /// R10: a name that is taken is tried again.
        TakenNameIsTriedAgain,
        /// R10: hand-made promotions hold no numbers.
        HandMadeHoldNoNumber,
        /// R11(a): the Stage's record need not name the newest success.
        NoR11a,
        /// R8, R11(a): a record that another config of this name left is none.
        ForeignRecordIsNone,
        /// R11(b): the numbers need not agree.
        NoR11b,
        /// R11(c): the newest member may be superseded.
        NoR11c,
        /// R12: nothing is stored before the first creation.
        NoNumberBase,
        /// R13: no view of the source is too old.
        AnySourceIsNew,
        /// R13: no view of the config is too old.
        AnyConfigIsNew,
        /// R14: clean-up does not wait for the number.
        CleansUpBeforeStoring,
        /// R14: the stored number follows the members down.
        NumberFalls,
        /// S4: the gate is not checked.
        GateIsOpen,
        /// S4: the Stage gets what the source holds now.
        WritesCurrentVector,
        /// S6: an execution is neither resumed nor retired.
        NeverResumes,
        /// P6: a changed config affects no key.
        ConfigAffectsNothing,
        /// P6: a changed promotion affects no key.
        PromotionAffectsNothing,
        /// P6: a changed template affects no key.
        TemplateAffectsNothing,
        /// P3: a changed Landscape affects no key.
        LandscapeAffectsNothing,
        /// P1: a changed namespace affects no key.
        NamespaceAffectsNothing,
        /// P6: a changed Stage affects no config whose source it is.
        StageAffectsNoFollower,
        /// P6: a changed Stage affects no config whose target it is.
        StageAffectsNoTarget,
        /// U52: a suspended run goes on.
        IgnoresSuspend,
        /// U46: the limit is not applied.
        NoLimit,
        /// U84: no view of the bindings is too old.
        TrustsCachedBindings,
        /// U100: an entry leaves the list without a fence.
        UnlistsWithoutFence,
        /// U70: a run begins without taking the turn.
        NoTurn,
        /// U99: entries are started without being listed.
        NoList,
        /// U68: failures never end a run.
        ToleratesEverything,
        /// U40: closed groups are evaluated again.
        ReopensGroups,
        /// U50: windows are always open.
        IgnoresWindows,
        /// U64: the revision is not read live before starts.
        NoRevisionGuard,
        /// U99: a start may be sent at any time.
        StartsLate,
        /// U32: a version that was put back is set again.
        ForgetsStarts,
        /// U33: the mark of a retry is not read.
        ForgetsRetries,
        /// U102: a scheduled run acts without being recorded.
        EveryRunIsRecorded,
        /// U56: a suspended run counts as already superseded.
        SparesSuspended,
        /// U32: a start replaces the labels.
        StartReplacesLabels,
        /// U70: a run that has ended keeps the turn.
        KeepsTurn,
        /// R17 of routing: the Stage is not read live before a write.
        TrustsCachedStage,
        /// R57 of routing: nothing is read live before a retirement.
        RetiresOnCachedRoute,
        /// R58 of routing: the route is not fenced before a retirement.
        NoRouteFence,
        /// A22: a version is the time of the clock, whatever was published before.
        VersionIsTheClock,
        /// A25: a reservation is resumed although a greater version is published.
        ResumesOvertaken,
        /// A13: the components that resolve are assembled without the others.
        AssemblesWhatResolves,
        /// A65: components are not verified.
        VerifiesNothing,
        /// A26: any vector under the reserved tag is kept.
        AcceptsAnyVector,
        /// K54 of pipelines: a soak runs on during a pause and after the end of its entry.
        PausesCount,
        /// K46 of pipelines: an entry that ended as degraded qualifies.
        DegradedQualifies,
        /// K46, R110: a version goes on although it fails where it came from.
        IgnoresFailedSource,
        /// K26 of pipelines: the owner of a Preparation is not checked.
        AnyPreparationIsOwn,
        /// K48 of pipelines: deployment records are not read.
        TrustsRecordDigest,
        /// K79 of pipelines: every Application may be changed.
        AnyApplicationIsOwn,
        /// K80 of pipelines: only the health of an Application is read.
        TrustsArgoHealth,
        /// K119 of pipelines: nothing is read live before a step of a promotion.
        PromotesOnCaches,
        /// K119 of pipelines: nothing is read live before an Application is written.
        DeploysOnCaches,
        /// K119 of pipelines: an upstream stage's Applications are not read.
        TrustsOpenEntry,
        /// K34 of pipelines: votes are sealed without a target.
        SealsAnyPreparation,
        /// G3: a Stage without a mark is open, whatever the Namespace says.
        NewStageIsOpen,
        /// G4: a promotion keeps the stamp that it was created with.
        StampsStay,
        /// G6: a clearance is given without live reads.
        ClearsOnCaches,
        /// G7: the start does not look at the Stage's mark.
        StartsOnTheStampAlone,
        /// G7: a clearance is valid under any mark.
        AnyClearanceMatches,
        /// G7: a clearance has no end.
        ClearanceNeverExpires,
        /// G8: a resumption does not look at the Stage's mark.
        ResumesUncleared,
        /// G10: the mark of a deleted policy is removed.
        ForgetsMissingPolicies,
        /// G40: delivery takes all traffic with any allowance.
        IgnoresAllowedShare,
        /// G44: delivery does not read the abort.
        IgnoresAbort,
        /// V45 of git: the history is read anew after a merge, as it is after a force-push.
        MergeIsForcePush,
        /// V32 of git: a return counts only to a version that the stage's own log has.
        OnlyTheLogShowsReturns,
        /// V74 of git: a stage has gone back from a vector if it has withdrawn one of its images.
        OneImageTakesBack,
        /// V74 of git: a stage may go back to a vector from which it has gone back.
        ForgetsWhatWasTakenBack,
        /// V74 of git: a stage may go back to a vector that has crashed after it became active.
        ForgetsLateCrashes,
        /// V74 of git: a stage may go back to a vector that has its present versions.
        AnyVectorIsAChange,
        /// V75 of git: a rollback is committed whatever git has by then.
        RollbackReplacesAnything,
        /// V75 of git: a repeated rollback is a new one.
        ForgetsRollbacks,
        /// V76 of git: a flow's promotion does not wait for a rollback of its Stage.
        ReleasesOvertakeRollbacks,
        /// V76 of git: the next release does not wait until a rollback has run.
        RollbacksGetNoTurn,
        /// V76 of git: a rollback that waits holds no commit and no merge.
        RollbacksHoldNothing,
        /// V77 of git: a pull request that has stayed open has the gates of the newer vector.
        SharesTheAllowance,
        /// V77 of git: a vector that waits for its commit takes no override.
        NoOverrideBeforeCommit,
        /// V96 of git: a version goes on as soon as it is active.
        NoWait,
        /// V97 of git: a release that crashes after its activation stays.
        NoWatch,
        /// V98 of git: only a failure in the source holds a version.
        FailuresStayLocal,
        /// V99 of git: only the gates hold another's pull request.
        OnlyGatesHoldOthers,
        /// V100 of git: a release is not reverted after another writer has changed a field beside it.
        AdoptionEndsRevert,
        /// D163 of applications: an applied workload counts as ready.
        TrustsTheApply,
        /// D163 of applications: no Service needs pods.
        IgnoresEndpoints,
        /// D164 of applications: Flux waits for the pods.
        FluxWaits,
        /// D165 of applications: a hook that follows the update runs at once.
        HooksDoNotWait,
        /// D161 of applications: only the first container can be a database.
        OnlyTheFirstContainer,
        /// D161 of applications: a word in the name of an image makes a database.
        GuessActs,
        /// D162 of applications: what Flux does not prune stays.
        KeepsDisposableKinds,
        /// D162 of applications: a dropped StatefulSet keeps its pods.
        KeptKeepsRunning,
        /// D166 of applications: `whenScaled` stays as the files have it.
        ScalingDeletesClaims,
        /// D160 of applications: every object is ours.
        AnyObjectIsOurs,
        /// D208 of applications: in a shared namespace, an object without an owner is ours.
        UnownedIsOurs,
        /// D167 of applications: a way back generates new values.
        RegeneratesOnReturn,
        /// D168 of applications: any number of copies runs.
        UnlimitedCopies,
    }

    thread_local! {
        static ACTIVE: Cell<Option<Ablation>> = const { Cell::new(None) };
    }

    impl Ablation {
        pub fn is_active(self) -> bool {
            ACTIVE.get() == Some(self)
        }
    }

    /// Runs `body` with `ablation` active in every decision of this thread.
    pub fn with_ablation<T>(ablation: Option<Ablation>, body: impl FnOnce() -> T) -> T {
        /// Restores on a panic too: the thread may run another test.
        struct Restore(Option<Ablation>);
        impl Drop for Restore {
            fn drop(&mut self) {
                ACTIVE.set(self.0);
            }
        }
        let _restore = Restore(ACTIVE.replace(ablation));
        body()
    }
}
