//! The search at its full size, which the part `searches` runs with optimizations.

use super::{events, explore};

fn number_from(variable: &str, default: usize) -> usize {
    std::env::var(variable).map_or(default, |number| number.parse().unwrap())
}

#[test]
#[ignore = "it takes minutes with optimizations"]
fn every_long_sequence_is_safe() {
    let chosen = std::env::var("KONFIDENCE_START").unwrap_or_default();
    let starts = events::STARTS.iter().filter(|start| start.name.contains(&chosen));
    let reports: Vec<_> =
        starts.map(|start| explore::every_sequence(start, number_from("KONFIDENCE_LENGTH", 4))).collect();
    assert!(reports.iter().all(|report| report.faults.is_empty()));
}

#[test]
#[ignore = "it takes minutes with optimizations"]
fn many_random_sequences_are_safe() {
    let report = explore::random_sequences(0..number_from("KONFIDENCE_SEQUENCES", 2000));
    assert!(report.faults.is_empty());
}
