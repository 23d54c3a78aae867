//! The object that deploys a version. A file's reader may only pass it on, as a Kustomization does to a HelmRelease.

use konfidence_sdk_base::located::{self, Node};
use konfidence_types::git::GitField;

use super::folders::Folders;
use super::readers::{Applier, Cluster};
use crate::observe::{GENERATORS, items, text};

/// The length of the hash that Kustomize appends to a generated name.
const HASH_LENGTH: usize = 10;

/// What a field is a part of.
pub(super) enum Owner {
    /// An Application, a HelmRelease or a Kustomization of Flux.
    Applier { kind: String, namespace: Option<String>, name: String },
    /// An ApplicationSet or a ResourceSet. If the field is in its template, all that it generates get the version.
    Generator { kind: String, name: String, is_in_template: bool },
    /// The ConfigMap, Secret or source of this name, to which an object of Flux refers.
    Input(String),
    /// A workload, a values file or a kustomization file.
    Other,
}

impl Owner {
    pub(super) fn of(field: &GitField, file: &str, folders: &Folders) -> Self {
        match folders.generated.get(&field.file) {
            Some(name) => Self::Input(name.clone()),
            None => Self::declared(field, file).unwrap_or(Self::Other),
        }
    }

    fn declared(field: &GitField, file: &str) -> Option<Self> {
        let documents = located::parse(file).ok()?;
        let title = field.document.as_ref().and_then(|title| title.split_once('/'));
        let document = documents.iter().find(|found| title.is_none_or(|(kind, name)| found.is_object(kind, name)))?;
        let metadata = |key| document.get("metadata")?.get(key).and_then(Node::text).map(str::to_owned);
        match document.get("kind")?.text()? {
            // Kustomize's own file has the kind Kustomization too, but no spec.
            kind @ ("Application" | "HelmRelease" | "Kustomization") if document.get("spec").is_some() => {
                Some(Self::Applier { kind: kind.into(), namespace: metadata("namespace"), name: metadata("name")? })
            }
            kind if GENERATORS.contains(&kind) => {
                let path = field.path.as_deref().unwrap_or_default();
                let is_in_template = path.starts_with("spec.template") || path.starts_with("spec.resources");
                Some(Self::Generator { kind: kind.into(), name: metadata("name")?, is_in_template })
            }
            "ConfigMap" | "Secret" | "OCIRepository" | "GitRepository" | "HelmChart" => {
                metadata("name").map(Self::Input)
            }
            _ => None,
        }
    }
}

impl Applier {
    fn is_generated_by(&self, [kind, namespace, name]: [&str; 3]) -> bool {
        let label = |key: &str| self.body.label(&format!("resourceset.fluxcd.controlplane.io/{key}"));
        let mut owners = self.body.metadata.owner_references.iter().flatten();
        (kind == "ResourceSet" && [label("namespace"), label("name")] == [Some(namespace), Some(name)])
            || (self.body.namespace() == namespace && owners.any(|owner| owner.kind == kind && owner.name == name))
    }

    fn refers_to(&self, [kind, namespace, name]: [&str; 3]) -> bool {
        let spec = &self.body.spec;
        let lists = [&spec["valuesFrom"], &spec["postBuild"]["substituteFrom"]].into_iter().flat_map(items);
        lists.chain([&spec["chartRef"], &spec["sourceRef"], &spec["chart"]["spec"]["sourceRef"]]).any(|reference| {
            let own_namespace = reference["namespace"].as_str().unwrap_or(self.body.namespace());
            [text(&reference["kind"]), own_namespace, text(&reference["name"])] == [kind, namespace, name]
        })
    }
}

/// Returns whether an object that git calls `declared` may be the `live` one, after an overlay has added its stage or a hash.
fn is_named(live: &str, declared: &str, stage: &str) -> bool {
    let unhashed = live
        .rsplit_once('-')
        .filter(|(_, hash)| hash.len() == HASH_LENGTH && !hash.contains(['a', 'e', 'i', 'o', 'u']));
    let live = unhashed.map_or(live, |(name, _)| name);
    live == declared || live == format!("{stage}-{declared}") || live == format!("{declared}-{stage}")
}

impl Cluster {
    /// Returns the appliers that the ApplicationSets and ResourceSets among `applied` have generated.
    fn generated(&self, applied: &[[&str; 3]]) -> Vec<String> {
        let generators: Vec<_> = applied.iter().filter(|[kind, ..]| GENERATORS.contains(kind)).collect();
        let is_generated = |applier: &Applier| generators.iter().any(|generator| applier.is_generated_by(**generator));
        self.appliers.iter().filter(|(_, applier)| is_generated(applier)).map(|(name, _)| name.clone()).collect()
    }

    /// Returns the appliers that deploy a field of `app`, whose file `reader` reads. Those of one group deploy it together.
    ///
    /// If it is not clear which generated objects get the version, the reader is the match. It confirms nothing, and holds no rollback.
    pub(super) fn deployers(&self, reader: &str, owner: &Owner, app: &str, stage: &str) -> Vec<Vec<String>> {
        let mut applied = self.appliers[reader].applied();
        let or_reader = |group: Vec<String>| vec![if group.is_empty() { vec![reader.into()] } else { group }];
        match owner {
            Owner::Generator { kind, name, is_in_template } => {
                applied.retain(|[live_kind, _, live_name]| live_kind == kind && is_named(live_name, name, stage));
                let generated = self.generated(&applied);
                return or_reader(if *is_in_template || generated.len() == 1 { generated } else { Vec::new() });
            }
            Owner::Applier { kind, namespace, name } => {
                applied.retain(|[live_kind, _, live_name]| live_kind == kind && is_named(live_name, name, stage));
                // An overlay may have replaced the namespace of the file.
                let is_in_namespace = |[_, live, _]: &[&str; 3]| Some(*live) == namespace.as_deref();
                if applied.iter().any(is_in_namespace) {
                    applied.retain(is_in_namespace);
                }
            }
            Owner::Input(name) => {
                applied.retain(|[_, _, live]| is_named(live, name, stage));
                let users = self.appliers.iter().filter(|(_, user)| applied.iter().any(|input| user.refers_to(*input)));
                return users.map(|(name, _)| vec![name.clone()]).collect();
            }
            Owner::Other => {
                let has = |kinds: &[&str]| applied.iter().any(|[kind, ..]| kinds.contains(kind));
                let has_workloads = has(&["Deployment", "StatefulSet", "DaemonSet", "CronJob", "Rollout"]);
                if has_workloads {
                    return vec![vec![reader.into()]];
                }
                if !has(&["Application", "HelmRelease"]) {
                    let mut generated = self.generated(&applied);
                    generated.retain(|name| is_named(self.appliers[name].body.name(), app, stage));
                    return or_reader(generated);
                }
                // The file patches a HelmRelease, or has the values of a chart that renders Applications.
                applied.retain(|[_, _, name]| is_named(name, app, stage));
            }
        }
        let names = applied.iter().map(|object| object.join("/")).filter(|name| self.appliers.contains_key(name));
        names.map(|name| vec![name]).collect()
    }
}
