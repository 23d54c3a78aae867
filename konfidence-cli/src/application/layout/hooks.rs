//! The hooks that Helm runs before an upgrade. Side by side the upgrade comes last, so they run as migrations instead (D59).

use konfidence_sdk::registry::application::Patch;
use konfidence_sdk::registry::application::layout::Copy;
use serde_json::json;

use super::{MAX_NAME, copy};
use crate::application::objects::{Object, text};
use crate::application::source::{GENERATED, Rendered};

const PHASE: &str = "pre-upgrade";

fn phases(hook: &Object) -> impl Iterator<Item = &str> {
    hook.hook().unwrap_or_default().split(',').map(str::trim)
}

/// Returns the hooks of that phase, in Helm's order.
fn before_upgrade(stage: &Rendered) -> Vec<&Object> {
    let is_early = |it: &&Object| stage.plan.chart.is_some() && phases(it).any(|phase| phase == PHASE);
    let mut hooks: Vec<_> = stage.objects.iter().filter(is_early).collect();
    hooks.sort_by_key(|it| {
        (text(&it.json["metadata"]["annotations"]["helm.sh/hook-weight"]).parse().unwrap_or(0), it.name())
    });
    hooks
}

/// Enters the Jobs among them into `copy`, and returns those.
pub(super) fn take<'a>(stage: &'a Rendered, copy: &mut Copy) -> Result<Vec<&'a Object>, String> {
    let hooks = before_upgrade(stage);
    let jobs: Vec<_> = hooks.iter().copied().filter(|it| it.is_job() || it.is("", &["Pod"])).collect();
    for job in &jobs {
        let unknown = hooks.iter().find(|it| it.varies && it.is_disposable_hook() && job.uses(it));
        let (why, remedy) = match unknown {
            _ if !job.is_job() => ("is no Job".to_owned(), "make it one"),
            Some(config) => (
                format!("uses the hook {}, which only Helm can render", config.title()),
                "make that an ordinary object",
            ),
            None if job.reads_cluster || copy::without_marks(job).to_string().contains(GENERATED) => (
                "has a value that is generated, secret or from `lookup`".to_owned(),
                "have the chart keep that in a Secret",
            ),
            None => {
                let others: Vec<_> = phases(job).filter(|phase| *phase != PHASE).collect();
                let later = json!([{"op": "replace", "path": "/metadata/annotations/helm.sh~1hook", "value": others.join(",")}]);
                let mut patch =
                    if others.is_empty() { copy::removal(job) } else { Patch::new("Job", job.name(), &later) };
                patch.name = crate::application::source::in_any_revision(job, &stage.objects).unwrap_or(patch.name);
                copy.patches.push(patch);
                copy.hooks.push(short(job.name()));
                continue;
            }
        };
        return Err(format!(
            "the hook {} has to run before the pods of `sideBySide`, without Helm, and {why}: {remedy}, or remove `sideBySide`",
            job.title()
        ));
    }
    Ok(jobs)
}

fn short(name: &str) -> String {
    format!("{name:.MAX_NAME$}").trim_end_matches(['-', '.']).to_owned()
}

/// Returns each of those Jobs as a migration, after the other hooks that it may need: config, accounts and their rights.
pub(in crate::application) fn as_migrations(stage: &Rendered) -> Vec<(Vec<Object>, Object)> {
    let hooks = if stage.plan.layout.copy.is_some() { before_upgrade(stage) } else { Vec::new() };
    let plain = |hook: &Object| Object::new(copy::without_marks(hook), &hook.origin);
    let migrations = hooks.iter().filter(|it| it.is_job()).map(|hook| {
        let is_needed = |it: &&&Object| {
            !it.varies
                && (hook.uses(it)
                    || it.is("", &["ServiceAccount"])
                    || it.is("rbac.authorization.k8s.io", &["Role", "RoleBinding"]))
        };
        let mut job = plain(hook);
        job.json["metadata"]["name"] = short(hook.name()).into();
        // Flux would run a Job again that has removed itself.
        job.json["spec"].as_object_mut().map(|spec| spec.remove("ttlSecondsAfterFinished"));
        (hooks.iter().filter(is_needed).map(|it| plain(it)).collect(), job)
    });
    migrations.collect()
}
