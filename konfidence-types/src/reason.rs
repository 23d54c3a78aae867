//! Reasons that Konfidence writes on the kinds of this crate, by the condition or event that carries them.
//!
//! A reason is stored as an open string: parse it where a decision depends on it, otherwise show it as it is.
//!
//! ```
//! use konfidence_types::SucceededReason;
//!
//! assert_eq!("PromotionRunning".parse(), Ok(SucceededReason::PromotionRunning));
//! assert!("SomethingNewer".parse::<SucceededReason>().is_err());
//! ```

use crate::vocabulary::vocabulary;

vocabulary! {
    /// Reasons of `Succeeded` on a `VectorPromotion`; together with the status they determine the state (section 5 of `docs/spec/promotion.md`).
    SucceededReason {
        /// `True`: the vector is on the target.
        PromotionSucceeded,
        /// `False`, not terminal: the execution was started.
        PromotionRunning,
        /// `False`, not terminal: the target's Landscape or Stage does not resolve.
        PromotionTargetUnresolved,
        /// `False`: a newer promotion of the config took its place.
        PromotionSuperseded,
        /// `False`: still in progress at the deadline (P37).
        PromotionTimedOut,
        /// `False`: the API server refused the write of the Stage for good (P36).
        PromotionFailed,
        /// `False`: a user rejected it (P18).
        PromotionRejected,
    }
}

vocabulary! {
    /// Reasons of `Approved` on a `VectorPromotion`.
    ApprovedReason {
        /// `False`: it is not approved yet (P17).
        WaitingForApproval,
        /// `True`: a user approved it (P15).
        ManuallyApproved,
    }
}

vocabulary! {
    /// Reasons of `Ready` on a `VectorPromotionConfig` (P2).
    ReadyReason {
        /// `True`: source and target resolve.
        TargetResolved,
        /// `False`: the Landscape that source or target names does not exist.
        LandscapeNotFound,
        /// `False`: that Landscape has no managed namespace yet.
        LandscapeNotReady,
        /// `False`: the target Stage does not exist.
        StageNotFound,
        /// `False`: the source, a template or a Stage, does not exist.
        SourceNotFound,
        /// `False`: the source template asks for signatures, but nothing has verified its vector (A117).
        SourceUnverified,
        /// `False`: an object that the decision needs cannot be read, and its content is not guessed.
        ObjectUnreadable,
        /// `False`: the API server refuses a write for good; it is tried again after a delay (P58).
        WriteRefused,
        /// `False`: the schema dropped the field of a gate; nothing is created or started (P57).
        FieldDropped,
        /// `False`: automatic configs promote into each other, this one among them (P60).
        PromotionRing,
        /// `False`: the annotation `require-source-active` is no duration, or the source is no Stage (R70).
        InvalidGate,
    }
}

vocabulary! {
    /// Reasons of `Ready` and `NamespaceReady` on a Landscape (R60 to R63).
    LandscapeReason {
        /// `Ready=True`: the Landscape has its namespace.
        LandscapeReconciled,
        /// `NamespaceReady=True`: the namespace exists and the Landscape owns it.
        NamespaceReconciled,
        /// `False`: the API server refused the namespace.
        NamespaceCreateFailed,
        /// `False`: the API server refused a write other than the creation of the namespace.
        WriteRefused,
        /// `False`: a namespace of that name already exists, and the Landscape does not own it.
        NamespaceConflict,
        /// `False`: the namespace is being deleted.
        NamespaceTerminating,
        /// `False`: the Landscape is being deleted.
        Terminating,
        /// `False`: `spec.namespace` names a namespace that no Landscape may own.
        InvalidNamespace,
        /// `False`: an object that the decision needs cannot be read, and its content is not guessed.
        ObjectUnreadable,
        /// `Ready=Unknown`: no controller has reported yet. This is the default of the definition.
        Pending,
    }
}

vocabulary! {
    /// Reasons of `Ready` on a Stage. The message of `ActivationFailed` and `Activating` has the activation's own reason.
    StageReason {
        /// `True`: the vector of the current generation is active.
        Active,
        /// `False`: the namespace is not that of a Landscape.
        InvalidNamespace,
        /// `spec.vector` is empty. `True` until a vector has been active, and `False` afterwards.
        VectorEmpty,
        /// `False`: an object of that name already exists, with another owner.
        NameOccupied,
        /// `False`: the vector is not deployed yet.
        Deploying,
        /// `False`: a migration has to succeed first.
        MigrationRequired,
        /// `False`: the route is being moved to the vector.
        Activating,
        /// `False`: the vector was refused.
        ActivationFailed,
        /// `False`: the active vector's deployment is not ready, or one of its Services has no ready endpoint (R97).
        ActiveVectorNotReady,
        /// `False`: the active record or the activation's plan is damaged; nothing else is written (R79).
        RecordUnreadable,
        /// `False`: a newer version wrote the active record or the activation's plan; nothing else is written (R79).
        NewerRecord,
        /// `False`: the API server refuses a write for good; it is tried again after a delay (R76).
        WriteRefused,
        /// `False`: the landscape is in another cluster, and the Stage has not been given to its agent yet (L2).
        AwaitingAgent,
    }
}

vocabulary! {
    /// Reasons of `Serving` on a Stage.
    ServingReason {
        /// `True`: the Gateway programmed the route.
        RouteProgrammed,
        /// `True`: the application runs in place, with one vector.
        InPlace,
        /// `True`: the application is being updated in place, so two vectors serve.
        Updating,
        /// `Unknown`: the route was written, and the Gateway has not reported on it yet.
        RouteUpdating,
        /// `False`: no vector was ever active.
        NeverActivated,
        /// `False`: the active vector exposes nothing.
        NoExposedResults,
        /// `False`: the cluster has no Gateway API.
        GatewayAPIMissing,
        /// `False`: the Gateway does not exist.
        GatewayNotFound,
        /// `False`: the landscape's targets name different Gateways.
        GatewayRefConflict,
        /// `False`: the Gateway does not let this route attach.
        GatewayRefusesRoute,
        /// `False`: another landscape has a route for the same stage name on the Gateway.
        StageNameCollision,
        /// `False`: a route of that name already exists, with another owner.
        RouteConflict,
        /// `False`: the route of an earlier Stage of that name is being deleted.
        PreviousRouteTerminating,
        /// `False`: the Gateway rejected the route.
        RouteRejected,
        /// `False`: the API server refuses a write of the route for good (R76).
        WriteRefused,
        /// `False`: the API server does not store the route as it was sent, so it is detached (R75).
        RouteAltered,
        /// `False`: another writer keeps changing the route (R77).
        RouteContested,
        /// `False`: a Service of the route has no ready endpoint (R97).
        BackendNotReady,
        /// `False`: the stage cannot have the host names that it asks for, or needs some (R100 to R103).
        HostRefused,
        /// `True`: the application's own Services lead to the pods of one vector, beside which others may run.
        SideBySide,
        /// `False`: the application has not returned to the active vector, or does not work there (D97).
        ReturnFailed,
        /// `False`: the active vector has begun to fail a check while a candidate runs beside it (D98).
        CheckFailing,
    }
}

vocabulary! {
    /// Reasons of `Ready` on a `VectorTemplate`.
    VectorTemplateReason {
        /// `True`: a vector was assembled and published.
        VectorCreated,
        /// `True`: a vector of equal content was found at the target and published.
        VectorAdopted,
        /// `True`: the published vector is up to date.
        NoDriftDetected,
        /// `False`: `spec.suspend` is true.
        Suspended,
        /// `False`: a reference cannot be parsed, or formats are mixed.
        InvalidReference,
        /// `False`: two entries name one component.
        DuplicateComponent,
        /// `False`: another template writes to the upload target.
        UploadTargetConflict,
        /// `False`: the chain of bases reaches itself or is too long.
        BaseCycle,
        /// `False`: the base does not exist.
        BaseNotFound,
        /// `False`: the base has no vector yet, or is assembling.
        WaitingForBase,
        /// `False`: a Secret does not exist.
        SecretNotFound,
        /// `False`: a Secret cannot be used.
        SecretInvalid,
        /// `False`: the registry refused the credentials.
        Unauthorized,
        /// `False`: the registry has no such repository or tag.
        TagNotFound,
        /// `Unknown`: the registry limits requests.
        RateLimited,
        /// `Unknown`: the registry does not respond.
        RegistryUnavailable,
        /// `False`: the registry's certificate is not valid.
        CertificateInvalid,
        /// `False`: an artifact is not what its digest or type says.
        InvalidArtifact,
        /// `False`: an artifact lacks digests.
        NotDigestible,
        /// `False`: a required signature does not verify.
        VerificationFailed,
        /// `False`: the vector cannot be signed.
        SigningFailed,
        /// `False`: a component version exists at the target with another digest.
        ArtifactConflict,
        /// `False`: the registry refused the push.
        VectorCreationFailed,
    }
}

vocabulary! {
    /// Reasons of the events of promotion (P47): on the promotion, `PromotionCreated` and `TargetContested` on the
    /// config.
    EventReason {
        /// A promotion was created for drift.
        PromotionCreated,
        /// A user approved it.
        PromotionApproved,
        /// The execution was started.
        PromotionStarted,
        /// The vector is on the target.
        PromotionSucceeded,
        /// A newer promotion took its place.
        PromotionSuperseded,
        /// Warning: the target does not resolve.
        PromotionBlocked,
        /// Warning: retired at the deadline.
        PromotionTimedOut,
        /// Warning: the write was refused for good.
        PromotionFailed,
        /// A user rejected it.
        PromotionRejected,
        /// Warning: another writer keeps replacing the target's vector (P51).
        TargetContested,
        /// Warning: the API server refuses a write for good (P58).
        WriteRefused,
        /// Warning: the source changed faster than promotions were created, and its oldest vectors were skipped (P8).
        CandidatesDropped,
    }
}
