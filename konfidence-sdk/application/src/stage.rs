//! One stage of an application, with its objects as they will run.

use std::sync::Arc;

use konfidence_sdk_core::helm::Release;
use konfidence_sdk_core::registry::Artifact;
use serde_json::Value;

use crate::config::{Config, Route};
use crate::format::layout::{CopyLayout, ID_LENGTH};
use crate::format::{Patch, StagePlan};
use crate::object::{Edit, Kind, Object, Patching};

/// One stage of an application. [`of_manifests`](Self::of_manifests) and `chart::Rendering` make one.
#[derive(Clone, Debug)]
pub struct RenderedStage {
    pub(crate) name: String,
    pub(crate) follows: Option<String>,
    pub(crate) takes_own_pushes: bool,
    pub(crate) cluster: Option<String>,
    pub(crate) installation: String,
    pub(crate) route: Option<Route>,
    pub(crate) objects: Vec<Object>,
    /// What Helm installs in a first release, if the chart renders that differently. These are never stored.
    pub(crate) first_objects: Vec<Object>,
    /// The entries of `neededEarly`.
    pub(crate) needed_early: Vec<String>,
    /// `None` unless it is a chart that reads `.Capabilities`.
    pub(crate) helm_run: Option<Arc<HelmRun>>,
    /// It has no images until they are pinned.
    pub(crate) plan: StagePlan,
    pub(crate) packed_chart: Option<Artifact>,
    pub(crate) chart_name: String,
    /// The Namespace that was among the objects.
    pub(crate) own_namespace: Option<Value>,
    /// The namespace that the manifests name, if they were moved from it.
    pub(crate) moved_from: Option<String>,
    /// The names of the Secrets that the chart fills anew with every upgrade.
    pub(crate) regenerated: Vec<String>,
    /// The objects outside of its namespace that the set-up file has in place of the vector.
    pub(crate) for_admin: Vec<Object>,
    /// The packed files of a chart that look secret.
    pub(crate) secret_files: Vec<String>,
    /// The paths in `secrets` that change nothing.
    pub(crate) idle_secrets: Vec<String>,
    pub(crate) has_definitions: bool,
    pub(crate) hosts: Vec<String>,
    /// The HTTPRoutes with the redirects that go with its route.
    pub(crate) redirects: Vec<Value>,
    pub(crate) warnings: Vec<String>,
}

/// The run of Helm that gave the objects of a stage, kept to repeat it for a real cluster.
#[derive(Debug)]
pub(crate) struct HelmRun {
    pub(crate) release: Release,
    /// As Helm gave them, with the generated values hidden.
    pub(crate) objects: Vec<Object>,
    /// The lines of the chart that ask for an API.
    pub(crate) questions: String,
}

impl RenderedStage {
    /// Returns the stage `name` of `config`, without objects.
    pub(crate) fn empty(config: &Config, name: &str) -> Result<Self, String> {
        let entry = config.stage(name)?;
        Ok(Self {
            name: name.into(),
            follows: config.source_of(name).map(str::to_owned),
            takes_own_pushes: entry.takes_own_pushes(),
            cluster: entry.cluster.clone(),
            installation: config.installation_of(entry).to_owned(),
            route: entry.route.clone(),
            plan: StagePlan {
                landscape_namespace: entry.landscape_namespace.clone(),
                keeps_changes: config.drift_correction == Some(false),
                ..StagePlan::new(config.namespace(name, entry), config.timeout())
            },
            objects: Vec::new(),
            first_objects: Vec::new(),
            needed_early: config.needed_early.clone(),
            helm_run: None,
            packed_chart: None,
            chart_name: String::new(),
            own_namespace: None,
            moved_from: None,
            regenerated: Vec::new(),
            for_admin: Vec::new(),
            secret_files: Vec::new(),
            idle_secrets: Vec::new(),
            has_definitions: false,
            hosts: Vec::new(),
            redirects: Vec::new(),
            warnings: Vec::new(),
        })
    }

    /// Returns its name, which is also that of its Stage and its Landscape.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the stage whose vectors it gets, or `None` if it takes pushes.
    pub fn follows(&self) -> Option<&str> {
        self.follows.as_deref()
    }

    /// Returns whether it has `from: push`.
    pub fn takes_own_pushes(&self) -> bool {
        self.takes_own_pushes
    }

    /// Returns the namespace in which it runs.
    pub fn namespace(&self) -> &str {
        &self.plan.namespace
    }

    /// Returns the namespace of its Stage, of Flux's objects and of their account.
    pub fn landscape_namespace(&self) -> &str {
        self.plan.landscape()
    }

    /// Returns whether those two namespaces differ, so that it may have neighbours.
    pub fn is_shared(&self) -> bool {
        self.plan.is_shared()
    }

    /// Returns whether a live `pod` belongs to one of its workloads or Jobs, and not to a neighbour.
    pub fn has_pod(&self, pod: &Object) -> bool {
        let owner = pod.pod_owner().unwrap_or_default();
        // A copy and a migration have a suffix, which a neighbour's with the same name has too.
        let stem = owner.rsplit_once('-').filter(|(_, suffix)| suffix.len() == ID_LENGTH).map(|(stem, _)| stem);
        let has_image = |own: &Object| {
            let pinned = |image: &String| self.plan.images.iter().find(|pin| pin.from == *image).map(|pin| &pin.to);
            own.images.iter().any(|image| pod.images.contains(pinned(image).unwrap_or(image)))
        };
        let is_owner = |own: &Object| own.title() == owner || (stem == Some(&own.title()) && has_image(own));
        !self.is_shared() || self.objects_of_any_release().any(is_owner)
    }

    /// Returns the cluster whose agent runs it, or `None` for that of Konfidence's controllers.
    pub fn cluster(&self) -> Option<&str> {
        self.cluster.as_deref()
    }

    /// Returns the Helm release of Konfidence that deploys it, as `NAMESPACE/RELEASE`.
    pub fn installation(&self) -> &str {
        &self.installation
    }

    /// Returns its entry `route`.
    pub fn route(&self) -> Option<&Route> {
        self.route.as_ref()
    }

    /// Returns the host names of its route.
    pub fn hosts(&self) -> &[String] {
        &self.hosts
    }

    /// Returns all its objects, with the images that the files name.
    pub fn objects(&self) -> &[Object] {
        &self.objects
    }

    /// Returns its objects, and then those of a chart that renders a first release differently. So one may come twice.
    pub fn objects_of_any_release(&self) -> impl Iterator<Item = &Object> {
        self.objects.iter().chain(&self.first_objects)
    }

    /// Returns what the deployer is told about it.
    pub fn plan(&self) -> &StagePlan {
        &self.plan
    }

    /// Returns what its author should know, although it can be released.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Adds a warning, such as one about a file that was not read.
    pub fn warn(&mut self, warning: String) {
        self.warnings.push(warning);
    }

    pub(crate) fn is_chart(&self) -> bool {
        self.plan.chart.is_some()
    }

    pub(crate) fn copy(&self) -> Option<&CopyLayout> {
        self.plan.layout.copy.as_ref()
    }

    /// Returns the phases in which Helm runs `object`. Among manifests, the annotation of a hook means nothing.
    pub(crate) fn hook_of<'a>(&self, object: &'a Object) -> Option<&'a str> {
        object.hook().filter(|_| self.is_chart())
    }

    pub(crate) fn has_in_namespace(&self, object: &Object) -> bool {
        object.namespace().is_none_or(|namespace| namespace == self.namespace())
    }

    /// Returns the objects that are installed in its namespace. A chart's hooks are not among them.
    pub(crate) fn installed(&self) -> Vec<&Object> {
        self.objects.iter().filter(|object| self.has_in_namespace(object) && self.hook_of(object).is_none()).collect()
    }

    pub(crate) fn job(&self, name: &str) -> Option<&Object> {
        self.objects.iter().find(|object| object.is(Kind::Job) && object.name() == name)
    }

    pub(crate) fn is_migration(&self, object: &Object) -> bool {
        object.is(Kind::Job) && self.plan.migrations.iter().any(|name| name == object.name())
    }

    /// Returns whether the deployer runs `object` by itself, before or after the update.
    pub(crate) fn runs_apart(&self, object: &Object) -> bool {
        self.is_migration(object) || (object.is(Kind::Job) && self.plan.later_jobs().any(|name| name == object.name()))
    }

    /// Changes the object at `index`, and has Flux do the same to what Helm renders.
    pub(crate) fn amend(&mut self, index: usize, edits: Vec<Edit>) {
        if !edits.is_empty() {
            let patch = self.objects[index].amend(edits);
            self.patch_chart([patch]);
        }
    }

    pub(crate) fn is_autoscaled(&self, workload: &Object) -> bool {
        self.objects.iter().any(|object| object.scales(workload))
    }

    /// Has Flux change what Helm renders in the cluster. Manifests need no patch, because they are stored as they were changed.
    pub(crate) fn patch_chart(&mut self, patches: impl IntoIterator<Item = Patch>) {
        if let Some(chart) = &mut self.plan.chart {
            chart.patches.extend(patches);
        }
    }
}

/// The label by which a namespace enforces a level of Pod Security.
pub(crate) const ENFORCE: &str = "pod-security.kubernetes.io/enforce";

/// Returns which object of a stage needs what beyond the level `baseline`.
pub(crate) fn privilege_of(stage: &RenderedStage) -> Option<String> {
    stage.objects_of_any_release().find_map(|object| Some(format!("{} needs {}", object.title(), object.privilege()?)))
}
