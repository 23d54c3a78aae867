//! The hooks that Helm runs before an upgrade. Side by side the upgrade comes last, so they run as migrations instead (D59).

use std::collections::BTreeSet;

use super::{MAX_NAME, copy};
use crate::format::Patch;
use crate::format::layout::CopyLayout;
use crate::object::json::remove;
use crate::object::{HOOK_ACCOUNT, Kind, Object, Patching, Property};
use crate::stage::RenderedStage;

const BEFORE_UPGRADE: &str = "pre-upgrade";

/// A Job that runs before the new pods.
pub(super) struct Migration {
    pub(super) job: Object,
    /// The hooks that it may need: config, and the rights of accounts.
    pub(super) hooks: Vec<Object>,
}

fn phases(hook: &Object) -> impl Iterator<Item = &str> {
    hook.hook().unwrap_or_default().split(',').map(str::trim)
}

fn weight(hook: &Object) -> i32 {
    hook.annotation("helm.sh/hook-weight").and_then(|weight| weight.parse().ok()).unwrap_or(0)
}

/// Returns the hooks that run before an upgrade, in Helm's order.
fn before_upgrade(stage: &RenderedStage) -> Vec<&Object> {
    let of_chart = stage.objects.iter().filter(|_| stage.is_chart());
    let mut hooks: Vec<_> = of_chart.filter(|hook| phases(hook).any(|phase| phase == BEFORE_UPGRADE)).collect();
    hooks.sort_by_key(|hook| (weight(hook), hook.name()));
    hooks
}

/// Takes the Jobs among those hooks from Helm, enters them into `copy`, and returns them.
pub(super) fn take_jobs<'a>(stage: &'a RenderedStage, copy: &mut CopyLayout) -> Result<Vec<&'a Object>, String> {
    let hooks = before_upgrade(stage);
    let jobs: Vec<_> = hooks.iter().copied().filter(|hook| matches!(hook.kind, Kind::Job | Kind::Pod)).collect();
    for job in &jobs {
        if let Some((reason, remedy)) = obstacle(job, &hooks) {
            return Err(format!(
                "the hook {} has to run before the pods of `sideBySide`, without Helm, and {reason}: {remedy}, or remove `sideBySide`",
                job.title()
            ));
        }
        copy.patches.push(without_phase(job, stage));
        copy.hooks.push(shortened(job.name()));
    }
    Ok(jobs)
}

/// Returns why the stage cannot have a copy, if one of its hooks is in the way.
pub(super) fn first_obstacle(stage: &RenderedStage) -> Option<String> {
    let hooks = before_upgrade(stage);
    let mut jobs = hooks.iter().filter(|hook| matches!(hook.kind, Kind::Job | Kind::Pod));
    jobs.find_map(|job| Some(format!("the hook {} has to run first, and {}", job.title(), obstacle(job, &hooks)?.0)))
}

/// Returns why a hook cannot run without Helm, and the remedy.
fn obstacle(job: &Object, hooks: &[&Object]) -> Option<(String, &'static str)> {
    if !job.is(Kind::Job) {
        return Some(("is no Job".into(), "make it one"));
    }
    if let Some(config) = hooks.iter().find(|hook| hook.varies() && hook.is_disposable_hook() && job.uses(hook)) {
        let reason = format!("uses the hook {}, which only Helm can render", config.title());
        return Some((reason, "make that an ordinary object"));
    }
    if copy::needs_helm(job) {
        let reason = "has a value that is generated, secret or from `lookup`".into();
        return Some((reason, "have the chart keep that in a Secret"));
    }
    None
}

/// Returns the patch that keeps Helm from running a hook before an upgrade, and leaves it its other phases.
fn without_phase(job: &Object, stage: &RenderedStage) -> Patch {
    let others: Vec<_> = phases(job).filter(|phase| *phase != BEFORE_UPGRADE).collect();
    let mut patch = if others.is_empty() {
        job.removal()
    } else {
        job.replacing("/metadata/annotations/helm.sh~1hook", &others.join(","))
    };
    if let Some(pattern) = job.name_in_any_revision(&stage.objects) {
        patch.name = pattern;
    }
    patch
}

fn shortened(name: &str) -> String {
    format!("{name:.MAX_NAME$}").trim_end_matches(['-', '.']).to_owned()
}

/// Returns the Jobs that were taken from Helm.
pub(super) fn as_migrations(stage: &RenderedStage) -> Vec<Migration> {
    let hooks = if stage.copy().is_some() { before_upgrade(stage) } else { Vec::new() };
    let mut migrations = Vec::new();
    for hook in hooks.iter().filter(|hook| hook.is(Kind::Job)) {
        let mut job = as_ordinary_object(hook);
        job.edit(|json| {
            json["metadata"]["name"] = shortened(hook.name()).into();
            // Flux would run a Job again that has removed itself.
            remove(&mut json["spec"], "ttlSecondsAfterFinished");
        });
        let needed = hooks.iter().filter(|other| !other.varies() && may_need(hook, other));
        migrations.push(Migration { job, hooks: needed.map(|other| as_ordinary_object(other)).collect() });
    }
    migrations
}

fn may_need(job: &Object, other: &Object) -> bool {
    job.uses(other) || matches!(other.kind, Kind::Role | Kind::RoleBinding)
}

/// Returns the hooks that those Jobs may need under their own names, so that they are created with the stores (D110).
///
/// All that comes with a Job gets its suffix, and a cloud binds an identity to the name of an account.
pub(super) fn needed_early(stage: &RenderedStage) -> Vec<Object> {
    if stage.copy().is_none_or(|copy| copy.hooks.is_empty()) {
        return Vec::new();
    }
    let mut titles: BTreeSet<_> = stage.installed().into_iter().map(Object::title).collect();
    let mut needed = Vec::new();
    for hook in before_upgrade(stage).into_iter().filter(|hook| !hook.varies() && stage.has_in_namespace(hook)) {
        let comes_with_job = matches!(hook.kind, Kind::ConfigMap | Kind::Secret | Kind::Role | Kind::RoleBinding);
        if hook.has(Property::Early) && !comes_with_job && titles.insert(hook.title()) {
            let mut object = as_ordinary_object(hook);
            if hook.is(Kind::ServiceAccount) {
                object.edit(|json| json["metadata"]["annotations"][HOOK_ACCOUNT] = "true".into());
            }
            needed.push(object);
        }
    }
    needed
}

fn as_ordinary_object(hook: &Object) -> Object {
    Object::new(copy::without_marks(hook), &hook.origin)
}
