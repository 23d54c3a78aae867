//! A rendered object, parsed into what the rules ask about it. Its JSON stays beside that, so unknown fields survive.
//!
//! | file | says |
//! |---|---|
//! | `kinds` | what each kind means |
//! | `guess` | what is guessed from names, images and ports |
//! | `operators` | in which fields an operator's database has its version, its sizes and its pods |
//! | `owner` | whose a live object is |
//! | `marks` | which annotations Konfidence gives it |
//! | `waivers` | which rules of the impact it waives |
//! | `pods` | what the pods of a workload or a Job use |
//! | `privileges` | what they need beyond the level `baseline` of Pod Security |
//! | `network` | what a Service selects, and where an Ingress or a route leads |
//! | `status` | what a live pod, workload or Job reports |
//! | `identity` `image` `view` | what identifies it, and its fields with their types |
//! | `likeness` | whether two are the same, although a server has filled in defaults |
//! | `store` `plan` | what is kept of a stateful workload, and what a vector says beside its objects |
//! | `json` | how single fields are read |

mod error;
pub mod guess;
mod identity;
mod image;
pub mod json;
mod kinds;
mod labels;
mod likeness;
mod marks;
mod network;
pub mod operators;
mod owner;
mod plan;
mod pods;
mod privileges;
mod source;
mod status;
mod store;
#[cfg(test)]
mod tests;
pub(crate) mod view;
mod waivers;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub use konfidence_sdk_base::images::{ImageRef, split_image};
use konfidence_sdk_base::yaml;
use kube::core::{ApiResource, GroupVersionKind, Selector, SelectorExt};
use serde_json::Value;

pub use self::error::ApplicationError;
pub use self::identity::{Id, Key, Type};
pub use self::image::visit_containers;
use self::json::{count, fields, items, text};
pub use self::kinds::{Kind, Property, RBAC, kinds_with};
pub(crate) use self::labels::LabelIndex;
pub use self::likeness::has_unknown;
pub(crate) use self::likeness::{covers, differs, is_unknown};
pub use self::marks::*;
pub use self::network::{Routing, Service};
pub use self::owner::Owner;
pub use self::plan::Plan;
pub use self::pods::{Container, Pods, visit_config_names};
pub(crate) use self::source::Source;
pub use self::store::{Store, size_of};
pub use self::waivers::{WAIVE, is_title};

/// Labels of pods, or a selector of a Service.
pub type Labels = BTreeMap<String, String>;

/// What stands in an object for a value that a chart generates.
pub const GENERATED: &str = "<generated>";
/// The annotation that says when Helm deletes a hook.
pub const HOOK_DELETION: &str = "helm.sh/hook-delete-policy";

/// One object of an application.
#[derive(Clone, Debug)]
pub struct Object {
    json: Value,
    /// Its group, its kind and its name, which every look-up needs.
    id: Id,
    pub(crate) source: Option<Arc<Source>>,
    /// The file or the template that it comes from.
    #[doc(hidden)]
    pub origin: String,
    #[doc(hidden)]
    pub content: Content,
    /// What one run of Helm has called it, if its name is generated.
    #[doc(hidden)]
    pub sample_name: Option<String>,
    #[doc(hidden)]
    pub kind: Kind,
    /// Whether it is a server's object that is compared with another such, so that both have all defaults.
    is_complete: bool,
    properties: Vec<Property>,
    /// Of all its containers, wherever they are.
    #[doc(hidden)]
    pub images: BTreeSet<String>,
    /// The names of the variables of those containers.
    #[doc(hidden)]
    pub variables: BTreeSet<String>,
    /// Empty unless it is a workload or a Job.
    #[doc(hidden)]
    pub pods: Pods,
    #[doc(hidden)]
    pub service: Option<Service>,
    #[doc(hidden)]
    pub routing: Option<Routing>,
    /// The pods that it protects, if it is a disruption budget.
    budget: Option<Selector>,
    /// The workload that it scales, if it is an autoscaler of any kind.
    #[doc(hidden)]
    pub scaling: Option<Scaling>,
    /// The workloads that it names, as the objects of operators do.
    targets: Vec<Target>,
}

/// How the content of an object in the cluster differs from the rendered one.
#[derive(serde::Serialize, serde::Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    Known,
    /// It differs only where it has the mark [`GENERATED`].
    Generated,
    /// It has a value from a Secret or from `lookup`, so it may differ anywhere.
    FromCluster,
}

#[derive(Clone, Debug)]
pub struct Scaling {
    pub target: Target,
    pub min: i32,
    pub max: i32,
}

/// A reference to a workload.
#[derive(Clone, Debug)]
pub struct Target {
    /// `None` stands for a Deployment.
    pub kind: Option<String>,
    pub name: String,
}

impl Scaling {
    fn parse(spec: &Value) -> Self {
        let [min, max] = ["minReplicas", "maxReplicas"].map(|field| count(&spec[field]).unwrap_or(1));
        Self { target: Target::parse(&spec["scaleTargetRef"]), min, max }
    }
}

impl Target {
    fn parse(reference: &Value) -> Self {
        Self { kind: reference["kind"].as_str().map(str::to_owned), name: text(&reference["name"]).to_owned() }
    }

    fn is(&self, workload: &Object) -> bool {
        self.name == workload.name() && self.kind.as_deref().unwrap_or("Deployment") == workload.kind_name()
    }
}

impl Object {
    /// Parses an object. `origin` is the file that messages name for it.
    pub fn new(mut json: Value, origin: &str) -> Self {
        let (kind, properties) = kinds::look_up(group_of(&json), text(&json["kind"]));
        let mut images = BTreeSet::new();
        let mut variables = BTreeSet::new();
        visit_containers(&mut json, &mut |container| {
            images.insert(text(&container["image"]).to_owned());
            variables.extend(items(&container["env"]).iter().map(|variable| text(&variable["name"]).to_owned()));
        });
        images.remove("");
        let has_pods = kind.is_workload() || kind == Kind::Job;
        let pods = json.get_mut("spec").filter(|_| has_pods).map(Pods::parse).unwrap_or_default();

        let spec = &json["spec"];
        let references = ["scaleTargetRef", "targetRef", "workloadRef"].into_iter().filter_map(|field| spec.get(field));
        Self {
            id: Type::of(text(&json["apiVersion"]), text(&json["kind"]))
                .named(text(&json["metadata"]["name"]))
                .within(""),
            origin: origin.into(),
            content: Content::Known,
            sample_name: None,
            source: None,
            is_complete: false,
            kind,
            images,
            variables,
            pods,
            service: (kind == Kind::Service).then(|| Service::parse(spec)),
            routing: properties.contains(&Property::Exposes).then(|| Routing::parse(spec)),
            budget: if kind == Kind::DisruptionBudget { json::selector(&spec["selector"]) } else { None },
            scaling: matches!(kind, Kind::Autoscaler | Kind::ScaledObject).then(|| Scaling::parse(spec)),
            targets: references.map(Target::parse).collect(),
            properties,
            json,
        }
    }

    /// Returns the objects of a text in YAML or JSON, as `kubectl apply` reads it. The items of a list take its place.
    ///
    /// # Errors
    /// If the text does not parse.
    pub fn parse_all(text: &str, origin: &str) -> Result<Vec<Self>, ApplicationError> {
        let documents = yaml::parse_leniently(text).map_err(|why| match unrendered(text) {
            Some((line, expression)) => format!(
                "{origin}: line {line} has {expression}, which nothing has filled in: run your generator first, and name the \
                 folder with its output; of a chart, name the folder with its Chart.yaml"
            ),
            None => format!("{origin}: {why}"),
        })?;
        Ok(Self::of_documents(documents, origin))
    }

    /// Returns all its fields.
    pub fn json(&self) -> &Value {
        &self.json
    }

    /// Returns its name.
    pub fn name(&self) -> &str {
        &self.id.name
    }

    /// Returns the namespace that it names, unless its kind has none.
    pub fn namespace(&self) -> Option<&str> {
        self.json["metadata"]["namespace"].as_str().filter(|name| !name.is_empty() && !self.is_cluster_wide())
    }

    /// Returns `KIND NAME`.
    pub fn title(&self) -> String {
        format!("{} {}", self.kind_name(), self.name())
    }

    /// Returns its kind, with the plural that such a name usually has.
    pub fn resource(&self) -> ApiResource {
        let version = self.api_version().rsplit('/').next().unwrap_or_default();
        ApiResource::from_gvk(&GroupVersionKind::gvk(self.group(), version, self.kind_name()))
    }

    /// Returns whether it is meant for a cluster, and is neither other data nor the config of a tool such as Skaffold.
    pub fn is_manifest(&self) -> bool {
        let has_type = self.json.get("apiVersion").is_some() || self.json.get("kind").is_some();
        has_type && !guess::is_group_of_tool(self.group())
    }

    /// Returns whether its kind has no namespace.
    pub fn is_cluster_wide(&self) -> bool {
        self.has(Property::ClusterWide)
    }

    /// Returns whether it is a workload that holds data: a StatefulSet, one with a claim, or a database.
    pub fn is_store(&self) -> bool {
        self.is_workload() && (self.is(Kind::StatefulSet) || self.pods.have_claim() || self.is_database())
    }
}

// What is hidden here is shared with the domain of applications, and is no part of the SDK's interface.
#[doc(hidden)]
impl Object {
    pub fn of_documents(mut documents: Vec<Value>, origin: &str) -> Vec<Self> {
        let mut objects = Vec::new();
        documents.reverse();
        while let Some(document) = documents.pop() {
            match document {
                Value::Null => {}
                Value::Array(all) => documents.extend(all.into_iter().rev()),
                mut list if json::text(&list["kind"]).ends_with("List") && list.get("items").is_some() => {
                    documents.extend(Some(list["items"].take()).filter(Value::is_array));
                }
                document => objects.push(Self::new(document, origin)),
            }
        }
        objects
    }

    /// Changes the JSON, and parses it again.
    pub fn edit<T>(&mut self, change: impl FnOnce(&mut Value) -> T) -> T {
        let mut json = self.json.take();
        let result = change(&mut json);
        *self = Self {
            content: self.content,
            is_complete: self.is_complete,
            source: self.source.take(),
            sample_name: self.sample_name.take(),
            ..Self::new(json, &self.origin)
        };
        result
    }

    /// Returns whether it is a workload that is declared to be a database, or else runs the very image of a known store.
    pub fn is_database(&self) -> bool {
        self.is_workload() && !self.database_containers().is_empty()
    }

    /// Returns the names of the containers whose program keeps the data of a database (D161).
    pub fn database_containers(&self) -> Vec<&str> {
        let known = self.pods.known_stores();
        match self.annotation(DATABASE) {
            Some("false") => Vec::new(),
            Some("true") if known.is_empty() => self.pods.containers_with_data(),
            _ => known,
        }
    }

    /// Returns the rules by which the pods of a workload must not share a node or a zone with others.
    pub fn repulsions(&self) -> &[Value] {
        let rules = &self.json["spec"]["template"]["spec"]["affinity"]["podAntiAffinity"];
        items(&rules["requiredDuringSchedulingIgnoredDuringExecution"])
    }

    /// Returns whether an annotation or a label has this value, in any case, as Flux reads its settings.
    pub fn is_set(&self, (name, value): (&str, &str)) -> bool {
        [self.annotation(name), self.label(name)].into_iter().flatten().any(|own| own.eq_ignore_ascii_case(value))
    }

    /// Returns whether an annotation is a list with commas that has this entry.
    pub(crate) fn lists(&self, annotation: &str, entry: &str) -> bool {
        self.annotation(annotation).is_some_and(|all| all.split(',').any(|own| own.trim().eq_ignore_ascii_case(entry)))
    }

    /// Returns whether it has a cluster's defaults, which the object that it is compared with lacks.
    pub fn is_live(&self) -> bool {
        !self.is_complete && !self.json["metadata"]["uid"].is_null()
    }

    /// Returns whether it is a store that was scaled to zero for its successor.
    pub fn is_stopped(&self) -> bool {
        self.annotation(STOPPED).is_some() && self.pods.replicas == Some(0)
    }

    pub fn api_version(&self) -> &str {
        text(&self.json["apiVersion"])
    }

    pub fn group(&self) -> &str {
        group_of(&self.json)
    }

    pub fn kind_name(&self) -> &str {
        &self.id.kind
    }

    pub fn annotation(&self, name: &str) -> Option<&str> {
        self.json["metadata"]["annotations"][name].as_str()
    }

    pub fn label(&self, name: &str) -> Option<&str> {
        self.json["metadata"]["labels"][name].as_str()
    }

    pub fn is(&self, kind: Kind) -> bool {
        self.kind == kind
    }

    pub fn has(&self, property: Property) -> bool {
        self.properties.contains(&property)
    }

    pub fn is_workload(&self) -> bool {
        self.kind.is_workload()
    }

    /// Returns whether it is this very one of `objects`, and not merely equal to one.
    pub fn is_among(&self, objects: &[&Self]) -> bool {
        objects.iter().any(|other| std::ptr::eq(*other, self))
    }

    /// Returns whether Helm gives it other content in the cluster.
    pub fn varies(&self) -> bool {
        self.content != Content::Known
    }

    /// Returns whether SOPS has encrypted it.
    pub fn is_encrypted(&self) -> bool {
        self.json["sops"].is_object()
    }

    /// Returns the keys and the texts of a ConfigMap or a Secret. One that is no text is left as it is written.
    pub fn entries(&self) -> Vec<(&str, String)> {
        let mut entries = Vec::new();
        for field in ["data", "stringData"].into_iter().filter(|_| matches!(self.kind, Kind::ConfigMap | Kind::Secret))
        {
            for (key, value) in fields(&self.json[field]) {
                let decoded = (field == "data" && self.is(Kind::Secret)).then(|| json::decoded(text(value))).flatten();
                entries.push((key.as_str(), decoded.unwrap_or_else(|| text(value).to_owned())));
            }
        }
        entries
    }

    /// Returns whether a ConfigMap or a Secret has any entry.
    pub fn has_data(&self) -> bool {
        ["data", "stringData", "binaryData"].iter().any(|field| fields(&self.json[field]).next().is_some())
    }

    /// Returns whether this may be an operator's store: its kind is not built in, and it is not about a workload or a Gateway.
    pub fn may_be_managed_store(&self) -> bool {
        let is_attached = |field: &&str| !self.json["spec"][field].is_null();
        !kinds::is_built_in(self.group())
            && !["scaleTargetRef", "targetRef", "parentRefs", "template"].iter().any(is_attached)
    }

    /// Returns whether a release waits for its status, as for that of a bare pod or of an operator's object.
    pub fn has_readiness(&self) -> bool {
        self.is(Kind::Pod)
            || !(kinds::is_built_in(self.group()) || self.has(Property::Stateless) || self.is_cluster_wide())
    }

    /// Returns whether an operator may create a Secret or a Service for it.
    pub fn may_make_objects(&self) -> bool {
        let is_known = self.has(Property::Stateless) || self.has(Property::Disposable) || self.is_cluster_wide();
        !kinds::is_built_in(self.group()) && !is_known
    }

    /// Returns whether it is a database of an operator, or of a kind about which nothing is known.
    pub fn may_hold_data(&self) -> bool {
        self.has(Property::HoldsData) || self.properties.is_empty()
    }

    /// Returns the phases in which Helm runs it, if it is a hook.
    pub fn hook(&self) -> Option<&str> {
        self.annotation("helm.sh/hook")
    }

    /// Returns whether this is a hook that Helm may delete: a stateless one, or a Secret that exists only while hooks run.
    pub fn is_disposable_hook(&self) -> bool {
        let is_temporary = self.annotation(HOOK_DELETION).is_some_and(|policy| policy.contains("hook-succeeded"));
        let holds_no_data =
            self.has(Property::Stateless) || self.is(Kind::Pod) || (self.is(Kind::Secret) && is_temporary);
        self.hook().is_some() && holds_no_data
    }

    /// Returns whether this is a Service whose selector fits the pods of `workload`.
    pub fn selects(&self, workload: &Self) -> bool {
        self.service.as_ref().is_some_and(|service| service.selects(&workload.pods.labels))
    }

    /// Returns whether this is a disruption budget that covers the pods of `workload`.
    pub fn protects(&self, workload: &Self) -> bool {
        workload.is_workload() && self.budget.as_ref().is_some_and(|selector| selector.matches(&workload.pods.labels))
    }

    /// Returns whether this is an autoscaler of `workload`.
    pub fn scales(&self, workload: &Self) -> bool {
        self.scaling.as_ref().is_some_and(|scaling| scaling.target.is(workload))
    }

    /// Returns whether a field of its spec names `workload`.
    pub fn refers_to(&self, workload: &Self) -> bool {
        self.targets.iter().any(|target| target.is(workload))
    }

    /// Returns whether its pods use `config`, which is a ConfigMap or a Secret.
    pub fn uses(&self, config: &Self) -> bool {
        self.pods.config.iter().any(|(kind, name)| config.is(*kind) && config.name() == name)
    }
}

fn group_of(object: &Value) -> &str {
    text(&object["apiVersion"]).split_once('/').map_or("", |(group, _)| group)
}

/// Returns the number of the first line with a `{{ … }}`, and that expression, if the text would parse without those (D256).
fn unrendered(text: &str) -> Option<(usize, &str)> {
    let mut found = None;
    let mut filled = String::new();
    for (number, line) in (1..).zip(text.lines()) {
        let mut rest = line;
        // A line that is only an instruction, such as `{{- end }}`, leaves nothing behind.
        let is_instruction = line.trim_start().starts_with("{{") && line.trim_end().ends_with("}}");
        while let Some(expression) = json::expression_in(rest).filter(|_| !line.trim_start().starts_with('#')) {
            found.get_or_insert((number, expression));
            let (before, after) = rest.split_once(expression).unwrap_or_default();
            filled.extend([before, "x"].into_iter().filter(|_| !is_instruction));
            rest = after;
        }
        filled.extend([rest, "\n"]);
    }
    found.filter(|_| yaml::parse_leniently(&filled).is_ok())
}
