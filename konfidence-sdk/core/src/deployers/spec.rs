//! The fields of Flux's and Argo CD's specs that a deployer leaves to the server and to users (R92 to R94).

use konfidence_types::deployer::Workload;
use serde_json::{Value, json};

use super::workload::WorkloadKind::{self, Application, HelmRelease, Kustomization, OciRepository};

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

pub fn is_suspended(object: &Workload) -> bool {
    object.spec[SUSPEND] == true
}

pub fn without_suspension(mut spec: Value) -> Value {
    spec.as_object_mut().map(|fields| fields.remove(SUSPEND));
    spec
}

/// Returns the spec that `stored` is to have: `wanted`, with the stored suspension and defaults.
pub fn repaired(kind: WorkloadKind, wanted: &Value, stored: &Workload) -> Value {
    let (defaults, mut spec) = (defaults(kind), without_suspension(wanted.clone()));
    for (name, value) in stored.spec.as_object().into_iter().flatten() {
        if name == SUSPEND || (defaults.get(name) == Some(value) && wanted.get(name).is_none()) {
            spec[name] = value.clone();
        }
    }
    spec
}
