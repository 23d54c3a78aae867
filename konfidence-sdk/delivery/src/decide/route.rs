//! The write that makes the stored route the wanted one (R17, R43, R44, R52, R75, R77).

use konfidence_sdk_core::event::Severity;
use konfidence_sdk_core::store::{Key, ObjectRef, Version};
use konfidence_types::delivery::{DeliveryEvent, GatewayRef, STAGE_HEADER, annotation};
use konfidence_types::gateway::HttpRoute;
use kube::core::ResourceExt;
use serde_json::json;

use super::course::Goal;
use super::{Reference, Rules};
use crate::route::{Wanted, names};
use crate::snapshot::Standing;
use crate::steps::{self, STYLE, Step, Write, confirm_stage, stamp};
use crate::{Action, RouteWrite};

impl Rules<'_> {
    /// Plans the next write of the route, if one is due. `has_plan`: there is a candidate with a plan.
    pub(super) fn write_route(&mut self, goal: &Goal<'_>, has_plan: bool) -> bool {
        let delete =
            |action, route: &HttpRoute| steps::write(action, Write::delete(&Key::of(route), Version::of(route)));
        let step = match (self.view.standing(), goal) {
            (Standing::Predecessor(route), _) if has_plan || self.record.is_some() => {
                Some(delete(Action::DeletePredecessor, route))
            }
            (Standing::Ours(route), Goal::Absent) => Some(delete(Action::DeleteRoute, route)),
            (Standing::Ours(route), _) if self.must_detach(route) => {
                let merge = json!({
                    "metadata": {"annotations": {annotation::ROUTE_WRITTEN_AT: stamp(self.draft.now())}},
                    "spec": {"parentRefs": null},
                });
                let write = Write::patch(&Key::of(route), Version::of(route), merge);
                Some(steps::write(Action::Route(RouteWrite::Detach), write))
            }
            (Standing::Ours(route), Goal::Route(wanted, purpose)) => self.patch(route, wanted, *purpose),
            (Standing::Absent, Goal::Route(wanted, purpose)) => self.create(wanted, *purpose),
            _ => None,
        };
        step.is_some_and(|step| self.draft.propose(self.guard_of_route_write(), step))
    }

    /// R17: a process that decided on an outdated Stage must not write the route.
    pub(super) fn guard_of_route_write(&self) -> [Step; 1] {
        [confirm_stage(&self.view.stage)]
    }

    /// Returns whether the attached route may take requests that are meant for another stage (R44, R75).
    fn must_detach(&self, route: &HttpRoute) -> bool {
        let Some(attached) = self.attached_gateway() else { return false };
        let is_altered =
            self.draft.facts.memory.altered.is_some_and(|(_, generation)| generation == route.metadata.generation);
        is_altered || (self.collision(&attached).is_some() && self.usable_parent().is_none())
    }

    /// Returns the Gateway that the route belongs on, unless another stage holds its name there.
    fn usable_parent(&self) -> Option<GatewayRef> {
        self.parent().filter(|parent| self.collision(parent).is_none())
    }

    /// R17: a create has no version that could stop a paused process, so it does not attach the route.
    fn create(&mut self, wanted: &Wanted<'_>, purpose: Option<RouteWrite>) -> Option<Step> {
        self.usable_parent()?;
        let mut route = wanted.route(None);
        route.annotations_mut().insert(annotation::ROUTE_WRITTEN_AT.into(), stamp(self.draft.now()));
        let purpose = self.paced(purpose.unwrap_or(RouteWrite::Repair), &route, "the whole route")?;
        let step = steps::write(Action::Route(purpose), Write::create(&route));
        Some(match purpose {
            RouteWrite::Repair => {
                self.announcing(step, DeliveryEvent::RouteRepaired, "the missing route was created again")
            }
            _ => step,
        })
    }

    fn patch(&mut self, route: &HttpRoute, wanted: &Wanted<'_>, purpose: Option<RouteWrite>) -> Option<Step> {
        let is_attached = !route.spec.parent_refs.is_empty();
        // R75: a route is attached only when the server has stored its matches.
        let may_attach = is_attached || wanted.has_matches_of(route);
        // If the right Gateway is taken, a route that serves elsewhere stays there.
        let parent = self.usable_parent().filter(|_| may_attach).or_else(|| self.attached_gateway());
        let field = wanted.difference(route, parent.as_ref())?;
        let mut new = wanted.route(parent.as_ref());
        if field.starts_with("spec") {
            new.annotations_mut().insert(annotation::ROUTE_WRITTEN_AT.into(), stamp(self.draft.now()));
        }

        let is_new = route.metadata.generation == Some(1);
        let purpose = if !is_attached && parent.is_some() && (is_new || self.draft.facts.memory.has_prepared(&new.spec))
        {
            RouteWrite::Attach
        } else {
            purpose.unwrap_or_else(|| self.purpose_of(route, wanted, field))
        };
        let purpose = self.paced(purpose, &new, field)?;

        let parents = Some(&new.spec.parent_refs).filter(|parents| !parents.is_empty());
        let hosts = Some(&new.spec.hostnames).filter(|hosts| !hosts.is_empty());
        let merge = json!({
            "metadata": {"labels": new.labels(), "annotations": new.annotations()},
            "spec": {"parentRefs": parents, "hostnames": hosts, "rules": new.spec.rules},
        });
        let step = steps::write(Action::Route(purpose), Write::patch(&Key::of(route), Version::of(route), merge));
        let id = wanted.id;
        Some(match (purpose, parent) {
            (RouteWrite::Attach, Some(parent)) if is_new => self.announcing(
                step,
                DeliveryEvent::RouteCreated,
                &format!("the route of {id} is attached to gateway {parent}"),
            ),
            (RouteWrite::Flip, _) => {
                self.announcing(step, DeliveryEvent::RoutePatched, &format!("the route is switched to {id}"))
            }
            (RouteWrite::Return, _) => {
                self.announcing(step, DeliveryEvent::RoutePatched, &format!("the route is switched back to {id}"))
            }
            (RouteWrite::Repair, _) => {
                self.announcing(step, DeliveryEvent::RouteRepaired, &format!("{field} of the route was restored"))
            }
            _ => step,
        })
    }

    /// Tells the writes that follow from our own earlier ones from the repair of another's.
    fn purpose_of(&self, route: &HttpRoute, wanted: &Wanted<'_>, field: &str) -> RouteWrite {
        let mut others = self.view.own_versions().map(ResourceExt::name_any).filter(|id| id != wanted.id);
        let is_referred =
            matches!(Reference::of(self.view), Reference::One(gateway) if Some(&gateway) == self.parent().as_ref());
        if others.any(|id| names(route, &id)) {
            RouteWrite::Return
        } else if field == "spec.rules.backendRefs" && wanted.is_carried_by(route) {
            RouteWrite::Clean
        } else if self.is_changing_hosts(route)
            || (field == "spec.parentRefs"
                && is_referred
                && self.attached_gateway().is_some_and(|it| Some(it) != self.parent()))
        {
            RouteWrite::Move
        } else {
            RouteWrite::Repair
        }
    }

    /// Returns whether `route` has other host names than it should, and is as we wrote it for those.
    fn is_changing_hosts(&self, route: &HttpRoute) -> bool {
        let by_header = route
            .spec
            .rules
            .iter()
            .flat_map(|rule| &rule.matches)
            .flat_map(|it| &it.headers)
            .any(|it| it.name == STAGE_HEADER);
        route.spec.hostnames != self.hosts() && by_header == route.spec.hostnames.is_empty()
    }

    /// Returns the purpose of writing `new` now, or `None` if it is a repair that has to wait (R77).
    fn paced(&mut self, purpose: RouteWrite, new: &HttpRoute, field: &'static str) -> Option<RouteWrite> {
        let memory = self.draft.facts.memory;
        // Whatever it looks like, a write that this process has made already is needed only because it was undone.
        let purpose = if memory.has_written(&new.spec) { RouteWrite::Repair } else { purpose };
        if let Some(due) = memory.next_repair(self.draft.now()).filter(|_| purpose == RouteWrite::Repair) {
            self.draft.plan.wake_at(due);
            self.contested = Some(field);
            return None;
        }
        Some(purpose)
    }

    fn announcing(&self, step: Step, reason: DeliveryEvent, note: &str) -> Step {
        step.event(STYLE.event(ObjectRef::of(&*self.view.stage), Severity::Normal, reason.as_str(), note))
    }
}
