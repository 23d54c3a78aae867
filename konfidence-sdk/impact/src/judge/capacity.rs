//! How many pods a workload keeps, whether they can be evicted, and whether new ones find a node.

use super::Effect::{Breaks, Interrupts, MayFail};
use super::graph::{Runner, Side};
use super::{Comparison, Report};
use crate::object::view::{Autoscaler, Budget, Share, Workload};
use crate::object::{Kind, Object};
use crate::rules::{self, Names};

/// How the rolling update of a Deployment begins.
#[derive(Clone, Copy)]
pub(super) struct Rollout {
    /// Whether a new pod starts while all old ones run.
    pub(super) surges: bool,
    /// Whether no old pod stops until that one is ready.
    pub(super) waits_for_new_pod: bool,
    /// Whether all old pods may stop at once.
    pub(super) stops_all: bool,
}

impl Rollout {
    pub(super) fn of(workload: &Object, pods: i32) -> Option<Self> {
        if !workload.is(Kind::Deployment) || workload.pods.are_recreated || pods == 0 {
            return None;
        }
        let spec: Workload<'_> = workload.spec();
        let [surge, unavailable] = [spec.max_surge(), spec.max_unavailable()]
            .map(|share| share.unwrap_or(Share::Percent(25)).hundredths_of(pods));
        Some(Self {
            surges: surge > 0,
            waits_for_new_pod: surge > 0 && unavailable < 100,
            stops_all: unavailable >= 100 * i64::from(pods),
        })
    }
}

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    let Comparison { before, after, .. } = comparison;
    for (old, new) in comparison.runners().filter(|(_, new)| new.object.is_workload()) {
        if !new.object.is(Kind::DaemonSet) && !old.object.is_stopped() {
            compare_counts(comparison, old.object, new.object, report);
        }
        if comparison.restarts(new.object) {
            find_lack_of_nodes(comparison, old, new, report);
        }
    }
    for autoscaler in after.all().filter(|object| object.scaling.is_some()) {
        let target = autoscaler.spec::<Autoscaler<'_>>().target();
        if before.get(target).is_some() && after.get(target).is_none() {
            report.add(MayFail, autoscaler, "spec.scaleTargetRef", rules::scales_nothing(target));
        }
    }
    for budget in after.of_kind(Kind::DisruptionBudget) {
        let was_blocking = before.get(budget.key()).is_some_and(|earlier| blocked(before, earlier).is_some());
        if let Some((field, pods)) = blocked(after, budget).filter(|_| !was_blocking) {
            report.add(MayFail, budget, field, rules::blocks_drain(pods));
        }
    }
}

/// Returns the field by which a budget allows no eviction although all pods are ready, and their number.
fn blocked(side: &Side<'_>, budget: &Object) -> Option<(&'static str, i32)> {
    let spec: Budget<'_> = budget.spec();
    let covered = side.matching(spec.selector()).into_iter().map(|runner| runner.object);
    let counted = covered.filter(|workload| matches!(workload.kind, Kind::Deployment | Kind::StatefulSet));
    let pods = counted.map(|workload| side.least_pods(workload)).fold(0, i32::saturating_add);
    let needs_all = spec.min_available().is_some_and(|least| least.hundredths_of(pods) > (i64::from(pods) - 1) * 100);
    let spares_none = spec.max_unavailable().is_some_and(|most| most.hundredths_of(pods) == 0);
    let field = if needs_all { "spec.minAvailable" } else { "spec.maxUnavailable" };
    (pods > 0 && (needs_all || spares_none)).then_some((field, pods))
}

fn compare_counts(comparison: &Comparison<'_>, running: &Object, wanted: &Object, report: &mut Report) {
    let autoscaler = comparison.after.autoscaler(wanted);
    let was_autoscaled = comparison.before.autoscaler(running).is_some();
    let (before, after) = if running.is_complete() {
        comparison.replicas(running, wanted)
    } else {
        (comparison.before.least_pods(running), comparison.after.least_pods(wanted))
    };
    let least = comparison.after.least_pods(wanted);
    let (effect, fact) = match (wanted.pods.replicas, autoscaler) {
        _ if running.is_complete() && before == after => return,
        (Some(count), Some(autoscaler)) if count < least && count > 0 => {
            (Interrupts, rules::count_reset(count, autoscaler.key(), least))
        }
        (count, Some(autoscaler))
            if count == running.is_complete().then_some(1)
                && !was_autoscaled
                && before > 1
                && !comparison.is_copied(wanted) =>
        {
            (Interrupts, rules::count_handed_over(before, autoscaler.key()))
        }
        // The count of a live object may have been set by hand, and then stays.
        (None, None) if running.is_live() => return,
        (Some(0), _) if before > 0 && running.pods.replicas != Some(0) => {
            match last_caller(&comparison.after, wanted) {
                Some(caller) if autoscaler.is_none() => (Breaks, rules::stops_while_called(caller.key())),
                _ => (Interrupts, rules::stops_all()),
            }
        }
        _ if after > 0 && before / after >= 3 && !wanted.is_store() => (MayFail, rules::fewer_pods(before, after)),
        _ => return,
    };
    report.add(effect, wanted, "spec.replicas", fact);
}

/// Returns what still calls a Service of `stopped`, behind which no other pod runs.
fn last_caller<'a>(side: &Side<'a>, stopped: &Object) -> Option<&'a Object> {
    let is_empty =
        |service: &&Object| side.servers(service.name()).iter().all(|server| server.object.pods.replicas == Some(0));
    let caller = side.services_of(stopped).into_iter().filter(is_empty).find_map(|service| side.caller(service.name()));
    caller.filter(|caller| caller.pods.replicas != Some(0))
}

fn find_lack_of_nodes(comparison: &Comparison<'_>, old: &Runner<'_>, new: &Runner<'_>, report: &mut Report) {
    let wanted = new.object;
    let pods = comparison.after.least_pods(wanted);
    let waits =
        Rollout::of(wanted, pods).is_some_and(|rollout| rollout.waits_for_new_pod) && !comparison.is_copied(wanted);
    let [repelled, repels] = [old, new].map(|runner| runner.pod().repels(&runner.labels));
    let mut add = |field: &str, fact| report.add(MayFail, wanted, &format!("spec.template.spec.{field}"), fact);
    if waits && !wanted.pods.node.ports.is_disjoint(&old.object.pods.node.ports) {
        add("containers.ports", rules::port_held());
    } else if waits && (repelled != repels || (repels && pods > 2)) {
        // One or two pods that have always had this rule leave a node free in most clusters.
        add("affinity.podAntiAffinity", rules::needs_spare_node());
    } else if repels && !repelled && pods > 1 {
        add("affinity.podAntiAffinity", rules::needs_nodes(pods));
    }
    let [before, after] = [old, new].map(|runner| runner.pod().node_selector().to_labels());
    // Every node has the label of its system.
    let added =
        after.iter().filter(|(name, value)| before.get(*name) != Some(value) && !name.ends_with("kubernetes.io/os"));
    let added = Names::of(added.map(|(name, value)| format!("{name}={value}")));
    if !added.is_empty() {
        add("nodeSelector", rules::needs_labelled_node(added));
    }
}
