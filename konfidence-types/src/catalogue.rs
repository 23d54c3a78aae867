//! The catalogue of kinds: our own, and those of others that a domain reads or writes.
//!
//! The definitions to install, the kinds of the store in memory and those of the command line all come from here.
//!
//! ```
//! use konfidence_types::{Stage, catalogue};
//!
//! let stage = catalogue::of::<Stage>().unwrap();
//! assert_eq!((stage.noun.as_str(), stage.short_names), ("stage", &["kst"][..]));
//! assert!(stage.is_ours() && stage.is_namespaced);
//! ```

use std::any::TypeId;
use std::sync::{Arc, LazyLock, OnceLock};

use k8s_openapi::api::core::v1::{ConfigMap, Namespace, PersistentVolumeClaim, Secret};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::core::{ApiResource, ClusterResourceScope, CustomResourceExt, Resource};

use crate::kratix::{PromiseRevision, ResourceBinding};
use crate::upgrade::{UpgradePlan, UpgradeRun};
use crate::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};

/// The kinds that each domain adds, in the order in which help texts list them.
const DOMAINS: &[fn() -> Vec<Kind>] = &[
    promotion,
    landscape,
    upgrade,
    assembly,
    crate::delivery::kinds,
    crate::pipeline::kinds,
    crate::deployer::kinds,
    crate::policy::kinds,
    crate::history::kinds,
    crate::notification::kinds,
    crate::cluster::kinds,
    crate::git::kinds,
];

fn promotion() -> Vec<Kind> {
    vec![
        Kind::ours::<VectorPromotion>().called("promotion", "promotions"),
        // The owners of these fields show that an older definition has dropped them (P57).
        Kind::ours::<VectorPromotionConfig>()
            .called("config", "configs")
            .with_owners(&["f:requireApproval", "f:suspend"]),
        Kind::ours::<Stage>(),
        Kind::ours::<VectorTemplate>().called("template", "templates"),
    ]
}

fn landscape() -> Vec<Kind> {
    vec![Kind::ours::<Landscape>(), Kind::foreign::<Namespace>(), Kind::foreign::<PersistentVolumeClaim>()]
}

fn upgrade() -> Vec<Kind> {
    vec![
        Kind::ours::<UpgradePlan>().called("plan", "plans"),
        Kind::ours::<UpgradeRun>().called("run", "runs").with_owners(&["\"Apply\""]),
        Kind::foreign::<ResourceBinding>(),
        Kind::foreign::<PromiseRevision>(),
        Kind::foreign::<ConfigMap>(),
    ]
}

fn assembly() -> Vec<Kind> {
    vec![Kind::foreign::<Secret>()]
}

/// Returns all kinds.
pub fn all() -> &'static [Kind] {
    static ALL: LazyLock<Vec<Kind>> = LazyLock::new(|| {
        let mut all = Vec::new();
        // Several domains may use one foreign kind.
        for kind in DOMAINS.iter().flat_map(|kinds| kinds()) {
            if !all.contains(&kind) {
                all.push(kind);
            }
        }
        all
    });
    &ALL
}

/// Returns the kinds whose definitions Konfidence installs.
pub fn ours() -> impl Iterator<Item = &'static Kind> {
    all().iter().filter(|kind| kind.is_ours())
}

/// Returns the kind whose objects the type `K` holds, wholly or in part.
pub fn of<K: Resource<DynamicType = ()>>() -> Option<&'static Kind> {
    all().iter().find(|kind| kind.is::<K>())
}

/// Returns the kind of an object with this `apiVersion` and `kind`.
pub fn find(api_version: &str, kind: &str) -> Option<&'static Kind> {
    all().iter().find(|it| it.resource.kind == kind && it.resource.api_version == api_version)
}

/// One entry of the catalogue.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Kind {
    /// Group, version, kind and plural, as the API names them.
    pub resource: ApiResource,
    /// Whether its objects live in namespaces.
    pub is_namespaced: bool,
    /// The word for one object in commands and messages, such as `promotion`.
    pub noun: String,
    /// The word for several objects, such as `promotions`.
    pub plural_noun: String,
    /// The short names of its definition.
    pub short_names: &'static [&'static str],
    /// The keys in `metadata.managedFields` that decisions look for. A store may leave `managedFields` out of an object
    /// that has none of them.
    pub read_owners: &'static [&'static str],
    /// Whether its definition is installed only with its domain, because another product has a kind of the same name.
    pub is_optional: bool,
    definition: Option<fn() -> CustomResourceDefinition>,
    /// Deriving a definition is slow, and a parsed one takes many times the memory of its text.
    json: Arc<OnceLock<Arc<str>>>,
}

impl Kind {
    /// Describes a kind whose definition Konfidence installs.
    pub(crate) fn ours<K: Resource<DynamicType = (), Scope: 'static> + CustomResourceExt>() -> Self {
        Self { short_names: K::shortnames(), definition: Some(K::crd), ..Self::foreign::<K>() }
    }

    /// Describes a kind of Kubernetes or of another project.
    pub(crate) fn foreign<K: Resource<DynamicType = (), Scope: 'static>>() -> Self {
        let resource = ApiResource::erase::<K>(&());
        Self {
            is_namespaced: TypeId::of::<K::Scope>() != TypeId::of::<ClusterResourceScope>(),
            noun: resource.kind.to_lowercase(),
            plural_noun: resource.plural.clone(),
            resource,
            short_names: &[],
            read_owners: &[],
            is_optional: false,
            definition: None,
            json: Arc::default(),
        }
    }

    /// Sets shorter words than the name of the kind.
    pub(crate) fn called(self, noun: &str, plural_noun: &str) -> Self {
        Self { noun: noun.into(), plural_noun: plural_noun.into(), ..self }
    }

    /// Sets [`is_optional`](Self::is_optional).
    pub(crate) fn optional(self) -> Self {
        Self { is_optional: true, ..self }
    }

    /// Sets [`read_owners`](Self::read_owners).
    pub(crate) fn with_owners(self, read_owners: &'static [&'static str]) -> Self {
        Self { read_owners, ..self }
    }

    /// Returns whether the type `K` holds objects of this kind.
    pub fn is<K: Resource<DynamicType = ()>>(&self) -> bool {
        self.resource.kind == K::kind(&()) && self.resource.group == K::group(&())
    }

    /// Returns whether Konfidence installs its definition.
    pub fn is_ours(&self) -> bool {
        self.definition.is_some()
    }

    /// Returns its definition, if it is one of ours.
    pub fn definition(&self) -> Option<CustomResourceDefinition> {
        let derive = self.definition?;
        let known = self.json.get().and_then(|json| serde_json::from_str(json).ok());
        Some(known.unwrap_or_else(|| {
            let definition = derive();
            self.json.get_or_init(|| serde_json::to_string(&definition).unwrap_or_default().into());
            definition
        }))
    }

    /// Returns its definition as JSON.
    #[doc(hidden)]
    pub fn definition_json(&self) -> Option<Arc<str>> {
        self.json.get().cloned().or_else(|| self.definition().and(self.json.get().cloned()))
    }

    /// Returns all words that name it in a command, in lower case and each once. The plural noun is first.
    pub fn names(&self) -> Vec<String> {
        let mut names = vec![self.plural_noun.clone(), self.noun.clone()];
        let short_names = self.short_names.iter().map(|&name| name.to_owned());
        for name in short_names.chain([self.resource.kind.to_lowercase(), self.resource.plural.clone()]) {
            if !names.contains(&name) {
                names.push(name);
            }
        }
        names
    }
}

impl PartialEq for Kind {
    fn eq(&self, other: &Self) -> bool {
        self.resource == other.resource
    }
}

impl Eq for Kind {}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    #[test]
    fn no_word_names_two_kinds() {
        let mut names = BTreeSet::new();
        for name in super::all().iter().flat_map(super::Kind::names) {
            assert!(names.insert(name.clone()), "{name} is in the catalogue twice");
        }
    }
}
