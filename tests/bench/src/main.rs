//! Benchmark of the embedded API server and a real kube-apiserver with etcd: the same client and requests, in one run.
//!
//! ```text
//!   cargo xtask bench apiserver
//!          |
//!          +-- floor     a server that responds and does nothing   cost of the client and the machine
//!          +-- memory    the embedded server                       a process of its own, over TCP
//!          +-- durable   the embedded server, data directory       fsync before every response
//!          +-- real      kube-apiserver and etcd                   fsync before every response; over TLS
//!          |
//!          rounds in turn: each measures every load on every target; the median counts
//! ```
//!
//! Both servers run without controllers. The other benchmarks are [`assembly`], [`calls`], [`chain`], [`cluster`],
//! [`console`], [`forecast`], [`impact`], [`pipeline`], [`promotion`], [`releases`],  [`routing`] and [`upgrade`].

mod assembly;
mod calls;
mod chain;
mod client;
mod cluster;
mod console;
mod forecast;
mod impact;
mod load;
mod pipeline;
mod promotion;
mod releases;
mod report;
mod routing;
mod serve;
mod target;
mod upgrade;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use target::{Kind, Target};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Number of objects with which memory is measured.
const OBJECTS: u64 = 10_000;

/// Reason why the measurement failed.
type BenchError = Box<dyn std::error::Error + Send + Sync>;

type BenchResult<T = ()> = Result<T, BenchError>;

fn failed(what: &str) -> impl Fn(&dyn std::fmt::Display) -> BenchError {
    move |why| format!("{what}: {why}").into()
}

/// Benchmarks of Konfidence; without a command, the cost of promotions on a real API server
#[derive(Parser)]
#[command(args_conflicts_with_subcommands = true)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    promotion: promotion::Options,
}

#[derive(Subcommand)]
enum Command {
    /// The embedded API server beside a real one
    Apiserver {
        /// Number of measurements of each load, of which the median is reported
        #[arg(long, default_value_t = 5)]
        rounds: usize,
    },
    /// The assembly of vectors in a real registry, beside a bare client
    Assembly(assembly::Options),
    /// How each command, page and method grows with the number of apps
    Calls(calls::Options),
    /// All domains together: their cost while unused, and the time from a push to a response through Traefik
    Chain(chain::Options),
    /// Agents: a flip beside a local one, the requests of an idle agent, and what many cost their hub
    Cluster(cluster::Options),
    /// The time and the size of the console's pages
    Console(console::Options),
    /// `konfidence impact` beside two dry runs of Helm, and beside kustomize build
    Forecast(forecast::Options),
    /// The impact of a release of 500 objects, beside helm template
    Impact,
    /// Flips of routes beside a bare client, and the cost of settled stages
    Routing(routing::Options),
    /// Gates: a vote beside a bare client, and the cost of waiting
    Policy(releases::Options),
    /// Rollouts: an abort beside a bare client, and the cost of a step
    Rollout(releases::Options),
    /// What histories add to promotions, and the delay of a message
    History(releases::Options),
    /// Promotion pipelines on a real API server and registry, with the real helm
    Pipeline(pipeline::Options),
    #[command(hide = true)]
    BareRouting { location: String },
    /// The upgrade of a fleet against the simulated Kratix
    Upgrade(upgrade::Options),
    #[command(hide = true)]
    Serve { kind: String, directory: Option<PathBuf> },
    #[command(hide = true)]
    Measured(upgrade::Measured),
    #[command(hide = true)]
    Bare {
        location: String,
        #[arg(long)]
        least: bool,
    },
}

#[tokio::main]
async fn main() -> ExitCode {
    let cli = Cli::parse();
    let done = match cli.command {
        None => promotion::run(&cli.promotion).await,
        Some(Command::Apiserver { rounds }) => run(rounds).await,
        Some(Command::Assembly(options)) => Box::pin(assembly::run(&options)).await,
        Some(Command::Calls(options)) => Box::pin(calls::run(&options)).await,
        Some(Command::Chain(options)) => Box::pin(chain::run(&options)).await,
        Some(Command::Cluster(options)) => Box::pin(cluster::run(&options)).await,
        Some(Command::Pipeline(options)) => Box::pin(pipeline::run(&options)).await,
        Some(Command::Console(options)) => Box::pin(console::run(&options)).await,
        Some(Command::Forecast(options)) => forecast::run(&options),
        Some(Command::Impact) => impact::run(),
        Some(Command::Routing(options)) => Box::pin(routing::run(&options)).await,
        Some(Command::BareRouting { location }) => tokio::task::block_in_place(|| routing::bare::run(&location)),
        Some(Command::Policy(options)) => Box::pin(releases::policy::run(&options)).await,
        Some(Command::Rollout(options)) => Box::pin(releases::rollout::run(&options)).await,
        Some(Command::History(options)) => Box::pin(releases::history::run(&options)).await,
        Some(Command::Upgrade(options)) => upgrade::run(&options).await,
        Some(Command::Serve { kind, .. }) if kind == Kind::Floor.name() => serve::floor().await,
        Some(Command::Serve { directory, .. }) => serve::embedded(directory.as_deref()).await,
        Some(Command::Measured(measured)) => measured.run().await,
        Some(Command::Bare { location, least }) => {
            tokio::task::block_in_place(|| promotion::bare::run(&location, least))
        }
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn run(rounds: usize) -> BenchResult {
    let mut targets = Vec::new();
    for kind in Kind::ALL {
        match Target::start(kind).await? {
            Some(target) => targets.push(target),
            None => {
                println!("The column `{}` is missing: there is no Go toolchain to build the real server.", kind.name());
            }
        }
    }
    let mut report = report::Report::default();
    for round in 0..rounds {
        for target in &targets {
            eprintln!("round {} of {rounds}: {}", round + 1, target.kind.name());
            for (load, rate) in load::measure(target, round).await? {
                report.add(load, target.kind, rate);
            }
        }
    }
    drop(targets);
    for kind in Kind::ALL.into_iter().filter(|kind| *kind != Kind::Floor) {
        if let Some(target) = Target::start(kind).await? {
            eprintln!("memory: {}", kind.name());
            let before = target.resident_memory()?;
            load::fill(&target, OBJECTS).await?;
            report.memory(kind, before, target.resident_memory()?);
        }
    }
    report.print(OBJECTS);
    Ok(())
}
