//! The content of a route (section 4 of the specification), and its comparison with a stored one (R53).

use std::collections::BTreeMap;

use konfidence_sdk_core::kernel::controller_reference;
use konfidence_types::delivery::{ActivationPlan, ActiveVector, GatewayRef, RouteOptions, annotation, label};
use konfidence_types::gateway::{BackendRef, HttpRoute, HttpRouteSpec, ParentRef, Rule};
use konfidence_types::{RouteRule, Stage};
use kube::core::ResourceExt;

use super::frame::{Frame, Side};
use super::route_name;
use super::split::Split;
use super::stored::{ids, rules_with_defaults};
use crate::MANAGER;

/// A port of a Service in the namespace of the frame.
pub(crate) type Backend<'a> = (&'a str, i32);

/// The route of one vector.
#[derive(Clone)]
pub(crate) struct Wanted<'a> {
    stage: &'a Stage,
    frame: Frame<'a>,
    pub(crate) id: &'a str,
    vector: &'a str,
    generation: i64,
    pub(crate) rules: &'a [RouteRule],
    options: &'a RouteOptions,
    /// The backends of weight 0, by the name of their rule (R68).
    pub(crate) standby: BTreeMap<&'a str, Backend<'a>>,
    /// During a step of a rollout, the rules are those of this split instead.
    pub(crate) split: Option<Box<Split<'a>>>,
}

impl<'a> Wanted<'a> {
    pub(crate) fn of_record(stage: &'a Stage, frame: Frame<'a>, record: &'a ActiveVector) -> Self {
        let (id, vector, generation) = (&record.vector_deployment, &record.vector, record.stage_generation);
        Self {
            stage,
            frame,
            id,
            vector,
            generation,
            rules: &record.rules,
            options: &record.options,
            standby: BTreeMap::new(),
            split: None,
        }
    }

    /// Returns the route of a plan for the Stage's current vector.
    pub(crate) fn of_plan(stage: &'a Stage, frame: Frame<'a>, plan: &'a ActivationPlan) -> Self {
        let (id, vector, generation) = (&plan.vector_deployment, &stage.spec.vector, plan.stage_generation);
        Self {
            stage,
            frame,
            id,
            vector,
            generation,
            rules: &plan.rules,
            options: &plan.options,
            standby: BTreeMap::new(),
            split: None,
        }
    }

    /// Adds the backends of `other` with weight 0, for each rule of the same name that has another backend (R68).
    pub(crate) fn beside(self, other: &'a [RouteRule]) -> Self {
        let differs = |theirs: &&RouteRule| {
            self.rules.iter().any(|own| own.name == theirs.name && backend(own) != backend(theirs))
        };
        Self { standby: other.iter().filter(differs).map(|rule| (&*rule.name, backend(rule))).collect(), ..self }
    }

    /// Returns the route as it is created, or with `gateway` as it is attached.
    pub(crate) fn route(&self, gateway: Option<&GatewayRef>) -> HttpRoute {
        let mut route = HttpRoute::new(&route_name(&self.stage.name_any()), HttpRouteSpec::default());
        route.metadata.namespace = self.stage.namespace();
        route.metadata.owner_references = Some(vec![controller_reference(self.stage)]);
        route.labels_mut().extend(self.labels().map(|(name, value)| (name.into(), value)));
        route.annotations_mut().extend(self.annotations().map(|(name, value)| (name.into(), value)));
        route.spec.parent_refs = gateway.map(ParentRef::from).into_iter().collect();
        route.spec.hostnames.clone_from(&self.frame.hosts);
        route.spec.rules = self.http_rules();
        route
    }

    fn labels(&self) -> [(&'static str, String); 2] {
        [(konfidence_types::label::MANAGED_BY, MANAGER.into()), (label::STAGE_NAME, self.stage.name_any())]
    }

    fn annotations(&self) -> [(&'static str, String); 3] {
        [
            (annotation::ACTIVE_DEPLOYMENT, self.id.into()),
            (annotation::STAGE_GENERATION, self.generation.to_string()),
            (annotation::VECTOR, self.vector.into()),
        ]
    }

    /// R27 to R31
    fn http_rules(&self) -> Vec<Rule> {
        if let Some(split) = &self.split {
            return split.rules();
        }
        let (namespace, active) =
            (self.frame.namespace, Side { id: self.id, rules: self.rules, options: Some(self.options) });
        let rule = |rule: &RouteRule| {
            let (mut written, standby) = (self.frame.rule(active, rule), self.standby.get(&*rule.name));
            written
                .backend_refs
                .extend(standby.map(|(service, port)| BackendRef::service(namespace, service, *port, 0)));
            written
        };
        self.frame.arrange(self.rules.iter()).into_iter().map(rule).collect()
    }

    /// Returns whether `route` sends its traffic as this one does: its annotations, header values and backends with a
    /// weight are the same (R14).
    pub(crate) fn is_carried_by(&self, route: &HttpRoute) -> bool {
        let (stored, wanted) = (rules_with_defaults(route), self.http_rules());
        let weighted = |rule: &Rule| rule.backend_refs.iter().filter(|it| it.weight != 0).cloned().collect::<Vec<_>>();
        has_all(route.annotations(), &self.annotations())
            && stored.len() == wanted.len()
            && stored.iter().zip(&wanted).all(|(it, own)| ids(it).eq([self.id]) && weighted(it) == weighted(own))
    }

    /// Returns whether `route` selects the same requests as this one (R75).
    pub(crate) fn has_matches_of(&self, route: &HttpRoute) -> bool {
        route.spec.hostnames == self.frame.hosts
            && route.spec.rules.iter().map(|rule| &rule.matches).eq(self.http_rules().iter().map(|rule| &rule.matches))
    }

    /// Returns the first field in which `route` differs from this one on `gateway`.
    pub(crate) fn difference(&self, route: &HttpRoute, gateway: Option<&GatewayRef>) -> Option<&'static str> {
        let (stored, wanted) = (rules_with_defaults(route), self.http_rules());
        let differs = |same: fn(&Rule, &Rule) -> bool| !stored.iter().zip(&wanted).all(|(it, own)| same(it, own));
        let parents = &route.spec.parent_refs;
        let has_parent = parents.len() == usize::from(gateway.is_some())
            && parents.iter().all(|parent| parent.port.is_none())
            && route.gateways().next().as_ref() == gateway;
        let fields = [
            ("spec.rules", stored.len() != wanted.len()),
            ("spec.rules.matches", differs(|it, own| it.matches == own.matches)),
            ("spec.rules.filters", differs(|it, own| it.filters == own.filters)),
            ("spec.rules.backendRefs", differs(|it, own| it.backend_refs == own.backend_refs)),
            ("spec.rules.timeouts", differs(|it, own| it.timeouts == own.timeouts)),
            ("spec.hostnames", route.spec.hostnames != self.frame.hosts),
            ("spec.parentRefs", !has_parent),
            ("metadata.labels", !has_all(route.labels(), &self.labels())),
            ("metadata.annotations", !has_all(route.annotations(), &self.annotations())),
        ];
        fields.into_iter().find_map(|(field, differs)| differs.then_some(field))
    }
}

fn backend(rule: &RouteRule) -> Backend<'_> {
    (&rule.service, rule.port)
}

fn has_all(stored: &BTreeMap<String, String>, wanted: &[(&str, String)]) -> bool {
    wanted.iter().all(|(name, value)| stored.get(*name) == Some(value))
}
