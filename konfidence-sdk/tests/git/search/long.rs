//! The search at its full size, which the part `searches` runs with optimizations.

use super::events::{Event, STARTS, Start};
use super::explore;

/// The system's allocator would take a third of the search's time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn number_from(variable: &str, default: usize) -> usize {
    std::env::var(variable).map_or(default, |number| number.parse().unwrap())
}

fn search(starts: &[Start], events: &[Event], length: usize) {
    let chosen = std::env::var("KONFIDENCE_START").unwrap_or_default();
    let starts: Vec<_> = starts.iter().filter(|start| start.name.contains(&chosen)).collect();
    assert!(explore::every_sequence(&starts, events, number_from("KONFIDENCE_LENGTH", length)).faults.is_empty());
}

#[test]
#[ignore = "it takes minutes with optimizations"]
fn every_sequence_of_three_events_is_safe() {
    search(&STARTS, &Event::SEARCHED, 3);
}

/// Searches from one quarter of the starts, because all of them would take more than an hour.
fn search_four_events(quarter: usize) {
    // These two would double the time.
    let is_costly = |event: &Event| matches!(event, Event::ReleaseCrashingInProd | Event::LoseStaging);
    let events: Vec<_> = Event::SEARCHED.into_iter().filter(|event| !is_costly(event)).collect();
    search(STARTS.chunks(STARTS.len().div_ceil(4)).nth(quarter).unwrap(), &events, 4);
}

#[test]
#[ignore = "it takes minutes with optimizations"]
fn four_events_are_safe_1_of_4() {
    search_four_events(0);
}

#[test]
#[ignore = "it takes minutes with optimizations"]
fn four_events_are_safe_2_of_4() {
    search_four_events(1);
}

#[test]
#[ignore = "it takes minutes with optimizations"]
fn four_events_are_safe_3_of_4() {
    search_four_events(2);
}

#[test]
#[ignore = "it takes minutes with optimizations"]
fn four_events_are_safe_4_of_4() {
    search_four_events(3);
}

#[test]
#[ignore = "it takes minutes with optimizations"]
fn many_random_sequences_are_safe() {
    let report = explore::random_sequences(0..number_from("KONFIDENCE_SEQUENCES", 500));
    assert!(report.faults.is_empty());
}
