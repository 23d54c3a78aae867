//! What the rendered stages suggest for the fields of `konfidence.yaml`.

use std::collections::BTreeSet;

use konfidence_sdk_core::naming::check_namespace_name;

use crate::config::Config;
use crate::object::{Kind, Object};
use crate::render::looks_like_database;
use crate::split::{judge_workloads, looks_like_migration, needs_helm};
use crate::stage::RenderedStage;

/// Gives each stage without a namespace the one that its manifests name, unless another stage of its cluster has that.
pub fn propose_namespaces(config: &mut Config, stages: &[RenderedStage]) {
    // Where all stages have the same manifests, the application most likely runs as the last stage.
    for stage in stages.iter().rev() {
        let is_usable = |name: &&String| check_namespace_name(name).is_ok();
        let Some(named) = stage.moved_from.as_ref().filter(is_usable) else { continue };
        let mut others = config.stages.iter().filter(|(_, other)| other.cluster == stage.cluster);
        let is_free = others.all(|(_, other)| other.namespace.as_ref() != Some(named));
        if let Some((_, entry)) = config.stages.iter_mut().find(|(name, _)| is_free && *name == stage.name) {
            entry.namespace.get_or_insert_with(|| named.clone());
        }
    }
}

/// Gives a landscape of its own to each stage that is among `shared`, runs in `default`, or has the namespace of a stage in
/// another cluster (D201).
pub fn propose_landscapes(config: &mut Config, shared: &[&str]) {
    for index in 0..config.stages.len() {
        let (name, stage) = &config.stages[index];
        let namespace = config.namespace(name, stage);
        let mut elsewhere = config.stages.iter().filter(|(_, other)| other.cluster != stage.cluster);
        let has_namesake = elsewhere.any(|(other, entry)| config.namespace(other, entry) == namespace);
        if namespace == "default" || has_namesake || shared.contains(&name.as_str()) {
            let landscape = config.proposed_landscape(name);
            config.stages[index].1.landscape_namespace.get_or_insert(landscape);
        }
    }
}

/// Returns the names of the Jobs that look like migrations, and can run as such.
pub fn propose_migrations(stages: &[RenderedStage]) -> Vec<String> {
    let mut names = Vec::new();
    for stage in stages {
        for job in stage.objects.iter().filter(|object| looks_like_migration(object)) {
            let name = job.name().to_owned();
            // A hook runs when its annotation says so.
            if stage.hook_of(job).is_none() && !stage.runs_apart(job) && !needs_helm(job) && !names.contains(&name) {
                names.push(name);
            }
        }
    }
    names
}

/// Returns the names of the workloads that have a claim and the very image of a known database (D161).
pub fn propose_databases(stages: &[RenderedStage]) -> Vec<String> {
    let databases = stages
        .iter()
        .flat_map(RenderedStage::installed)
        .filter(|object| object.is_database() && object.pods.have_claim());
    databases.map(|workload| workload.name().to_owned()).collect::<BTreeSet<_>>().into_iter().collect()
}

/// Returns the workloads that are not proposed, although the names of their images suggest a database.
#[doc(hidden)]
pub fn doubtful_databases(stages: &[RenderedStage]) -> BTreeSet<String> {
    let all = stages.iter().flat_map(RenderedStage::installed);
    all.filter(|object| looks_like_database(object) && !object.is_database()).map(Object::title).collect()
}

/// Returns whether a stage has objects outside of its namespace, or a chart with a folder `crds`.
pub fn has_cluster_objects(stages: &[RenderedStage]) -> bool {
    let is_outside =
        |stage: &RenderedStage, object: &Object| object.is_cluster_wide() || !stage.has_in_namespace(object);
    stages
        .iter()
        .any(|stage| stage.has_definitions || stage.objects_of_any_release().any(|object| is_outside(stage, object)))
}

/// Returns the names of the Deployments that should run side by side in every stage that has them (D52).
pub fn propose_side_by_side(stages: &[RenderedStage]) -> Vec<String> {
    let mut fit = BTreeSet::new();
    let mut unfit = BTreeSet::new();
    for judged in stages.iter().flat_map(judge_workloads).filter(|judged| judged.workload.is(Kind::Deployment)) {
        let names = if judged.is_fit { &mut fit } else { &mut unfit };
        names.insert(judged.workload.name().to_owned());
    }
    fit.difference(&unfit).cloned().collect()
}
