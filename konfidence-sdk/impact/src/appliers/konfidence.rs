//! Konfidence's deployer, which has Flux apply a vector, and keeps all that holds data.

use serde_json::Value;

use super::{Applier, Applies, Flux, Force, Merge, Takeover, Write};
use crate::object::{Object, Property};

pub struct Konfidence {
    pub is_chart: bool,
}

impl Konfidence {
    pub fn manager(&self) -> &'static str {
        if self.is_chart { "helm-controller" } else { "kustomize-controller" }
    }
}

impl Applies for Konfidence {
    fn name(&self) -> Applier {
        Applier::Konfidence
    }

    fn write(&self, _: &Object) -> Write<'_> {
        Write {
            merge: Merge::OnServer { forces: true, takeover: Takeover::None },
            manager: self.manager(),
            is_strict: false,
        }
    }

    fn prunes(&self, live: &Object) -> bool {
        live.has(Property::Stateless) || live.has(Property::Disposable)
    }

    fn force(&self, wanted: &Object, _: &Object) -> Option<Force> {
        Flux.force(wanted, wanted).filter(|_| !self.is_chart)
    }

    fn decorate(&self, body: &mut Value, live: Option<&Object>) {
        Flux.decorate(body, live);
        // The deployer sets a new strategy `Recreate` itself, before Flux applies the rest.
        if let Some(live) = live.filter(|_| body["spec"]["strategy"]["type"] == "Recreate") {
            body["spec"]["strategy"] = live.json()["spec"]["strategy"].clone();
        }
    }

    fn is_helm(&self) -> bool {
        self.is_chart
    }

    fn protects(&self) -> bool {
        true
    }
}
