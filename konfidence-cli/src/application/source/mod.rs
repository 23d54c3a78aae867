//! From the files of an application to the objects of one stage, as they will run (D2 to D8).

mod chart;
mod generated;
mod manifests;
mod package;
mod program;
pub(super) mod values;

use std::collections::BTreeSet;
use std::path::Path;
use std::thread;

use konfidence_sdk::naming::fnv;
use konfidence_sdk::registry::Artifact;
use konfidence_sdk::registry::application::{Chart, MAX_BYTES, Patch, Pin, Plan, pin_images};
use serde_json::{Value, json};

pub(super) use self::generated::GENERATED;
pub(super) use self::manifests::{has_kustomization, unread_folders};
use self::package::Package;
use super::config::{Config, Stage};
use super::layout;
use super::objects::{HOOK_DELETION, Object, items, text};
use crate::failure::Failure;
use crate::manifest;

/// A migration's Job gets a suffix of nine characters, and its name becomes a label.
const MAX_MIGRATION_NAME: usize = 54;

/// One stage of an application.
#[derive(Debug, Default)]
pub(super) struct Rendered {
    pub(super) stage: String,
    /// The cluster whose agent runs it.
    pub(super) cluster: Option<String>,
    /// Its entry `route`.
    pub(super) route: Option<super::config::Route>,
    pub(super) objects: Vec<Object>,
    /// It has no images until they are pinned.
    pub(super) plan: Plan,
    /// The packed chart.
    pub(super) chart: Option<Artifact>,
    pub(super) chart_name: String,
    /// The Namespace that was among the objects.
    pub(super) own_namespace: Option<Value>,
    /// The namespace that the manifests name, if they were moved from it.
    pub(super) moved_from: Option<String>,
    /// The Secrets that the chart fills anew with every upgrade.
    pub(super) regenerated: Vec<String>,
    /// The host names of the stage's route.
    pub(super) hosts: Vec<String>,
    pub(super) warnings: Vec<String>,
}

/// Renders the stages side by side, or only the one named.
pub(super) fn render(config: &Config, only: Option<&str>) -> Result<Vec<Rendered>, Failure> {
    let package = config.chart.as_ref().map(|chart| Package::read(&config.locate(&chart.path))).transpose()?;
    let stages = config.stages.0.iter().filter(|(name, _)| only.is_none_or(|only| only == name));
    let rendered = in_parallel(stages.collect(), |(name, stage)| {
        let rendered = render_stage(config, package.as_ref(), name, stage);
        let rendered = rendered.map(|it| Rendered { cluster: stage.cluster.clone(), route: stage.route.clone(), ..it });
        rendered.map_err(|why| Failure::Other(format!("stage {name}: {why}")))
    });
    let rendered = rendered.into_iter().collect::<Result<Vec<_>, _>>()?;
    if only.is_none() {
        layout::check_together(config, &rendered).map_err(Failure::Other)?;
    }
    let lacking = |name: &&String| rendered.iter().all(|stage| !stage.plan.migrations.contains(name));
    match config.migrations.iter().find(lacking).filter(|_| only.is_none()) {
        Some(name) => Err(Failure::Other(format!(
            "no stage has a Job {name}: correct `migrations`, which takes the name as it is rendered"
        ))),
        None => Ok(rendered),
    }
}

fn in_parallel<T: Send, R: Send>(inputs: Vec<T>, work: impl Fn(T) -> R + Sync) -> Vec<R> {
    thread::scope(|scope| {
        let threads: Vec<_> = inputs.into_iter().map(|input| scope.spawn(|| work(input))).collect();
        threads.into_iter().map(|it| it.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))).collect()
    })
}

fn render_stage(config: &Config, package: Option<&Package>, name: &str, stage: &Stage) -> Result<Rendered, String> {
    let plan = Plan::new(config.namespace(name, stage), config.timeout());
    let mut rendered = Rendered { stage: name.into(), plan, ..Rendered::default() };
    match package {
        Some(package) => chart::render(config, package, stage, &mut rendered)?,
        None => manifests::render(config, stage, &mut rendered)?,
    }
    rendered.drop_namespaces();
    rendered.check()?;
    rendered.take_migrations(&config.migrations)?;
    rendered.adapt();
    rendered.keep_hooks();
    let kept = rendered.objects.iter().filter(|it| !it.is_pruned() && it.hook().is_none());
    rendered.plan.kept = kept.map(Object::title).collect();
    layout::lay_out(&config.side_by_side, stage.route.as_ref(), &mut rendered)?;
    Ok(rendered)
}

/// Returns the objects of a text, with the items of lists in their place.
pub(super) fn parse(text: &str, origin: &str) -> Result<Vec<Object>, String> {
    let mut documents = manifest::parse_leniently(text).map_err(|why| format!("{origin}: {why}"))?;
    let mut objects = Vec::new();
    documents.reverse();
    while let Some(mut json) = documents.pop() {
        match &mut json {
            Value::Null => {}
            Value::Array(all) => documents.extend(all.drain(..).rev()),
            list if self::text(&list["kind"]).ends_with("List") && list.get("items").is_some() => {
                documents.extend(items(&list["items"]).iter().rev().cloned());
            }
            _ => objects.push(Object::new(json, origin)),
        }
    }
    Ok(objects)
}

/// Refuses a link that leaves `folder`, because its content would be pushed without the user's knowledge.
fn check_link(path: &Path, folder: &Path) -> Result<(), String> {
    if !path.is_symlink() {
        return Ok(());
    }
    match (path.canonicalize(), folder.canonicalize()) {
        (Ok(target), Ok(folder)) if target.starts_with(&folder) => Ok(()),
        (Ok(_), _) => Err(format!("the link {} leaves {}: replace it by a copy", path.display(), folder.display())),
        (Err(error), _) => Err(format!("the link {} leads nowhere ({error}): remove it", path.display())),
    }
}

fn too_large(what: &dyn std::fmt::Display) -> String {
    format!("{what} has more than {} MiB: leave out what the application does not need", MAX_BYTES >> 20)
}

impl Rendered {
    /// D4: the landscape owns the namespace, and no release may change or delete it.
    fn drop_namespaces(&mut self) {
        let own = self.moved_from.as_ref().unwrap_or(&self.plan.namespace).clone();
        for namespace in self.objects.extract_if(.., |it| it.is("", &["Namespace"])).collect::<Vec<_>>() {
            let deletion =
                json!({"$patch": "delete", "apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "any"}});
            patch(self.plan.chart.as_mut(), &namespace, &deletion);
            if namespace.name() == own {
                self.own_namespace = Some(namespace.json);
            }
        }
    }

    fn check(&self) -> Result<(), String> {
        let mut seen = std::collections::BTreeMap::new();
        for object in &self.objects {
            let (origin, title) = (&object.origin, object.title());
            if object.kind().is_empty() || text(&object.json["apiVersion"]).is_empty() {
                return Err(format!("{origin}: an object lacks apiVersion or kind: add them, or remove it"));
            }
            if object.name().is_empty() {
                return Err(format!("{origin}: a {} has no metadata.name: give it one", object.kind()));
            }
            if object.group().ends_with("toolkit.fluxcd.io") || object.group() == "konfidence.cloud" {
                return Err(format!(
                    "{origin}: {title} is an object of Flux or Konfidence, which would act with their rights: remove it, \
                     and have an admin apply it"
                ));
            }
            // A chart may have an object once for each phase of its hooks.
            let namespace = object.namespace().unwrap_or(&self.plan.namespace);
            if let Some(first) = seen.insert((object.group(), title.clone(), namespace, object.hook()), origin) {
                return Err(format!(
                    "{title} is defined twice, in {first} and in {origin}: remove one, or list the files to apply"
                ));
            }
        }
        if self.objects.is_empty() { Err("there is no object: check the paths and the values".into()) } else { Ok(()) }
    }

    /// D5
    fn take_migrations(&mut self, names: &[String]) -> Result<(), String> {
        let mut taken = BTreeSet::new();
        for name in names.iter().filter(|name| taken.insert(*name)) {
            let Some(job) = self.objects.iter().find(|it| it.is_job() && it.name() == name) else { continue };
            let mistake = match job.hook().filter(|_| self.plan.chart.is_some()) {
                Some(_) => "is a hook, which Helm runs by itself: remove it from `migrations`",
                None if job.varies => {
                    "has a generated or secret value: take that from a Secret, or make the Job a hook"
                }
                None if name.len() > MAX_MIGRATION_NAME => "has a name of more than 54 characters: shorten it",
                None => {
                    follow_revision(self.plan.chart.as_mut(), job, &self.objects);
                    self.plan.migrations.push(name.clone());
                    continue;
                }
            };
            return Err(format!("the migration {name} {mistake}"));
        }
        Ok(())
    }

    /// D6: the changes without which a release in place would reset a workload, or fail on a Job or repeat it.
    fn adapt(&mut self) {
        let (all, chart) = (self.objects.clone(), &mut self.plan.chart);
        for object in &mut self.objects {
            let is_scaled = object.is_scaled_by(&all);
            let is_migration = object.is_job() && self.plan.migrations.iter().any(|name| name == object.name());
            let needs_no_ttl = is_migration || (object.is_job() && chart.is_none());
            for (field, applies) in [("replicas", is_scaled), ("ttlSecondsAfterFinished", needs_no_ttl)] {
                let spec = object.json.get_mut("spec").and_then(Value::as_object_mut).filter(|_| applies);
                if spec.and_then(|spec| spec.remove(field)).is_some() {
                    let (api_version, kind) = (&object.json["apiVersion"], object.kind());
                    let removal = json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": "any"}, "spec": {field: null}});
                    patch(chart.as_mut(), object, &removal);
                }
            }
            if let Some(chart) = chart {
                chart.applies_on_server |= is_scaled;
            }
        }
    }

    /// D30: Helm deletes a hook before it creates it again, also one that is marked `keep`. It knows no policy `never`, and
    /// deletes a hook only by those that it knows.
    fn keep_hooks(&mut self) {
        let Some(chart) = &mut self.plan.chart else { return };
        for object in self.objects.iter_mut().filter(|it| it.hook().is_some() && !it.is_disposable_hook()) {
            let annotations = json!({HOOK_DELETION: "never"});
            object.json["metadata"]["annotations"][HOOK_DELETION] = "never".into();
            let (api_version, kind) = (&object.json["apiVersion"], object.kind());
            let kept = json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": "any", "annotations": annotations}});
            patch(Some(chart), object, &kept);
            chart.applies_on_server = true;
            if !object.is("", &["PersistentVolumeClaim", "Secret"]) {
                self.warnings.push(format!(
                    "{} is a hook that may hold data, so it is updated and never created anew: to run it with each release, make it a Job",
                    object.title()
                ));
            }
        }
    }

    /// Sets the images. Helm cannot change the pods of a Job, so a chart's other Jobs are named after their content (D6).
    pub(super) fn pin(&mut self, pins: Vec<Pin>) {
        self.plan.images = pins;
        layout::name_copy(self);
        let Plan { chart: Some(chart), migrations, images, .. } = &mut self.plan else { return };
        let jobs = self.objects.iter().filter(|it| it.is_job() && it.hook().is_none());
        for job in jobs.filter(|job| !migrations.iter().any(|name| name == job.name())) {
            let mut spec = job.json["spec"].clone();
            pin_images(&mut spec, images);
            let name = format!("{:.MAX_MIGRATION_NAME$}-{}", job.name(), fnv(&spec.to_string(), 8));
            patch(Some(chart), job, &json!([{"op": "replace", "path": "/metadata/name", "value": name}]));
        }
    }
}

/// D5: a Job that is named after the release's revision has a 1 here, and another number in the cluster. It gets this name
/// there too, or Helm would run it a second time.
fn follow_revision(chart: Option<&mut Chart>, job: &Object, all: &[Object]) {
    if let Some((chart, name)) = chart.zip(in_any_revision(job, all)) {
        let patch = json!([{"op": "replace", "path": "/metadata/name", "value": job.name()}]);
        chart.patches.push(Patch::new("Job", &name, &patch));
    }
}

/// Returns the pattern of the names that such a Job has in the cluster.
pub(super) fn in_any_revision(job: &Object, all: &[Object]) -> Option<String> {
    let parts = job.name().split('-').map(|part| if part == "1" { "[0-9]+".into() } else { regex::escape(part) });
    let name = parts.collect::<Vec<_>>().join("-");
    let any_revision = regex::Regex::new(&format!("^{name}$")).ok()?;
    let is_alone = all.iter().filter(|it| it.is_job() && any_revision.is_match(it.name())).count() == 1;
    (is_alone && name.contains('[')).then_some(name)
}

/// Has Flux make a change to what Helm renders in the cluster. Manifests are stored as they were changed.
fn patch(chart: Option<&mut Chart>, object: &Object, patch: &Value) {
    if let Some(chart) = chart {
        chart.patches.push(Patch::new(object.kind(), object.name(), patch));
    }
}
