//! What a deployment would apply, and who applies it.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use crate::appliers::{Applier, Applies, Helm};
use crate::object::{Id, Object, Type};

/// The objects that a deployment would apply.
#[derive(Clone)]
pub struct Proposal {
    /// With Helm's hooks.
    pub(crate) objects: Vec<Object>,
    /// Those of them that differ between two renderings, with a mark in place of what differs.
    pub(super) generated: BTreeMap<Id, Object>,
    /// The command, if it is Helm's.
    pub(crate) helm: Option<Helm>,
    pub(super) other: Arc<dyn Applies>,
    /// That of the objects that name none.
    pub(crate) namespace: Option<String>,
    /// Whether it comes from a command line, so that the user and the options are the deployment's own.
    pub(crate) is_command: bool,
    /// What kubectl's dry run has printed, of which it prunes all that it does not apply.
    pub(super) pruned: Option<Vec<Object>>,
    pub(crate) unseen: Vec<String>,
    /// What Helm's dry run has printed.
    pub(super) release: serde_json::Value,
    /// The values that change nothing, each with the key that was probably meant.
    pub(crate) unused_values: Vec<(String, Option<String>)>,
    /// The keys that follow a comma in a `--set`, and so may be the tail of a secret.
    pub(crate) doubtful_keys: Vec<String>,
    pub(crate) definitions: Vec<Object>,
    pub(crate) minor: Option<u32>,
    pub(crate) checks_images: bool,
}

impl Proposal {
    /// Returns one for rendered `objects`. `namespace` is that of the objects that name none.
    pub fn of_files(objects: Vec<Object>, applier: Applier, namespace: Option<&str>) -> Self {
        Self {
            objects,
            generated: BTreeMap::new(),
            helm: None,
            other: applier.for_files(),
            namespace: namespace.map(str::to_owned),
            is_command: false,
            pruned: None,
            unseen: Vec::new(),
            release: serde_json::Value::Null,
            unused_values: Vec::new(),
            doubtful_keys: Vec::new(),
            definitions: Vec::new(),
            minor: None,
            checks_images: false,
        }
    }

    /// Adds something that the caller could not read, as a sentence without a full stop.
    pub fn add_unseen(&mut self, sentence: String) {
        self.unseen.push(sentence);
    }

    /// Adds CRDs that the cluster has and the files lack, by which custom resources are validated. Other objects are ignored.
    pub fn add_definitions(&mut self, objects: Vec<Object>) {
        self.definitions.extend(objects.into_iter().filter(|object| object.type_() == Type::CRD));
    }

    /// Says that the cluster runs Kubernetes 1.`minor`, so that an unknown field cannot be a newer one.
    pub fn set_kubernetes_minor(&mut self, minor: u32) {
        self.minor = Some(minor);
    }

    /// Has the forecast list its new images, which the caller then looks up.
    pub fn check_images(&mut self) {
        self.checks_images = true;
    }

    pub(crate) fn applier(&self) -> &dyn Applies {
        match &self.helm {
            Some(helm) => helm,
            None => &*self.other,
        }
    }

    /// Returns the object with a mark in place of each generated value, if it has one.
    pub(crate) fn without_generated(&self, object: &Object) -> Option<&Object> {
        self.generated.get(&Id::of(object, "", false))
    }
}

/// Shows no object, because those may have secrets.
impl fmt::Debug for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Proposal").field("applier", &self.applier().name()).finish_non_exhaustive()
    }
}
