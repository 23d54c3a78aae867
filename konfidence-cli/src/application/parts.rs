//! The objects of a stage, divided among the phases of its release (D27, D55).

use konfidence_sdk::registry::application::Part;

use super::layout::{copy, hooks, own_objects};
use super::objects::{Object, images_of};
use super::source::Rendered;

pub(super) fn parts(stage: &Rendered) -> Vec<(Part, Vec<Object>)> {
    let is_migration = |it: &Object| it.is_job() && stage.plan.migrations.iter().any(|name| name == it.name());
    let find = |name: &String| stage.objects.iter().find(|it| it.is_job() && it.name() == name).cloned();
    let own = stage.plan.migrations.iter().filter_map(find).map(|job| (Vec::new(), job));
    let (migrations, copied) = (own.chain(hooks::as_migrations(stage)).collect::<Vec<_>>(), copy::objects(stage));
    let mut parts = vec![(Part::All, stage.objects.iter().filter(|it| !is_migration(it)).cloned().collect())];
    if migrations.is_empty() && copied.is_empty() {
        return parts;
    }
    // What only Helm can render is used as it exists in the cluster.
    let known: Vec<_> = own_objects(stage).into_iter().filter(|it| !it.varies).collect();
    for (index, (needed, job)) in migrations.iter().enumerate() {
        let is_config = |it: &&Object| job.uses(it) && needed.iter().all(|hook| hook.title() != it.title());
        let config = known.iter().copied().filter(is_config);
        parts.push((Part::Migration(index), config.chain(needed).chain([job]).cloned().collect()));
    }
    let jobs: Vec<_> = migrations.iter().map(|(_, job)| job).collect();
    parts.push((Part::Stores, stores(stage, &known, &jobs)));
    if !copied.is_empty() {
        parts.push((Part::CopyServices, copied.iter().filter(|it| it.kind() == "Service").cloned().collect()));
        parts.push((Part::Copy, copied));
    }
    parts
}

/// Returns what has to exist before the migrations and the pods of a copy.
fn stores(stage: &Rendered, known: &[&Object], jobs: &[&Object]) -> Vec<Object> {
    let is_copied =
        |it: &Object| stage.plan.layout.copy.as_ref().is_some_and(|copy| copy.deployments.contains_key(it.name()));
    // A workload with a claim that shares its image with a migration is the application itself, and needs the schema first.
    let runs_migration_image =
        |it: &Object| jobs.iter().any(|job| !images_of(&job.json).is_disjoint(&images_of(&it.json)));
    let is_store =
        |it: &&Object| it.is_store() && !is_copied(it) && (it.runs_known_store() || !runs_migration_image(it));
    let stores: Vec<_> = known.iter().copied().filter(is_store).collect();
    let is_needed = |object: &&Object| match (object.group(), object.kind()) {
        ("", "Service") => {
            object.json["spec"]["selector"].is_null() || stores.iter().any(|store| object.selects(store))
        }
        ("", "PersistentVolumeClaim") => {
            stores.iter().chain(jobs).any(|user| user.claims().any(|claim| claim == object.name()))
        }
        ("", "ConfigMap" | "Secret" | "ServiceAccount" | "PersistentVolume") | ("rbac.authorization.k8s.io", _) => true,
        ("" | "apps" | "autoscaling" | "batch" | "networking.k8s.io" | "policy", _) => {
            stores.iter().any(|it| std::ptr::eq(*it, *object))
        }
        // An operator's object may be a store, unless it is about a workload that does not run yet.
        _ => ["scaleTargetRef", "targetRef", "parentRefs", "template"]
            .iter()
            .all(|field| object.json["spec"][field].is_null()),
    };
    known.iter().copied().filter(is_needed).cloned().collect()
}
