//! What is kept of a store, so that a live one and one of any vector can be compared without their objects.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_base::fnv;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::object::json::{items, quantity, spelling, text};
use crate::object::{DATABASE, Kind, LabelIndex, Labels, Object, Plan, guess, split_image};

/// A workload that holds data.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Store {
    /// As `KIND NAME`.
    pub title: String,
    /// The names of the containers whose program keeps its data. Empty unless it is a database.
    pub programs: BTreeSet<String>,
    pub is_database: bool,
    /// Whether a person has said that it is one.
    pub is_declared: bool,
    /// The names of its claims. That of a template has the name of the StatefulSet after it, and no ordinal.
    pub claims: BTreeSet<String>,
    /// The size in bytes of each template for claims.
    pub sizes: Vec<Option<f64>>,
    labels: Labels,
    /// The selectors of the Services that lead to it, by their name.
    services: BTreeMap<String, Labels>,
    /// Its containers, and then its init containers.
    pub images: Vec<Image>,
    /// A hash of its pods and their config.
    pub hash: String,
    /// The ConfigMaps and Secrets that no workload but a database uses, as `KIND NAME`.
    pub own_config: BTreeSet<String>,
}

/// The image of one container.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Image {
    pub container: String,
    /// Of the field in the workload.
    pub pointer: String,
    pub reference: String,
    /// Whether the files name only a tag, whose digest `push` has added.
    pub floats: bool,
}

/// Returns the size in bytes that a claim or a template for one asks for.
pub fn size_of(claim: &Value) -> Option<f64> {
    quantity(&spelling(&claim["spec"]["resources"]["requests"]["storage"]))
}

impl Store {
    /// Returns the stores among `objects`. `plan` is theirs, unless they are live.
    pub fn all(objects: &[&Object], plan: Option<&dyn Plan>) -> Vec<Self> {
        let is_copied = |object: &Object| plan.is_some_and(|plan| plan.is_copied(object));
        let stores: Vec<_> = objects.iter().copied().filter(|object| object.is_store() && !is_copied(object)).collect();
        Self::of_each(&stores, objects, plan)
    }

    pub fn of(store: &Object, all: &[&Object], plan: Option<&dyn Plan>) -> Self {
        Self::of_each(&[store], all, plan).pop().unwrap_or_default()
    }

    /// Goes through `all` once, however many `stores` there are.
    fn of_each(stores: &[&Object], all: &[&Object], plan: Option<&dyn Plan>) -> Vec<Self> {
        let index = LabelIndex::new(stores.iter().map(|store| &store.pods.labels));
        let mut users = BTreeMap::<_, Vec<_>>::new();
        for (place, store) in stores.iter().enumerate() {
            for (kind, name) in &store.pods.config {
                users.entry((*kind, name.as_str())).or_default().push(place);
            }
        }
        let mut related = vec![Vec::new(); stores.len()];
        let mut shared = BTreeSet::new();
        for object in all.iter().copied() {
            let mut places = users.get(&(object.kind, object.name())).cloned().unwrap_or_default();
            if object.is(Kind::Service) {
                let candidates = index.candidates(&object.json()["spec"]["selector"]).iter();
                places.extend(candidates.filter(|place| object.selects(stores[**place])));
            } else if object.is_workload() && !object.is_database() {
                shared.extend(object.pods.config.iter().map(|(kind, name)| (*kind, name.as_str())));
            }
            for place in places {
                related[place].push(object);
            }
        }
        stores.iter().zip(&related).map(|(store, related)| Self::new(store, related, &shared, plan)).collect()
    }

    /// `related` are its Services and its config, and `shared` is the config of the workloads that are no databases.
    fn new(store: &Object, related: &[&Object], shared: &BTreeSet<(Kind, &str)>, plan: Option<&dyn Plan>) -> Self {
        let templates = items(&store.json()["spec"]["volumeClaimTemplates"]);
        let of_templates =
            templates.iter().map(|template| format!("{}-{}", text(&template["metadata"]["name"]), store.name()));
        let services =
            related.iter().filter_map(|it| Some((it.name().to_owned(), it.service.as_ref()?.stored_selector.clone())));
        let config: Vec<_> = related.iter().filter(|config| config.service.is_none()).collect();
        let data: Vec<_> =
            config.iter().map(|config| ["data", "stringData"].map(|part| &config.json()[part])).collect();
        let is_shared = |config: &Object| shared.contains(&(config.kind, config.name()));
        Self {
            title: store.title(),
            programs: store.database_containers().into_iter().map(str::to_owned).collect(),
            is_database: store.is_database(),
            is_declared: store.annotation(DATABASE) == Some("true"),
            claims: store.pods.claims.iter().cloned().chain(of_templates).collect(),
            sizes: templates.iter().map(size_of).collect(),
            labels: store.pods.stored_labels.clone(),
            services: services.collect(),
            images: images(store, plan),
            hash: fnv(&serde_json::to_string(&(&store.json()["spec"], data)).unwrap_or_default(), 13),
            own_config: config.iter().filter(|config| !is_shared(config)).map(|config| config.title()).collect(),
        }
    }

    /// Returns the image of the program that keeps its data, or else that of its first container.
    pub fn image(&self) -> &str {
        let program = self.images.iter().find(|image| self.programs.contains(&image.container));
        program.or(self.images.first()).map_or("", |main| &main.reference)
    }

    /// Returns whether it is held and pinned as a database. Without a claim, only a person can say that (D161).
    pub fn is_protected(&self) -> bool {
        self.is_declared || (self.is_database && !self.claims.is_empty())
    }

    /// Returns a claim that both mount. A pod of a StatefulSet has its ordinal after the name of a template's claim.
    pub fn shared_claim<'a>(&'a self, other: &'a Self) -> Option<&'a str> {
        let is_mounted_by = |store: &Self, claim: &str| {
            let template = claim.rsplit_once('-').filter(|(_, ordinal)| ordinal.parse::<u32>().is_ok());
            store.claims.contains(claim)
                || template.is_some_and(|(name, _)| !store.sizes.is_empty() && store.claims.contains(name))
        };
        let own = self.claims.iter().find(|claim| is_mounted_by(other, claim));
        own.or_else(|| other.claims.iter().find(|claim| is_mounted_by(self, claim))).map(String::as_str)
    }

    /// Returns a Service of this store that has led to `earlier`, or would still select its pods.
    pub fn shared_service(&self, earlier: &Self) -> Option<&str> {
        let selects = |selector: &Labels| selector.iter().all(|(name, value)| earlier.labels.get(name) == Some(value));
        let shared =
            self.services.iter().find(|(name, selector)| earlier.services.contains_key(*name) || selects(selector));
        shared.map(|(name, _)| name.as_str())
    }

    /// Returns whether this new store takes the place of `earlier`, which its vector no longer has.
    pub fn succeeds(&self, earlier: &Self) -> bool {
        let is_same_program = guess::short_name(self.image()) == guess::short_name(earlier.image());
        let holds_data = earlier.is_database || !earlier.claims.is_empty();
        self.shared_claim(earlier).is_some()
            || (holds_data && self.shared_service(earlier).is_some())
            || (is_same_program && !earlier.claims.is_empty())
    }

    /// Returns the image that `wanted`, a container of this database, keeps: that of `running`, if only its digest differs.
    pub fn kept_image<'a>(&self, wanted: &Image, running: &'a Self) -> Option<&'a str> {
        let present = running.images.iter().find(|image| image.container == wanted.container)?;
        let is_kept = self.is_protected() && wanted.floats && has_same_tag(&present.reference, &wanted.reference);
        Some(present.reference.as_str()).filter(|image| is_kept && *image != wanted.reference)
    }

    /// Returns whether it would run another program on the claims of the database `running`.
    pub fn changes_program_of(&self, running: &Self) -> bool {
        self.changed_programs(running).next().is_some()
    }

    /// Returns each image of its own that takes the place of another one which keeps the data of `running`, with that other.
    pub fn changed_programs<'a>(&'a self, running: &'a Self) -> impl Iterator<Item = (&'a Image, &'a Image)> {
        let programs = running.images.iter().filter(|image| running.programs.contains(&image.container));
        programs.filter(|_| !running.claims.is_empty()).filter_map(move |present| {
            let same_name = self.images.iter().find(|image| image.container == present.container);
            let wanted = same_name.or_else(|| self.images.iter().find(|image| image.reference == self.image()))?;
            let is_kept = self.kept_image(wanted, running).is_some();
            (wanted.reference != present.reference && !is_kept).then_some((wanted, present))
        })
    }
}

fn has_same_tag(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(split_image).map(|(repository, tag, _)| (repository, tag.unwrap_or("latest")));
    one == other
}

fn images(store: &Object, plan: Option<&dyn Plan>) -> Vec<Image> {
    let mut images = Vec::new();
    for list in ["containers", "initContainers"] {
        for (index, container) in items(&store.json()["spec"]["template"]["spec"][list]).iter().enumerate() {
            let image = text(&container["image"]);

            images.push(Image {
                container: text(&container["name"]).into(),
                pointer: format!("/spec/template/spec/{list}/{index}/image"),
                reference: image.into(),
                floats: plan.and_then(|plan| plan.only_adds_digest(image)).unwrap_or(!image.contains('@')),
            });
        }
    }
    images
}
