//! The search at its full size, which the part `searches` runs with optimizations.

use super::{events, explore};

/// The system's allocator would take a third of the search's time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn number_from(variable: &str, default: usize) -> usize {
    std::env::var(variable).map_or(default, |number| number.parse().unwrap())
}

#[test]
#[ignore = "it takes minutes with optimizations"]
fn every_long_sequence_is_safe() {
    let chosen = std::env::var("KONFIDENCE_START").unwrap_or_default();
    let starts: Vec<_> = events::STARTS.iter().filter(|start| start.name.contains(&chosen)).collect();
    assert!(explore::every_sequence(&starts, number_from("KONFIDENCE_LENGTH", 4)).faults.is_empty());
}

#[test]
#[ignore = "it takes minutes with optimizations"]
fn many_random_sequences_are_safe() {
    let report = explore::random_sequences(0..number_from("KONFIDENCE_SEQUENCES", 2000));
    assert!(report.faults.is_empty());
}
