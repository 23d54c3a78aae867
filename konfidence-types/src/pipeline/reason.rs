//! Reasons of the conditions and events of pipelines.

use crate::vocabulary::vocabulary;

vocabulary! {
    /// Why a registry cannot be used (K89). Several conditions have these reasons.
    AccessReason {
        /// A named Registry, or the default one, does not exist.
        RegistryNotFound,
        /// A Secret does not exist, or the registry demands a login and there is none.
        SecretNotFound,
        /// The Secret has no usable content, or the registry refuses it.
        SecretInvalid,
        /// There is no usable `ca.crt`, or the registry's certificate is not trusted.
        CertificateInvalid,
    }
}

vocabulary! {
    /// Reasons of `Ready` on a Product, besides the [`AccessReason`]s.
    ProductReason {
        /// `True`: the source is resolved.
        Resolved,
        /// `False`: it does not resolve.
        Failed,
    }
}

vocabulary! {
    /// Reasons of `Ready` on an Order, besides the [`AccessReason`]s.
    OrderReason {
        /// `True`: the latest Preparation has the current intent.
        Ready,
        /// `Unknown`: a Preparation is being rendered.
        Processing,
        /// `False`: `after` names an Order of another Product, or leads back to this one (K4).
        InvalidPipeline,
        /// `False`: the Product does not exist.
        ProductNotFound,
        /// `False`: the Product is not Ready.
        ProductNotReady,
        /// `False`: rendering failed, or the Product does not allow an override.
        ProcessingFailed,
    }
}

vocabulary! {
    /// Reasons of `Ready` and `ApprovalsSealed` on a Preparation.
    PreparationReason {
        /// `Ready=True`: the artifact is signed.
        Ready,
        /// `Ready=False`: it is not signed yet.
        AwaitingSignature,
        /// `ApprovalsSealed=True`: the votes are sealed, and their attestation is stored.
        Sealed,
        /// `ApprovalsSealed=False`: the attestation is being stored.
        Archiving,
        /// `ApprovalsSealed=False`: storing it failed, and is retried.
        ArchiveFailed,
    }
}

vocabulary! {
    /// Reasons of `Approved` on a Preparation and a Serving.
    ApprovedReason {
        /// `True`: enough eligible voters approve, and none rejects.
        Approved,
        /// `True`: there is no approval policy.
        ApprovalNotRequired,
        /// `False`: approvals are lacking.
        AwaitingApprovals,
        /// `False`: an eligible voter rejects.
        ChangesRequested,
        /// `False`, on a Serving: the votes are being sealed (K38).
        SealingApprovals,
    }
}

vocabulary! {
    /// Reasons of `Counted` on an Approval.
    CountedReason {
        /// `True`: the vote counts.
        Counted,
        /// `False`: the voter has voted again.
        Superseded,
        /// `False`: the voter is in none of the allowed groups.
        NotEligible,
        /// `False`: the vote names another digest than the Preparation has.
        DigestMismatch,
        /// `False`: no Preparation has that name and uid.
        PreparationNotFound,
        /// `False`: the votes were sealed without it.
        SubmittedAfterSeal,
        /// `False`: the Preparation has no approval policy.
        ApprovalNotRequired,
    }
}

vocabulary! {
    /// Why an Order may not deploy to its Environment (K108): reasons of `Ready` on a Serving and an Environment.
    BackendReason {
        /// The Environment does not exist.
        EnvironmentNotFound,
        /// Its `clusterSelector` is invalid.
        InvalidSelector,
        /// It selects no Cluster.
        NoClusters,
        /// The kinds of Argo CD are not served.
        ArgoCDNotInstalled,
        /// Its project does not exist.
        ProjectNotFound,
        /// The project's `sourceNamespaces` do not admit the namespace.
        ProjectNotPermitted,
    }
}

vocabulary! {
    /// Reasons of `Ready` on a Serving (K60), besides the [`BackendReason`]s.
    ServingReason {
        /// `True`: the deployed Preparation has been healthy.
        Deployed,
        /// `False`: it is degraded, or a Cluster cannot be deployed to.
        DeploymentFailed,
        /// `Unknown`: nothing is deployed.
        Pending,
        /// `Unknown`: it has not been healthy yet.
        Deploying,
    }
}

vocabulary! {
    /// Reasons of `Ready` on a Cluster in a Serving's `status.targets` (K51).
    TargetReason {
        /// `Unknown`: Argo CD has no verdict yet.
        Progressing,
        /// `False`: the sync failed, the workloads are degraded, or another Application has the same objects.
        Degraded,
        /// `False`: the Cluster is not Ready, and is left out.
        ClusterNotReady,
        /// `False`: an Application of that name belongs to something else (K79).
        OptInRequired,
        /// `False`: Argo CD refuses the Application.
        Rejected,
        /// `False`: another selected Cluster has the same server.
        ClusterConflict,
    }
}

vocabulary! {
    /// Reasons of `UpstreamDeployed` (K41), besides the [`EvidenceReason`]s that are false and the [`AccessReason`]s.
    UpstreamReason {
        /// `True`: every upstream stage is passed, or the stage promoted the Preparation before.
        Satisfied,
        /// `False`: an upstream Order belongs to another Product.
        InvalidPipeline,
        /// `False`: the Environment requires an upstream stage that is missing (K43).
        PipelineRequired,
        /// `False`: an upstream stage has not run the revision healthily.
        NotDeployedUpstream,
        /// `False`: an upstream stage runs the revision, and its soak is not over.
        Soaking,
    }
}

vocabulary! {
    /// Reasons of `ChecksPassed` (K36).
    ChecksReason {
        /// `True`: the checks pass, or there are none.
        Passed,
        /// `False`: an image has a finding of the forbidden severity.
        VulnerabilitiesFound,
        /// `False`: an image has no report that counts.
        ScanMissing,
        /// `False`: the latest report of an image is too old.
        ScanStale,
    }
}

vocabulary! {
    /// Reasons of `Verified` (K39), besides the [`AccessReason`]s.
    EvidenceReason {
        /// `True`: the artifact and its attestations verify.
        SignaturesVerified,
        /// `False`: one is not in the registry. `Unknown`: the registry does not answer.
        SignatureMissing,
        /// `False`: one does not verify.
        SignatureInvalid,
        /// `False`: the Kitchen's keys are not usable.
        SigningKeyNotReady,
    }
}

vocabulary! {
    /// Reasons of `Queued`.
    QueuedReason {
        /// `True`: the requested Preparation is not Ready.
        WaitingForPreparation,
        /// `True`: the candidate waits for upstream stages.
        WaitingForUpstream,
        /// `True`: it waits for its checks.
        WaitingForChecks,
        /// `True`: it waits for approvals.
        WaitingForApprovals,
        /// `True`: it waits for its signatures to verify.
        WaitingForEvidence,
        /// `True`: the Order may not deploy to its Environment.
        WaitingForBackend,
        /// `True`: its promotion record is being stored.
        Recording,
        /// `False`: there is nothing to deploy.
        NothingQueued,
        /// `False`: the requested Preparation does not exist.
        PreparationNotFound,
        /// `False`: it belongs to another Order.
        ForeignPreparation,
        /// A window or a freeze of the Environment is closed (G22).
        WaitingForWindow,
        /// The stage has gone back from the Preparation, because that failed its checks (G49).
        VerificationFailed,
    }
}

vocabulary! {
    /// Reasons of `Recorded`, besides `SigningKeyNotReady` and the [`AccessReason`]s.
    RecordedReason {
        /// `True`: no record is outstanding.
        Recorded,
        /// `False`: a record is being stored.
        Recording,
    }
}

vocabulary! {
    /// Reasons of `Starved` (K61).
    StarvedReason {
        /// `True`: an upstream stage deploys faster than its soak.
        UpstreamOutpacesSoak,
        /// `False`: none does.
        KeepingUp,
    }
}

vocabulary! {
    /// Why an entry of the history ended.
    EndReason {
        /// Another Preparation was promoted.
        Superseded,
        /// The stage became degraded.
        Degraded,
    }
}

vocabulary! {
    /// Reasons of `Ready` on Environments, Clusters, Registries and the Kitchen, and of `SigningKeyReady`.
    PlatformReason {
        /// `Ready=True`.
        Ready,
        /// `Ready=True` on a Registry.
        Connected,
        /// `Ready=False`: the server refuses the credentials.
        Unauthorized,
        /// `Ready=False`: the server does not answer.
        Unreachable,
        /// `Ready=False` on the Kitchen.
        Failed,
        /// `SigningKeyReady=True`.
        KeyReady,
        /// `SigningKeyReady=False`: the key is lost (K112).
        KeyMissing,
        /// `SigningKeyReady=False`: the Secret holds no usable key.
        KeyInvalid,
        /// `SigningKeyReady=False`: a trusted key is not usable.
        TrustedKeyInvalid,
    }
}

vocabulary! {
    /// Reasons of the events of pipelines (K95).
    PipelineEvent {
        /// Order: a Preparation was rendered.
        PreparationCreated,
        /// Order, warning: rendering failed.
        ProcessingFailed,
        /// Order, warning: its upstream stages are invalid.
        InvalidPipeline,
        /// Order, warning: a patch matches no object.
        PatchUnmatched,
        /// Preparation: its votes were sealed.
        VotesSealed,
        /// Serving: a candidate waits at a gate.
        PromotionQueued,
        /// Serving: the candidate was withdrawn.
        PromotionWithdrawn,
        /// Serving: a Preparation was promoted.
        Promoted,
        /// Serving: the stage became healthy.
        DeploymentHealthy,
        /// Serving: the stage is healthy again after a degradation.
        DeploymentRecovered,
        /// Serving, warning: the stage became degraded.
        DeploymentDegraded,
        /// Serving, warning: an upstream stage deploys faster than its soak.
        UpstreamOutpacesSoak,
        /// Kitchen: a signing key was generated.
        SigningKeyCreated,
        /// Order, warning: a hook that would run when the Order is deleted was left out.
        HookDropped,
        /// Order, warning: the source has manifests that were not read.
        FilesIgnored,
    }
}
