//! The stable names of the rules of the impact (D186). `docs/application/impact.md` has an example for each.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

macro_rules! rules {
    ($($(#[$doc:meta])* $variant:ident = $name:literal,)*) => {
        /// A rule of the impact. Its name never changes.
        #[derive(Serialize, Deserialize, JsonSchema, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum Rule {
            $($(#[$doc])* #[serde(rename = $name)] $variant,)*
        }

        impl Rule {
            /// Every rule.
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            /// Returns the name by which a finding shows it, and a team waives it.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }
        }
    };
}

rules! {
    /// A field changes that cannot change.
    FixedField = "fixed-field",
    /// The account that applies lacks a right.
    MissingRight = "missing-right",
    /// The dry run fails for another reason.
    DryRun = "dry-run",
    /// The stage's cluster lacks something that a safe release needs.
    Precondition = "precondition",
    /// An object or a claim of the release belongs to someone else.
    ForeignObject = "foreign-object",
    /// A first release loses a part of the installation that runs.
    AdoptionLoss = "adoption-loss",
    /// A claim would shrink.
    ClaimShrinks = "claim-shrinks",
    /// A claim grows.
    ClaimGrows = "claim-grows",
    /// A workload no longer mounts a claim.
    ClaimUnmounted = "claim-unmounted",
    /// The files no longer have a claim.
    ClaimDropped = "claim-dropped",
    /// A StatefulSet with `whenScaled: Delete` gets fewer pods.
    ClaimScaledAway = "claim-scaled-away",
    /// Two pods need a claim that only one node can mount.
    ClaimOneNode = "claim-one-node",
    /// Two pods of a database would run on one claim.
    ClaimShared = "claim-shared",
    /// The files no longer have a namespace, a definition, a volume, or an object that installs others.
    ObjectDropped = "object-dropped",
    /// Another store takes the place of one.
    StoreReplaced = "store-replaced",
    /// The files no longer have a store.
    StoreDropped = "store-dropped",
    /// A store gets a version that may not read its data.
    StoreVersion = "store-version",
    /// Another program, or another maker's image, starts on a store's data.
    StoreProgram = "store-program",
    /// A store looks for its data in another place.
    StorePath = "store-path",
    /// A store may no longer own its files.
    StoreOwner = "store-owner",
    /// A database gets another image, which a way back does not take back.
    StoreImage = "store-image",
    /// A way back leaves a database as it runs.
    StoreStays = "store-stays",
    /// A database without a claim restarts.
    StoreEmptied = "store-emptied",
    /// The members of a replicated store change, or restart too fast.
    Quorum = "quorum",
    /// A chart generates a secret value anew with each upgrade.
    GeneratedValue = "generated-value",
    /// A password or a key changes, on which stored data depends.
    Credential = "credential",
    /// A Service loses all its pods.
    ServiceNoPods = "service-no-pods",
    /// A Service moves to pods that have yet to start.
    ServiceGap = "service-gap",
    /// A Service also selects pods that do not serve it.
    ServiceOtherPods = "service-other-pods",
    /// The files no longer have a Service, or one of its ports, whose pods stay.
    ServiceDropped = "service-dropped",
    /// A Service leads to a port that its pods do not have.
    TargetPort = "target-port",
    /// A probe asks a port that its container does not have.
    ProbePort = "probe-port",
    /// An Ingress, a route or a webhook leads to a Service or a port that does not exist.
    RouteBackend = "route-backend",
    /// A host, a path or a load balancer no longer brings requests.
    EntryDropped = "entry-dropped",
    /// Requests from outside get another address, controller or certificate.
    EntryChanged = "entry-changed",
    /// A variable or a config file names a Service or a port that does not exist.
    Address = "address",
    /// A pod needs a ConfigMap, a Secret, a key, a claim or an account that is missing.
    MissingConfig = "missing-config",
    /// The files no longer have a Secret that is still used.
    SecretDropped = "secret-dropped",
    /// A hook of Helm does not exist at the time at which it is needed, or needs what does not exist yet.
    HookOrder = "hook-order",
    /// The account of a workload loses rights.
    RightsLost = "rights-lost",
    /// A network policy cuts a connection.
    NetworkPolicy = "network-policy",
    /// A workload loses most of its pods.
    Replicas = "replicas",
    /// A disruption budget allows no eviction.
    Budget = "budget",
    /// New pods may find no node.
    Scheduling = "scheduling",
    /// A container gets much less memory.
    MemoryLimit = "memory-limit",
    /// A container gets much less time to start before its probes kill it.
    ProbeTime = "probe-time",
    /// The same image may no longer write its root file system, or run as root.
    Restriction = "restriction",
    /// A workload gets an earlier version of its image.
    OlderImage = "older-image",
    /// Config changes, and a pod that reads it does not restart.
    ConfigUnread = "config-unread",
    /// A Job migrates.
    Migration = "migration",
    /// A store restarts.
    StoreRestart = "store-restart",
    /// A workload stops all its pods before it starts new ones.
    Recreate = "recreate",
    /// A workload restarts without a readiness probe.
    NoReadinessProbe = "no-readiness-probe",
    /// A server-side apply sets a field that another manager has set.
    FieldConflict = "field-conflict",
    /// Helm deletes a hook that holds data before it creates it again.
    HookRecreated = "hook-recreated",
    /// `kubectl apply --force` deletes an object and creates it again.
    ForceRecreates = "force-recreates",
    /// A store that the files no longer have keeps running.
    StoreLeftRunning = "store-left-running",
    /// Helm deletes a claim if a first installation fails.
    FailedInstallation = "failed-installation",
    /// In a shared namespace, a selector newly fits the pods of another application.
    SharedSelector = "shared-selector",
    /// A release undoes what a person has changed in the cluster.
    ChangedByHand = "changed-by-hand",
}

impl Rule {
    /// Returns the rule with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|rule| rule.name() == name)
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}
