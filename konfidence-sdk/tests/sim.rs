//! Random worlds, from seeds.

#![allow(clippy::panic)] // how a test fails

use konfidence_sdk_sim::{Disturbance, Scenario, Statistics, run};

/// Lengths of worlds, in steps: short ones end in intermediate states, long ones accumulate history.
const STEPS: [usize; 5] = [60, 120, 200, 400, 800];

fn worlds(seeds: std::ops::Range<u64>) {
    let mut statistics = Statistics::default();
    for (seed, steps) in seeds.zip(STEPS.into_iter().cycle()) {
        statistics += &run(&Scenario::random(seed), seed, steps).unwrap_or_else(|failure| panic!("{failure}"));
    }
    assert!(statistics.steps > 60_000, "{statistics}");
    assert!(statistics.faults.values().sum::<u64>() > 500, "{statistics}");
    assert!(statistics.disturbances[&Disturbance::Crash] > 500, "{statistics}");
}

// Two halves, so that two cores share the time.

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn s1_to_s6_p12_p13_p22_hold_in_random_worlds() {
    worlds(0..180);
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn s1_to_s6_p12_p13_p22_hold_in_other_random_worlds() {
    worlds(180..360);
}
