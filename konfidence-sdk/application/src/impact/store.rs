//! What is kept of a store, so that a live one and one of any vector can be compared without their objects.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::naming::fnv;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::format::layout::Labels;
use crate::format::{StagePlan, split_image};
use crate::object::json::{items, quantity, spelling, text};
use crate::object::{Object, guess};

/// A workload that holds data.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub(crate) struct Store {
    /// As `KIND NAME`.
    pub(crate) title: String,
    /// Whether it runs the image of a known store.
    pub(crate) is_database: bool,
    /// The names of its claims. That of a template has the name of the StatefulSet after it, and no ordinal.
    pub(crate) claims: BTreeSet<String>,
    /// The size in bytes of each template for claims.
    pub(crate) sizes: Vec<Option<f64>>,
    labels: Labels,
    /// The selectors of the Services that lead to it, by their name.
    services: BTreeMap<String, Labels>,
    /// Its containers, and then its init containers.
    pub(crate) images: Vec<Image>,
    /// A hash of its pods and their config.
    pub(crate) hash: String,
    /// The ConfigMaps and Secrets that no workload but a database uses, as `KIND NAME`.
    pub(crate) own_config: BTreeSet<String>,
}

/// The image of one container.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Image {
    pub(crate) container: String,
    /// Of the field in the workload.
    pub(crate) pointer: String,
    pub(crate) reference: String,
    /// Whether the files name only a tag, whose digest `push` has added.
    pub(crate) floats: bool,
}

/// Returns the size in bytes that a claim or a template for one asks for.
pub(crate) fn size_of(claim: &Value) -> Option<f64> {
    quantity(&spelling(&claim["spec"]["resources"]["requests"]["storage"]))
}

impl Store {
    /// Returns the stores among `objects`. `plan` is theirs, unless they are live.
    pub(crate) fn all(objects: &[&Object], plan: Option<&StagePlan>) -> Vec<Self> {
        let is_copied = |object: &Object| plan.is_some_and(|plan| plan.copies(object.kind_name(), object.name()));
        let stores = objects.iter().filter(|object| object.is_store() && !is_copied(object));
        stores.map(|store| Self::of(store, objects, plan)).collect()
    }

    pub(crate) fn of(store: &Object, all: &[&Object], plan: Option<&StagePlan>) -> Self {
        let templates = items(&store.json()["spec"]["volumeClaimTemplates"]);
        let of_templates =
            templates.iter().map(|template| format!("{}-{}", text(&template["metadata"]["name"]), store.name()));
        let services = all.iter().filter(|service| service.selects(store));
        let services =
            services.filter_map(|it| Some((it.name().to_owned(), it.service.as_ref()?.stored_selector.clone())));
        let config: Vec<_> = all.iter().filter(|config| store.uses(config)).collect();
        let data: Vec<_> =
            config.iter().map(|config| ["data", "stringData"].map(|part| &config.json()[part])).collect();
        let is_shared =
            |config: &Object| all.iter().any(|user| user.is_workload() && user.uses(config) && !user.is_database());
        Self {
            title: store.title(),
            is_database: store.is_database(),
            claims: store.pods.claims.iter().cloned().chain(of_templates).collect(),
            sizes: templates.iter().map(size_of).collect(),
            labels: store.pods.stored_labels.clone(),
            services: services.collect(),
            images: images(store, plan),
            hash: fnv(&json!([store.json()["spec"], data]).to_string(), 13),
            own_config: config.iter().filter(|config| !is_shared(config)).map(|config| config.title()).collect(),
        }
    }

    /// Returns the image of its first container.
    pub(crate) fn image(&self) -> &str {
        self.images.first().map_or("", |main| &main.reference)
    }

    /// Returns a claim that both mount. A pod of a StatefulSet has its ordinal after the name of a template's claim.
    pub(crate) fn shared_claim<'a>(&'a self, other: &'a Self) -> Option<&'a str> {
        let is_mounted_by = |store: &Self, claim: &str| {
            let template = claim.rsplit_once('-').filter(|(_, ordinal)| ordinal.parse::<u32>().is_ok());
            store.claims.contains(claim)
                || template.is_some_and(|(name, _)| !store.sizes.is_empty() && store.claims.contains(name))
        };
        let own = self.claims.iter().find(|claim| is_mounted_by(other, claim));
        own.or_else(|| other.claims.iter().find(|claim| is_mounted_by(self, claim))).map(String::as_str)
    }

    /// Returns a Service of this store that has led to `earlier`, or would still select its pods.
    pub(crate) fn shared_service(&self, earlier: &Self) -> Option<&str> {
        let selects = |selector: &Labels| selector.iter().all(|(name, value)| earlier.labels.get(name) == Some(value));
        let shared =
            self.services.iter().find(|(name, selector)| earlier.services.contains_key(*name) || selects(selector));
        shared.map(|(name, _)| name.as_str())
    }

    /// Returns whether this new store takes the place of `earlier`, which its vector no longer has.
    pub(crate) fn succeeds(&self, earlier: &Self) -> bool {
        let is_same_program = guess::short_name(self.image()) == guess::short_name(earlier.image());
        let holds_data = earlier.is_database || !earlier.claims.is_empty();
        self.shared_claim(earlier).is_some()
            || (holds_data && self.shared_service(earlier).is_some())
            || (is_same_program && !earlier.claims.is_empty())
    }

    /// Returns the image that `wanted`, a container of this database, keeps: that of `running`, if only its digest differs.
    pub(crate) fn kept_image<'a>(&self, wanted: &Image, running: &'a Self) -> Option<&'a str> {
        let present = running.images.iter().find(|image| image.container == wanted.container)?;
        let is_kept = self.is_database && wanted.floats && has_same_tag(&present.reference, &wanted.reference);
        Some(present.reference.as_str()).filter(|image| is_kept && *image != wanted.reference)
    }

    /// Returns whether it is a database with a claim that would run another program than `running` does.
    pub(crate) fn changes_program_of(&self, running: &Self) -> bool {
        let Some(main) = self.images.first() else { return false };
        let is_kept = self.kept_image(main, running).is_some();
        running.is_database && !running.claims.is_empty() && main.reference != running.image() && !is_kept
    }
}

fn has_same_tag(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(split_image).map(|(repository, tag, _)| (repository, tag.unwrap_or("latest")));
    one == other
}

fn images(store: &Object, plan: Option<&StagePlan>) -> Vec<Image> {
    let mut images = Vec::new();
    for list in ["containers", "initContainers"] {
        for (index, container) in items(&store.json()["spec"]["template"]["spec"][list]).iter().enumerate() {
            let image = text(&container["image"]);
            let pin = plan.iter().flat_map(|plan| &plan.images).find(|pin| pin.to == image);
            images.push(Image {
                container: text(&container["name"]).into(),
                pointer: format!("/spec/template/spec/{list}/{index}/image"),
                reference: image.into(),
                floats: pin.map_or(!image.contains('@'), |pin| pin.only_pins_store),
            });
        }
    }
    images
}
