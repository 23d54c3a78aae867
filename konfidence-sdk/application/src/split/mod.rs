//! The division of a stage's objects into those that exist once and those that exist once for each vector (D50 to D53).
//!
//! | file | says |
//! |---|---|
//! | `fitness` | which Deployments can run side by side, and which of them should |
//! | `members` | which objects go with them |
//! | `copy` | how their copies differ |
//! | `hooks` | which hooks of a chart have to run before them |
//! | `early` | which other objects have to exist before them |
//! | `isolation` | which network policies they get |
//! | `schema` | which migrations come too early or too late for them |
//! | `observers` | which monitors and commands know them by their names |
//! | `traffic` | which load balancers and meshes get a warning |
//! | `route` | which hosts and paths the stage's route has |
//! | `parts` | which objects each phase of a release applies |
//!
//! All of it is a pure function of the rendered objects and `konfidence.yaml`.

mod copy;
mod early;
mod fitness;
mod hooks;
mod isolation;
mod members;
mod observers;
mod parts;
mod route;
mod schema;
mod traffic;

use std::collections::BTreeSet;

use konfidence_sdk_core::naming::fnv;
use serde_json::json;

pub(crate) use self::copy::{needs_helm, without_marks};
pub(crate) use self::early::{check_needed_early, precedes_first_migration};
pub(crate) use self::fitness::{Judgement, judge_workloads};
pub(crate) use self::parts::parts;
pub(crate) use self::schema::{looks_like_migration, other_migrations};
use crate::format::layout::{Autoscaler, ID_LENGTH, Layout, Service};
use crate::object::{Kind, Object};
use crate::stage::RenderedStage;

/// Maximum length of a name that is still a label with the suffix of a copy.
const MAX_NAME: usize = 63 - 1 - ID_LENGTH;

/// Fills in the layout and the hosts of a stage. The copy has no id until the images are pinned.
pub(crate) fn lay_out(stage: &mut RenderedStage, side_by_side: &[String]) -> Result<(), String> {
    let installed = stage.installed();
    let mut layout = describe(&installed);
    let mut warnings = Vec::new();

    let chosen = deployments_named(&installed, |name| side_by_side.iter().any(|chosen| chosen == name));
    if !chosen.is_empty() {
        warnings.extend(fitness::check(&chosen, &installed)?);
        layout.copy = Some(members::describe(&chosen, stage, &layout)?);
        warnings.extend(members::shared_config(&chosen, stage));
        warnings.extend(schema::warnings(&chosen, stage));
    }
    if let Some(wanted) = &stage.route {
        let route = route::lay_out(&stage.name, wanted, &installed)?;
        if let Some((policy, _)) = route.attachments.first().filter(|_| stage.is_shared()) {
            return Err(format!(
                "{policy} guards requests that the stage's route takes over, and cannot be attached to that route, which is in \
                 the namespace {}: attach it to the Gateway, or remove `route`",
                stage.landscape_namespace()
            ));
        }
        layout.path_options = route.options;
        layout.paths = route.paths;
        layout.replaced_routes = route.replaced;
        warnings.extend(route.warnings);
        stage.hosts = route.hosts;
        stage.redirects = route.redirects;
        for (title, edits) in route.attachments {
            if let Some(index) = stage.objects.iter().position(|object| object.title() == title) {
                stage.amend(index, edits);
            }
        }
    }
    stage.plan.layout = layout;
    observers::follow_copy(stage);
    warnings.extend(traffic::warnings(stage));
    stage.warnings.extend(warnings);
    Ok(())
}

/// Returns what the deployer has to know about any vector, because the next one may run beside it.
fn describe(installed: &[&Object]) -> Layout {
    let mut layout = Layout::default();
    for object in installed {
        if let Some(service) = &object.service {
            let workloads: BTreeSet<_> = workloads_of(object, installed).map(Object::title).collect();
            if !workloads.is_empty() {
                let selector = service.stored_selector.clone();
                let ports = service.tcp_ports.iter().map(|(_, number)| *number).collect();
                layout.services.insert(object.name().into(), Service { selector, workloads, ports });
            }
        }
        if let Some(scaling) = object.scaling.as_ref().filter(|_| object.is(Kind::Autoscaler))
            && scaling.target.kind.as_deref() == Some("Deployment")
        {
            let autoscaler = Autoscaler { name: object.name().into(), min: scaling.min, max: scaling.max };
            layout.autoscalers.insert(scaling.target.name.clone(), autoscaler);
        }
        let is_needed_by_pods = matches!(object.kind, Kind::ConfigMap | Kind::Secret | Kind::ServiceAccount);
        if object.varies() && (is_needed_by_pods || object.is_store()) {
            layout.generated.insert(object.title());
        }
    }
    layout
}

/// Gives the copy a hash of all that the stage runs as its id (D50).
pub(crate) fn name_copy(stage: &mut RenderedStage) {
    let objects: Vec<_> = stage.objects.iter().map(Object::json).collect();
    let content = json!([stage.plan, objects]);
    if let Some(copy) = &mut stage.plan.layout.copy {
        copy.id = fnv(&content.to_string(), ID_LENGTH);
    }
}

fn deployments_named<'a>(all: &[&'a Object], is_named: impl Fn(&str) -> bool) -> Vec<&'a Object> {
    all.iter().copied().filter(|object| object.is(Kind::Deployment) && is_named(object.name())).collect()
}

/// Returns whether `service` is a Service whose requests reach the pods of `workload`.
fn leads_to(service: &Object, workload: &Object) -> bool {
    let reaches = |spec: &crate::object::Service| !spec.is_alias() && spec.finds_port_in(&workload.pods);
    workload.is_workload() && service.selects(workload) && service.service.as_ref().is_some_and(reaches)
}

fn workloads_of<'a>(service: &Object, all: &[&'a Object]) -> impl Iterator<Item = &'a Object> {
    all.iter().copied().filter(move |workload| leads_to(service, workload))
}

fn services_of<'a>(workload: &Object, all: &[&'a Object]) -> impl Iterator<Item = &'a Object> {
    all.iter().copied().filter(move |service| leads_to(service, workload))
}

fn is_headless(service: &Object) -> bool {
    service.service.as_ref().is_some_and(|service| service.is_headless)
}
