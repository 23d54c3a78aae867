//! What the rules for one namespace have to know about the others.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use super::{Route, routes};
use crate::judge::validation::Schemas;
use crate::object::view::{Application, HelmRelease};
use crate::object::{Id, Object, Property, Type};

/// The objects of all namespaces after a deployment.
#[derive(Default)]
pub(in crate::judge) struct Surroundings<'a> {
    by_host: BTreeMap<&'a str, Vec<Route<'a>>>,
    /// The routes that lead into a namespace from another.
    by_target: BTreeMap<&'a str, Vec<Route<'a>>>,
    /// The namespaces for which Argo CD or Flux renders something new. `None`: any.
    installed: BTreeSet<Option<&'a str>>,
    /// Those for which it renders anything.
    managed: BTreeSet<Option<&'a str>>,
    /// The names of the objects, by their kind and their namespace.
    names: BTreeMap<(&'a str, &'a str), BTreeSet<Cow<'a, str>>>,
    pub(in crate::judge) schemas: Schemas<'a>,
    pub(in crate::judge) checks_images: bool,
}

impl<'a> Surroundings<'a> {
    pub(in crate::judge) fn add(&mut self, object: &'a Object, namespace: &'a str, is_changed: bool) {
        self.names.entry((object.kind_name(), namespace)).or_default().insert(object.name().into());
        if object.kind_name() == "Middleware" {
            // Traefik writes one dash for each run of dashes and dots.
            let words = [namespace, object.name()]
                .map(|name| name.split(['-', '.']).filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-"));
            let names = [words.join("-"), format!("{namespace}-{}", object.name())];
            self.names.entry((object.kind_name(), "")).or_default().extend(names.map(Into::into));
        } else if object.type_() == Type::CRD {
            self.schemas.add(object, is_changed);
        } else if object.has(Property::Exposes) {
            for route in routes::of(object, namespace) {
                self.by_host.entry(route.host).or_default().push(route);
                if let Some((target, service)) = route.foreign {
                    self.by_target.entry(target).or_default().push(Route { service, ..route });
                }
            }
        } else if object.type_().installs() {
            let target =
                object.spec::<HelmRelease<'_>>().target_namespace().or(object.spec::<Application<'_>>().namespace());
            let own = Some(namespace).filter(|_| object.type_() == Type::HELM_RELEASE);
            let target = target.or(own).filter(|name| !name.is_empty());
            self.managed.insert(target);
            self.installed.extend(is_changed.then_some(target));
        }
    }

    pub(in crate::judge) fn names<'s>(&'s self, kind: &'s str, namespace: &'s str) -> &'s BTreeSet<Cow<'s, str>> {
        static NONE: BTreeSet<Cow<'static, str>> = BTreeSet::new();
        let names: &BTreeMap<(&str, &str), _> = &self.names;
        names.get(&(kind, namespace)).unwrap_or(&NONE)
    }

    /// An object that names no namespace may be in any.
    pub(in crate::judge) fn has(&self, id: &Id) -> bool {
        let is_middleware = || {
            id.kind == "Middleware"
                && self.names(&id.kind, "").iter().any(|name| name.starts_with('-') && id.name.ends_with(&**name))
        };
        [&*id.namespace, ""].iter().any(|namespace| self.names(&id.kind, namespace).contains(&*id.name))
            || is_middleware()
    }

    pub(in crate::judge) fn has_installer(&self, namespace: &str) -> bool {
        includes(&self.managed, namespace)
    }

    pub(in crate::judge) fn routes_for(&self, host: &str) -> &[Route<'a>] {
        self.by_host.get(host).filter(|_| !host.is_empty()).map_or(&[], Vec::as_slice)
    }

    pub(in crate::judge) fn routes_into(&self, namespace: &str) -> &[Route<'a>] {
        self.by_target.get(namespace).map_or(&[], Vec::as_slice)
    }

    pub(in crate::judge) fn may_install_into(&self, namespace: &str) -> bool {
        includes(&self.installed, namespace)
    }
}

fn includes(targets: &BTreeSet<Option<&str>>, namespace: &str) -> bool {
    (namespace.is_empty() && !targets.is_empty()) || targets.contains(&None) || targets.contains(&Some(namespace))
}
