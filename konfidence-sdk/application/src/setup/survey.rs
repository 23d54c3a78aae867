//! What an author should check about an application before its first release (D16).

use std::collections::BTreeSet;

use super::{grants, outside, pod_security};
use crate::config::{self, Config, Paths};
use crate::object::{Kind, Object, Property};
use crate::split::{Judgement, judge_workloads, other_migrations, precedes_first_migration};
use crate::stage::RenderedStage;

/// The files do not show what a program does when it starts.
const NO_MIGRATION: &str = "no Job was found; name one with --migration. If the application migrates when its pod starts, it \
                            changes the database under the version that serves, and no abort undoes that";
const FROM_CI: &str =
    "`konfidence secrets` stores these from the job's variables; take any out of `fromCi` that the program fills in";
const APPLIED_LATE: &str =
    "applied after migrations and copies, except in a first release; name any that those need in `neededEarly`";

/// Returns the lines of a survey: the stages, and their workloads, images, stores, migrations and exposure.
pub fn survey(config: &Config, stages: &[RenderedStage]) -> Vec<String> {
    let entries = stages.iter().zip(&config.stages);
    let mut survey = Survey { stages, lines: entries.map(|(stage, (_, entry))| summary(stage, entry)).collect() };
    survey.lines.push(String::new());

    let (side_by_side, in_place) = workloads(config, stages);
    let title = if config.side_by_side.is_empty() {
        "workloads that can run side by side, if you confirm it with --side-by-side or in konfidence.yaml"
    } else {
        "workloads that run side by side; take any out of konfidence.yaml that also takes work from a queue or a timer"
    };
    survey.list(title, side_by_side, None);
    survey.list("workloads that are updated in place", in_place, None);
    survey.list("images", stages.iter().flat_map(|stage| &stage.objects).flat_map(|it| it.images.clone()), None);
    survey.list_objects("stateful workloads", store, Some("none"));
    let databases = "databases, whose images are never rolled back; correct `databases` in konfidence.yaml if needed";
    survey.list(databases, config.databases.iter().flatten().cloned(), None);
    survey.list("migrations", stages.iter().flat_map(migrations), Some(NO_MIGRATION));
    survey.list_objects(APPLIED_LATE, applied_late, None);
    survey.list_objects("exposure", exposure, Some("none"));
    survey.list("routes", stages.iter().flat_map(paths), None);
    survey.list_objects("no readiness probe, so a release may fail requests", without_probe, None);
    let levels = stages.iter().map(|stage| format!("stage {}: {}", stage.name, pod_security::level(config, stage).1));
    survey.list("Pod Security", levels, None);
    let handed_on = stages.iter().flat_map(grants::grants).map(|grant| grant.describe());
    survey.list("setup.yaml lets a release hand on these permissions", handed_on, None);
    survey.list("an admin applies these with the set-up, and no release changes them", for_admin(stages), None);
    survey.list_objects("an admin has to grant the permissions for", beyond_account, None);
    survey.list("create in each stage's namespace", secrets(config), None);
    survey.list(FROM_CI, from_ci(config), None);
    survey.lines
}

struct Survey<'a> {
    stages: &'a [RenderedStage],
    lines: Vec<String>,
}

impl Survey<'_> {
    /// Adds a section with each entry once. One without entries says `if_empty`, or is left out.
    fn list(&mut self, title: &str, entries: impl IntoIterator<Item = String>, if_empty: Option<&str>) {
        let entries = BTreeSet::from_iter(entries);
        if entries.is_empty() {
            return self.lines.extend(if_empty.map(|text| format!("{title}: {text}")));
        }
        self.lines.push(format!("{title}:"));
        self.lines.extend(entries.iter().map(|entry| format!("  {entry}")));
    }

    /// Adds a section with what `describe` says about the objects of all stages.
    fn list_objects(
        &mut self,
        title: &str,
        describe: fn(&RenderedStage, &Object) -> Option<String>,
        if_empty: Option<&str>,
    ) {
        let mut entries = Vec::new();
        for stage in self.stages {
            entries.extend(stage.objects.iter().filter_map(|object| describe(stage, object)));
        }
        self.list(title, entries, if_empty);
    }
}

fn summary(stage: &RenderedStage, entry: &config::Stage) -> String {
    let files: Vec<_> = entry.path.iter().chain(&entry.values).flat_map(Paths::all).map(String::as_str).collect();
    let files = if files.is_empty() { String::new() } else { format!(", with {}", files.join(" and ")) };
    let cluster = stage.cluster().map(|name| format!(" of the cluster {name}")).unwrap_or_default();
    let sharing = stage.is_shared().then(|| format!(", shared, with its Stage in {}", stage.landscape_namespace()));
    let cluster = format!("{cluster}{}", sharing.unwrap_or_default());
    let count = stage.objects.len();
    format!("stage {}: {count} objects in the namespace {}{cluster}{files}", stage.name, stage.namespace())
}

/// Returns the workloads that run side by side or are proposed for it, and the others, each with its reason.
fn workloads(config: &Config, stages: &[RenderedStage]) -> (Vec<String>, Vec<String>) {
    let mut side_by_side = Vec::new();
    let mut in_place = Vec::new();
    for Judgement { workload, is_fit, reason } in stages.iter().flat_map(judge_workloads) {
        let is_named = workload.is(Kind::Deployment) && config.side_by_side.iter().any(|name| name == workload.name());
        let (part, reason) = match (is_fit, is_named) {
            (true, false) if !config.side_by_side.is_empty() => (&mut in_place, "`sideBySide` does not name it".into()),
            (true, _) => (&mut side_by_side, reason),
            (false, true) => (&mut side_by_side, "`sideBySide` names it".into()),
            (false, false) => (&mut in_place, reason),
        };
        part.push(format!("{} ({reason})", workload.title()));
    }
    (side_by_side, in_place)
}

fn store(_: &RenderedStage, object: &Object) -> Option<String> {
    let risk = if object.pods.have_claim() { "" } else { " (no PVC: a restart empties it)" };
    object.is_store().then(|| format!("{}{risk}", object.title()))
}

fn migrations(stage: &RenderedStage) -> Vec<String> {
    let others = other_migrations(stage);
    let jobs = stage.objects.iter().filter(|job| others.iter().all(|other| !job.is_among(&[other.object])));
    let described = others.iter().map(|other| format!("{} ({})", other.title(), other.description));
    jobs.filter_map(|job| migration(stage, job)).chain(described).collect()
}

fn for_admin(stages: &[RenderedStage]) -> Vec<String> {
    let clusters: BTreeSet<_> = stages.iter().map(RenderedStage::cluster).collect();
    let shared = clusters.into_iter().flat_map(|cluster| outside::of_cluster(stages, cluster));
    let remark =
        " (the stages have different ones, and it is that of the last: give each its own name, or turn it off)";
    shared.map(|shared| format!("{}{}", shared.title, if shared.differs { remark } else { "" })).collect()
}

fn migration(stage: &RenderedStage, job: &Object) -> Option<String> {
    let is_among = |names: &[String]| names.iter().any(|name| name == job.name());
    let when = match stage.hook_of(job) {
        _ if !job.is(Kind::Job) => return None,
        Some(phases) if stage.copy().is_some() && phases.contains("pre-upgrade") => {
            format!("a hook of Helm: {phases}; it runs before the new pods")
        }
        Some(phases) => format!("a hook of Helm: {phases}"),
        None if stage.is_migration(job) => "before the new pods".into(),
        None if is_among(&stage.plan.after_update) => "a hook of Argo CD: it has to succeed after the update".into(),
        None if is_among(&stage.plan.after_failure) => "a hook of Argo CD: it runs when a vector is aborted".into(),
        None => "no migration: it runs beside the new pods, whenever it changes".into(),
    };
    Some(format!("{} ({when})", job.title()))
}

/// Describes an object of an unknown operator, if pods start before the update.
fn applied_late(stage: &RenderedStage, object: &Object) -> Option<String> {
    let has_early_pods = stage.copy().is_some() || !stage.plan.migrations.is_empty();
    let is_unknown = object.is(Kind::Other) && !object.has(Property::Early) && precedes_first_migration(object);
    let title = object.title();
    (has_early_pods && is_unknown && stage.hook_of(object).is_none() && !stage.needed_early.contains(&title))
        .then_some(title)
}

fn exposure(_: &RenderedStage, object: &Object) -> Option<String> {
    let details = match &object.service {
        Some(service) if matches!(&*service.type_, "LoadBalancer" | "NodePort") => {
            let fixed = |port| format!("port {port}, which only one stage of a cluster can have");
            [service.type_.clone()].into_iter().chain(service.node_ports.iter().map(fixed)).collect()
        }
        _ => object.routing.as_ref()?.hosts.clone(),
    };
    let details = details.join(", ");
    Some(if details.is_empty() { object.title() } else { format!("{} ({details})", object.title()) })
}

fn paths(stage: &RenderedStage) -> impl Iterator<Item = String> {
    let name = &stage.name;
    let paths = stage.plan.layout.paths.iter().map(move |(path, (service, port))| {
        format!("stage {name}: {path} on {} leads to {service}:{port}", stage.hosts.join(", "))
    });
    paths.chain(stage.plan.layout.replaced_routes.iter().map(move |own| {
        format!("stage {name}: HTTPRoute konfidence-stage-{name} replaces {own}; a policy that is not in your files has to name it too")
    }))
}

fn without_probe(stage: &RenderedStage, workload: &Object) -> Option<String> {
    let has_service = workload.is_workload() && stage.objects.iter().any(|service| service.selects(workload));
    let has_probe = workload.pods.containers.iter().any(|container| container.has_readiness_probe);
    (has_service && !has_probe).then(|| workload.title())
}

/// Describes an object that the account of the stage cannot write with the rights from `setup.yaml`.
fn beyond_account(stage: &RenderedStage, object: &Object) -> Option<String> {
    let reason = match object.namespace() {
        _ if object.is_cluster_wide() => "it has no namespace, and all stages of a cluster would share it".to_owned(),
        Some(other) if other != stage.namespace() => format!("it is in the namespace {other}"),
        _ => return None,
    };
    Some(format!("{} ({reason})", object.title()))
}

fn secrets(config: &Config) -> impl Iterator<Item = String> {
    let values = config.stages.iter().flat_map(|(_, stage)| &stage.secrets);
    let keys = config.stages.iter().filter_map(|(_, stage)| stage.sops_secret.as_ref());
    let values = values
        .map(|(path, source)| format!("Secret {} with the key {}, for the value {path}", source.name, source.key));
    values.chain(keys.map(|name| format!("Secret {name} with the keys of SOPS, such as identity.agekey")))
}

fn from_ci(config: &Config) -> impl Iterator<Item = String> {
    config.stages.iter().flat_map(|(name, stage)| {
        let values = stage.from_ci.values.keys().map(move |path| format!("stage {name}: the value {path}"));
        values.chain(stage.from_ci.secrets.keys().map(move |secret| format!("stage {name}: Secret {secret}")))
    })
}
