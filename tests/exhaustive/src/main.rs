//! Command line of the state-space exploration: prints the table of results, and a trace for each violation.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::{Mutex, PoisonError};
use std::thread;

use clap::Parser;
use exhaustive::{Limits, Outcome, Scenario, explore, row, scenarios, table, write_table};
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk_sim::promotion::Bug;

/// The server bugs that the search can inject.
const BUGS: [Bug; 6] = [
    Bug::StageWithoutVersion,
    Bug::PromotionWithoutVersion,
    Bug::DropsFence,
    Bug::FenceWithoutVersion,
    Bug::DropsAttempt,
    Bug::LiveReadsFromCache,
];

#[derive(Parser)]
#[command(name = "exhaustive", about = "Explores every interleaving of small scenarios")]
struct Arguments {
    /// Explore only this scenario; may be repeated
    #[arg(long)]
    scenario: Vec<String>,
    /// Maximum distance from the initial state
    #[arg(long)]
    depth: Option<usize>,
    /// Maximum number of transitions per scenario, instead of the scenario's own
    #[arg(long)]
    steps: Option<usize>,
    /// Maximum number of changes by which a view of one kind lags
    #[arg(long)]
    max_age: Option<usize>,
    /// Keep settled moments and subsumed plans
    #[arg(long)]
    unreduced: bool,
    /// Number of scenarios explored in parallel; by default the number of processors
    #[arg(long)]
    threads: Option<NonZeroUsize>,
    /// Inject a server bug, to see the trace to the violation that it causes
    #[arg(long, value_parser = parse_bug)]
    server_bug: Option<Bug>,
    /// Write the table into this page, between its markers
    #[arg(long)]
    page: Option<PathBuf>,
}

fn parse_bug(name: &str) -> Result<Bug, String> {
    BUGS.into_iter().find(|bug| format!("{bug:?}") == name).ok_or_else(|| format!("expected one of {BUGS:?}"))
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let chosen: Vec<_> = scenarios()
        .into_iter()
        .filter(|it| arguments.scenario.is_empty() || arguments.scenario.iter().any(|name| name == it.name))
        .collect();
    if chosen.is_empty() {
        let names: Vec<_> = scenarios().iter().map(|it| it.name).collect();
        eprintln!("error: there is no such scenario; there are {}", names.join(", "));
        return ExitCode::FAILURE;
    }
    let started = SystemClock.now();
    let outcomes = explore_all(&arguments, chosen);
    print!("{}", table(&outcomes));
    println!("\n{} scenarios in {} seconds", outcomes.len(), SystemClock.now().duration_since(started).as_secs());
    if let Some(page) = &arguments.page
        && let Err(error) = write_table(page, &table(&outcomes))
    {
        eprintln!("error: {}: {error}", page.display());
        return ExitCode::FAILURE;
    }
    let mut code = ExitCode::SUCCESS;
    for Outcome { scenario, violation, .. } in &outcomes {
        if let Some(trace) = violation {
            println!("\n{} ({}):\n{trace}", scenario.name, scenario.about);
            code = ExitCode::FAILURE;
        }
    }
    code
}

/// Explores scenarios in parallel, and returns their outcomes in the order of `chosen`.
fn explore_all(arguments: &Arguments, chosen: Vec<Scenario>) -> Vec<Outcome> {
    let (queue, outcomes) = (Mutex::new(chosen.into_iter().enumerate()), Mutex::new(BTreeMap::new()));
    let threads = arguments.threads.or(thread::available_parallelism().ok()).map_or(1, NonZeroUsize::get);
    thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                loop {
                    let next = queue.lock().unwrap_or_else(PoisonError::into_inner).next();
                    let Some((place, mut scenario)) = next else { return };
                    scenario.max_age = arguments.max_age.or(scenario.max_age);
                    scenario.is_reduced &= !arguments.unreduced;
                    let limits = Limits { depth: arguments.depth, steps: arguments.steps.or(Some(scenario.max_steps)) };
                    let result = explore(scenario, arguments.server_bug, limits);
                    eprintln!("{}", row(&result));
                    outcomes.lock().unwrap_or_else(PoisonError::into_inner).insert(place, result);
                }
            });
        }
    });
    outcomes.into_inner().unwrap_or_else(PoisonError::into_inner).into_values().collect()
}
