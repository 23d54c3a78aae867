//! What a release does to the databases that operators run: their names, versions, sizes and pods (D183).

use super::Effect::{CannotBeUndone, EndangersData, MayFail, NoEffectYet};
use super::stores::{describe_empty_start, new_of_family};
use super::{Comparison, Report, programs, quorum};
use crate::object::operators::{Operator, lasting_values, values_at};
use crate::object::view::{Quantity, Read};
use crate::object::{Object, Property};
use crate::rules;

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    for running in
        comparison.dropped().filter(|object| Operator::of(object).is_some() || !lasting_values(object).is_empty())
    {
        let is_successor = |other: &&Object| other.type_() == running.type_() && comparison.is_new(other);
        if let Some(successor) =
            comparison.after.all().find(is_successor).or_else(|| new_of_family(comparison, running))
        {
            describe_empty_start(comparison, running, successor, report);
        } else if comparison.is_forward() && comparison.is_protected() {
            report.add(NoEffectYet, running, "", rules::store_runs_on());
        }
    }
    for (running, wanted) in
        comparison.pairs().filter(|(object, _)| object.has(Property::HoldsData) || Operator::of(object).is_some())
    {
        let [mut before, mut after] = [running, wanted].map(lasting_values);
        if !comparison.is_forward() {
            if !before.is_empty() && before != after {
                report.add(CannotBeUndone, wanted, "spec", rules::stays_as_it_runs());
            }
            continue;
        }
        let known = report.findings.len();
        let mut is_minor = false;
        if let Some(operator) = Operator::of(wanted) {
            is_minor = compare_versions(comparison, operator, [running, wanted], report);
            compare_amounts(operator, running, wanted, report);
        }
        before.sort();
        after.sort();
        let changes = after.iter().filter(|value| !before.contains(value)).count();
        if !before.is_empty() && before != after && !(is_minor && changes == 1) && report.findings.len() == known {
            report.add(CannotBeUndone, wanted, "spec", rules::other_size_or_image());
        }
    }
}

/// Returns whether the version changes in a way that needs no finding.
fn compare_versions(
    comparison: &Comparison<'_>,
    operator: &Operator,
    [running, wanted]: [&Object; 2],
    report: &mut Report,
) -> bool {
    let Some(((_, from), (path, to))) = operator.version(running).zip(operator.version(wanted)) else { return false };
    let field = format!("spec.{path}");
    if let Some((effect, fact)) = programs::judge_versions(operator.program, &from, &to, operator.converts) {
        report.add(effect, wanted, &field, fact);
    } else if from != to {
        if !comparison.is_protected() && programs::is_minor(operator.program, &from, &to) {
            return true;
        }
        report.add(CannotBeUndone, wanted, &field, rules::other_image(from, to));
    }
    false
}

fn compare_amounts(operator: &Operator, running: &Object, wanted: &Object, report: &mut Report) {
    for path in operator.sizes {
        let [before, after] = [running, wanted].map(|object| values_at(object, path));
        for (from, to) in
            before.iter().filter_map(|(name, size)| Quantity::read(size).zip(Quantity::read(after.get(name)?)))
        {
            if to.amount > from.amount {
                report.add(CannotBeUndone, wanted, &format!("spec.{path}"), rules::grows(from, to));
            } else if to.amount < from.amount {
                report.add(EndangersData, wanted, &format!("spec.{path}"), rules::shrinks(from, to));
            }
        }
    }
    for path in operator.pods {
        let [from, to] = [running, wanted]
            .map(|object| values_at(object, path).into_values().filter_map(i64::read).fold(0, i64::saturating_add));
        if to > 0 && quorum::loses_majority(from, to) && from > 2 {
            report.add(MayFail, wanted, &format!("spec.{path}"), rules::no_majority(from, to));
        }
    }
}
