//! Assisted mode: the results of a VectorDeployment are collected from its Services (R7 to R11).

use konfidence_sdk_core::kernel::{Decision, Facts, Notes};
use konfidence_sdk_core::store::Listed;
use konfidence_types::PathRewrite;
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::DeploymentReason::{
    self, DuplicateResult, InvalidResults, ResultsCollected, VectorNotDeployed,
};
use konfidence_types::delivery::condition_type::VECTOR_DEPLOYED;
use konfidence_types::delivery::{
    DeliveryEvent, DeploymentResult, DeploymentResults, Ingress, IngressPort, MAX_COMPONENTS, MAX_RESULTS, Service,
    ServiceResult, VectorDeployment, annotation, label,
};
use kube::core::ResourceExt;

use super::draft::Draft;
use crate::snapshot::reported;
use crate::steps::{self, STYLE, Write};
use crate::{Action, Check, Delivery};

/// Maximum length of the name of a result or a component, in characters.
const MAX_NAME: usize = 253;

pub(super) fn decide(
    facts: &Facts<'_, Delivery>,
    deployment: &VectorDeployment,
    services: &Listed<Service>,
) -> Decision<Delivery> {
    let mut draft = Draft::new(facts);
    let Some(status) = &deployment.status else { return Ok(draft.plan) };
    let mut notes = Notes::of(STYLE, deployment, facts.now);
    let mut results = None;
    if reported(deployment, VECTOR_DEPLOYED).is_none_or(|deployed| deployed.status != "True") {
        // Until there are results, the deployer is the only writer of this status.
        if status.deployment_results.is_some() || notes.get(READY).is_some() {
            notes.set(READY, false, VectorNotDeployed, "the deployer does not report VectorDeployed=True");
        }
    } else if status.deployment_results.is_some() {
        // The message names the opt-ins that were ignored, and the Services are not read again.
        let ignored = notes.get(READY).filter(|it| it.reason == ResultsCollected.as_str()).map(|it| it.message.clone());
        notes.set(READY, true, ResultsCollected, ignored.unwrap_or_default());
    } else {
        // The list is live and comes after `VectorDeployed` was read: results never change, so none may be missed.
        draft.read([Check::Results])?;
        match collect(deployment, services) {
            Ok((collected, ignored)) => {
                results = Some(collected);
                notes.set(READY, true, ResultsCollected, ignored.join("; "));
                for note in ignored {
                    notes.warn(DeliveryEvent::IngressAnnotationIgnored, note);
                }
            }
            Err((reason, message)) => {
                draft.look_again(notes.get(READY), reason.as_str());
                notes.set(READY, false, reason, message);
            }
        }
    }
    if results.is_some() || notes.conditions != status.conditions {
        let write = Write::edit_status(deployment, |deployment| {
            let status = deployment.status.get_or_insert_default();
            status.conditions = notes.conditions;
            status.deployment_results = results.or(status.deployment_results.take());
        });
        draft.propose([], steps::write(Action::ReportResults, write).with_events(notes.events));
    }
    Ok(draft.plan)
}

/// Returns the results, and a warning for each opt-in that has no effect.
fn collect(
    deployment: &VectorDeployment,
    services: &Listed<Service>,
) -> Result<(DeploymentResults, Vec<String>), (DeploymentReason, String)> {
    if let Some(it) = services.unreadable.first() {
        return Err((InvalidResults, format!("{} cannot be read: {}; repair or delete it", it.object, it.message)));
    }
    let (mut results, mut ignored) = (DeploymentResults::new(), Vec::new());
    let belongs = |service: &Service| {
        let uid = service.labels().get(label::DEPLOYMENT_UID);
        service.metadata.deletion_timestamp.is_none()
            && uid.is_none_or(|uid| Some(uid) == deployment.metadata.uid.as_ref())
    };
    for service in services.items.iter().filter(|service| belongs(service)) {
        let (name, component) =
            (text(service, annotation::RESULT), text(service, annotation::COMPONENT).unwrap_or("default"));
        let service_name = service.name_any();
        let ingress = ingress(service, name.is_some()).unwrap_or_else(|why| {
            ignored.push(format!("Service {service_name} is not exposed: {why}"));
            None
        });
        let Some(name) = name else { continue };
        if [name, component].iter().any(|text| text.chars().count() > MAX_NAME || text.contains(char::is_control)) {
            let rule = format!("at most {MAX_NAME} characters, and no control characters");
            return Err((
                InvalidResults,
                format!("the result and the component of Service {service_name} must have {rule}"),
            ));
        }
        let of_component = results.entry(component.to_owned()).or_default();
        if let Some(first) = of_component.iter().find(|result| result.name == name) {
            let first = first.spec["K8sName"].as_str().unwrap_or_default();
            let message = format!(
                "the Services {first} and {service_name} are both the result {name} of {component}; rename one"
            );
            return Err((DuplicateResult, message));
        }
        let namespace = service.namespace().unwrap_or_default();
        let spec = ServiceResult::new(&namespace, &service_name, service.spec.ports.clone(), ingress);
        of_component.push(DeploymentResult::service(name, &spec));
    }
    if results.len() > MAX_COMPONENTS || results.values().any(|results| results.len() > MAX_RESULTS) {
        let limit = format!("{MAX_COMPONENTS} components with {MAX_RESULTS} results each");
        return Err((
            InvalidResults,
            format!("a vector has at most {limit}; use {} to spread them", annotation::COMPONENT),
        ));
    }
    Ok((results, ignored))
}

fn text<'a>(service: &'a Service, name: &str) -> Option<&'a str> {
    service.annotations().get(name).map(String::as_str).filter(|value| !value.is_empty())
}

/// Returns how `service` is exposed, or why its opt-in is ignored (R9).
fn ingress(service: &Service, is_result: bool) -> Result<Option<Ingress>, String> {
    match service.annotations().get(annotation::INGRESS).map(String::as_str) {
        None => return Ok(None),
        // Stored, because only an explicit opt-out takes a served path away (R98).
        Some("false") => return Ok(Some(Ingress::default())),
        Some("true") => {}
        Some(other) => return Err(format!("{} is {other:?}; write \"true\" or \"false\"", annotation::INGRESS)),
    }
    if !is_result {
        return Err(format!("it needs a name in the annotation {}", annotation::RESULT));
    }
    if service.is_external_name() {
        return Err("it has the type ExternalName".into());
    }
    let rewrite = match text(service, annotation::INGRESS_REWRITE).map(str::to_ascii_lowercase).as_deref() {
        None | Some("none") => PathRewrite::None,
        Some("strip") => PathRewrite::Strip,
        Some(other) => {
            return Err(format!("{} is {other:?}; write \"strip\" or \"none\"", annotation::INGRESS_REWRITE));
        }
    };
    let port = text(service, annotation::INGRESS_PORT);
    let port = port.map(|port| port.parse().map_or_else(|_| IngressPort::Name(port.into()), IngressPort::Number));
    let mut ingress = Ingress::exposed(port, rewrite);
    ingress.path = text(service, annotation::INGRESS_PATH).map(str::to_owned);
    Ok(Some(ingress))
}
