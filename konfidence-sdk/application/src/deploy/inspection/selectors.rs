//! The selectors that reach from one application to another in a shared namespace (D209).

use kube::core::SelectorExt;

use crate::deploy::live::Survey;
use crate::impact::{Direction, Effect, Finding, StoredStage, rules};
use crate::object::json::selector;
use crate::object::{Kind, Object, Ownership};

/// Returns whether a Service, a budget or a network policy covers the pods of `workload`.
fn covers(object: &Object, workload: &Object) -> bool {
    match &object.service {
        _ if !workload.is_workload() => false,
        Some(service) => object.selects(workload) && !service.is_alias() && service.finds_port_in(&workload.pods),
        None if object.is(Kind::NetworkPolicy) => {
            let pods = &object.json()["spec"]["podSelector"];
            selector(pods).is_none_or(|selector| selector.matches(&workload.pods.labels))
        }
        None => object.protects(workload),
    }
}

/// Returns a finding for each selector that would newly cross. `live` are the application's own among the objects of `survey`.
pub(super) fn findings(
    survey: &Survey,
    live: &[&Object],
    running: Option<&StoredStage>,
    wanted: &StoredStage,
    direction: Direction,
) -> Vec<Finding> {
    if !wanted.plan.is_shared() {
        return Vec::new();
    }
    let is_theirs = |object: &&Object| {
        let is_ours = |own: &Object| own.title() == object.title() || object.is_made_by(own);
        object.may_be_neighbours(&wanted.plan) && !wanted.objects.iter().any(is_ours)
    };
    let theirs: Vec<_> = survey.all().filter(is_theirs).collect();
    let before: Vec<_> = live.iter().copied().chain(running.iter().flat_map(|stage| stage.installed())).collect();
    let effect = if direction == Direction::Back { Effect::Interrupts } else { Effect::Breaks };
    let mut findings = Vec::new();
    for own in wanted.installed() {
        let title = own.title();
        let was_covered = |workload| before.iter().any(|earlier| earlier.title() == title && covers(earlier, workload));
        if let Some(workload) = theirs.iter().find(|workload| covers(own, workload) && !was_covered(workload)) {
            findings.push(rules::selects_neighbour(workload.key()).about(effect, own.key(), ""));
        }
        for service in theirs.iter().filter(|object| object.is(Kind::Service) && covers(object, own)) {
            if wanted.plan.copies(own.kind_name(), own.name()) && direction != Direction::Back {
                findings.push(rules::copy_selected_by_neighbour(service.key()).about(Effect::Refused, own.key(), ""));
            } else if !before.iter().any(|earlier| covers(service, earlier)) {
                findings.push(rules::selected_by_neighbour(service.key()).about(effect, own.key(), ""));
            }
        }
    }
    findings
}
