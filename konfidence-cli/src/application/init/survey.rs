//! What `init` prints about an application.

use std::collections::BTreeSet;

use crate::application::config::{Config, Paths};
use crate::application::images::images_in;
use crate::application::layout::fitness;
use crate::application::objects::{Object, items, text};
use crate::application::source::Rendered;

/// The kinds that bring requests from outside.
const ROUTES: [&str; 6] = ["Ingress", "HTTPRoute", "GRPCRoute", "IngressRoute", "VirtualService", "Route"];

pub(super) fn lines(config: &Config, stages: &[Rendered]) -> Vec<String> {
    let mut lines = Vec::new();
    for (rendered, (name, stage)) in stages.iter().zip(&config.stages.0) {
        let files: Vec<_> = stage.path.iter().chain(&stage.values).flat_map(Paths::all).map(String::as_str).collect();
        let files = if files.is_empty() { String::new() } else { format!(", with {}", files.join(" and ")) };
        let cluster = stage.cluster.as_ref().map(|it| format!(" of the cluster {it}")).unwrap_or_default();
        lines.push(format!(
            "stage {name}: {} objects in the namespace {}{cluster}{files}",
            rendered.objects.len(),
            rendered.plan.namespace
        ));
    }
    let all = |describe: &dyn Fn(&Rendered, &Object) -> Option<String>| -> BTreeSet<String> {
        stages.iter().flat_map(|stage| stage.objects.iter().filter_map(|object| describe(stage, object))).collect()
    };
    let (proposed, in_place) = split(config, stages);
    let side_by_side = if config.side_by_side.is_empty() {
        "workloads that can run side by side, if you confirm it with --side-by-side or in konfidence.yaml"
    } else {
        "workloads that run side by side; take any out of konfidence.yaml that also takes work from a queue or a timer"
    };
    let secrets = config.stages.0.iter().flat_map(|(_, stage)| &stage.secrets);
    let sections = [
        (side_by_side, proposed, ""),
        ("workloads that are updated in place", in_place, ""),
        ("images", stages.iter().flat_map(images_in).collect(), ""),
        (
            "stores",
            all(&|_, it| {
                it.is_store().then(|| {
                    format!("{}{}", it.title(), if it.has_claim() { "" } else { " (no claim: a restart empties it)" })
                })
            }),
            "none",
        ),
        ("migrations", all(&migration), "none; name a Job with --migration"),
        ("exposure", all(&|_, object| exposure(object)), "none"),
        ("routes", stages.iter().flat_map(route).collect(), ""),
        (
            "no readiness probe, so a release may fail requests",
            all(&|stage, it| lacks_probe(stage, it).then(|| it.title())),
            "",
        ),
        ("an admin has to grant the rights for", all(&needs_admin), ""),
        (
            "create in each stage's namespace",
            secrets
                .map(|(path, it)| format!("Secret {} with the key {}, for the value {path}", it.name, it.key))
                .collect(),
            "",
        ),
    ];
    lines.push(String::new());
    for (title, found, otherwise) in sections {
        match found.len() {
            0 if otherwise.is_empty() => {}
            0 => lines.push(format!("{title}: {otherwise}")),
            _ => lines.extend([format!("{title}:")].into_iter().chain(found.iter().map(|it| format!("  {it}")))),
        }
    }
    lines
}

/// Returns the workloads that run side by side or are proposed for it, and the others, each with its reason.
fn split(config: &Config, stages: &[Rendered]) -> (BTreeSet<String>, BTreeSet<String>) {
    let (mut side_by_side, mut in_place) = (BTreeSet::new(), BTreeSet::new());
    for (workload, is_fit, reason) in stages.iter().flat_map(fitness::propose) {
        let is_named =
            workload.kind() == "Deployment" && config.side_by_side.iter().any(|name| name == workload.name());
        let (part, reason) = match (is_fit, is_named) {
            (true, false) if !config.side_by_side.is_empty() => (&mut in_place, "`sideBySide` does not name it".into()),
            (true, _) => (&mut side_by_side, reason),
            (false, true) => (&mut side_by_side, "`sideBySide` names it".into()),
            (false, false) => (&mut in_place, reason),
        };
        part.insert(format!("{} ({reason})", workload.title()));
    }
    (side_by_side, in_place)
}

fn route(stage: &Rendered) -> impl Iterator<Item = String> {
    let paths = stage.plan.layout.paths.iter();
    paths.map(|(path, (service, port))| {
        format!("stage {}: {path} on {} leads to {service}:{port}", stage.stage, stage.hosts.join(", "))
    })
}

fn migration(stage: &Rendered, job: &Object) -> Option<String> {
    let when = match job.hook().filter(|_| stage.plan.chart.is_some()) {
        _ if !job.is_job() => return None,
        Some(phases) if stage.plan.layout.copy.is_some() && phases.contains("pre-upgrade") => {
            format!("a hook of Helm: {phases}; it runs before the new pods")
        }
        Some(phases) => format!("a hook of Helm: {phases}"),
        None if stage.plan.migrations.iter().any(|name| name == job.name()) => "before the new pods".into(),
        None => "no migration: it runs beside the new pods, whenever it changes".into(),
    };
    Some(format!("{} ({when})", job.title()))
}

fn exposure(object: &Object) -> Option<String> {
    let spec = &object.json["spec"];
    let hosts = items(&spec["rules"]).iter().map(|rule| &rule["host"]).chain(items(&spec["hostnames"]));
    let detail = match text(&spec["type"]) {
        type_ @ ("LoadBalancer" | "NodePort") if object.is("", &["Service"]) => {
            // Two stages in one cluster cannot share such a port.
            let fixed = items(&spec["ports"]).iter().filter_map(|port| port["nodePort"].as_i64());
            fixed.fold(type_.to_owned(), |text, port| {
                format!("{text}, port {port}, which only one stage of a cluster can have")
            })
        }
        _ if ROUTES.contains(&object.kind()) => hosts.filter_map(|host| host.as_str()).collect::<Vec<_>>().join(", "),
        _ => return None,
    };
    Some(if detail.is_empty() { object.title() } else { format!("{} ({detail})", object.title()) })
}

fn lacks_probe(stage: &Rendered, workload: &Object) -> bool {
    workload.is_workload()
        && stage.objects.iter().any(|it| it.is("", &["Service"]) && it.selects(workload))
        && items(&workload.pod()["containers"]).iter().all(|container| container["readinessProbe"].is_null())
}

fn needs_admin(stage: &Rendered, object: &Object) -> Option<String> {
    let why = match object.namespace() {
        _ if object.is_cluster_wide() => "it has no namespace, and all stages of a cluster would share it".to_owned(),
        Some(other) if other != stage.plan.namespace => format!("it is in the namespace {other}"),
        _ if object.is("rbac.authorization.k8s.io", &["Role"]) => {
            "the account can hand on only rights that it has itself".to_owned()
        }
        _ => return None,
    };
    Some(format!("{} ({why})", object.title()))
}
