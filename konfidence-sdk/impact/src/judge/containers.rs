//! Containers that get less than they had: memory, time to start, or privileges.

use super::Effect::MayFail;
use super::graph::{Container, Runner};
use super::{Comparison, Report};
use crate::object::view::Security;
use crate::rules::{self, Fact};

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    let restarting = comparison.runners().filter(|(_, new)| new.is_lasting && comparison.restarts(new.object));
    for (old, new) in restarting.filter(|_| comparison.is_forward()) {
        for (earlier, later) in new.successions(old) {
            let mut add = |field: &str, fact| {
                report.add(MayFail, new.object, &format!("spec.template.spec.containers.{field}"), fact);
            };
            let limits = earlier.spec.memory_limit().zip(later.spec.memory_limit());
            if let Some((from, to)) = limits.filter(|(from, to)| to.amount * 2.0 <= from.amount && to.amount >= 1e6) {
                add("resources", rules::less_memory(later.name(), from, to));
            }
            if let Some((from, to)) =
                seconds_to_start(earlier).zip(seconds_to_start(later)).filter(|(from, to)| to * 2 <= *from)
            {
                add("livenessProbe", rules::less_time(later.name(), from, to));
            }
            if let Some(fact) = restriction((old, earlier), (new, later)) {
                add("securityContext", fact);
            }
        }
    }
}

/// Returns the time after which the kubelet kills a container that has never answered, if it has such a probe.
fn seconds_to_start(container: &Container<'_>) -> Option<i64> {
    let probe = container.spec.startup().or(container.spec.liveness())?;
    let numbers = [probe.initial_delay(), probe.period().unwrap_or(10), probe.failure_threshold().unwrap_or(3)];
    let [delay, period, failures] = numbers.map(|number| number.clamp(0, 1 << 20));
    Some(delay + period * failures)
}

/// Describes a new restriction for which nothing else in the release prepares the container.
fn restriction<'a>(
    (old, earlier): (&Runner<'a>, &Container<'a>),
    (new, later): (&Runner<'a>, &Container<'a>),
) -> Option<Fact> {
    let begins = |setting| new.security(later, setting) == Some(true) && old.security(earlier, setting) != Some(true);
    if earlier.image() != later.image() {
        None
    } else if begins(Security::read_only) && later.spec.mounts().count() <= earlier.spec.mounts().count() {
        Some(rules::root_read_only(later.name()))
    } else {
        (begins(Security::non_root) && new.security(later, Security::user).is_none())
            .then(|| rules::root_forbidden(later.name()))
    }
}
