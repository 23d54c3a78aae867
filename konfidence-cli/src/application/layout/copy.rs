//! The objects that exist once for each vector, and those that stay (D51).

use konfidence_sdk::registry::application::layout::{Copy, Layout};
use konfidence_sdk::registry::application::{Patch, pin_images};
use konfidence_types::delivery::MAX_COMPONENTS;
use konfidence_types::deployer::COPY_LABEL;
use serde_json::{Value, json};

use super::{count, hooks, is_deployment, is_headless, labels, own_objects, services_of};
use crate::application::objects::{Object, items, text, visit_references};
use crate::application::source::{GENERATED, Rendered};

/// The fields of a Service that its copy keeps. The others make it reachable from outside, or give it a fixed address.
const SERVICE_FIELDS: [&str; 8] = [
    "internalTrafficPolicy",
    "ipFamilies",
    "ipFamilyPolicy",
    "ports",
    "selector",
    "sessionAffinity",
    "sessionAffinityConfig",
    "trafficDistribution",
];
/// Maximum number of Services with a copy. Each is a result of the vector, and so is each of the route's others.
const MAX_SERVICES: usize = MAX_COMPONENTS - konfidence_types::delivery::MAX_RULES;

/// Returns whether a label selector of Kubernetes selects pods with these labels.
fn selects(selector: &Value, labels: &Value) -> bool {
    let holds = |it: &Value| {
        let value = &labels[text(&it["key"])];
        match text(&it["operator"]) {
            "In" => items(&it["values"]).contains(value),
            "NotIn" => !items(&it["values"]).contains(value),
            operator => (operator == "Exists") != value.is_null(),
        }
    };
    selector.is_object()
        && selector["matchLabels"].as_object().into_iter().flatten().all(|(name, value)| labels[name] == *value)
        && items(&selector["matchExpressions"]).iter().all(holds)
}

/// Returns the `chosen` Deployments with their autoscalers, and the disruption budgets that cover nothing else.
pub(super) fn workloads<'a>(chosen: &[&'a Object], all: &[&'a Object]) -> Vec<&'a Object> {
    let is_chosen = |it: &Object| chosen.iter().any(|chosen| std::ptr::eq(*chosen, it));
    let goes_along = |object: &&Object| match (object.group(), object.kind()) {
        ("autoscaling", "HorizontalPodAutoscaler") => {
            chosen.iter().any(|it| it.is_scaled_by(std::slice::from_ref(object)))
        }
        ("policy", "PodDisruptionBudget") => {
            let covered =
                all.iter().filter(|it| it.is_workload() && selects(&object.json["spec"]["selector"], it.pod_labels()));
            covered.clone().next().is_some() && covered.into_iter().all(|it| is_chosen(it))
        }
        _ => is_chosen(object),
    };
    all.iter().copied().filter(goes_along).collect()
}

/// Returns the ConfigMaps and Secrets that the `chosen` Deployments use, each once.
fn used_config<'a>(chosen: &[&Object], stage: &'a Rendered) -> Vec<&'a Object> {
    let mut used = Vec::<&Object>::new();
    for config in stage.objects.iter().filter(|it| it.namespace().is_none_or(|it| it == stage.plan.namespace)) {
        if chosen.iter().any(|it| it.uses(config)) && used.iter().all(|it| it.title() != config.title()) {
            used.push(config);
        }
    }
    used
}

/// A controller fills an object without content, such as a token or a bundle of certificates, and would not fill a copy.
fn can_be_copied(config: &Object) -> bool {
    let has = |field: &&str| config.json[field].as_object().is_some_and(|it| !it.is_empty());
    !config.varies && ["data", "stringData", "binaryData"].iter().any(has)
}

/// Returns what the deployer has to know about the copy of the `chosen` Deployments.
pub(super) fn describe(
    chosen: &[&Object],
    stage: &Rendered,
    layout: &Layout,
    warnings: &mut Vec<String>,
) -> Result<Copy, String> {
    let (all, mut copy) = (own_objects(stage), Copy::default());
    for deployment in chosen {
        let entry = copy.deployments.entry(deployment.name().into()).or_default();
        (entry.labels, entry.replicas) = (labels(deployment.pod_labels()), count(&deployment.json["spec"]["replicas"]));
        copy.services
            .extend(services_of(deployment, &all).filter(|it| !is_headless(it)).map(|it| it.name().to_owned()));
    }
    if copy.services.len() > MAX_SERVICES {
        return Err(format!(
            "more than {MAX_SERVICES} Services would run side by side: name fewer Deployments in `sideBySide`"
        ));
    }
    copy.patches = workloads(chosen, &all).into_iter().map(removal).collect();
    let taken = hooks::take(stage, &mut copy)?;

    let jobs =
        stage.objects.iter().filter(|it| it.is_job() && stage.plan.migrations.iter().any(|name| name == it.name()));
    let early: Vec<_> =
        chosen.iter().copied().chain(taken).chain(jobs).chain(all.iter().copied().filter(|it| it.is_store())).collect();
    let is_needed =
        |it: &&&Object| it.is_store() || it.kind() == "ServiceAccount" || early.iter().any(|user| user.uses(it));
    copy.needs = all.iter().filter(is_needed).map(|it| it.title()).filter(|it| layout.generated.contains(it)).collect();
    // A generated password never changes, so sharing it is no news.
    let shared = used_config(chosen, stage).into_iter().filter(|it| it.varies);
    let has_more = |it: &&Object| it.kind() == "ConfigMap" || it.json.to_string().matches(GENERATED).count() == 0;
    warnings.extend(shared.filter(has_more).map(|it| {
        format!(
            "{} has a value that only Helm knows, so all vectors share it, and a candidate starts with its old content: \
             release a change of it ahead of the version that needs it",
            it.title()
        )
    }));
    Ok(copy)
}

pub(super) fn removal(object: &Object) -> Patch {
    let (api_version, kind, name) = (&object.json["apiVersion"], object.kind(), object.name());
    Patch::new(
        kind,
        name,
        &json!({"$patch": "delete", "apiVersion": api_version, "kind": kind, "metadata": {"name": name}}),
    )
}

/// Returns an object without the annotations that instruct Helm and Flux, and without generated ones such as checksums.
pub(super) fn without_marks(object: &Object) -> Value {
    let mut json = object.json.clone();
    for pointer in ["/metadata/annotations", "/spec/template/metadata/annotations"] {
        if let Some(Value::Object(annotations)) = json.pointer_mut(pointer) {
            let is_mark = |name: &str| name.starts_with("helm.sh/") || name.starts_with("kustomize.toolkit.fluxcd.io/");
            annotations.retain(|name, value| !is_mark(name) && value != GENERATED);
        }
    }
    json
}

fn chosen<'a>(copy: &Copy, all: &[&'a Object]) -> Vec<&'a Object> {
    all.iter().copied().filter(|it| is_deployment(it) && copy.deployments.contains_key(it.name())).collect()
}

/// Returns the objects of a stage's copy, with their suffix and their pinned images.
pub(in crate::application) fn objects(stage: &Rendered) -> Vec<Object> {
    let Some(copy) = &stage.plan.layout.copy else { return Vec::new() };
    let all = own_objects(stage);
    let chosen = chosen(copy, &all);
    let config: Vec<_> = used_config(&chosen, stage).into_iter().filter(|it| can_be_copied(it)).collect();
    let services = all.iter().copied().filter(|it| it.is("", &["Service"]) && copy.services.contains(it.name()));
    let copied = services.chain(config.iter().copied()).chain(workloads(&chosen, &all)).map(|object| {
        let mut json = without_marks(object);
        json["metadata"]["name"] = copy.name_of(object.name()).into();
        json["metadata"]["labels"][COPY_LABEL] = copy.id.as_str().into();
        match object.kind() {
            "Service" => narrow_service(&mut json, copy),
            "Deployment" => narrow_deployment(&mut json["spec"], copy, &config),
            "PodDisruptionBudget" => json["spec"]["selector"]["matchLabels"][COPY_LABEL] = copy.id.as_str().into(),
            "HorizontalPodAutoscaler" => {
                let target = &mut json["spec"]["scaleTargetRef"]["name"];
                *target = copy.name_of(text(target)).into();
            }
            _ => {}
        }
        pin_images(&mut json, &stage.plan.images);
        Object::new(json, &object.origin)
    });
    copied.collect()
}

fn narrow_service(service: &mut Value, copy: &Copy) {
    // Other annotations would ask for a second load balancer or DNS record.
    if let Some(Value::Object(annotations)) = service.pointer_mut("/metadata/annotations") {
        annotations.retain(|name, _| name.starts_with("prometheus.io/"));
    }
    let spec = &mut service["spec"];
    spec.as_object_mut().into_iter().for_each(|fields| fields.retain(|name, _| SERVICE_FIELDS.contains(&&**name)));
    for port in spec.get_mut("ports").and_then(Value::as_array_mut).into_iter().flatten() {
        port.as_object_mut().map(|fields| fields.remove("nodePort"));
    }
    spec["selector"][COPY_LABEL] = copy.id.as_str().into();
}

fn narrow_deployment(spec: &mut Value, copy: &Copy, config: &[&Object]) {
    /// Spreads a copy's pods among themselves. Otherwise the active vector would keep the candidate from its nodes.
    fn spread(value: &mut Value, labels: &Value, id: &str) {
        match value {
            Value::Object(fields) => match fields.get_mut("labelSelector") {
                Some(selector) if selects(selector, labels) => selector["matchLabels"][COPY_LABEL] = id.into(),
                _ => fields.values_mut().for_each(|field| spread(field, labels, id)),
            },
            Value::Array(all) => all.iter_mut().for_each(|item| spread(item, labels, id)),
            _ => {}
        }
    }
    spec["selector"]["matchLabels"][COPY_LABEL] = copy.id.as_str().into();
    spec["template"]["metadata"]["labels"][COPY_LABEL] = copy.id.as_str().into();
    let (labels, pod) = (spec["template"]["metadata"]["labels"].clone(), &mut spec["template"]["spec"]);
    for pointer in ["/affinity/podAntiAffinity", "/topologySpreadConstraints"] {
        pod.pointer_mut(pointer).into_iter().for_each(|rules| spread(rules, &labels, &copy.id));
    }
    for config in config {
        visit_references(pod, config.kind(), &mut |name| {
            if name == config.name() {
                *name = copy.name_of(config.name()).into();
            }
        });
    }
}

/// Returns the other objects of a stage, as they are once its vector has settled.
pub(in crate::application) fn rest(stage: &Rendered) -> Vec<Object> {
    let (all, layout) = (own_objects(stage), &stage.plan.layout);
    let copied = layout.copy.as_ref().map(|copy| workloads(&chosen(copy, &all), &all)).unwrap_or_default();
    let is_replaced =
        |it: &Object| it.kind() == "HTTPRoute" && layout.replaced_routes.iter().any(|name| name == it.name());
    let staying =
        stage.objects.iter().filter(|it| !copied.iter().any(|copied| std::ptr::eq(*copied, *it)) && !is_replaced(it));
    let settled = staying.cloned().map(|mut object| {
        if let Some(selector) = layout.selector_of_copy(object.name()).filter(|_| object.is("", &["Service"])) {
            object.json["spec"]["selector"] = json!(selector);
        }
        pin_images(&mut object.json, &stage.plan.images);
        object
    });
    settled.collect()
}
