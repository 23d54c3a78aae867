//! Random worlds of the simulator, with a summary of steps, states and injected faults.
//!
//! `cargo xtask sim` builds this program with optimizations and passes its arguments on.

use std::fmt::Debug;
use std::num::NonZero;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::{Parser, ValueEnum};
use konfidence_sdk::sim::promotion::{Flows, UserAction};
use konfidence_sdk::sim::upgrade::Fleet;
use konfidence_sdk::types::{SourceRef, TargetRef, VectorPromotionConfig, VectorPromotionConfigSpec};
use konfidence_sdk_sim::{Plug, Scenario, Stopwatch, Survey, SurveyReport, TimeProfile};
use rustix::time::{ClockId, clock_gettime};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[derive(Parser)]
#[command(name = "cargo xtask sim", about = "Run random worlds and check every statement of the specification in them")]
struct Arguments {
    /// Domain to simulate
    #[arg(long, default_value = "promotion")]
    domain: Domain,
    /// Number of steps of all worlds, those of coming to rest included
    #[arg(long, default_value_t = 1_000_000)]
    steps: u64,
    /// Seed of the first world; the others have the seeds that follow
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// Scenario of all worlds [default: chosen by each seed]
    #[arg(long)]
    world: Option<String>,
    /// Number of steps of each world before it comes to rest [default: chosen by each seed]
    #[arg(long)]
    length: Option<usize>,
    /// Number of worlds that run concurrently, which does not change the result [default: number of cores]
    #[arg(long)]
    threads: Option<NonZero<usize>>,
    /// Print the time that each part takes
    #[arg(long)]
    profile: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum Domain {
    Promotion,
    Upgrade,
}

/// Returns a scenario that soon has ten terminal promotions and keeps no more, because the cost of a step depends on their
/// number.
fn ten_promotions() -> Scenario<Flows> {
    let config = |name, source, stage| {
        let mut spec = VectorPromotionConfigSpec::new(source, TargetRef::stage("eu", stage));
        spec.keep_last_promotions = 5;
        let mut config = VectorPromotionConfig::new(name, spec);
        config.metadata.namespace = Some("bakery".to_owned());
        config
    };
    let configs = vec![
        config("menu-to-dev", SourceRef::template("menu"), "dev"),
        config("dev-to-test", SourceRef::stage("eu", "dev"), "test"),
    ];
    Scenario::of("ten promotions", configs).with(&[(UserAction::EditStage, 1)])
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    match arguments.domain {
        Domain::Promotion => {
            let all = [Scenario::all(), vec![ten_promotions()]].concat();
            simulate(&arguments, &all, Scenario::random, Scenario::randomized)
        }
        Domain::Upgrade => simulate(&arguments, &Fleet::scenarios(), Fleet::scenario, Fleet::disturbed),
    }
}

/// Runs the survey. `random` draws a scenario; `vary` draws the faults of one that was named.
fn simulate<P: Plug>(
    arguments: &Arguments,
    all: &[Scenario<P>],
    random: fn(u64) -> Scenario<P>,
    vary: fn(Scenario<P>, u64) -> Scenario<P>,
) -> ExitCode {
    let named = all.iter().find(|scenario| Some(&scenario.name) == arguments.world.as_ref());
    if let (Some(name), None) = (&arguments.world, named) {
        let known: Vec<_> = all.iter().map(|scenario| format!("{:?}", scenario.name)).collect();
        eprintln!("error: there is no scenario {name:?}; choose one of {}", known.join(", "));
        return ExitCode::from(2);
    }
    let mut survey = Survey::of(arguments.steps, arguments.seed);
    survey.length = arguments.length;
    survey.threads = arguments.threads.unwrap_or(survey.threads);
    survey.stopwatch = arguments.profile.then_some(processor_time as Stopwatch);
    let began = now();
    let report = survey.run(|seed| named.map_or_else(|| random(seed), |it| vary(it.clone(), seed)));
    print_summary(&survey, &report, began.elapsed());
    if arguments.profile {
        print_profile(&report);
    }
    match report.counterexample {
        None => ExitCode::SUCCESS,
        Some(counterexample) => {
            eprintln!("\n{counterexample}");
            ExitCode::FAILURE
        }
    }
}

#[allow(clippy::disallowed_methods)] // the duration is not part of a world
fn now() -> Instant {
    Instant::now()
}

/// Returns the processor time of this thread. The call takes about 0.2 µs.
fn processor_time() -> Duration {
    let spent = clock_gettime(ClockId::ThreadCPUTime);
    Duration::try_from(spent).unwrap_or_default()
}

/// Prints the average processor time of a step and of its parts.
fn print_profile(report: &SurveyReport<impl Debug>) {
    let TimeProfile { engine, rules, watches, checker, whole } = report.profile;
    let rest = whole.saturating_sub(engine + rules + watches + checker);
    println!("microseconds of processor time per step");
    let parts = [
        ("load, decide, apply", rules),
        ("store", engine),
        ("simulator: watches and queues", watches),
        ("simulator: checker", checker),
        ("simulator: users, random choices, bookkeeping", rest),
        ("simulator", watches + checker + rest),
        ("all", whole),
    ];
    for (part, spent) in parts {
        let nanos = spent.as_nanos() / u128::from(report.statistics.steps.max(1));
        println!("{:>8}.{:03} {part}", nanos / 1000, nanos % 1000);
    }
}

fn print_summary(survey: &Survey, report: &SurveyReport<impl Debug>, took: Duration) {
    let last = survey.seed.wrapping_add(report.worlds.saturating_sub(1));
    println!("{:>12} worlds, seeds {} to {last}", report.worlds, survey.seed);
    print!("{}", report.statistics);
    println!("{:>12} distinct states", report.states);
    println!("{:>12} violations", u8::from(report.counterexample.is_some()));
    let millis = took.as_millis().max(1);
    let pace = u128::from(report.statistics.steps) * 1000 / millis;
    println!("{pace:>12} steps per second, {} threads, {:.1} seconds", survey.threads, took.as_secs_f64());
}

#[cfg(test)]
mod tests {
    use konfidence_sdk::sim::promotion::Script;
    use konfidence_sdk::store::{Key, ObjectStore, Query};
    use konfidence_sdk::types::VectorPromotion;

    use super::*;

    #[test]
    fn the_scenario_of_ten_promotions_soon_has_ten() {
        let mut script = Script::new(&ten_promotions());
        for number in 1..=8 {
            script.publish("the oven", &Key::new("bakery", "menu"), &format!("bakery//menu:{number}")).unwrap();
            script.wait("1m".parse().unwrap()).unwrap();
            let waiting = script.waiting(&Key::new("bakery", "dev-to-test"));
            script.approve("the head baker", &Key::of(&**waiting.last().unwrap())).unwrap();
            script.wait("1m".parse().unwrap()).unwrap();
        }
        let store = script.world().store().clone();
        let promotions = futures::executor::block_on(store.list(&Query::<VectorPromotion>::all())).unwrap();
        assert_eq!(promotions.items.len(), 10);
    }
}
