//! One side of a release as a graph: what refers to what (D180).
//!
//! ```text
//!   route ─► Service ─► port of a container ◄─ Runner ─► variable ─► key of a ConfigMap or a Secret
//!               ▲                                │ └───► account, claim
//!               └────────── address ─────────────┘
//! ```
//!
//! A rule asks both sides the same question, and reports an edge that has worked and no longer does. Every question is
//! answered from an index, so that the time grows with the number of objects, and not with its square.

mod addresses;
pub(super) mod references;
mod routes;
mod runner;
mod surroundings;

use std::collections::{BTreeMap, HashMap};

use kube::core::SelectorExt;

pub(super) use self::addresses::Address;
pub(super) use self::routes::Route;
pub(super) use self::runner::{Container, Mount, Need, Runner, Variable};
pub(super) use self::surroundings::Surroundings;
use crate::object::json::selector;
use crate::object::view::{Autoscaler, Config, LabelSelector, Port, SecretSource, ServiceSpec};
use crate::object::{Key, Kind, LabelIndex, Object, Property, Type};
use crate::rules::Names;

/// The texts of each ConfigMap and Secret by their keys.
type Entries<'a> = HashMap<Key<'a>, BTreeMap<&'a str, String>>;

pub(super) struct Side<'a> {
    /// By their key. The maps are only asked, so their order does not matter.
    sorted: Vec<&'a Object>,
    objects: HashMap<Key<'a>, &'a Object>,
    pub(super) entries: Entries<'a>,
    pub(super) runners: Vec<Runner<'a>>,
    pub(super) routes: Vec<Route<'a>>,
    /// The place of each among the `runners`.
    places: HashMap<Key<'a>, usize>,
    labels: LabelIndex,
    /// The runners that each Service selects, and the Services that select each runner.
    selected: HashMap<&'a str, Vec<usize>>,
    selecting: HashMap<Key<'a>, Vec<&'a Object>>,
    /// The runners that need each object.
    users: HashMap<Key<'a>, Vec<usize>>,
    /// For each Service that is called, an object that calls it.
    callers: HashMap<String, &'a Object>,
    /// The objects of operators, by the name after which they call their Services and Secrets.
    makers: HashMap<&'a str, &'a Object>,
    /// The same for those that make nothing but Secrets.
    secret_sources: HashMap<&'a str, &'a Object>,
    autoscalers: HashMap<Key<'a>, &'a Object>,
}

impl<'a> Side<'a> {
    /// With `has_hooks`, the pods of a hook count only if it runs in an upgrade.
    pub(super) fn new(all: &[&'a Object], namespace: &str, has_hooks: bool) -> Self {
        let objects: HashMap<_, _> = all.iter().map(|object| (object.key(), *object)).collect();
        // Of two with one key, the later one counts.
        let mut sorted: Vec<_> = all.iter().rev().copied().collect();
        sorted.sort_by_key(|object| object.key());
        sorted.dedup_by_key(|object| object.key());
        let config = sorted.iter().filter(|object| matches!(object.kind, Kind::ConfigMap | Kind::Secret));
        let entries: Entries<'a> = config.map(|config| (config.key(), entries_of(config))).collect();
        let runs = |object: &&Object| !has_hooks || object.hook().is_none_or(|phases| phases.contains("upgrade"));
        let mut runners: Vec<_> =
            sorted.iter().copied().filter(runs).filter_map(|object| Runner::of(object, &entries)).collect();
        addresses::find(&mut runners, &entries, namespace);
        let mut side = Self {
            routes: sorted.iter().flat_map(|object| routes::of(object, namespace)).collect(),
            places: runners.iter().enumerate().map(|(place, runner)| (runner.object.key(), place)).collect(),
            labels: LabelIndex::new(runners.iter().map(|runner| &runner.labels)),
            sorted,
            objects,
            entries,
            runners,
            selected: HashMap::new(),
            selecting: HashMap::new(),
            users: HashMap::new(),
            callers: HashMap::new(),
            makers: HashMap::new(),
            secret_sources: HashMap::new(),
            autoscalers: HashMap::new(),
        };
        side.link();
        side
    }

    fn link(&mut self) {
        for object in self.sorted.iter().copied() {
            if object.is(Kind::Service) {
                let places = self.places_behind(object);
                for place in &places {
                    self.selecting.entry(self.runners[*place].object.key()).or_default().push(object);
                }
                self.selected.insert(object.name(), places);
            } else if object.scaling.is_some() {
                self.autoscalers.insert(object.spec::<Autoscaler<'a>>().target(), object);
            } else if object.may_make_objects() {
                let names = object.spec::<SecretSource<'a>>().names().chain([object.name()]);
                let is_source = object.has(Property::Early) && !object.has(Property::HoldsData);
                let makers = if is_source { &mut self.secret_sources } else { &mut self.makers };
                makers.extend(names.map(|name| (name, object)));
            }
        }
        for (place, runner) in self.runners.iter().enumerate() {
            for need in &runner.needs {
                let users = self.users.entry(need.object).or_default();
                if users.last() != Some(&place) {
                    users.push(place);
                }
            }
            self.callers.extend(runner.addresses.iter().map(|address| (address.service.clone(), runner.object)));
        }
        self.callers.extend(self.routes.iter().map(|route| (route.service.to_owned(), route.object)));
    }

    fn places_behind(&self, service: &Object) -> Vec<usize> {
        let Some(parsed) = service.service.as_ref().filter(|parsed| !parsed.is_external() && !parsed.is_alias()) else {
            return Vec::new();
        };
        let candidates = self.labels.candidates(service.spec::<ServiceSpec<'_>>().selector().0);
        candidates.iter().copied().filter(|place| parsed.selects(&self.runners[*place].labels)).collect()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.objects.is_empty()
    }

    pub(super) fn get(&self, key: Key<'_>) -> Option<&'a Object> {
        let objects: &HashMap<Key<'_>, &'a Object> = &self.objects;
        objects.get(&key).copied()
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &'a Object> {
        self.sorted.iter().copied()
    }

    pub(super) fn of_kind(&self, kind: Kind) -> impl Iterator<Item = &'a Object> {
        self.all().filter(move |object| object.is(kind))
    }

    /// Returns the pods of the object with the kind and the name of `object`.
    pub(super) fn runner(&self, object: &Object) -> Option<&Runner<'a>> {
        self.runners.get(self.place_of(object)?)
    }

    pub(super) fn place_of(&self, object: &Object) -> Option<usize> {
        self.places.get(&object.key()).copied()
    }

    pub(super) fn service(&self, name: &str) -> Option<&'a Object> {
        self.get(Type::SERVICE.named(name))
    }

    /// Returns the runners that the Service of this name selects.
    pub(super) fn behind(&self, service: &str) -> impl Iterator<Item = &Runner<'a>> + use<'_, 'a> {
        self.selected.get(service).into_iter().flatten().map(|place| &self.runners[*place])
    }

    /// Returns those of them that keep running.
    pub(super) fn servers(&self, service: &str) -> Vec<&Runner<'a>> {
        self.behind(service).filter(|runner| runner.is_lasting).collect()
    }

    /// Returns whether a Service of any side would select pods of this one.
    pub(super) fn has_pods_for(&self, service: &Object) -> bool {
        self.places_behind(service).iter().any(|place| self.runners[*place].is_lasting)
    }

    pub(super) fn services_of(&self, runner: &Object) -> Vec<&'a Object> {
        let selecting: &HashMap<Key<'_>, Vec<&'a Object>> = &self.selecting;
        selecting.get(&runner.key()).cloned().unwrap_or_default()
    }

    /// Returns the runners that a label selector fits.
    pub(super) fn matching(&self, label_selector: LabelSelector<'_>) -> Vec<&Runner<'a>> {
        let Some(parsed) = selector(label_selector.0) else { return Vec::new() };
        let candidates = self.labels.candidates(label_selector.match_labels().0).iter();
        candidates.map(|place| &self.runners[*place]).filter(|runner| parsed.matches(&runner.labels)).collect()
    }

    pub(super) fn users<'s>(&'s self, object: Key<'s>) -> impl Iterator<Item = &'s Runner<'a>> {
        let users: &HashMap<Key<'s>, Vec<usize>> = &self.users;
        users.get(&object).into_iter().flatten().map(|place| &self.runners[*place])
    }

    /// Returns a route or a runner that names the Service.
    pub(super) fn caller(&self, service: &str) -> Option<&'a Object> {
        self.callers.get(service).copied()
    }

    /// Returns the object for which an operator may create a Service or a Secret of this name, such as `db` for `db-rw`.
    pub(super) fn maker(&self, name: &str) -> Option<&'a Object> {
        let beginnings = name.rmatch_indices('-').map(|(end, _)| &name[..end]);
        let of_database = beginnings.chain(name.split('.').skip(1));
        let of_database = of_database.filter_map(|part| self.makers.get(part)).find(|maker| maker.may_hold_data());
        self.makers.get(name).or(of_database).copied()
    }

    /// Returns the object for which an operator may make `wanted`.
    pub(super) fn maker_of(&self, wanted: Key<'_>) -> Option<&'a Object> {
        let source = self.secret_sources.get(wanted.name).filter(|_| wanted.type_ == Type::SECRET);
        source.copied().or_else(|| self.maker(wanted.name))
    }

    pub(super) fn autoscaler(&self, workload: &Object) -> Option<&'a Object> {
        let autoscalers: &HashMap<Key<'_>, &'a Object> = &self.autoscalers;
        autoscalers.get(&workload.key()).copied()
    }

    /// Returns how many pods a workload has at least.
    pub(super) fn least_pods(&self, workload: &Object) -> i32 {
        let spec = self.autoscaler(workload).map(Object::spec::<Autoscaler<'_>>);
        let least = spec.map(|spec| spec.min_replicas().or(spec.min_of_keda()).unwrap_or(1));
        least.and_then(|least| least.try_into().ok()).or(workload.pods.replicas).unwrap_or(1)
    }
}

fn entries_of(config: &Object) -> BTreeMap<&str, String> {
    let binary = config.view::<Config<'_>>().binary_data();
    let binary = binary.names().map(|key| (key, binary.get(key).unwrap_or_default()));
    config.entries().into_iter().chain(binary).collect()
}

/// Lists the ports of a Service, each with its name.
pub(super) fn list_ports(service: &Object) -> Names {
    Names::of(service.spec::<ServiceSpec<'_>>().ports().map(|port| describe_port(port.number(), port.name())))
}

pub(super) fn describe_port(number: Port<'_>, name: &str) -> String {
    if name.is_empty() { number.to_string() } else { format!("{number} ({name})") }
}
