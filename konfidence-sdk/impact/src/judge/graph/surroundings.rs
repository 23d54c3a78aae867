//! What the rules for one namespace have to know about the others.

use std::collections::{BTreeMap, BTreeSet};

use super::{Route, routes};
use crate::object::view::{Application, HelmRelease};
use crate::object::{Object, Property, Type};

/// The objects of all namespaces after a deployment.
#[derive(Default)]
pub(in crate::judge) struct Surroundings<'a> {
    by_host: BTreeMap<&'a str, Vec<Route<'a>>>,
    /// The routes that lead into a namespace from another.
    by_target: BTreeMap<&'a str, Vec<Route<'a>>>,
    /// The namespaces for which Argo CD or Flux renders something new. `None`: any.
    installed: BTreeSet<Option<&'a str>>,
}

impl<'a> Surroundings<'a> {
    pub(in crate::judge) fn add(&mut self, object: &'a Object, namespace: &'a str, is_changed: bool) {
        if object.has(Property::Exposes) {
            for route in routes::of(object, namespace) {
                self.by_host.entry(route.host).or_default().push(route);
                if let Some((target, service)) = route.foreign {
                    self.by_target.entry(target).or_default().push(Route { service, ..route });
                }
            }
        } else if object.type_().installs() && is_changed {
            let target =
                object.spec::<HelmRelease<'_>>().target_namespace().or(object.spec::<Application<'_>>().namespace());
            let own = Some(namespace).filter(|_| object.type_() == Type::HELM_RELEASE);
            self.installed.insert(target.or(own).filter(|name| !name.is_empty()));
        }
    }

    pub(in crate::judge) fn routes_for(&self, host: &str) -> &[Route<'a>] {
        self.by_host.get(host).filter(|_| !host.is_empty()).map_or(&[], Vec::as_slice)
    }

    pub(in crate::judge) fn routes_into(&self, namespace: &str) -> &[Route<'a>] {
        self.by_target.get(namespace).map_or(&[], Vec::as_slice)
    }

    pub(in crate::judge) fn may_install_into(&self, namespace: &str) -> bool {
        let is_unknown = namespace.is_empty() && !self.installed.is_empty();
        is_unknown || self.installed.contains(&None) || self.installed.contains(&Some(namespace))
    }
}
