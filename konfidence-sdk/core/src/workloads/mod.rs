//! How far the rollout of a Deployment, a StatefulSet or a DaemonSet is, from its spec and its status.

pub mod pods;

use std::fmt;

use serde_json::Value;

/// What a rollout still lacks. It is displayed as the predicate of a sentence about the workload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lag {
    /// The workload's controller has not seen its present spec.
    Unobserved,
    /// A Deployment is paused before all its pods were replaced.
    Paused { namespace: String, name: String },
    /// Only `ready` of the `wanted` pods are new and ready.
    Pods { ready: i64, wanted: i64 },
}

impl fmt::Display for Lag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unobserved => f.write_str("waits for its controller"),
            Self::Paused { namespace, name } => {
                write!(f, "is paused until `kubectl -n {namespace} rollout resume deployment/{name}`")
            }
            Self::Pods { ready, wanted } => write!(f, "has {ready} of {wanted} new pods ready"),
        }
    }
}

/// Returns the number of pods that a workload of this `kind` should have.
pub fn wanted_pods(kind: &str, workload: &Value) -> i64 {
    match kind {
        "DaemonSet" => workload["status"]["desiredNumberScheduled"].as_i64().unwrap_or(0),
        _ => workload["spec"]["replicas"].as_i64().unwrap_or(1),
    }
}

/// Returns the numbers of all its pods, of the updated ones, and of the ready ones.
pub fn pod_counts(kind: &str, workload: &Value) -> [i64; 3] {
    let fields = match kind {
        "DaemonSet" => ["currentNumberScheduled", "updatedNumberScheduled", "numberAvailable"],
        "StatefulSet" => ["replicas", "updatedReplicas", "readyReplicas"],
        _ => ["replicas", "updatedReplicas", "availableReplicas"],
    };
    fields.map(|field| workload["status"][field].as_i64().unwrap_or(0))
}

/// Returns what the rollout of a workload lacks. `None`: it is complete.
pub fn lag(kind: &str, workload: &Value) -> Option<Lag> {
    let metadata = &workload["metadata"];
    let spec = &workload["spec"];
    let [all, updated, ready] = pod_counts(kind, workload);
    let wanted = wanted_pods(kind, workload);
    // With these two strategies, the author has said that some pods stay as they are.
    let unchanged = match &spec["updateStrategy"] {
        strategy if strategy["type"] == "OnDelete" => all,
        strategy => strategy["rollingUpdate"]["partition"].as_i64().unwrap_or(0),
    };
    let is_replaced = updated + unchanged >= all.max(wanted);
    if workload["status"]["observedGeneration"].as_i64() < metadata["generation"].as_i64() {
        Some(Lag::Unobserved)
    } else if is_replaced && ready >= wanted {
        None
    } else if spec["paused"] == true && !is_replaced {
        let [namespace, name] =
            ["namespace", "name"].map(|part| metadata[part].as_str().unwrap_or_default().to_owned());
        Some(Lag::Paused { namespace, name })
    } else {
        Some(Lag::Pods { ready: (ready - (all - updated - unchanged).max(0)).clamp(0, wanted), wanted })
    }
}
