//! The objects of a stage, divided among the phases of its release (D27, D55).

use super::hooks::{self, Migration};
use crate::format::Part;
use crate::object::{Kind, Object, Property};
use crate::stage::RenderedStage;

/// Returns the objects of each folder that the stage has in the stored layer.
pub(crate) fn parts(stage: &RenderedStage) -> Vec<(Part, Vec<Object>)> {
    let all = stage.objects.iter().filter(|object| !stage.is_migration(object));
    let mut parts = vec![(Part::All, all.cloned().collect())];
    let migrations = migrations(stage);
    let copied = stage.objects_side_by_side();
    if migrations.is_empty() && copied.is_empty() {
        return parts;
    }
    // What only Helm can render is used as it exists in the cluster.
    let mut known = stage.installed();
    known.retain(|object| !object.varies());

    for (index, migration) in migrations.iter().enumerate() {
        parts.push((Part::Migration(index), with_config(migration, &known)));
    }
    let jobs: Vec<_> = migrations.iter().map(|migration| &migration.job).collect();
    let stores: Vec<_> = known.iter().copied().filter(|object| is_early_store(object, stage, &jobs)).collect();
    let early = known.iter().copied().filter(|object| is_needed_early(object, &stores, &jobs));
    parts.push((Part::Stores, early.cloned().collect()));
    if !copied.is_empty() {
        let services = copied.iter().filter(|object| object.is(Kind::Service));
        parts.push((Part::CopyServices, services.cloned().collect()));
        parts.push((Part::Copy, copied));
    }
    parts
}

/// Returns the Jobs of `migrations`, and then the hooks that run as migrations.
fn migrations(stage: &RenderedStage) -> Vec<Migration> {
    let named = stage.plan.migrations.iter().filter_map(|name| stage.job(name));
    named.map(|job| Migration { job: job.clone(), hooks: Vec::new() }).chain(hooks::as_migrations(stage)).collect()
}

/// Returns the ConfigMaps and Secrets that a migration uses, then its hooks, and then its Job.
fn with_config(Migration { job, hooks }: &Migration, known: &[&Object]) -> Vec<Object> {
    let is_among_hooks = |config: &Object| hooks.iter().any(|hook| hook.title() == config.title());
    let config = known.iter().copied().filter(|config| job.uses(config) && !is_among_hooks(config));
    config.chain(hooks).chain([job]).cloned().collect()
}

/// Returns whether `object` is a store that has to run before the migrations `jobs`.
fn is_early_store(object: &Object, stage: &RenderedStage, jobs: &[&Object]) -> bool {
    let is_copied = stage.copy().is_some_and(|copy| copy.deployments.contains_key(object.name()));
    // A workload with a claim that shares its image with a migration is the application itself, and needs the schema first.
    let needs_schema = !object.pods.run_known_store() && jobs.iter().any(|job| !job.images.is_disjoint(&object.images));
    object.is_store() && !is_copied && !needs_schema
}

/// Returns whether `object` has to exist before the migrations `jobs` and the pods of a copy.
fn is_needed_early(object: &Object, stores: &[&Object], jobs: &[&Object]) -> bool {
    if let Some(service) = &object.service {
        return service.is_external() || stores.iter().any(|store| object.selects(store));
    }
    if object.is(Kind::Claim) {
        return stores.iter().chain(jobs).flat_map(|user| &user.pods.claims).any(|claim| claim == object.name());
    }
    object.has(Property::Early) || object.is_among(stores) || object.may_be_managed_store()
}
