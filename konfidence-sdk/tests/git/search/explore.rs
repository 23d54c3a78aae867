//! The search, breadth first so that each fault comes with a shortest sequence, and random sequences that are longer.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;
use std::sync::Mutex;

use proptest::prelude::Rng;
use proptest::test_runner::{RngAlgorithm, TestRng};
use serde_json::{Value, json};

use super::events::{Event, STARTS, Start};
use super::judge;
use super::world::{Saved, World};

/// The number of events that a random sequence tries.
const RANDOM_LENGTH: usize = 24;

#[derive(Default)]
pub(super) struct Report {
    /// By fault, the number of sequences that end with it, and the first of those.
    pub(super) faults: BTreeMap<String, (u64, String)>,
}

impl Report {
    fn add(&mut self, fault: String, sequences: u64, example: String) {
        self.faults.entry(fault).or_insert((0, example)).0 += sequences;
    }

    fn print(&self) {
        for (fault, (sequences, example)) in &self.faults {
            println!("  {sequences} times: {fault}\n    {example}");
        }
    }
}

/// A state, with the number of sequences that lead to it and the first of those.
struct Node {
    /// As JSON, which takes far less memory. It is empty if no event follows.
    saved: String,
    sequences: u64,
    events: Vec<Event>,
}

/// Returns a hash of all that decides what happens next. It leaves out times, uids, the ids of commits and ended promotions.
fn fingerprint(world: &World) -> u64 {
    let mut hasher = DefaultHasher::new();
    let facts = world.facts();
    (&facts.settings, &facts.freeze, &facts.refused, facts.is_paused).hash(&mut hasher);
    facts.rollback.as_ref().map(|(to, at)| (to, facts.present("prod").at > *at)).hash(&mut hasher);
    for (stage, cluster) in &facts.clusters {
        facts.changes(stage).iter().for_each(|change| (&change.version, change.writer).hash(&mut hasher));
        (&cluster.version, cluster.lost_since.is_some(), cluster.is_slow, cluster.is_scaled_to_zero).hash(&mut hasher);
        for (version, run) in &cluster.runs {
            (version, run.crashes_since.is_some(), run.fails_its_hook, run.has_run).hash(&mut hasher);
            (run.has_had_pod, run.was_seen_to_run, run.was_seen_to_crash).hash(&mut hasher);
            judge::open_objections(&facts, "prod", version).hash(&mut hasher);
        }
    }
    let green: Vec<_> = world.host.green_pull_requests().into_iter().map(|(_, _, version)| version).collect();
    (green, world.host.open_pull_requests()).hash(&mut hasher);
    let host = world.host.state();
    (host.awaits_ci, host.loses_next_answer, host.is_down).hash(&mut hasher);

    let objects = |kind| world.collection(kind).unwrap().list(None).items;
    let reasons = |object: &Value| -> Value {
        let conditions = object["status"]["conditions"].as_array().into_iter().flatten();
        conditions.map(|condition| json!([condition["type"], condition["status"], condition["reason"]])).collect()
    };
    for stage in objects("Stage") {
        let stage = stage.json();
        let annotations = stage["metadata"]["annotations"].as_object().into_iter().flatten();
        let names: Vec<_> = annotations.map(|(name, _)| name).collect();
        json!([stage["spec"], stage["status"]["vectorHistory"], reasons(stage), names]).hash(&mut hasher);
    }
    for promotion in objects("VectorPromotion") {
        let promotion = promotion.json();
        if !["Succeeded", "Superseded"].contains(&promotion["status"]["state"].as_str().unwrap_or_default()) {
            let spec = &promotion["spec"];
            json!([spec["source"], spec["target"], spec["vector"], spec["requireApproval"], reasons(promotion)])
                .hash(&mut hasher);
        }
    }
    hasher.finish()
}

/// Returns the world after `event`. `None`: that cannot happen.
fn step(saved: &Saved, event: Event) -> Option<Result<World, String>> {
    if !event.is_possible(&saved.facts, &saved.host) {
        return None;
    }
    let world = World::restore(saved.clone());
    let has_happened = world.run(|running| {
        // A restored world has new controllers. Their first pass gives them the memory that the earlier ones had.
        if event != Event::Restart {
            running.reconcile()?;
        }
        Ok(running.apply(event)? && running.settle().map(|()| true)?)
    });
    has_happened.map(|has_happened| has_happened.then_some(world)).transpose()
}

fn in_parallel<T: Send>(items: impl Iterator<Item = T> + Send, work: impl Fn(T) + Sync) {
    let queue = Mutex::new(items);
    let next = || queue.lock().unwrap().next();
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| std::iter::from_fn(next).for_each(&work));
        }
    });
}

/// Judges every sequence of at most `length` events. Sequences that lead to the same state are continued only once.
///
/// A good version has to arrive after each sequence but the longest, for which that would triple the cost.
pub(super) fn every_sequence(start: &Start, length: usize) -> Report {
    let mut nodes = vec![Node { saved: json!(start.world()).to_string(), sequences: 1, events: Vec::new() }];
    let report = Mutex::new(Report::default());
    let (mut sequences, mut states) = (0, 0);
    for depth in 1..=length {
        let next = Mutex::new(BTreeMap::<u64, Node>::new());
        in_parallel(nodes.into_iter(), |node| {
            let saved: Saved = serde_json::from_str(&node.saved).unwrap();
            let note = |fault, events: &[Event]| {
                report.lock().unwrap().add(fault, node.sequences, format!("{}: {events:?}", start.name));
            };
            if let Err(fault) = World::restore(saved.clone()).run(|running| running.finish()) {
                return note(format!("once the faults have ended, {fault}"), &node.events);
            }
            for event in Event::SEARCHED {
                let events = [&node.events[..], &[event]].concat();
                match step(&saved, event) {
                    None => {}
                    Some(Err(fault)) => note(fault, &events),
                    Some(Ok(world)) => {
                        let key = fingerprint(&world);
                        let saved = if depth < length { json!(world.save()).to_string() } else { String::new() };
                        let mut next = next.lock().unwrap();
                        next.entry(key).or_insert(Node { saved, sequences: 0, events }).sequences += node.sequences;
                    }
                }
            }
        });
        nodes = next.into_inner().unwrap().into_values().collect();
        sequences += nodes.iter().map(|node| node.sequences).sum::<u64>();
        states += nodes.len();
    }
    let report = report.into_inner().unwrap();
    println!("{}: {sequences} safe sequences of up to {length} events, {states} states", start.name);
    report.print();
    report
}

/// Plays `steps`, each an event and the number of ticks after it. `None` waits until nothing more happens.
///
/// `played` gets the events that were possible.
fn play(world: &World, steps: &[(Event, Option<u32>)], played: &mut Vec<(Event, Option<u32>)>) -> Result<(), String> {
    for process in steps.chunk_by(|_, (next, _)| *next != Event::Restart) {
        world.run(|running| {
            for (event, ticks) in process {
                played.push((*event, *ticks));
                if !running.apply(*event)? {
                    played.pop();
                } else if let Some(ticks) = ticks {
                    (0..*ticks).try_for_each(|_| running.tick())?;
                } else {
                    running.settle()?;
                }
            }
            Ok::<_, String>(())
        })?;
    }
    world.run(|running| running.finish()).map_err(|fault| format!("once the faults have ended, {fault}"))
}

/// Judges one sequence for each seed. Its controllers keep their memory, and an event may come before they have answered the last.
pub(super) fn random_sequences(seeds: Range<usize>) -> Report {
    let starts: Vec<_> = STARTS.iter().map(Start::world).collect();
    let events = [&Event::SEARCHED[..], &Event::FURTHER, &[Event::Release, Event::Approve, Event::Merge]].concat();
    let report = Mutex::new(Report::default());
    in_parallel(seeds.clone(), |seed| {
        let mut random = TestRng::from_seed(RngAlgorithm::ChaCha, &(seed as u64).to_le_bytes().repeat(4));
        let mut pick = |count: usize| random.next_u32() as usize % count;
        let mut pick_step = |_| (events[pick(events.len())], [None, None, Some(0), Some(1)][pick(4)]);
        let steps: Vec<_> = (0..RANDOM_LENGTH).map(&mut pick_step).collect();
        let start = seed % STARTS.len();
        let outcome = |steps: &[(Event, Option<u32>)]| {
            let mut played = Vec::new();
            play(&World::restore(starts[start].clone()), steps, &mut played).err().map(|fault| (fault, played))
        };
        let Some((fault, mut shortest)) = outcome(&steps) else { return };
        // The first sequence with a fault loses the events that the fault does not need.
        if !report.lock().unwrap().faults.contains_key(&fault) {
            for index in (0..shortest.len()).rev() {
                let shorter: Vec<_> =
                    shortest.iter().enumerate().filter(|(at, _)| *at != index).map(|it| *it.1).collect();
                if let Some((_, played)) = outcome(&shorter).filter(|(same, _)| *same == fault) {
                    shortest = played;
                }
            }
        }
        report.lock().unwrap().add(fault, 1, format!("seed {seed}, {}: {shortest:?}", STARTS[start].name));
    });
    let report = report.into_inner().unwrap();
    println!("{} random sequences of {RANDOM_LENGTH} events", seeds.len());
    report.print();
    report
}
