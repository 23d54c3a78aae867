//! The comparison of the two sides of a row, and its line in the table.

use super::rows::Row;
use super::run::{Counts, Ending, Outcome};

/// Number of failed requests by which two outages of the same cause may differ, besides half of the first: five seconds.
const JITTER: usize = 20;

pub(super) const HEADER: &str = "\
| edit | form | steps | plain: lost rows | failed requests | restarts | Konfidence: lost rows | failed requests | restarts | requests | verdict |
|---|---|---|---|---|---|---|---|---|---|---|";

/// Returns all in which Konfidence has done worse than it may.
pub(super) fn faults(row: &Row, plain: &Outcome, ours: &Outcome) -> Vec<String> {
    let mut faults: Vec<_> = plain.fault.iter().chain(&ours.fault).cloned().collect();
    let mut was_stopped = false;
    for ((step, plain), ours) in row.steps.iter().zip(&plain.steps).zip(&ours.steps) {
        was_stopped |= ours.was_stopped;
        let of_step = faults_of_step(row, plain, ours, was_stopped);
        faults.extend(of_step.into_iter().map(|fault| format!("{}: {fault}", step.name)));
    }
    if row.stops.is_some() && !was_stopped {
        faults.push("it was not stopped".into());
    }
    faults
}

/// After a stop a person has accepted the finding, so only the row's own limits hold.
fn faults_of_step(row: &Row, plain: &Counts, ours: &Counts, was_stopped: bool) -> Vec<&'static str> {
    let is_compared = !was_stopped && plain.ending == Ending::Serving;
    let allowed_failures = if plain.failed == 0 { 0 } else { plain.failed + plain.failed / 2 + JITTER };
    let rules = [
        (ours.was_stopped && row.stops.is_none(), "a false alarm"),
        (ours.had_two_databases, "two databases ran at once"),
        (ours.misnamed > 0, "a version answered that status did not name"),
        (ours.ending != Ending::Serving, "it ended broken"),
        (ours.lost > 0 && (!was_stopped || row.keeps_rows || row.harmless), "rows were lost"),
        (row.harmless && ours.failed > 0, "requests failed"),
        (row.harmless && ours.restarts > 0, "a store restarted"),
        (is_compared && row.worse.is_none() && ours.failed > allowed_failures, "more requests failed"),
        (is_compared && ours.restarts > plain.restarts, "stores restarted more often"),
    ];
    rules.into_iter().filter_map(|(is_violated, fault)| is_violated.then_some(fault)).collect()
}

/// Returns a line with each count of each step. `!` marks a step that has ended broken, and `?` one whose tool has failed.
pub(super) fn line(row: &Row, form: &str, plain: &Outcome, ours: &Outcome) -> String {
    let faults = faults(row, plain, ours);
    let verdict = match &row.worse {
        _ if !faults.is_empty() => format!("FAULT: {}", faults.join("; ")),
        Some(limit) => format!("worse: {limit}"),
        None if row.stops.is_some() => "stopped".into(),
        None => "no worse".into(),
    };
    let steps: Vec<_> = row.steps.iter().map(|step| step.name.as_str()).collect();
    let requests: usize = ours.steps.iter().map(|counts| counts.requests).sum();
    format!(
        "| {} | {form} | {} | {} | {} | {requests} | {verdict} |",
        row.edit,
        steps.join(" "),
        cells(plain),
        cells(ours)
    )
}

fn cells(outcome: &Outcome) -> String {
    let cell = |text: fn(&Counts) -> String| outcome.steps.iter().map(text).collect::<Vec<_>>().join(" ");
    let failed = cell(|counts| match counts.ending {
        Ending::Serving => counts.failed.to_string(),
        Ending::ToolFailed => format!("{}?", counts.failed),
        Ending::Broken => format!("{}!", counts.failed),
    });
    format!("{} | {failed} | {}", cell(|counts| counts.lost.to_string()), cell(|counts| counts.restarts.to_string()))
}
