//! Phases and reasons of the kinds of delivery. Those of a Stage are [`StageReason`](crate::StageReason) and
//! [`ServingReason`](crate::ServingReason).

use crate::vocabulary::vocabulary;

vocabulary! {
    /// Phases of a VectorActivation. The phase is the type of its last condition.
    ActivationPhase {
        /// The activation has a plan and is on its way, or waits.
        InProgress,
        /// Terminal: the vector became active.
        Succeeded,
        /// Terminal: the results cannot be routed, or the Gateway rejected the route.
        Failed,
        /// Terminal: the Stage asked for another vector first.
        Skipped,
    }
}

vocabulary! {
    /// Reasons of the phase of a VectorActivation, and of its condition `RouteProgrammed`.
    ActivationReason {
        /// `InProgress`: the VectorDeployment is not ready.
        DeploymentNotReady,
        /// `InProgress`: a target of the landscape is not in the cluster of the Stage (R23).
        RemoteTargetUnsupported,
        /// `InProgress`: the cluster has no Gateway API (R24).
        GatewayAPIMissing,
        /// `InProgress`: the landscape's targets name different Gateways (R20).
        GatewayRefConflict,
        /// `InProgress`: the Gateway does not exist.
        GatewayNotFound,
        /// `InProgress`: no listener of the Gateway admits the route (R21, R47).
        GatewayRefusesRoute,
        /// `InProgress`: a stage of the same name in another landscape uses the Gateway (R44).
        StageNameCollision,
        /// `InProgress`: a route of that name has another owner (R43).
        RouteConflict,
        /// `InProgress`: a route of that name is being deleted (R43).
        PreviousRouteTerminating,
        /// `InProgress`: a planned Service or port does not exist (R45).
        BackendNotFound,
        /// `InProgress`: a planned Service has no ready endpoint (R45).
        BackendNotReady,
        /// `InProgress`: the vector exposes nothing and would take the stage off the air (R38).
        NoExposedResults,
        /// `InProgress`: the Gateway is learning the new backends (R68).
        WarmingUp,
        /// `InProgress`: the route is switched, and the Gateway has not reported on it (R48).
        WaitingForGateway,
        /// `InProgress`, then `Failed`: the Gateway rejects the route (R47).
        RouteRejected,
        /// `Succeeded`: the route was switched.
        Activated,
        /// `Succeeded`: the vector was active before the activation was created (R15).
        AlreadyActive,
        /// `Failed`: an exposed result does not decode, or has an invalid Service or port name (R40).
        InvalidResult,
        /// `Failed`: the name of an exposed result is not a path element (R28).
        InvalidIngressName,
        /// `Failed`: two components expose one name (R36).
        DuplicateIngressName,
        /// `Failed`: an exposed Service is in another namespace (R37).
        CrossNamespaceBackend,
        /// `Failed`: the Service lacks the port that its result names (R33).
        PortNotFound,
        /// `Failed`: the Service has no TCP port (R33).
        NoUsablePort,
        /// `Failed`: the Service has several ports, and none is chosen (R33).
        AmbiguousPort,
        /// `Failed`: more than 16 results are exposed (R35).
        TooManyResults,
        /// `Skipped`: the Stage asked for another vector (R50).
        Superseded,
        /// `RouteProgrammed=True`: the Gateway programmed the route.
        Programmed,
        /// `RouteProgrammed=True`: the vector exposes nothing, so there is no route.
        NotExposed,
        /// `InProgress`: a planned Service also selects pods of another vector (R96).
        BackendOfAnotherVector,
        /// `InProgress`: a served path would disappear, probably because of a mistyped opt-in (R98).
        PathNotExposed,
        /// The vector is ready, and the policies of the Stage allow it no traffic yet (G24).
        WaitingForPolicy,
        /// The Gateway has programmed a step of the rollout (G40).
        Verifying,
        /// No route can give the vector the shares of its steps (G42).
        CannotSplit,
        /// A check or a user has aborted the rollout (G44).
        Aborted,
        /// The annotation `drain-period` of the Stage is no duration (G51).
        InvalidDrainPeriod,
        /// The annotation `hosts` of the Stage has something that is no host name (R100).
        InvalidHost,
        /// The project may not use a host name of the Stage (R101).
        HostNotAllowed,
        /// Another Stage has one of its host names, or asks for it too (R102).
        HostTaken,
        /// No listener that admits the route takes one of its host names (R103).
        HostOutsideListener,
        /// The target takes only stages with host names, and this one has none (R103).
        HostMissing,
        /// Only on `GatewayPending`: other host names or another split take effect after the rollout (R104).
        ChangeDeferred,
        /// The vector has fewer ready replicas than its next share of the traffic needs (D61).
        TooFewReplicas,
        /// The vector has passed, and the part of its application that exists once is moving to it (D57).
        Settling,
    }
}

vocabulary! {
    /// Reasons of `SideBySide`: the five steps of such a release, and its end.
    ReleaseStep {
        /// Its Services and what its pods need are created, and its migrations run.
        Preparing,
        /// Its Deployments start.
        Starting,
        /// It goes through the steps of the policy.
        Verifying,
        /// The application's own Services, its workers and its stores move to it.
        Settling,
        /// Only on a Stage: the previous vector finishes its requests.
        Retiring,
        /// Nothing is left to do.
        Complete,
    }
}

vocabulary! {
    /// Reasons of `Returned` on a Stage (D95).
    ReturnReason {
        /// `False`: the application goes back to an earlier vector, or that is being verified.
        Returning,
        /// `False`: it has not gone back, or does not work there. The message has the cause and the remedy.
        ReturnFailed,
        /// `True`: the vector is ready, and has passed the `http` checks of the policy.
        Verified,
    }
}

vocabulary! {
    /// Reasons of `Answering` on a Stage (D96).
    AnsweringReason {
        /// One vector answers, and it is not the active one.
        AnotherVector,
        /// A request may reach any of several vectors.
        SeveralVectors,
    }
}

vocabulary! {
    /// Reasons of `Checking` on a Stage.
    CheckingReason {
        /// The application has returned to the active vector (D95).
        Return,
        /// A candidate runs beside the active vector (D98).
        SideBySide,
    }
}

vocabulary! {
    /// Reasons of `Ready` that Konfidence writes on a VectorDeployment in assisted mode.
    DeploymentReason {
        /// `Ready=True`: the vector is deployed, and its Services are the results.
        ResultsCollected,
        /// `Ready=False`: `VectorDeployed` is no longer true (R11).
        VectorNotDeployed,
        /// `Ready=False`: two Services give the same result (R10).
        DuplicateResult,
        /// `Ready=False`: the results exceed a limit or contain control characters (R10).
        InvalidResults,
    }
}

vocabulary! {
    /// Reasons of `Ready` on a DeploymentTarget (R23).
    TargetReason {
        /// `True`: the target is in use.
        Accepted,
        /// `False`: an older target has the same type.
        DuplicateType,
        /// `False`: the connection is neither `local` nor an `agent` with a cluster.
        UnsupportedConnectionType,
        /// `False`: the landscape's targets name different Gateways.
        GatewayRefConflict,
    }
}

vocabulary! {
    /// Reasons of the events of delivery (R66).
    DeliveryEvent {
        /// Stage: its new route was attached to the Gateway.
        RouteCreated,
        /// Stage: its route was switched to another vector.
        RoutePatched,
        /// Stage: its route was restored.
        RouteRepaired,
        /// Stage, warning: another writer keeps changing the route (R77).
        RouteContested,
        /// Stage or activation, warning: it has waited five minutes for one reason (R48).
        ActivationStalled,
        /// Activation: the vector is active.
        VectorActivated,
        /// Activation, warning: it failed.
        ActivationFailed,
        /// Activation: the Stage asked for another vector.
        ActivationSuperseded,
        /// VectorDeployment, warning: a Service's opt-in has no effect (R9).
        IngressAnnotationIgnored,
        /// Any object, warning: the API server refuses a write for good (R76).
        WriteRefused,
        /// Stage, warning: the return of its application has failed (D97).
        ReturnFailed,
    }
}
