//! What `setup` asks of the namespaces that exist: who has them, and who else runs there (D171, D203, D205).

use std::collections::BTreeSet;

use konfidence_sdk_core::first_of;
use konfidence_types::deployer::APPLICATION_ACCOUNT;
use konfidence_types::label;
use serde_json::Value;

use crate::config::Config;
use crate::object::{ApplicationError, Kind, Object, Owner, Ownership};
use crate::stage::RenderedStage;

/// Maximum number of neighbours that a warning names.
const MAX_NAMED: usize = 5;

/// Checks a namespace of a set-up file against the `live` one of its name.
///
/// # Errors
/// If that is a stage of another project. The file's Roles have the same names as that project's, and would replace them.
pub fn require_own_namespace(wanted: &Object, live: &Value, config: &Config) -> Result<(), ApplicationError> {
    let labels = &live["metadata"]["labels"];
    // In an agent's cluster, only the project's short name is on the namespace.
    let in_agent = labels[label::PROJECT].as_str().filter(|_| labels[label::TYPE] == "landscape");
    let other = match labels[label::ADOPTABLE_BY].as_str().or(labels[label::PARENT].as_str()) {
        Some(project) => Some(project).filter(|project| *project != config.project),
        None => {
            in_agent.filter(|project| ![wanted.label(label::PROJECT), Some(&config.project)].contains(&Some(project)))
        }
    };
    let Some(other) = other else { return Ok(()) };
    Err(format!(
        "the namespace {} is a stage of the project {other}, whose permissions this file would replace: name another namespace in \
         konfidence.yaml, and run `konfidence init --setup-only`; nothing was changed",
        wanted.name()
    )
    .into())
}

/// Returns the landscape whose account a binding gives its rights in a shared namespace.
fn sharer(binding: &Object) -> Option<&str> {
    binding.name().strip_prefix(APPLICATION_ACCOUNT)?.strip_prefix('.').filter(|_| binding.is(Kind::RoleBinding))
}

/// Returns the namespaces that the stages of a set-up file share with other applications.
pub fn shared_namespaces(objects: &[Object]) -> BTreeSet<&str> {
    objects.iter().filter(|object| sharer(object).is_some()).filter_map(Object::namespace).collect()
}

/// Checks the `live` namespace `name` that a stage is to share. `has_landscapes` says whether Landscapes are in it.
///
/// # Errors
/// If it does not exist, or is a landscape or a project, whose Secrets and accounts an application must not reach.
pub fn require_shareable(name: &str, live: Option<&Value>, has_landscapes: bool) -> Result<(), ApplicationError> {
    let Some(live) = live else {
        let remedy = format!("run `kubectl create namespace {name}`, or correct konfidence.yaml");
        return Err(format!("the shared namespace {name} does not exist: {remedy}; nothing was changed").into());
    };
    let labels = &live["metadata"]["labels"];
    let role = match labels[label::TYPE].as_str() {
        _ if has_landscapes => "a project",
        Some("project") => "a project",
        Some("landscape") => "a landscape",
        _ if labels[label::ADOPTABLE_BY].is_string() => "a landscape",
        _ => return Ok(()),
    };
    Err(format!(
        "the namespace {name} is {role} of Konfidence, and cannot be shared: name another in konfidence.yaml, and run \
         `konfidence init --setup-only`; nothing was changed"
    )
    .into())
}

/// Checks the live `bindings` of a namespace that is to be a project or a landscape.
///
/// # Errors
/// If a stage shares that namespace.
pub fn require_unshared(namespace: &str, bindings: &[Object], config: &Config) -> Result<(), ApplicationError> {
    let Some(landscape) = bindings.iter().find_map(sharer) else { return Ok(()) };
    let stage = config.stages.iter().find(|(name, stage)| config.namespace(name, stage) == namespace);
    let remedy = stage.map_or("name another".into(), |(name, _)| config.sharing(name));
    Err(format!(
        "the stage in the landscape {landscape} shares the namespace {namespace}, so no project can own it: in konfidence.yaml, \
         {remedy}, and run `konfidence init --setup-only`; nothing was changed"
    )
    .into())
}

/// Checks a Landscape of a set-up file against the `live` one of its name.
///
/// # Errors
/// If that has another namespace.
pub fn require_same_landscape(wanted: &Object, live: &Value) -> Result<(), ApplicationError> {
    let [present, new] = [live, wanted.json()].map(|landscape| landscape["spec"]["namespace"].as_str());
    let Some((present, new)) = present.zip(new).filter(|(present, new)| present != new) else { return Ok(()) };
    let (name, project) = (wanted.name(), wanted.namespace().unwrap_or_default());
    Err(format!(
        "stage {name} has the namespace {present}, which cannot become {new}: restore it in konfidence.yaml, or to move the \
         stage run `konfidence detach stage/{name} -n {project}` and `kubectl -n {project} delete landscape {name}`; nothing was \
         changed"
    )
    .into())
}

/// Returns a warning if other applications run in the namespace that `stage` is about to own. `workloads` are the live ones.
pub fn neighbours(config: &Config, stage: &RenderedStage, workloads: &[Object]) -> Option<String> {
    let is_of_other = |live: &&Object| {
        let is_wanted = stage.objects.iter().any(|own| own.title() == live.title() || live.is_made_by(own));
        !is_wanted && live.owner_in(&stage.plan) != Owner::Ours
    };
    let others = first_of(workloads.iter().filter(is_of_other).map(Object::title), MAX_NAMED, ", ");
    (!others.is_empty()).then(|| {
        format!(
            "{} also has {others}, which stage {} lacks; to share that namespace, {} of konfidence.yaml and run `konfidence init \
             --setup-only` before you apply this, because it cannot be changed afterwards",
            stage.namespace(),
            stage.name,
            config.sharing(&stage.name)
        )
    })
}
