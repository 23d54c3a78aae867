//! Which Deployments can run side by side, and which of them `init` proposes (D52, D53).

use super::{MAX_NAME, copy, hooks, is_headless, members, other_migrations, services_of, workloads_of};
use crate::object::{Kind, Object, guess};
use crate::stage::RenderedStage;

/// Whether a workload should run side by side.
pub(crate) struct Judgement<'a> {
    pub(crate) workload: &'a Object,
    pub(crate) is_fit: bool,
    pub(crate) reason: String,
}

/// Why a second instance of a Deployment would not work.
struct Obstacle {
    reason: String,
    /// What would help besides leaving it in place.
    remedy: Option<&'static str>,
}

fn obstacle(deployment: &Object, all: &[&Object]) -> Option<Obstacle> {
    let lasting = |reason: String| Some(Obstacle { reason, remedy: None });
    if deployment.pods.have_claim() {
        return lasting("it has a PVC, whose data two versions would share or lose".into());
    }
    if deployment.pods.node.has_port {
        return lasting("it uses a port of its node, which two pods cannot share".into());
    }
    // An autoscaler of Kubernetes is copied along.
    if let Some(other) = all.iter().find(|other| !other.is(Kind::Autoscaler) && other.refers_to(deployment)) {
        return lasting(format!("{} names it, and would not find its copies", other.title()));
    }
    let mut copied = members::workloads(&[deployment], all).into_iter().chain(members::services(deployment, all));
    copied.find_map(|object| {
        let subject = if object.is_among(&[deployment]) { "it".into() } else { format!("its {}", object.title()) };
        obstacle_to_copying(object, &subject)
    })
}

/// Returns why one object cannot be copied. `subject` stands for it in the reason.
fn obstacle_to_copying(object: &Object, subject: &str) -> Option<Obstacle> {
    if object.name().len() > MAX_NAME {
        let reason = format!("{subject} has a name of more than {MAX_NAME} characters, and needs room for a suffix");
        return Some(Obstacle { reason, remedy: Some("shorten that") });
    }
    if copy::needs_helm(object) {
        let reason =
            format!("{subject} has a value that is generated, secret or from `lookup`, which `push` cannot know");
        return Some(Obstacle { reason, remedy: Some("have the chart keep that value in a Secret") });
    }
    None
}

/// Returns why a Deployment is usually better left in place.
fn doubt(deployment: &Object, all: &[&Object]) -> Option<String> {
    let services: Vec<_> = services_of(deployment, all).collect();
    let ports = services.iter().flat_map(|object| &object.service).flat_map(|service| &service.tcp_ports);
    let store_port = ports.map(|(_, number)| *number).find(|number| guess::is_port_of_store(*number));

    Some(if deployment.is_database() || deployment.pods.may_run_store() {
        "it runs the image of a database, and each version would start empty".into()
    } else if let Some(port) = store_port {
        format!("it has the port {port} of a database, and each version would start empty")
    } else if guess::is_name_of_store(deployment.name()) {
        "it has the name of a database, and each version would start empty".into()
    } else if deployment.pods.node.has_folder {
        "it has a folder of its node, whose data two versions would share".into()
    } else if guess::is_name_of_worker(deployment.name()) && !services.is_empty() {
        "it has the name of a worker, which would act before it is verified".into()
    } else if deployment.pods.run_worker() && !services.is_empty() {
        "it has the image or the command of a worker, which would act before it is verified".into()
    } else if deployment.pods.are_recreated {
        "its strategy Recreate says that two versions must not run at once".into()
    } else if let Some(service) = services.iter().find(|service| is_headless(service)) {
        format!("its {} is headless, and always leads to the active vector", service.title())
    } else if services.is_empty() {
        "no Service selects it, so it is a worker, which would act before it is verified".into()
    } else {
        return None;
    })
}

/// Returns a Service of `deployment` that also selects a workload outside of `chosen`, and that workload.
fn shared_service<'a>(deployment: &Object, chosen: &[&Object], all: &[&'a Object]) -> Option<(&'a Object, &'a Object)> {
    services_of(deployment, all).find_map(|service| {
        let outside = workloads_of(service, all).find(|workload| !workload.is_among(chosen))?;
        Some((service, outside))
    })
}

/// Refuses a choice that cannot work, and returns a warning for each doubtful one.
pub(super) fn check(chosen: &[&Object], all: &[&Object]) -> Result<Vec<String>, String> {
    let mut warnings = Vec::new();
    for deployment in chosen {
        let title = deployment.title();
        if let Some(Obstacle { reason, remedy }) = obstacle(deployment, all) {
            let remedy = remedy.map(|remedy| format!("{remedy}, or ")).unwrap_or_default();
            return Err(format!(
                "{title} cannot run side by side, because {reason}: {remedy}remove it from `sideBySide`"
            ));
        }
        if let Some((service, other)) = shared_service(deployment, chosen, all) {
            return Err(format!(
                "{} selects {title}, which runs side by side, and {}, which does not: name both in `sideBySide` or neither, \
                 or narrow the selector",
                service.title(),
                other.title()
            ));
        }
        warnings.extend(doubt(deployment, all).map(|doubt| format!("{title} is in `sideBySide`, but {doubt}")));
    }
    Ok(warnings)
}

/// Judges each workload and CronJob of a stage.
pub(crate) fn judge_workloads(stage: &RenderedStage) -> Vec<Judgement<'_>> {
    let all = stage.installed();
    let runs_pods =
        |object: &&&Object| object.is_workload() || object.is(Kind::CronJob) || object.kind_name() == "Rollout";
    let mut judgements: Vec<_> = all.iter().filter(runs_pods).map(|workload| judge_alone(workload, &all)).collect();
    // These concern every Deployment, because each may use the database.
    let late = other_migrations(stage).into_iter().find(|migration| !migration.can_be_named);
    let objection = late.map(|migration| format!("{} does not migrate before the new pods start", migration.title()));
    if let Some(reason) = objection.or_else(|| hooks::first_obstacle(stage)) {
        for judged in judgements.iter_mut().filter(|judged| judged.is_fit) {
            judged.is_fit = false;
            judged.reason.clone_from(&reason);
        }
    }
    // A Deployment that stays in place keeps those there with which it shares a Service, and those keep others.
    while let Some((index, reason)) = held_by_shared_service(&judgements, &all) {
        judgements[index].is_fit = false;
        judgements[index].reason = reason;
    }
    let of_hooks = stage.objects.iter().filter(|object| object.is_workload() && stage.hook_of(object).is_some());
    judgements.extend(of_hooks.map(|workload| Judgement {
        workload,
        is_fit: false,
        reason: "it is a hook of Helm".into(),
    }));
    judgements
}

fn judge_alone<'a>(workload: &'a Object, all: &[&Object]) -> Judgement<'a> {
    let objection = match workload.kind {
        Kind::Deployment => obstacle(workload, all).map(|obstacle| obstacle.reason).or_else(|| doubt(workload, all)),
        Kind::StatefulSet => Some("it holds data, or has pods with fixed names".into()),
        Kind::CronJob => Some("two would both run on its schedule".into()),
        Kind::Other => Some("Argo Rollouts updates it by its own steps, for which no release waits".into()),
        _ => Some("only a Deployment can be copied".into()),
    };
    if let Some(reason) = objection {
        return Judgement { workload, is_fit: false, reason };
    }
    let services: Vec<_> = services_of(workload, all).map(Object::title).collect();
    let reason = format!("it has no PVC, and is reached through {}", services.join(" and "));
    Judgement { workload, is_fit: true, reason }
}

/// Returns the index of the first fit Deployment that shares a Service with an unfit workload, and that as a reason.
fn held_by_shared_service(judgements: &[Judgement<'_>], all: &[&Object]) -> Option<(usize, String)> {
    let fit: Vec<_> = judgements.iter().filter(|judged| judged.is_fit).map(|judged| judged.workload).collect();
    judgements.iter().enumerate().filter(|(_, judged)| judged.is_fit).find_map(|(index, judged)| {
        let (service, other) = shared_service(judged.workload, &fit, all)?;
        Some((index, format!("its {} also selects {}, which stays in place", service.title(), other.title())))
    })
}
