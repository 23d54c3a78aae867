//! Which split a rollout uses, and whether its Gateway can do that (G42, R106).

use konfidence_sdk_core::marks::{Allowance, MARK, Marked};
use konfidence_types::delivery::ActivationReason::CannotSplit;
use konfidence_types::delivery::{ActivationPlan, SplitKind, VectorActivation};
use kube::ResourceExt;

use super::allowance::routed_step;
use super::gateway::present;
use super::{Rules, Wait};
use crate::route::{Side, Split, is_by_path};

/// The remedy wherever a Gateway cannot do the full split.
pub(super) const USE_CORE: &str = "set `ingress.split: Core` on the landscape's DeploymentTarget";

const RESPONSE_HEADERS: &str = "HTTPRouteResponseHeaderModification";
const BACKEND_HEADERS: &str = "HTTPRouteBackendRequestHeaderModification";

/// Controllers that get the full split wrong, although their class may not say so, and how.
const KNOWN_FAULTS: [(&str, &str); 4] = [
    (
        "gateway.envoyproxy.io/gatewayclass-controller",
        "Envoy Gateway loses some requests when a backend gains or loses filters",
    ),
    (
        "io.cilium/gateway-controller",
        "Cilium keeps one filter of a weighted backend, and so passes a client's own x-vector-id on",
    ),
    ("gateway.nginx.org/nginx-gateway-controller", "NGINX Gateway Fabric refuses filters on backends"),
    ("konghq.com/kic-gateway-controller", "Kong refuses or ignores filters on backends"),
];

impl<'a> Rules<'a> {
    fn chosen_split(&self) -> Option<SplitKind> {
        present(&self.view.targets).filter_map(|target| target.spec.ingress.as_ref()?.split).max()
    }

    /// Returns the split that the running rollout has begun with, or else the chosen one (R104).
    pub(super) fn split_kind(&self) -> SplitKind {
        let running = self.candidate().and_then(routed_step).map(|step| step.split);
        running.unwrap_or_else(|| self.chosen_split()).unwrap_or(SplitKind::Full)
    }

    /// Returns the chosen split, if the running rollout has another.
    pub(super) fn deferred_split(&self) -> Option<SplitKind> {
        Some(self.chosen_split().unwrap_or(SplitKind::Full)).filter(|chosen| *chosen != self.split_kind())
    }

    /// Returns the split and what it costs, unless the Stage has no use for one.
    pub(crate) fn split_in_use(&self) -> Option<(SplitKind, String)> {
        let has_rollout = self.view.stage.value(&MARK).is_some_and(|mark| mark.rollout);
        let text = match self.split_kind() {
            _ if self.has_application() && self.hosts().is_empty() => return None,
            _ if !(has_rollout || self.chosen_split().is_some()) => return None,
            kind if let Some(next) = self.deferred_split() => {
                format!("split: {kind:?} until this rollout has ended, and then {next:?}")
            }
            SplitKind::Full => format!(
                "split: Full, so a cookie keeps a browser on one vector. The Gateway needs filters on backends and regular expressions; if it lacks them, {USE_CORE}"
            ),
            _ => "split: Core, so during a weighted step each request is drawn anew, and has no x-vector-id".into(),
        };
        Some((self.split_kind(), text))
    }

    /// Returns whether the class of the Gateway lists its features, and not this one.
    pub(super) fn lacks(&self, feature: &str) -> bool {
        let class = self.parent().and_then(|gateway| self.view.gateways.get(&gateway));
        class.is_some_and(|it| !it.features.is_empty() && !it.features.iter().any(|listed| listed == feature))
    }

    pub(super) fn split<'p>(&self, activation: &VectorActivation, plan: &'p ActivationPlan, traffic: i32) -> Split<'p>
    where
        'a: 'p,
    {
        let (frame, kind, id) = (self.frame(), self.split_kind(), &plan.vector_deployment);
        let active = self.serving.map(|record| Side {
            id: &record.vector_deployment,
            rules: &record.rules,
            options: Some(&record.options),
        });
        // Anyone can compute a vector id, but a uid is random. A rollout that has begun with the id keeps it, because its
        // Jobs would otherwise test the active vector.
        let has_begun_with_id = routed_step(activation).is_some_and(|step| step.preview.is_none());
        let secret = if has_begun_with_id { None } else { activation.uid() };
        Split {
            preview: secret.unwrap_or_else(|| id.clone()),
            frame,
            active: active.unwrap_or_default(),
            candidate: Side { id, rules: &plan.rules, options: Some(&plan.options) },
            traffic,
            kind,
            marks_previews: kind == SplitKind::Full || !self.lacks(RESPONSE_HEADERS),
            is_by_path: self.view.own_route().is_some_and(|route| is_by_path(route, id)),
        }
    }

    /// Judges the most demanding step, so that a refusal comes before any traffic moves.
    pub(super) fn split_obstacle(
        &self,
        activation: &VectorActivation,
        plan: &ActivationPlan,
        allowance: &Allowance,
    ) -> Option<Wait> {
        let split = self.split(activation, plan, if allowance.splits { 50 } else { 100 });
        let unfit = || {
            let gateway = self.parent().filter(|_| !plan.rules.is_empty() && split.kind == SplitKind::Full)?;
            let mut needed = [RESPONSE_HEADERS].into_iter().chain(split.has_weights().then_some(BACKEND_HEADERS));
            if let Some(feature) = needed.find(|feature| self.lacks(feature)) {
                return Some(format!("the class of gateway {gateway} does not support {feature}; {USE_CORE}"));
            }
            let known = KNOWN_FAULTS.iter().find(|(controller, _)| Some(*controller) == self.controller(&gateway));
            let (_, fault) = known.filter(|_| split.has_weights() && self.chosen_split().is_none())?;
            Some(format!("{fault}; {USE_CORE}, or `Full` if `konfidence doctor --gateway` shows that it works"))
        };
        split.obstacle().or_else(unfit).map(|why| Wait::new(CannotSplit, why))
    }
}
