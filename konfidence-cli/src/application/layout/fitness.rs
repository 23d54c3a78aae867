//! Which Deployments can run side by side, and which of them `init` proposes (D52, D53).

use super::{MAX_NAME, copy, is_deployment, is_headless, own_objects, selected_by, services_of, tcp_ports};
use crate::application::objects::{Object, is_image_of_store, items};
use crate::application::source::{GENERATED, Rendered};

/// The fields by which an object of an operator names a workload.
const REFERENCES: [&str; 3] = ["scaleTargetRef", "targetRef", "workloadRef"];
/// The usual ports of databases, caches and brokers, for one whose image has a name of its own.
const STORE_PORTS: [i32; 13] = [1433, 1521, 2181, 2379, 3306, 4222, 5432, 5672, 6379, 9042, 9092, 11211, 27017];
/// Words in the names of Deployments that hold data, and of those that take work from a queue or a timer.
const STORE_WORDS: [&str; 4] = ["broker", "cache", "database", "db"];
const WORKER_WORDS: [&str; 5] = ["consumer", "cron", "queue", "scheduler", "worker"];

/// Returns why a second instance of a Deployment would not work, and what else than leaving it in place would help.
fn obstacle(deployment: &Object, all: &[&Object]) -> Option<(String, &'static str)> {
    let pod = deployment.pod();
    let mut ports = items(&pod["containers"]).iter().flat_map(|it| items(&it["ports"]));
    if deployment.has_claim() {
        return Some(("it has a claim, whose data two versions would share or lose".into(), ""));
    }
    if pod["hostNetwork"] == true || ports.any(|port| port["hostPort"].as_i64() > Some(0)) {
        return Some(("it uses a port of its node, which two pods cannot share".into(), ""));
    }
    let names_it = |other: &&&Object| {
        let mut references = REFERENCES.iter().map(|field| &other.json["spec"][field]);
        other.kind() != "HorizontalPodAutoscaler"
            && references
                .any(|it| it["name"] == deployment.name() && it["kind"].as_str().is_none_or(|it| it == "Deployment"))
    };
    if let Some(other) = all.iter().find(names_it) {
        return Some((format!("{} names it, and would not find its copies", other.title()), ""));
    }
    let copied = copy::workloads(&[deployment], all)
        .into_iter()
        .chain(services_of(deployment, all).filter(|it| !is_headless(it)));
    copied.into_iter().find_map(|object| {
        let title = if std::ptr::eq(object, deployment) { "it".into() } else { format!("its {}", object.title()) };
        if object.name().len() > MAX_NAME {
            return Some((
                format!("{title} has a name of more than {MAX_NAME} characters, and needs room for a suffix"),
                "shorten that, or ",
            ));
        }
        (object.reads_cluster || copy::without_marks(object).to_string().contains(GENERATED)).then(|| {
            let why =
                format!("{title} has a value that is generated, secret or from `lookup`, which `push` cannot know");
            (why, "have the chart keep that value in a Secret, or ")
        })
    })
}

/// Returns why a Deployment is usually better left in place.
fn doubt(deployment: &Object, all: &[&Object]) -> Option<String> {
    let named =
        |words: &[&'static str]| words.iter().copied().find(|it| deployment.name().split('-').any(|word| word == *it));
    let mut ports = services_of(deployment, all).flat_map(tcp_ports).map(|(_, port)| port);
    let mut volumes = items(&deployment.pod()["volumes"]).iter();
    match services_of(deployment, all).find(|it| is_headless(it)) {
        _ if deployment.runs_known_store() => {
            Some("it runs the image of a store, and each version would start empty".into())
        }
        _ if let Some(port) = ports.find(|port| STORE_PORTS.contains(port)) => {
            Some(format!("it has the port {port} of a store, and each version would start empty"))
        }
        _ if named(&STORE_WORDS).is_some() || is_image_of_store(deployment.name()) => {
            Some("it has the name of a store, and each version would start empty".into())
        }
        _ if volumes.any(|it| it["hostPath"].is_object()) => {
            Some("it has a folder of its node, whose data two versions would share".into())
        }
        _ if named(&WORKER_WORDS).is_some() && services_of(deployment, all).next().is_some() => {
            Some("it has the name of a worker, which would act before it is verified".into())
        }
        _ if deployment.json["spec"]["strategy"]["type"] == "Recreate" => {
            Some("its strategy Recreate says that two versions must not run at once".into())
        }
        Some(service) => Some(format!("its {} is headless, and always leads to the active vector", service.title())),
        None => services_of(deployment, all)
            .next()
            .is_none()
            .then(|| "no Service selects it, so it is a worker, which would act before it is verified".into()),
    }
}

/// Returns a Service of `deployment` that also selects a workload outside of `chosen`, and that workload.
fn shared_service<'a>(deployment: &Object, chosen: &[&Object], all: &[&'a Object]) -> Option<(&'a Object, &'a Object)> {
    let is_outside = |it: &&Object| !chosen.iter().any(|chosen| std::ptr::eq(*chosen, *it));
    services_of(deployment, all).find_map(|service| Some((service, selected_by(service, all).find(is_outside)?)))
}

/// Refuses a choice that cannot work, and returns a warning for each doubtful one.
pub(super) fn check(chosen: &[&Object], all: &[&Object]) -> Result<Vec<String>, String> {
    for deployment in chosen {
        let title = deployment.title();
        if let Some((why, remedy)) = obstacle(deployment, all) {
            return Err(format!("{title} cannot run side by side, because {why}: {remedy}remove it from `sideBySide`"));
        }
        if let Some((service, other)) = shared_service(deployment, chosen, all) {
            return Err(format!(
                "{} selects {title}, which runs side by side, and {}, which does not: name both in `sideBySide` or neither, \
                 or narrow the selector",
                service.title(),
                other.title()
            ));
        }
    }
    Ok(chosen
        .iter()
        .filter_map(|it| Some(format!("{} is in `sideBySide`, but {}", it.title(), doubt(it, all)?)))
        .collect())
}

/// Returns each workload of a stage, whether it should run side by side, and why.
pub(in crate::application) fn propose(stage: &Rendered) -> Vec<(&Object, bool, String)> {
    let all = own_objects(stage);
    let workloads = all.iter().copied().filter(|it| it.is_workload() || it.is("batch", &["CronJob"]));
    let objection = |it: &Object| match it.kind() {
        "StatefulSet" => Some("it holds data, or has pods with fixed names".to_owned()),
        "CronJob" => Some("two would both run on its schedule".to_owned()),
        _ if !is_deployment(it) => Some("only a Deployment can be copied".to_owned()),
        _ => obstacle(it, &all).map(|(why, _)| why).or_else(|| doubt(it, &all)),
    };
    let mut judged: Vec<_> = workloads.map(|it| (it, objection(it))).collect();
    loop {
        let chosen: Vec<_> = judged.iter().filter(|(_, objection)| objection.is_none()).map(|(it, _)| *it).collect();
        let mut proposed = judged.iter_mut().filter(|(_, objection)| objection.is_none());
        let Some((objection, (service, other))) =
            proposed.find_map(|(it, why)| Some((why, shared_service(it, &chosen, &all)?)))
        else {
            break;
        };
        *objection = Some(format!("its {} also selects {}, which stays in place", service.title(), other.title()));
    }
    let explained = |(workload, objection): (_, Option<String>)| {
        let services: Vec<_> = services_of(workload, &all).map(Object::title).collect();
        let reason = || format!("it has no claim, and is reached through {}", services.join(" and "));
        (workload, objection.is_none(), objection.unwrap_or_else(reason))
    };
    judged.into_iter().map(explained).collect()
}
