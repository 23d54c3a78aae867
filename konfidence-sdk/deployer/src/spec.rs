//! The fields of Flux's and Argo CD's specs that the deployer adds to a template (R92 to R94).

use konfidence_sdk_core::deployers::readiness::is_ready_in_flux;
pub(super) use konfidence_sdk_core::deployers::spec::{is_suspended, repaired, without_suspension};
use konfidence_sdk_core::registry::Digest;
use konfidence_types::deployer::Workload;
use serde_json::{Value, json};

use super::WorkloadKind::{self, Application, HelmRelease, Kustomization, OciRepository};

/// Returns `wanted` with the digest that the tool has resolved its tag to, if it has no digest yet. Flux and Argo CD
/// follow a tag that is pushed again, and would serve other content under the vector's id.
pub(super) fn pinned(kind: WorkloadKind, wanted: &Value, stored: &Workload) -> Option<Value> {
    // The status of an edited object may be about another artifact.
    let status = stored.status.as_ref().filter(|_| repaired(kind, wanted, stored) == stored.spec)?;
    let pin = match kind {
        OciRepository if wanted["ref"]["digest"].is_null() && is_ready_in_flux(stored) => {
            let digest: Digest = status.artifact["revision"].as_str()?.rsplit('@').next()?.parse().ok()?;
            json!({"ref": {"digest": digest.to_string()}})
        }
        Application if !is_digest(&wanted["source"]["targetRevision"]) => {
            let (source, compared) = (&wanted["source"], &status.sync.compared_to["source"]);
            let is_current = ["repoURL", "targetRevision"].iter().all(|field| source[field] == compared[field]);
            // Only the revision of an OCI artifact is a digest.
            let digest: Digest = status.sync.revision.parse().ok().filter(|_| is_current)?;
            json!({"source": {"targetRevision": digest.to_string()}})
        }
        _ => return None,
    };
    Some(merged(wanted, &pin))
}

/// Returns `wanted` with the digest to which `other`, a spec for the same `vector`, has pinned the same tag.
pub(super) fn pinned_like(kind: WorkloadKind, wanted: &Value, other: &Value, vector: &str) -> Option<Value> {
    let is_same = |pointer| wanted.pointer(pointer) == other.pointer(pointer);
    let is_version = |tag: &Value| vector.rsplit(':').next() == tag.as_str();
    let pin = match kind {
        OciRepository if wanted["ref"]["digest"].is_null() && is_same("/url") && is_same("/ref/tag") => {
            let digest = &other["ref"]["digest"];
            is_digest(digest).then(|| json!({"ref": {"digest": digest}}))?
        }
        // The digest has replaced the other's tag, so only the vector's own version is known to be the same.
        Application if is_same("/source/repoURL") && is_version(&wanted["source"]["targetRevision"]) => {
            let digest = &other["source"]["targetRevision"];
            is_digest(digest).then(|| json!({"source": {"targetRevision": digest}}))?
        }
        _ => return None,
    };
    Some(merged(wanted, &pin))
}

fn is_digest(value: &Value) -> bool {
    value.as_str().is_some_and(|text| text.parse::<Digest>().is_ok())
}

/// Returns `wanted` without its wait for healthy workloads. Each of Flux's few workers serves one object at a time, and
/// waits with it until its timeout. Suspending the object would free the worker too, but then nothing would be pruned.
pub(super) fn without_waiting(kind: WorkloadKind, wanted: &Value) -> Value {
    match kind {
        Kustomization => merged(wanted, &json!({"wait": null, "healthChecks": null})),
        HelmRelease => merged(wanted, &json!({"install": {"disableWait": true}, "upgrade": {"disableWait": true}})),
        _ => wanted.clone(),
    }
}

fn merged(spec: &Value, patch: &Value) -> Value {
    let mut spec = spec.clone();
    json_patch::merge(&mut spec, patch);
    spec
}
