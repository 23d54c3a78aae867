//! The generated sequences of `tests/edits` on real pods: through Konfidence, and with plain Helm or kubectl.
//!
//! `tests/README.md` describes the method.

mod figures;
mod real;

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::{env, thread};

use edit_sequences::simulated::Simulated;
use edit_sequences::{Played, Sequence, play};

use self::real::{Real, Tools};
use crate::edits::watch::Proxy;
use crate::{applications, shell};

/// Number of sequences at the same time. Most of a sequence is spent waiting.
const AT_ONCE: usize = 12;

fn prepare() -> Proxy {
    applications::install();
    shell::run("tests/node/sequences/prepare.sh");
    Proxy::start()
}

/// Plays each seed with these tools, and returns those that `has_failed`. One that has failed through Konfidence keeps its namespace.
fn play_all(
    seeds: &[u64],
    tools: Tools,
    proxy: &Proxy,
    has_failed: impl Fn(u64, &Played) -> bool + Sync,
) -> BTreeMap<u64, Played> {
    let (queue, all) = (Mutex::new(seeds.iter().copied()), Mutex::new(BTreeMap::new()));
    let play_one = |seed| {
        let sequence = Sequence::of(seed);
        let mut stage = Real::new(&format!("s{seed}"), tools, &sequence.first, proxy);
        let played = play(&sequence, &mut stage);
        eprintln!("seed {seed} with {tools:?}: {:?}", played.faults);
        let has_failed = has_failed(seed, &played);
        if !has_failed || tools == Tools::Plain {
            stage.remove();
        }
        all.lock().unwrap().extend(has_failed.then_some((seed, played)));
    };
    let next = || queue.lock().unwrap().next();
    thread::scope(|scope| {
        for _ in 0..AT_ONCE {
            scope.spawn(|| std::iter::from_fn(&next).for_each(&play_one));
        }
    });
    all.into_inner().unwrap()
}

/// Returns the first sixty seeds, or those of `KONFIDENCE_SEEDS`, such as `3..5,17..18`.
fn seeds() -> Vec<u64> {
    let ranges = env::var("KONFIDENCE_SEEDS").unwrap_or_else(|_| "0..60".into());
    let bounds = ranges.split(',').map(|range| range.split_once("..").unwrap());
    bounds.flat_map(|(first, end)| first.parse().unwrap()..end.parse().unwrap()).collect()
}

#[test]
#[ignore = "runs on a node"]
fn each_step_ends_as_in_the_simulator() {
    let differs = |seed, real: &Played| {
        let sequence = Sequence::of(seed);
        let simulated = play(&sequence, &mut Simulated::for_app(&sequence.first));
        let differs = !real.faults.is_empty() || real.outcomes != simulated.outcomes;
        if differs {
            eprintln!("seed {seed} differs: {sequence:?}\n  real: {real:?}\n  simulated: {simulated:?}");
        }
        differs
    };
    let failed = play_all(&seeds(), Tools::Konfidence, &prepare(), differs);
    assert_eq!(failed.into_keys().collect::<Vec<_>>(), [0; 0]);
}

/// The invariants can be violated on this node, so the other test does not pass because it is blind.
#[test]
#[ignore = "runs on a node"]
fn the_plain_tools_violate_the_invariants() {
    let all = play_all(&seeds(), Tools::Plain, &prepare(), |_, played| !played.faults.is_empty());
    let mut counts = BTreeMap::<_, usize>::new();
    for fault in all.values().filter_map(|played| played.faults.first()) {
        *counts.entry(fault.split(':').next().unwrap()).or_default() += 1;
    }
    println!("{} of {} sequences have a fault: {counts:#?}", all.len(), seeds().len());
    assert!(counts.contains_key("a claim is lost"));
}
