//! The admin of a test project, who applies objects as `kubectl apply` does.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Namespace, Secret};
use konfidence_sdk_core::store::engine::{Collection, Document, EngineError, Scope};
use konfidence_sdk_core::store::{MemoryStore, Precondition};
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::policy::{Author, StagePolicy};
use konfidence_types::{Landscape, Stage, VectorPromotionConfig, VectorTemplate};
use serde_json::Value;

use super::{STEP, TestProject};
use crate::project::SetupHost;
use crate::project::pushes::PushesError;

/// The object that was applied last, by its kind, namespace and name.
#[derive(Default)]
pub(super) struct Applied(Mutex<BTreeMap<[String; 3], Value>>);

impl Applied {
    fn apply(&self, store: &MemoryStore, object: &Value) -> Result<(), PushesError> {
        let kind = object["kind"].as_str().unwrap_or_default();
        // The store enforces no RBAC.
        if ["Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding"].contains(&kind) {
            return Ok(());
        }
        let collection = collection_of(store, kind)?;
        let [namespace, name] = ["namespace", "name"].map(|key| object["metadata"][key].as_str().unwrap_or_default());
        let key = [kind, namespace, name].map(str::to_owned);
        let mut applied = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let patch = with_removals(object, applied.get(&key).unwrap_or(&Value::Null));
        let merge = |stored: &Document| {
            let mut merged = stored.json().clone();
            json_patch::merge(&mut merged, &patch);
            Ok::<_, EngineError>(merged)
        };
        let written = match collection.create(object.clone(), Scope::Whole) {
            Err(EngineError::AlreadyExists) => {
                collection.update(namespace, name, &Precondition::NONE, Scope::Whole, merge)
            }
            created => created,
        };
        written.map_err(|error| PushesError::Invalid(format!("{kind} {name} cannot be applied: {error}")))?;
        applied.insert(key, object.clone());
        Ok(())
    }
}

fn collection_of(store: &MemoryStore, kind: &str) -> Result<Collection, PushesError> {
    Ok(match kind {
        "ConfigMap" => store.collection::<ConfigMap>(),
        "DeploymentTarget" => store.collection::<DeploymentTarget>(),
        "Landscape" => store.collection::<Landscape>(),
        "Namespace" => store.collection::<Namespace>(),
        "Secret" => store.collection::<Secret>(),
        "Stage" => store.collection::<Stage>(),
        "StagePolicy" => store.collection::<StagePolicy>(),
        "VectorPromotionConfig" => store.collection::<VectorPromotionConfig>(),
        "VectorTemplate" => store.collection::<VectorTemplate>(),
        _ => {
            let why = format!("a test project cannot apply the kind {kind:?}; create the object in its store");
            return Err(PushesError::Invalid(why));
        }
    })
}

/// Returns a merge patch that sets the fields of `wanted`, and removes those that only `earlier` has.
fn with_removals(wanted: &Value, earlier: &Value) -> Value {
    let mut patch = wanted.clone();
    if let (Value::Object(patch), Value::Object(earlier)) = (&mut patch, earlier) {
        for (field, earlier) in earlier {
            let value = wanted.get(field).map_or(Value::Null, |wanted| with_removals(wanted, earlier));
            patch.insert(field.clone(), value);
        }
    }
    patch
}

/// The user `admin`. The controllers react to each object at once, and a pause advances the clock.
impl SetupHost for TestProject {
    async fn apply(&self, object: &Value) -> Result<(), PushesError> {
        self.applied.apply(self.project.store(), object)?;
        self.controllers.run_until_idle().await.map_err(|error| PushesError::Host(error.into()))
    }

    async fn author(&self) -> Result<Author, PushesError> {
        Ok(Author::new("admin", Vec::new()))
    }

    async fn pause(&self, duration: Duration) {
        // A controller that fails tries again, and the set-up reports what it has waited for in vain.
        _ = self.advance(duration.max(STEP)).await;
    }
}
