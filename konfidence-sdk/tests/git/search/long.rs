//! The search at its full size, which the part `searches` runs with optimizations.

use super::events::{self, Event};
use super::explore;

/// The system's allocator would take a third of the search's time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn number_from(variable: &str, default: usize) -> usize {
    std::env::var(variable).map_or(default, |number| number.parse().unwrap())
}

fn search(events: &[Event], length: usize) {
    let chosen = std::env::var("KONFIDENCE_START").unwrap_or_default();
    let starts: Vec<_> = events::STARTS.iter().filter(|start| start.name.contains(&chosen)).collect();
    assert!(explore::every_sequence(&starts, events, number_from("KONFIDENCE_LENGTH", length)).faults.is_empty());
}

#[test]
#[ignore = "it takes minutes with optimizations"]
fn every_sequence_of_three_events_is_safe() {
    search(&Event::SEARCHED, 3);
}

#[test]
#[ignore = "it takes an hour with optimizations"]
fn every_sequence_of_four_events_is_safe() {
    // These two would double the time.
    let is_costly = |event: &Event| matches!(event, Event::ReleaseCrashingInProd | Event::LoseStaging);
    search(&Event::SEARCHED.into_iter().filter(|event| !is_costly(event)).collect::<Vec<_>>(), 4);
}

#[test]
#[ignore = "it takes minutes with optimizations"]
fn many_random_sequences_are_safe() {
    let report = explore::random_sequences(0..number_from("KONFIDENCE_SEQUENCES", 500));
    assert!(report.faults.is_empty());
}
