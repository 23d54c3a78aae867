//! The fields of Flux's and Argo CD's specs that the deployer sets or leaves to users (R92 to R94).

use konfidence_sdk_core::registry::Digest;
use konfidence_types::deployer::Workload;
use serde_json::{Value, json};

use super::WorkloadKind::{self, Application, HelmRelease, Kustomization, OciRepository};
use super::readiness::is_ready_in_flux;

/// The field by which `flux suspend` stops Flux. It is a user's, and is neither recorded nor repaired.
const SUSPEND: &str = "suspend";

/// Returns the defaults that Flux's definitions add to every spec. Any other addition of a server costs each process one
/// write without effect.
fn defaults(kind: WorkloadKind) -> Value {
    match kind {
        OciRepository => json!({"provider": "generic", "timeout": "60s"}),
        Kustomization => json!({"force": false}),
        HelmRelease | Application => Value::Null,
    }
}

pub(super) fn is_suspended(object: &Workload) -> bool {
    object.spec[SUSPEND] == true
}

pub(super) fn without_suspension(mut spec: Value) -> Value {
    spec.as_object_mut().map(|fields| fields.remove(SUSPEND));
    spec
}

/// Returns the spec that `stored` is to have: `wanted`, with the stored suspension and defaults.
pub(super) fn repaired(kind: WorkloadKind, wanted: &Value, stored: &Workload) -> Value {
    let (defaults, mut spec) = (defaults(kind), without_suspension(wanted.clone()));
    for (name, value) in stored.spec.as_object().into_iter().flatten() {
        if name == SUSPEND || (defaults.get(name) == Some(value) && wanted.get(name).is_none()) {
            spec[name] = value.clone();
        }
    }
    spec
}

/// Returns `wanted` with the digest that the tool has resolved its tag to, if it has no digest yet. Flux and Argo CD
/// follow a tag that is pushed again, and would serve other content under the vector's id.
pub(super) fn pinned(kind: WorkloadKind, wanted: &Value, stored: &Workload) -> Option<Value> {
    let is_digest = |value: &Value| value.as_str().is_some_and(|text| text.parse::<Digest>().is_ok());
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

/// Returns `wanted` without its wait for healthy workloads. Each of Flux's few workers serves one object at a time, and
/// waits with it until its timeout. Suspending the object would free the worker too, but then nothing would be pruned.
pub(super) fn without_waiting(kind: WorkloadKind, wanted: &Value) -> Value {
    match kind {
        Kustomization => merged(wanted, &json!({"wait": null, "healthChecks": null})),
        HelmRelease => merged(wanted, &json!({"install": {"disableWait": true}, "upgrade": {"disableWait": true}})),
        OciRepository | Application => wanted.clone(),
    }
}

fn merged(spec: &Value, patch: &Value) -> Value {
    let mut spec = spec.clone();
    json_patch::merge(&mut spec, patch);
    spec
}
