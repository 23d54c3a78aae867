//! The end of a hold, on the hub (L12, L31).

use std::sync::Arc;

use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::kernel::operate;
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::store::{Key, ObjectRef, ObjectStore, Patch, Query, StoreError};
use konfidence_types::cluster::{HELD, RESUME};
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::extension::Extension;
use konfidence_types::{Conditions, Stage};
use kube::ResourceExt;
use serde::{Deserialize, Serialize};

use super::rollback::how_to_follow;
use super::{Refusal, settings};

/// Stage: what the admin who resumes it takes over from its agent's report. The hub enters that into its own records, and
/// removes the annotation.
pub(super) const RESUME_WITH: Extension<Past> = Extension::new("konfidence.cloud/resume-with");

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct Past {
    pub(super) activated: Vec<String>,
    pub(super) rolled_back: Vec<String>,
}

/// What a resumed Stage may change in its cluster. By default it changes nothing.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ResumeRequest {
    /// Whether it may ask for another vector than the one that serves.
    pub changes_vector: bool,
    /// Whether it may have other host names, another drain period or other targets than those with which it runs.
    pub changes_settings: bool,
}

/// Lets the agent follow a Stage that it holds. The vectors of the Stage's `vectorHistory` thereby count as having served.
///
/// # Errors
///
/// [`Refusal::CannotResume`] if it is not held, or would change more than `request` allows.
pub async fn resume<S: ObjectStore<Stage> + ObjectStore<DeploymentTarget> + ?Sized>(
    store: &S,
    key: &Key<Stage>,
    request: &ResumeRequest,
) -> Result<Arc<Stage>, Refusal> {
    operate(|| async {
        let stage = store.get_live(key).await?.ok_or_else(|| StoreError::NotFound { object: ObjectRef::named(key) })?;
        let targets = store.list_live(&Query::<DeploymentTarget>::within(key.namespace())).await?.items;
        let held = stage.condition(HELD).ok_or_else(|| {
            let explain = format!("`konfidence explain stage/{} -n {}`", key.name(), key.namespace());
            Refusal::CannotResume(format!("no agent holds the Stage {}: {explain} shows its state", key.name()))
        })?;
        let vector = other_vector(&stage).filter(|_| !request.changes_vector);
        let settings = other_settings(&stage, &targets).filter(|_| !request.changes_settings);
        let obstacles: Vec<_> = vector.into_iter().chain(settings).collect();
        if !obstacles.is_empty() {
            return Err(Refusal::CannotResume(obstacles.join(". Also, ")));
        }
        let status = stage.status.clone().unwrap_or_default();
        let past = Past { activated: status.vector_history, rolled_back: status.agent.unwrap_or_default().rolled_back };
        let patch = Patch::edit(&*stage, |stage| {
            stage.put(&RESUME, Some(&held.last_transition_time));
            stage.put(&RESUME_WITH, Some(&past));
        });
        Ok(store.patch(key, &patch).await)
    })
    .await
}

fn other_vector(stage: &Stage) -> Option<String> {
    let (name, wanted) = (stage.name_any(), &stage.spec.vector);
    let asked = if wanted.is_empty() { "no vector" } else { wanted };
    let notes = stage.status.as_ref()?.agent.as_ref();
    // Until such a rollback is committed, the record has the vector that it takes back.
    let rollback = notes.and_then(|notes| notes.rollbacks.first()).filter(|rollback| rollback.vector != *wanted);
    if let Some(rollback) = rollback {
        return Some(format!(
            "the Stage {name} asks for {asked}, and was rolled back to {} in its cluster: {}, or add --change-vector",
            foreign(&rollback.vector),
            how_to_follow(stage, &rollback.vector)
        ));
    }
    let serving = foreign(&stage.active().filter(|record| record.vector != *wanted)?.vector);
    if notes.is_some_and(|notes| !notes.rollbacks.is_empty()) {
        return Some(format!(
            "the rollback of the Stage {name} to {asked} is still under way in its cluster, or has failed, as `konfidence \
             status` shows: wait for its end, or add --change-vector to have the hub take it over"
        ));
    }
    Some(format!(
        "the Stage {name} asks for {asked}, and its cluster serves {serving}: promote that vector to it first, or add \
         --change-vector"
    ))
}

fn other_settings(stage: &Stage, targets: &[Arc<DeploymentTarget>]) -> Option<String> {
    let running = stage.status.as_ref()?.agent.as_ref()?.settings.as_ref()?;
    // An anchor without targets has not recorded them.
    let targets = if running.targets.is_empty() { &[] } else { targets };
    let differences = settings::differences(running, &settings::of(stage, targets));
    (!differences.is_empty()).then(|| {
        format!(
            "the Stage {} has other settings than those with which it runs: {}. Set them on the hub again, or add \
             --change-settings",
            stage.name_any(),
            differences.join("; ")
        )
    })
}
