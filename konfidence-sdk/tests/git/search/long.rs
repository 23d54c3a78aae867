//! The search at its full size, which the part `searches` runs with optimizations.

use super::events::Event;
use super::explore;
use super::starts::{STARTS, Start, TEAMS, WAY_BACK};

/// The system's allocator would take a third of the search's time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn number_from(variable: &str, default: usize) -> usize {
    std::env::var(variable).map_or(default, |number| number.parse().unwrap())
}

fn chosen(starts: &[Start]) -> Vec<&Start> {
    let name = std::env::var("KONFIDENCE_START").unwrap_or_default();
    starts.iter().filter(|start| start.name.contains(&name)).collect()
}

fn search(starts: &[Start], events: &[Event], length: usize) {
    let report = explore::every_sequence(&chosen(starts), events, number_from("KONFIDENCE_LENGTH", length));
    assert!(report.faults.is_empty());
}

#[test]
#[ignore = "it takes minutes with optimizations"]
fn the_way_back_gets_through_in_every_sequence() {
    assert!(explore::every_way_back(&chosen(&WAY_BACK), number_from("KONFIDENCE_LENGTH", 3)).faults.is_empty());
}

#[test]
#[ignore = "it takes minutes with optimizations"]
fn the_way_back_gets_through_in_random_sequences() {
    let seeds = 0..number_from("KONFIDENCE_SEQUENCES", 450);
    assert!(explore::random_sequences(&WAY_BACK, &[Event::Restart], 10, seeds).faults.is_empty());
}

#[test]
#[ignore = "it takes minutes with optimizations"]
fn two_teams_are_safe_in_every_sequence() {
    assert!(explore::every_way_back(&chosen(&TEAMS), number_from("KONFIDENCE_LENGTH", 3)).faults.is_empty());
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
    let seeds = 0..number_from("KONFIDENCE_SEQUENCES", 500);
    assert!(explore::random_sequences(&STARTS, &Event::FURTHER, 24, seeds).faults.is_empty());
}
