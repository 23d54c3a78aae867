//! The status of a Deployment or a `StatefulSet`.

use super::State::{Degraded, Ready, Waiting, Working};
use super::kinds::Body;
use super::{Report, cause, condition};

pub(super) fn report(workload: &Body) -> Report {
    let count = |name: &str| workload.status[name].as_i64().unwrap_or(0);
    let wanted = workload.spec["replicas"].as_i64().unwrap_or(1);
    let progress = condition(workload, "Progressing");
    if workload.status["observedGeneration"].as_i64() != workload.metadata.generation {
        (Working, "has just changed".into())
    } else if ["replicas", "updatedReplicas", "availableReplicas"].map(count) == [wanted; 3] {
        (Ready, "is rolled out".into())
    } else if workload.spec["paused"] == true {
        (Waiting, "is paused".into())
    } else if progress["reason"] == "ProgressDeadlineExceeded" {
        (Degraded, format!("has exceeded its progress deadline{}", cause(progress)))
    } else {
        (
            Working,
            format!(
                "has {} updated and {} available pods of {}",
                count("updatedReplicas"),
                count("availableReplicas"),
                count("replicas")
            ),
        )
    }
}
