//! What is refused in the objects of a stage or of all stages together, and what gets a warning (D2, D8, D53).

use std::collections::{BTreeMap, BTreeSet};

use crate::config::Config;
use crate::error::ApplicationError;
use crate::object::json::{leaves, path_of, text};
use crate::object::{Kind, Object, guess};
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
        if object.name().is_empty() {
            return Err(format!("{origin}: a {} has no metadata.name: give it one", object.kind_name()));
        }
        if object.group().ends_with("toolkit.fluxcd.io") || object.group() == "konfidence.cloud" {
            return Err(format!(
                "{origin}: {title} is an object of Flux or Konfidence, which would act with their rights: remove it, and have \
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

/// Checks what only all stages together show. An overlay may rename an object, so one stage need not have every name.
///
/// # Errors
/// If no stage has an object that `config` names, or two stages have the same host.
pub fn check_stages(config: &Config, stages: &[RenderedStage]) -> Result<(), ApplicationError> {
    for name in &config.side_by_side {
        require_copied(name, stages)?;
    }
    require_own_hosts(stages)?;
    for name in &config.migrations {
        // Helm itself runs a Job that only a first release has.
        let mut objects = stages.iter().flat_map(RenderedStage::objects_of_any_release);
        if !objects.any(|object| object.is(Kind::Job) && object.name() == name) {
            let remedy = "correct `migrations`, which takes the name as it is rendered";
            return Err(format!("no stage has a Job {name}: {remedy}").into());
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
                    "the routes of the stages {other} and {name} both have the host {host}: give one of them others in its \
                     `route.hosts`, or no route (`init --gateway {name}=NAMESPACE/NAME` gives only {name} one)"
                ));
            }
        }
    }
    Ok(())
}

/// Returns the warnings of all stages, each once, and one about the secrets that would reach the registry (D8).
pub fn warnings(stages: &[RenderedStage]) -> BTreeSet<String> {
    let mut warnings: BTreeSet<_> = stages.iter().flat_map(|stage| stage.warnings.clone()).collect();
    let exposed: BTreeSet<_> = stages.iter().flat_map(secrets_in_files).collect();
    if !exposed.is_empty() {
        let remedy = if stages.iter().any(RenderedStage::is_chart) {
            "to keep a value out, name its path in the stage's `secrets`"
        } else {
            "to keep a Secret out, create it in the stage's namespace instead"
        };
        let exposed = Vec::from_iter(exposed).join(", ");
        warnings
            .insert(format!("whoever can read the registry can read {exposed}, as they stand in the files: {remedy}"));
    }
    warnings
}

/// Names the Secrets and the secret values whose content stands in the files.
fn secrets_in_files(stage: &RenderedStage) -> Vec<String> {
    let secrets =
        stage.objects.iter().filter(|object| object.is(Kind::Secret) && !object.varies() && object.has_data());
    let mut exposed: Vec<_> = secrets.map(Object::title).collect();
    for (keys, value) in stage.plan.chart.iter().flat_map(|chart| leaves(&chart.values)) {
        if keys.last().is_some_and(|key| guess::is_key_of_secret(key)) && !text(value).is_empty() {
            exposed.push(format!("the value {}", path_of(&keys)));
        }
    }
    exposed
}
