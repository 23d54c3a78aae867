//! The objects of `konfidence_sdk_impact`, and what they mean for one stage.

mod patch;
pub(crate) mod placeholder;

pub(crate) use konfidence_sdk_impact::object::*;

pub(crate) use self::patch::{Edit, Patching};
use crate::format::StagePlan;

/// Whose a live object is, as one stage sees it (D160).
pub(crate) trait Ownership {
    /// Returns whose it is for the stage of `plan`.
    fn owner_in(&self, plan: &StagePlan) -> Owner;
    /// Returns whether it is foreign, or has no owner in a shared namespace. There, kubectl may have applied it for anybody.
    fn may_be_neighbours(&self, plan: &StagePlan) -> bool;
    fn is_foreign_to(&self, plan: &StagePlan) -> bool;
}

impl Ownership for Object {
    fn owner_in(&self, plan: &StagePlan) -> Owner {
        self.owner_for(plan.landscape(), &plan.namespace, plan.chart.as_ref().map(|chart| chart.release.as_str()))
    }

    fn may_be_neighbours(&self, plan: &StagePlan) -> bool {
        match self.owner_in(plan) {
            Owner::Ours => false,
            Owner::Nobody => {
                ablate!(UnownedIsOurs => return false);
                plan.is_shared()
            }
            Owner::Foreign(_) => true,
        }
    }

    fn is_foreign_to(&self, plan: &StagePlan) -> bool {
        matches!(self.owner_in(plan), Owner::Foreign(_))
    }
}

impl Plan for StagePlan {
    fn is_copied(&self, object: &Object) -> bool {
        self.copies(object.kind_name(), object.name())
    }

    fn leads_to_copy(&self, service: &str) -> bool {
        self.layout.selector_of_copy(service).is_some()
    }

    fn routes_to(&self, service: &str) -> bool {
        self.layout.copy.is_some() && self.layout.paths.values().any(|(routed, _)| routed == service)
    }

    fn creates_config_first(&self) -> bool {
        self.jobs().next().is_some() || self.layout.copy.is_some()
    }

    fn is_migration(&self, job: &str) -> bool {
        self.migrations.iter().any(|name| name == job)
    }

    fn may_skip(&self, job: &str) -> bool {
        self.is_composed && self.jobs().any(|name| name == job)
    }

    fn only_adds_digest(&self, image: &str) -> Option<bool> {
        self.images.iter().find(|pin| pin.to == image).map(|pin| pin.only_pins_store)
    }
}
