//! What is refused in the objects of a stage or of all stages together, and what gets a warning (D2, D8, D53).

use std::collections::{BTreeMap, BTreeSet};

use super::{bound, secrets};
use crate::config::Config;
use crate::object::ApplicationError;
use crate::object::{Kind, Object};
use crate::stage::RenderedStage;

/// Refuses objects without a type or a name, those of Flux and Konfidence, and those that are defined twice.
pub(super) fn check_objects(stage: &RenderedStage) -> Result<(), String> {
    let mut origins = BTreeMap::new();
    for object in &stage.objects {
        let origin = &object.origin;
        let title = object.title();
        if object.kind_name().is_empty() || object.api_version().is_empty() {
            return Err(format!("{origin}: an object lacks apiVersion or kind: add them, or remove it"));
        }
        if object.name().is_empty() && stage.is_chart() && object.json()["metadata"]["generateName"].is_string() {
            return Err(format!(
                "{origin}: a {} has `generateName`, which Flux cannot patch: give it a `name`; Helm creates a hook anew each time",
                object.kind_name()
            ));
        }
        if object.name().is_empty() {
            return Err(format!("{origin}: a {} has no metadata.name: give it one", object.kind_name()));
        }
        if object.group().ends_with("toolkit.fluxcd.io") || object.group() == "konfidence.cloud" {
            return Err(format!(
                "{origin}: {title} is an object of Flux or Konfidence, which would act with their permissions: remove it, and have \
                 an admin apply it"
            ));
        }
        // A chart may have an object once for each phase of its hooks.
        let identity = (object.group(), title.clone(), object.namespace().unwrap_or(stage.namespace()), object.hook());
        if let Some(first) = origins.insert(identity, origin) {
            return Err(format!(
                "{title} is defined twice, in {first} and in {origin}: remove one, or list the files to apply"
            ));
        }
    }
    Ok(())
}

/// Warns of the hooks that Helm would run in a rollback. A way back runs none (D125).
pub(super) fn warn_of_rollback_hooks(stage: &mut RenderedStage) {
    let is_of_rollback = |object: &&Object| object.hook().is_some_and(|phases| phases.contains("-rollback"));
    for hook in stage.objects.iter().filter(is_of_rollback).filter(|hook| hook.is(Kind::Job) || hook.is(Kind::Pod)) {
        stage.warnings.push(format!(
            "{} is a hook for rollbacks, and neither `konfidence rollback` nor an abort runs it: do its work by hand after those",
            hook.title()
        ));
    }
}

/// Checks what only all stages together show. An overlay may rename an object, so one stage need not have every name.
///
/// # Errors
/// If no stage has an object that `config` names, or two stages have the same host.
pub fn check_stages(config: &Config, stages: &[RenderedStage]) -> Result<(), ApplicationError> {
    for name in &config.side_by_side {
        require_copied(name, stages)?;
    }
    require_own_hosts(stages)?;
    require_effect_of_secrets(stages)?;
    for name in &config.migrations {
        // Helm itself runs a Job that only a first release has.
        let mut objects = stages.iter().flat_map(RenderedStage::objects_of_any_release);
        if !objects.any(|object| object.is(Kind::Job) && object.name() == name) {
            let remedy = "correct `migrations`, which takes the name as it is rendered";
            return Err(format!("no stage has a Job {name}: {remedy}").into());
        }
    }
    for name in config.databases.iter().flatten() {
        if !stages.iter().flat_map(RenderedStage::objects).any(|object| object.is_workload() && object.name() == name) {
            let remedy = "correct `databases`, which takes the name of a StatefulSet or a Deployment as it is rendered";
            return Err(format!("no stage has a workload {name}: {remedy}").into());
        }
    }
    for title in &config.needed_early {
        if stages.iter().flat_map(RenderedStage::installed).all(|object| object.title() != *title) {
            let remedy = "correct `neededEarly`, which takes KIND NAME as it is rendered, and no hook";
            return Err(format!("no stage has the object {title:?}: {remedy}").into());
        }
    }
    Ok(())
}

fn require_copied(name: &str, stages: &[RenderedStage]) -> Result<(), String> {
    if stages.iter().filter_map(RenderedStage::copy).any(|copy| copy.deployments.contains_key(name)) {
        return Ok(());
    }
    let objects: Vec<_> = stages.iter().flat_map(RenderedStage::installed).collect();
    if let Some(workload) = objects.iter().find(|object| object.is_workload() && object.name() == name) {
        let title = workload.title();
        return Err(format!(
            "{title} cannot run side by side, because it is no Deployment: remove it from `sideBySide`"
        ));
    }
    let deployments = objects.into_iter().filter(|object| object.is(Kind::Deployment));
    let known = Vec::from_iter(deployments.map(Object::name).collect::<BTreeSet<_>>());
    Err(format!("no stage has a Deployment {name}: correct `sideBySide`, which can name {}", known.join(", ")))
}

fn require_own_hosts(stages: &[RenderedStage]) -> Result<(), String> {
    let mut holders = BTreeMap::new();
    for RenderedStage { name, hosts, .. } in stages {
        for host in hosts {
            if let Some(other) = holders.insert(host, name) {
                return Err(format!(
                    "the routes of the stages {other} and {name} both have the host {host}: give one of them another \
                     (`hosts` of the stage, or `init --host {other}={host}=NAME`), or no route (`init --gateway {name}=NAMESPACE/NAME` gives only {name} one)"
                ));
            }
        }
    }
    Ok(())
}

/// Refuses a path in `secrets` that no stage reads, which is most likely misspelt (D124).
fn require_effect_of_secrets(stages: &[RenderedStage]) -> Result<(), String> {
    let has_effect = |stage: &RenderedStage, path: &String| {
        stage.plan.chart.as_ref().is_some_and(|chart| chart.secrets.contains_key(path))
            && !stage.idle_secrets.contains(path)
    };
    let mut idle = stages.iter().flat_map(|stage| &stage.idle_secrets);
    match idle.find(|path| !stages.iter().any(|stage| has_effect(stage, path))) {
        Some(path) => Err(format!(
            "the chart has no value {path}, and renders the same with it: correct that path in `secrets` (`init --secret`)"
        )),
        None => Ok(()),
    }
}

/// Returns the warnings of all stages, each once, and those that only all of them together show (D8).
pub fn warnings(stages: &[RenderedStage]) -> BTreeSet<String> {
    let mut warnings: BTreeSet<_> = stages.iter().flat_map(|stage| stage.warnings.clone()).collect();
    warnings.extend(secrets::warning(stages));
    warnings.extend(bound::sealed_for_one(stages));
    warnings.extend(super::hosts::shadowing(stages));
    warnings
}
