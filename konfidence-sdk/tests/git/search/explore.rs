//! The search, breadth first so that each fault comes with a shortest sequence, and random sequences that are longer.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{Write, read_to_string};
use std::ops::Range;
use std::sync::Mutex;

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use proptest::prelude::Rng;
use proptest::test_runner::{RngAlgorithm, TestRng};
use serde_json::{Value, json};

use super::events::Event;
use super::judge;
use super::starts::Start;
use super::world::{Saved, World};

#[derive(Default)]
pub(super) struct Report {
    /// By fault, the number of sequences that end with it, and the shortest of those.
    pub(super) faults: BTreeMap<String, (u64, Vec<String>)>,
}

impl Report {
    fn add(&mut self, fault: String, sequences: u64, example: String) {
        let (count, examples) = self.faults.entry(fault).or_default();
        *count += sequences;
        examples.push(example);
        examples.sort_by_key(|example| example.matches(',').count());
        examples.truncate(5);
    }

    fn print(&self) {
        for (fault, (sequences, examples)) in &self.faults {
            println!("  {sequences} times: {fault}\n    {}", examples.join("\n    "));
        }
    }
}

/// What follows from one state.
#[derive(Default)]
struct Node {
    /// Why no good version arrives once the faults have ended.
    fault: Option<String>,
    /// Each possible event, with the fingerprint of the next state or with the fault that it causes.
    edges: Vec<(Event, Result<u64, String>)>,
}

/// Thousands of states wait for their turn, so they are kept compressed.
fn pack(saved: &Saved) -> Vec<u8> {
    let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
    packed.write_all(&serde_json::to_vec(saved).unwrap()).unwrap();
    packed.finish().unwrap()
}

fn unpack(packed: &[u8]) -> Saved {
    serde_json::from_str(&read_to_string(GzDecoder::new(packed)).unwrap()).unwrap()
}

/// Returns a hash of all that decides what happens next. It leaves out times, uids, the ids of commits and ended promotions.
fn fingerprint(world: &World) -> u64 {
    let mut hasher = DefaultHasher::new();
    let facts = world.facts();
    (&facts.settings, &facts.freeze, &facts.refused, facts.is_paused).hash(&mut hasher);
    (facts.gate, &facts.overrides, &facts.failed_reports).hash(&mut hasher);
    for (stage, rollback) in &facts.rollbacks {
        let is_overtaken = facts.present(stage).at > rollback.knows_until;
        (stage, &rollback.to, rollback.outcome, rollback.has_votes, is_overtaken).hash(&mut hasher);
    }
    for (stage, cluster) in &facts.clusters {
        facts.changes(stage).iter().for_each(|change| (&change.version, change.writer).hash(&mut hasher));
        (&cluster.version, cluster.lost_since.is_some(), cluster.is_slow, cluster.is_scaled_to_zero).hash(&mut hasher);
        for (version, run) in &cluster.runs {
            (version, run.crashes_since.is_some(), run.fails_its_hook, run.has_run).hash(&mut hasher);
            (run.has_had_pod, run.was_seen_to_run, run.was_seen_to_crash).hash(&mut hasher);
            (run.was_last_seen_crashing, run.has_soaked, run.is_rolled_back).hash(&mut hasher);
            judge::open_objections(&facts, "prod", version).hash(&mut hasher);
        }
    }
    let green: Vec<_> = world.host.green_pull_requests().into_iter().map(|(_, _, version)| version).collect();
    (green, world.host.open_pull_requests()).hash(&mut hasher);
    let host = world.host.state();
    (host.awaits_ci, host.loses_next_answer, host.is_down, &host.drafts, host.forks()).hash(&mut hasher);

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
    // Starting the controllers only to find that out would take a tenth of the search's time.
    let lacks_subject = match event {
        Event::Approve | Event::Consent => !saved.has_open_promotion(),
        Event::Merge => !saved.host.has_open_pull_request(),
        _ => false,
    };
    if lacks_subject || !event.is_possible(&saved.facts, &saved.host) {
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

/// Tries every event in every state that fewer than `length` events lead to. Each state is tried once.
///
/// The way back and a good version have to arrive from each of those states. For the states after them, that triples the cost,
/// so it is done only if `finishes_last`.
fn explore(
    mut waiting: BTreeMap<u64, (String, Vec<u8>)>,
    events: &[Event],
    length: usize,
    finishes_last: bool,
) -> BTreeMap<u64, Node> {
    let rounds = length + usize::from(finishes_last);
    let nodes = Mutex::new(BTreeMap::new());
    let seen = Mutex::new(waiting.keys().copied().collect::<BTreeSet<_>>());
    for depth in 1..=rounds {
        let events = if depth <= length { events } else { &[] };
        let next = Mutex::new(BTreeMap::new());
        in_parallel(waiting.into_iter(), |(key, (path, packed))| {
            let saved = unpack(&packed);
            let fault = World::restore(saved.clone()).run(|running| running.finish()).err();
            // The report comes only at the end, which may be hours away.
            fault.as_ref().inspect(|fault| println!("{path}, and then no further fault: {fault}"));
            let edges = events.iter().filter_map(|&event| {
                let outcome = step(&saved, event)?.map(|world| {
                    let key = fingerprint(&world);
                    if seen.lock().unwrap().insert(key) && depth < rounds {
                        let packed = pack(&world.save());
                        next.lock().unwrap().insert(key, (format!("{path} {event:?}"), packed));
                    }
                    key
                });
                outcome.as_ref().err().inspect(|fault| println!("{path} {event:?}: {fault}"));
                Some((event, outcome))
            });
            let node = Node { fault, edges: edges.collect() };
            nodes.lock().unwrap().insert(key, node);
        });
        waiting = next.into_inner().unwrap();
        if !finishes_last {
            println!("{} states after up to {depth} events", seen.lock().unwrap().len());
        }
    }
    nodes.into_inner().unwrap()
}

/// Judges every sequence of at most `length` of `events` from each of `starts`.
pub(super) fn every_sequence(starts: &[&Start], events: &[Event], length: usize) -> Report {
    let mut report = Report::default();
    add_sequences(&mut report, starts, events, length, false);
    report.print();
    report
}

/// Judges every sequence of at most `length` of its own events from each of `starts`, and what has to arrive after it.
pub(super) fn every_way_back(starts: &[&Start], length: usize) -> Report {
    let mut report = Report::default();
    for start in starts {
        add_sequences(&mut report, &[start], start.searched, length, true);
    }
    report.print();
    report
}

fn add_sequences(report: &mut Report, starts: &[&Start], events: &[Event], length: usize, finishes_last: bool) {
    let worlds: Vec<_> = starts.iter().map(|start| World::restore(start.world())).collect();
    let first = starts
        .iter()
        .zip(&worlds)
        .map(|(start, world)| (fingerprint(world), (format!("{}:", start.name), pack(&world.save()))));
    let nodes = explore(first.collect(), events, length, finishes_last);
    for (start, world) in starts.iter().zip(&worlds) {
        // By state, the number of sequences that lead to it, and the first of those.
        let mut reached = BTreeMap::from([(fingerprint(world), (1, Vec::new()))]);
        let mut safe = 0;
        for depth in 1..=length + usize::from(finishes_last) {
            for (key, (sequences, events)) in std::mem::take(&mut reached) {
                let node = &nodes[&key];
                if let Some(fault) = &node.fault {
                    let fault = format!("once the faults have ended, {fault}");
                    report.add(fault, sequences, format!("{}: {events:?}", start.name));
                }
                for (event, outcome) in node.edges.iter().filter(|_| depth <= length) {
                    let events = [&events[..], &[*event]].concat();
                    match outcome {
                        Ok(next) => reached.entry(*next).or_insert((0, events)).0 += sequences,
                        Err(fault) => report.add(fault.clone(), sequences, format!("{}: {events:?}", start.name)),
                    }
                }
            }
            safe += reached.values().map(|(sequences, _)| sequences).sum::<u64>();
        }
        println!("{}: {safe} safe sequences of up to {length} events", start.name);
    }
}

/// Judges one sequence from a start, and what has to arrive after it.
pub(super) fn replay(start: &str, events: &[Event]) -> Result<(), String> {
    let steps: Vec<_> = events.iter().map(|event| (*event, None)).collect();
    play(&World::restore(Start::named(start).world()), &steps, &mut Vec::new())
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
///
/// It tries `length` events, which are those of its start and the `further` ones.
pub(super) fn random_sequences(starts: &[Start], further: &[Event], length: usize, seeds: Range<usize>) -> Report {
    let worlds: Vec<_> = starts.iter().map(Start::world).collect();
    let report = Mutex::new(Report::default());
    in_parallel(seeds.clone(), |seed| {
        let start = seed % starts.len();
        let events = [starts[start].searched, further].concat();
        let mut random = TestRng::from_seed(RngAlgorithm::ChaCha, &(seed as u64).to_le_bytes().repeat(4));
        let mut pick = |count: usize| random.next_u32() as usize % count;
        let mut pick_step = |_| (events[pick(events.len())], [None, None, Some(0), Some(1)][pick(4)]);
        let steps: Vec<_> = (0..length).map(&mut pick_step).collect();
        let outcome = |steps: &[(Event, Option<u32>)]| {
            let mut played = Vec::new();
            play(&World::restore(worlds[start].clone()), steps, &mut played).err().map(|fault| (fault, played))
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
        report.lock().unwrap().add(fault, 1, format!("seed {seed}, {}: {shortest:?}", starts[start].name));
    });
    let report = report.into_inner().unwrap();
    println!("{} random sequences of {length} events", seeds.len());
    report.print();
    report
}
