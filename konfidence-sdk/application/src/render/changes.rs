//! The changes without which a release would reset a workload, repeat a Job, or delete a hook with data (D5, D6, D30).

use konfidence_sdk_core::naming::fnv;
use serde_json::json;

use crate::format::{Patch, pin_images};
use crate::object::json::remove;
use crate::object::{HOOK_DELETION, Kind, Patching};
use crate::stage::RenderedStage;

/// Maximum length of the name of a Job. It gets a suffix of nine characters, and then becomes a label.
pub(super) const MAX_JOB_NAME: usize = 54;

/// Enters those of the Jobs `names` that the stage has as its migrations (D5).
pub(super) fn take_migrations(stage: &mut RenderedStage, names: &[String]) -> Result<(), String> {
    for name in names {
        let Some(job) = stage.job(name).filter(|job| !stage.is_migration(job)) else { continue };
        let refuse = |mistake: &str| Err(format!("the migration {name} {mistake}"));
        if stage.hook_of(job).is_some() {
            return refuse("is a hook, which Helm runs by itself: remove it from `migrations`");
        } else if crate::split::needs_helm(job) {
            return refuse("has a generated or secret value: take that from a Secret, or make the Job a hook");
        } else if name.len() > MAX_JOB_NAME {
            return refuse("has a name of more than 54 characters: shorten it");
        }
        // A Job that is named after the revision gets the rendered name in the cluster too, or Helm would run it a second time.
        let renaming = job.replacing("/metadata/name", name);
        let in_any_revision = job.name_in_any_revision(&stage.objects).map(|name| Patch { name, ..renaming });
        stage.patch_chart(in_any_revision);
        stage.plan.migrations.push(name.clone());
    }
    Ok(())
}

/// Drops the count of a workload that an autoscaler owns, and the time to live of a Job that Flux would run again (D6).
pub(super) fn drop_resetting_fields(stage: &mut RenderedStage) {
    let autoscalers: Vec<_> = stage.objects.iter().filter(|object| object.scaling.is_some()).cloned().collect();
    for index in 0..stage.objects.len() {
        let object = &stage.objects[index];
        let is_autoscaled = autoscalers.iter().any(|autoscaler| autoscaler.scales(object));
        let is_applied_by_flux = stage.runs_apart(object) || (object.is(Kind::Job) && !stage.is_chart());
        if is_autoscaled {
            drop_field(stage, index, "replicas");
            apply_on_server(stage);
        }
        if is_applied_by_flux {
            drop_field(stage, index, "ttlSecondsAfterFinished");
        }
    }
}

/// Drops a field of the spec of the object at `index`.
fn drop_field(stage: &mut RenderedStage, index: usize, field: &str) {
    let object = &mut stage.objects[index];
    if object.edit(|json| json.get_mut("spec").is_some_and(|spec| remove(spec, field))) {
        let patch = object.merging(json!({"spec": {field: null}}));
        stage.patch_chart([patch]);
    }
}

fn apply_on_server(stage: &mut RenderedStage) {
    if let Some(chart) = &mut stage.plan.chart {
        chart.applies_on_server = true;
    }
}

/// Keeps Helm from deleting the hooks that may hold data (D30).
///
/// Helm deletes a hook before it creates it again, also one that is marked `keep`. It knows no policy `never`, and deletes a
/// hook only by those that it knows.
pub(super) fn keep_hooks(stage: &mut RenderedStage) {
    let Some(chart) = &mut stage.plan.chart else { return };
    for hook in stage.objects.iter_mut().filter(|object| object.hook().is_some() && !object.is_disposable_hook()) {
        hook.edit(|json| json["metadata"]["annotations"][HOOK_DELETION] = "never".into());
        chart.patches.push(hook.merging(json!({"metadata": {"annotations": {HOOK_DELETION: "never"}}})));
        chart.applies_on_server = true;
        if !matches!(hook.kind, Kind::Claim | Kind::Secret) {
            stage.warnings.push(format!(
                "{} is a hook that may hold data, so it is updated and never created anew: to run it with each release, make it a Job",
                hook.title()
            ));
        }
    }
}

/// Names a chart's Jobs after their content with the pinned images, because Helm cannot change the pods of a Job (D6).
///
/// Hooks and migrations are left alone, since they are created anew anyway.
pub(crate) fn name_jobs_by_content(stage: &mut RenderedStage) {
    let mut renamings = Vec::new();
    for job in stage.objects.iter().filter(|object| object.is(Kind::Job)) {
        if job.hook().is_none() && !stage.runs_apart(job) {
            let mut spec = job.json()["spec"].clone();
            pin_images(&mut spec, &stage.plan.images);
            let name = format!("{:.MAX_JOB_NAME$}-{}", job.name(), fnv(&spec.to_string(), 8));
            renamings.push(job.replacing("/metadata/name", &name));
        }
    }
    stage.patch_chart(renamings);
}
