//! How `push` has divided the objects of a stage (D50, D51). The deployer never reads the objects, and patches them by this.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::list;
use konfidence_types::delivery::RuleOptions;
use konfidence_types::deployer::COPY_LABEL;
use serde::{Deserialize, Serialize};

use super::Patch;

/// Number of characters of a copy's id.
pub const ID_LENGTH: usize = 8;

/// Labels of pods, or a selector of a Service.
pub type Labels = BTreeMap<String, String>;

/// The Services, the paths and the copy of one stage. Every vector has one, because the next vector may run beside it.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
#[non_exhaustive]
pub struct Layout {
    /// The Services that select a workload, by name.
    pub services: BTreeMap<String, Service>,
    /// By the name of their Deployment.
    pub autoscalers: BTreeMap<String, Autoscaler>,
    /// The objects that only Helm can render, as `KIND NAME`.
    pub generated: BTreeSet<String>,
    /// The Service and the port of each path prefix of the stage's route.
    pub paths: BTreeMap<String, (String, i32)>,
    /// What the route does besides forwarding, by the path prefix.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub path_options: BTreeMap<String, PathOptions>,
    /// The application's own HTTPRoutes that this route replaces.
    pub replaced_routes: Vec<String>,
    /// `None`: everything is updated in place.
    pub copy: Option<CopyLayout>,
}

/// What the stage's route does with the requests of one path.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct PathOptions {
    /// Whether the Service gets them without the prefix.
    pub strips: bool,
    /// Their timeout, headers and cross-origin rules.
    pub rule: RuleOptions,
}

/// A Service of the application.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct Service {
    /// As the files have it.
    pub selector: Labels,
    /// What it selects, as `KIND NAME`.
    pub workloads: BTreeSet<String>,
    /// Its TCP ports.
    pub ports: Vec<i32>,
}

/// A `HorizontalPodAutoscaler` of a Deployment.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Autoscaler {
    /// Its own name.
    pub name: String,
    /// Minimum number of replicas.
    pub min: i32,
    /// Maximum number of replicas.
    pub max: i32,
}

/// The part that exists once for each vector. All names are those of the application, without the suffix.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct CopyLayout {
    /// A hash of the stage's content, so a vector that returns finds its pods if they still run.
    pub id: String,
    /// By their name.
    pub deployments: BTreeMap<String, Deployment>,
    /// The Services that have a copy. A headless one has none.
    pub services: BTreeSet<String>,
    /// The hooks of a chart that run as migrations, in their order.
    pub hooks: Vec<String>,
    /// The patches that take the copied workloads and those hooks out of the part that is updated in place.
    pub patches: Vec<Patch>,
    /// Those of [`Layout::generated`] that have to exist before its pods start.
    pub needs: BTreeSet<String>,
}

/// A Deployment that runs side by side.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct Deployment {
    /// The labels of its pods.
    pub labels: Labels,
    /// `None`: the files name no count.
    pub replicas: Option<i32>,
}

impl Layout {
    /// Returns whether it says nothing, as in a vector that was pushed without a layout.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the selector by which a Service reaches the pods of the copy alone, if its workloads are copied.
    pub fn selector_of_copy(&self, service: &str) -> Option<Labels> {
        let (service, copy) = self.services.get(service).zip(self.copy.as_ref())?;
        // A selector may also fit pods that lack the Service's port.
        let leads_to_copy =
            copy.deployments.keys().any(|name| service.workloads.contains(&format!("Deployment {name}")));
        (leads_to_copy && copy.is_selected_by(service)).then(|| service.narrowed_to(&copy.id))
    }
}

impl Service {
    /// Returns its selector for the pods whose label of a copy has this value.
    pub fn narrowed_to(&self, value: &str) -> Labels {
        self.selector.clone().into_iter().chain([(COPY_LABEL.into(), value.into())]).collect()
    }
}

impl CopyLayout {
    /// Returns the name of the copy of an object.
    pub fn name_of(&self, name: &str) -> String {
        format!("{name}-{}", self.id)
    }

    /// Lists its Deployments.
    pub fn names(&self) -> String {
        list(&self.deployments.keys().collect::<Vec<_>>(), ", ")
    }

    /// Returns whether `service`, of any vector, would select one of its pods.
    pub fn is_selected_by(&self, service: &Service) -> bool {
        let has_all = |labels: &Labels| service.selector.iter().all(|(name, value)| labels.get(name) == Some(value));
        self.deployments.values().any(|deployment| has_all(&deployment.labels))
    }
}
