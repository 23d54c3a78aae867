//! The hooks and the options of Argo CD, which keep their meaning (D125).
//!
//! | hook | becomes |
//! |---|---|
//! | `PreSync`, and `Sync` in a wave before the workloads | a migration |
//! | `PostSync`, and `Sync` in a wave after them | a Job that has to succeed after the update |
//! | `SyncFail` | a Job that runs when the vector is aborted |
//! | `Skip`, `PreDelete`, `PostDelete` | nothing |

use super::changes::MAX_JOB_NAME;
use crate::object::json::remove;
use crate::object::{Edit, KEEP_IN_FLUX, KEEP_IN_HELM, Kind, Object, Patching, Property};
use crate::split::needs_helm;
use crate::stage::RenderedStage;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Moment {
    Before,
    During,
    After,
    Failure,
}

fn phases(object: &Object) -> Vec<&str> {
    let annotation = object.annotation("argocd.argoproj.io/hook").unwrap_or_default();
    annotation.split(',').map(str::trim).filter(|phase| !phase.is_empty()).collect()
}

fn wave(object: &Object) -> i32 {
    object.annotation("argocd.argoproj.io/sync-wave").and_then(|wave| wave.trim().parse().ok()).unwrap_or(0)
}

/// Names the hooks and the Jobs among manifests that leave their name to the server (D252).
pub(super) fn name_jobs(stage: &mut RenderedStage, migrations: &[String]) {
    let of_manifests = stage.plan.chart.is_none();
    for object in stage.objects.iter_mut().filter(|object| of_manifests && object.name().is_empty()) {
        let is_hook = !phases(object).is_empty();
        let Some(prefix) = object.json()["metadata"]["generateName"].as_str() else { continue };
        let name = prefix.trim_end_matches(['-', '.']).to_owned();
        if !is_hook && !object.is(Kind::Job) {
            continue;
        }
        if !is_hook && !migrations.contains(&name) {
            stage.warnings.push(format!(
                "Job {name} has `generateName`, but runs only with the first release and whenever it changes: to run it with \
                 each release, name it in `migrations`, or give it the annotation argocd.argoproj.io/hook: PostSync"
            ));
        }
        object.edit(|json| {
            remove(&mut json["metadata"], "generateName");
            json["metadata"]["name"] = name.into();
        });
    }
}

/// Gives an object that Argo CD would not prune the mark by which Flux or Helm keeps it (D253).
pub(super) fn keep_unpruned(stage: &mut RenderedStage) {
    let (keep, value) = if stage.is_chart() { KEEP_IN_HELM } else { KEEP_IN_FLUX };
    for index in 0..stage.objects.len() {
        let object = &stage.objects[index];
        let options = object.annotation("argocd.argoproj.io/sync-options").unwrap_or_default();
        let is_unpruned = options.split(',').any(|option| ["Prune=false", "Prune=confirm"].contains(&option.trim()));
        // Other kinds are kept anyway. A Job gets a new name for each run, and would pile up.
        let is_removable =
            object.has(Property::Stateless) || object.has(Property::Disposable) || object.is(Kind::StatefulSet);
        if is_unpruned && is_removable && !object.is(Kind::Job) && stage.hook_of(object).is_none() {
            let pointer = format!("/metadata/annotations/{}", keep.replace('/', "~1"));
            stage.amend(index, vec![Edit::Set(pointer, value.into())]);
        }
    }
}

/// Returns when a hook runs. `waves` are the first and the last wave of the workloads that hold no data.
fn moments(hook: &Object, waves: (i32, i32)) -> Vec<Moment> {
    let of_phase = |phase: &str| match phase {
        "PreSync" => Some(Moment::Before),
        "Sync" if wave(hook) < waves.0 => Some(Moment::Before),
        "Sync" if wave(hook) <= waves.1 => Some(Moment::During),
        "Sync" | "PostSync" => Some(Moment::After),
        "SyncFail" => Some(Moment::Failure),
        _ => None,
    };
    phases(hook).into_iter().filter_map(of_phase).collect()
}

/// Enters the hooks into the plan, drops those that never run, and returns the `named` migrations with those among the hooks.
pub(super) fn take_hooks(stage: &mut RenderedStage, named: &[String]) -> Vec<String> {
    warn_of_helm_hooks(stage);
    let keeps_running =
        |object: &&Object| object.is_workload() || ["ReplicaSet", "Rollout"].contains(&object.kind_name());
    let waves = stage.objects.iter().filter(keeps_running).filter(|object| !object.is_store()).map(wave);
    let waves = (waves.clone().min().unwrap_or(0), waves.max().unwrap_or(0));
    let is_hook = |object: &&Object| !phases(object).is_empty() && stage.hook_of(object).is_none();
    let mut hooks: Vec<_> = stage.objects.iter().filter(is_hook).cloned().collect();
    hooks.sort_by_key(|hook| {
        (!phases(hook).contains(&"PreSync"), phases(hook) == ["PostSync"], wave(hook), hook.name().to_owned())
    });

    let mut migrations = Vec::new();
    for hook in &hooks {
        let moments = moments(hook, waves);
        let name = hook.name().to_owned();
        let can_run_apart = hook.is(Kind::Job) && !needs_helm(hook) && name.len() <= MAX_JOB_NAME;
        if !can_run_apart || moments.is_empty() {
            keep_or_drop(stage, hook, &moments);
            continue;
        }
        let is_before = moments.contains(&Moment::Before) || (moments == [Moment::During] && named.contains(&name));
        if !is_before && named.contains(&name) {
            stage.warn(format!(
                "{} runs as its hook of Argo CD says, and is no migration: remove it from `migrations`",
                hook.title()
            ));
        }
        if !is_before && moments == [Moment::During] && waves.0 < waves.1 {
            let remedy = "make it a hook PreSync or PostSync if its order matters";
            stage.warn(format!("{} is applied together with the workloads of all waves: {remedy}", hook.title()));
        }
        migrations.extend(is_before.then(|| name.clone()));
        stage.plan.after_update.extend(moments.contains(&Moment::After).then(|| name.clone()));
        stage.plan.after_failure.extend(moments.contains(&Moment::Failure).then_some(name));
        if !is_before && stage.runs_apart(hook) {
            stage.patch_chart([hook.removal()]);
        }
    }
    // Those that are no hooks belong to the phase `Sync`, and so come later.
    let is_no_hook = |name: &&String| hooks.iter().all(|hook| !hook.is(Kind::Job) || hook.name() != *name);
    migrations.extend(named.iter().filter(is_no_hook).cloned());
    migrations
}

/// Among manifests, kubectl applies a hook of Helm like any object, while Argo CD runs it when Helm would.
fn warn_of_helm_hooks(stage: &mut RenderedStage) {
    let is_misread = |it: &&Object| !it.images.is_empty() && phases(it).is_empty() && !stage.is_chart();
    let describe = |object: &Object| {
        Some(format!(
            "{} is the hook {} of Helm, which means nothing among manifests, so it runs with the first release and whenever \
             it changes: remove it, or give it the annotation argocd.argoproj.io/hook, such as PreSync or Skip",
            object.title(),
            object.hook()?
        ))
    };
    let warnings: Vec<_> = stage.objects.iter().filter(is_misread).filter_map(describe).collect();
    stage.warnings.extend(warnings);
}

/// Deals with a hook that never runs in a release, or that the deployer cannot run by itself.
fn keep_or_drop(stage: &mut RenderedStage, hook: &Object, moments: &[Moment]) {
    let title = hook.title();
    let phases = phases(hook).join(",");
    let runs = !hook.images.is_empty() || hook.kind_name() == "Workflow";
    // A failure's Job may need config or an account that is a hook too.
    if moments.is_empty() || (runs && moments == [Moment::Failure]) {
        stage.objects.retain(|object| object.title() != title);
        stage.patch_chart([hook.removal()]);
        if phases != "Skip" {
            stage.warn(format!(
                "{title} is the hook {phases} of Argo CD, and is left out: run it yourself when it is due"
            ));
        }
    } else if runs && moments != [Moment::During] {
        stage.warn(format!(
            "{title} is the hook {phases} of Argo CD, but is applied with all else: make it a Job without generated values, \
             and with a name of at most {MAX_JOB_NAME} characters"
        ));
    }
}
