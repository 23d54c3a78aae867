//! Immutable, hashed store contents: an object, a kind at one moment, a view of all kinds.
//!
//! Versions are counted per object, not per server. Rules compare versions of one object only (R13), so writes to
//! different objects commute.

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk::store::engine::Document;
use konfidence_sdk::store::{Object, Version};
use konfidence_sdk_core::promotion::Phase;
use konfidence_types::{VectorPromotion, VectorPromotionConfig, annotation};
use serde_json::Value;

use crate::hash::{hash_of, mix};
use crate::scenario::PROJECT;

/// A kind that has a history in the search; as a number, its index in a [`View`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Promotion,
    Config,
    Stage,
    Landscape,
    Template,
}

impl Kind {
    pub(crate) const ALL: [Self; 5] = [Self::Promotion, Self::Config, Self::Stage, Self::Landscape, Self::Template];

    pub(crate) fn of<K: Object>() -> Option<Self> {
        Self::named(&K::kind(&()))
    }

    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }

    pub(crate) fn name(self) -> &'static str {
        ["VectorPromotion", "VectorPromotionConfig", "Stage", "Landscape", "VectorTemplate"][self as usize]
    }
}

/// One state of one object.
pub(crate) struct Stored {
    pub(crate) document: Document,
    pub(crate) version: Version,
    /// The phase, if the object is a promotion.
    pub(crate) phase: Option<Phase>,
    pub(crate) hash: u64,
    /// For a Stage, the hash without version and fence.
    pub(crate) unfenced_hash: Option<u64>,
}

impl Stored {
    pub(crate) fn new(kind: Kind, json: Value, revision: u64) -> Self {
        let unfenced_hash = (kind == Kind::Stage).then(|| {
            let mut content = json.clone();
            content["metadata"]["resourceVersion"] = Value::Null;
            if let Some(annotations) = content["metadata"]["annotations"].as_object_mut() {
                annotations.remove(annotation::FENCED);
            }
            hash_of(&content)
        });
        let (hash, document) = (hash_of(&json), Document::new(json, revision));
        let version = Version { uid: document.uid().to_owned(), resource_version: revision.to_string() };
        let promotion = if kind == Kind::Promotion { document.parse().ok() } else { None };
        Self { phase: promotion.as_deref().map(Phase::of_promotion), document, version, hash, unfenced_hash }
    }

    pub(crate) fn uid(&self) -> &str {
        &self.version.uid
    }

    /// Returns namespace and name.
    pub(crate) fn key(&self) -> (&str, &str) {
        (self.document.namespace(), self.document.name())
    }

    /// Returns whether the object is a promotion that has not ended.
    pub(crate) fn is_live(&self) -> bool {
        self.phase.is_some_and(|phase| !phase.is_terminal())
    }

    pub(crate) fn parsed<K: Object>(&self) -> Option<Arc<K>> {
        self.document.parse().ok()
    }
}

/// All objects of one kind at one moment.
#[derive(Default)]
pub(crate) struct Moment {
    /// Ordered by namespace and name, as lists are.
    pub(crate) objects: Vec<Arc<Stored>>,
    /// Number of deletions by namespace and name; part of the next uid.
    deletions: BTreeMap<(String, String), u32>,
    /// Hash of the objects, which is all that a view shows.
    pub(crate) hash: u64,
    pub(crate) deletions_hash: u64,
}

impl Moment {
    /// Returns the uid for the next object of that name. No uid is used twice.
    pub(crate) fn next_uid(&self, (namespace, name): (&str, &str)) -> String {
        let deletions = self.deletions.get(&(namespace.to_owned(), name.to_owned())).unwrap_or(&0);
        format!("{namespace}.{name}.{deletions}")
    }

    pub(crate) fn get(&self, key: (&str, &str)) -> Option<&Arc<Stored>> {
        self.objects.iter().find(|object| object.key() == key)
    }

    /// Returns whether the moment has this very state of an object.
    pub(crate) fn contains(&self, object: &Stored) -> bool {
        self.objects.iter().any(|it| it.hash == object.hash)
    }

    pub(crate) fn by_uid(&self, uid: &str) -> Option<&Arc<Stored>> {
        self.objects.iter().find(|object| object.uid() == uid)
    }

    pub(crate) fn all<K: Object>(&self) -> impl Iterator<Item = Arc<K>> {
        self.objects.iter().filter_map(|object| object.parsed())
    }

    /// Returns the promotions that name `config`, of any owner.
    pub(crate) fn promotions_of(&self, config: &str) -> impl Iterator<Item = Arc<VectorPromotion>> {
        self.all::<VectorPromotion>().filter(move |it| it.spec.vector_promotion_config_name == config)
    }

    /// Returns the moment after `key` was set to `object`, or deleted.
    pub(crate) fn with(&self, key: (&str, &str), object: Option<Arc<Stored>>) -> Self {
        let mut deletions = self.deletions.clone();
        if object.is_none() {
            *deletions.entry((key.0.to_owned(), key.1.to_owned())).or_default() += 1;
        }
        let mut objects: Vec<_> = self.objects.iter().filter(|it| it.key() != key).cloned().chain(object).collect();
        objects.sort_by(|one, other| one.key().cmp(&other.key()));
        let hash = objects.iter().fold(0, |hash, object| mix(hash, object.hash));
        Self { objects, hash, deletions_hash: hash_of(&deletions), deletions }
    }
}

/// All kinds, each at a moment of its own.
#[derive(Clone, Default)]
pub(crate) struct View(pub(crate) [Arc<Moment>; 5]);

impl View {
    pub(crate) fn of(&self, kind: Kind) -> &Moment {
        &self.0[kind as usize]
    }

    pub(crate) fn get<K: Object>(&self, key: (&str, &str)) -> Option<Arc<K>> {
        self.of(Kind::of::<K>()?).get(key)?.parsed()
    }

    pub(crate) fn config(&self, name: &str) -> Option<Arc<VectorPromotionConfig>> {
        self.get((PROJECT, name))
    }

    pub(crate) fn promotions(&self) -> impl Iterator<Item = Arc<VectorPromotion>> {
        self.of(Kind::Promotion).all()
    }

    /// Returns the namespace that the scenario's only Landscape manages.
    pub(crate) fn managed_namespace(&self) -> Option<&str> {
        self.of(Kind::Landscape).objects.first()?.document.json()["status"]["namespace"].as_str()
    }

    pub(crate) fn hash(&self, seed: u64) -> u64 {
        self.0.iter().fold(seed, |hash, moment| mix(hash, moment.hash))
    }
}
