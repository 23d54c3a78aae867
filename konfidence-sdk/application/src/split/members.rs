//! The objects that belong to a copy, and what the deployer has to know about them (D51).

use std::collections::BTreeSet;

use konfidence_types::delivery::{MAX_COMPONENTS, MAX_RULES};

use super::{hooks, is_headless, services_of};
use crate::format::layout::{CopyLayout, Deployment, Layout};
use crate::object::{GENERATED, Kind, Object, Patching};
use crate::stage::RenderedStage;

/// Maximum number of Services with a copy. Each is a result of the vector, and so is each of the route's others.
const MAX_SERVICES: usize = MAX_COMPONENTS - MAX_RULES;

/// Returns the `chosen` Deployments with their autoscalers, and the disruption budgets that cover nothing else.
pub(super) fn workloads<'a>(chosen: &[&Object], all: &[&'a Object]) -> Vec<&'a Object> {
    all.iter().copied().filter(|object| goes_along(object, chosen, all)).collect()
}

fn goes_along(object: &Object, chosen: &[&Object], all: &[&Object]) -> bool {
    match object.kind {
        Kind::Autoscaler => chosen.iter().any(|deployment| object.scales(deployment)),
        Kind::DisruptionBudget => {
            let covered: Vec<_> = all.iter().filter(|workload| object.protects(workload)).collect();
            !covered.is_empty() && covered.iter().all(|workload| workload.is_among(chosen))
        }
        _ => object.is_among(chosen),
    }
}

/// Returns the Services of a Deployment that get a copy.
pub(super) fn services<'a>(deployment: &Object, all: &[&'a Object]) -> impl Iterator<Item = &'a Object> {
    services_of(deployment, all).filter(|service| !is_headless(service))
}

/// Returns the ConfigMaps and Secrets that the `chosen` Deployments use, each once.
fn used_config<'a>(chosen: &[&Object], stage: &'a RenderedStage) -> impl Iterator<Item = &'a Object> {
    let mut titles = BTreeSet::new();
    stage.objects.iter().filter(move |config| {
        let is_used = stage.has_in_namespace(config) && chosen.iter().any(|deployment| deployment.uses(config));
        is_used && titles.insert(config.title())
    })
}

/// Returns the ConfigMaps and Secrets that get a copy.
///
/// A controller fills an object without data, such as a token or a bundle of certificates, and would not fill a copy.
pub(super) fn config<'a>(chosen: &[&Object], stage: &'a RenderedStage) -> Vec<&'a Object> {
    used_config(chosen, stage).filter(|config| !config.varies() && config.has_data()).collect()
}

/// Returns a warning for each ConfigMap and Secret that all vectors share, because only Helm knows its content.
pub(super) fn shared_config(chosen: &[&Object], stage: &RenderedStage) -> Vec<String> {
    let mut warnings = Vec::new();
    for config in used_config(chosen, stage).filter(|config| config.varies()) {
        // A generated password never changes, so sharing it is no news.
        let is_password = config.is(Kind::Secret) && config.json().to_string().contains(GENERATED);
        if !is_password {
            warnings.push(format!(
                "{} has a value that only Helm knows, so all vectors share it, and a candidate starts with its old content: \
                 release a change of it ahead of the version that needs it",
                config.title()
            ));
        }
    }
    warnings
}

/// Returns what the deployer has to know about the copy of the `chosen` Deployments.
pub(super) fn describe(chosen: &[&Object], stage: &RenderedStage, layout: &Layout) -> Result<CopyLayout, String> {
    let installed = stage.installed();
    let mut copy = CopyLayout::default();
    for deployment in chosen {
        let described =
            Deployment { labels: deployment.pods.stored_labels.clone(), replicas: deployment.pods.replicas };
        copy.deployments.insert(deployment.name().into(), described);
        copy.services.extend(services(deployment, &installed).map(|service| service.name().to_owned()));
    }
    if copy.services.len() > MAX_SERVICES {
        return Err(format!(
            "more than {MAX_SERVICES} Services would run side by side: name fewer Deployments in `sideBySide`"
        ));
    }
    copy.patches = workloads(chosen, &installed).into_iter().map(Object::removal).collect();
    let hooks = hooks::take_jobs(stage, &mut copy)?;

    // The pods of these start before Helm has applied the vector.
    let mut early = [chosen, &hooks].concat();
    early.extend(stage.objects.iter().filter(|object| stage.is_migration(object)));
    early.extend(installed.iter().filter(|object| object.is_store()));
    for object in installed.iter().filter(|object| layout.generated.contains(&object.title())) {
        if object.is_store() || object.is(Kind::ServiceAccount) || early.iter().any(|user| user.uses(object)) {
            copy.needs.insert(object.title());
        }
    }
    Ok(copy)
}
