//! Benchmark of the upgrade of a fleet.
//!
//! ```text
//!   this process   creates the fleet, the plan and the run; runs the simulated Kratix
//!   server         embedded or real
//!   controller     upgrades v1 to v2           } each a process of its own that reports
//!   floor          then patches v2 to v3       } its requests, peak memory and processor time
//! ```
//!
//! Before that, [`pass`] measures single passes without a server.

mod fleet;
mod measured;
mod pass;

use std::time::Duration;

use clap::{Args, value_parser};
use comfy_table::Table;
use konfidence_kube::process::Process;
use konfidence_sdk::sim::kratix::{Behaviour, Kratix};
use konfidence_types::upgrade::{RunState, UpgradeRun};
use kube::api::PostParams;
use kube::runtime::wait::await_condition;
use kube::{Api, Client, ResourceExt};
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

pub(crate) use self::fleet::define;
pub(crate) use self::measured::Measured;
use self::measured::{Running, Usage};
use crate::target::{Kind, Target, config};
use crate::{BenchResult, report};

/// Maximum number of the controller's writes for each resource, events included.
const MAX_WRITES: u32 = 2;

/// Timeout for the run.
const TIMEOUT: Duration = Duration::from_hours(1);

/// Options of the benchmark.
#[derive(Args)]
pub(crate) struct Options {
    /// API server: the embedded one in memory or over a directory, or kube-apiserver with etcd
    #[arg(long, default_value = "memory")]
    server: Kind,

    /// Number of resources
    #[arg(long, default_value_t = 10_000, value_parser = value_parser!(u32).range(200..=1_000_000))]
    bindings: u32,

    /// Speed of the controller's clock, which shortens its pace of one pass in a second
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u32).range(1..=100))]
    clock_speed: u32,

    /// Real time that the simulated Kratix takes for one resource
    #[arg(long, default_value = "0s")]
    attempt: String,
}

/// Runs the benchmark and prints its tables.
pub(crate) async fn run(options: &Options) -> BenchResult {
    let Options { server, bindings, clock_speed, attempt } = options;
    let kratix = kratix(attempt)?;
    println!(
        "{bindings} bindings, maxConcurrent {}, attempts of {attempt}, clock speed {clock_speed}, server: {}\n",
        fleet::MAX_CONCURRENT,
        server.name()
    );
    pass::measure(*bindings).await?;

    let target = Target::start(*server).await?.ok_or("there is no Go toolchain to build the real server")?;
    let location = target.location();
    let client = konfidence_kube::client::connect(config(&location).await?)?;
    eprintln!("creating the fleet");
    fleet::install(&client, *bindings).await?;
    start(Process::new(client.clone()).with(kratix)).await;

    eprintln!("upgrading it");
    let controller = Running::start(&[&location, "--clock-speed", &clock_speed.to_string()]).await?;
    let begin = Instant::now();
    roll_out(&client, *bindings).await?;
    let (time, controller) = (begin.elapsed(), controller.end().await?);

    eprintln!("patching it with a bare client");
    let floor = Running::start(&[&location, "--floor"]).await?;
    let begin = Instant::now();
    let floor = floor.end().await?;
    print(*bindings, &controller, &floor, [time, begin.elapsed()]);
    println!("load of the machine: {}", std::fs::read_to_string("/proc/loadavg")?.trim());
    if controller.writes > MAX_WRITES * bindings {
        return Err(format!("{} writes are more than {MAX_WRITES} for each resource", controller.writes).into());
    }
    Ok(())
}

/// Returns a Kratix without health checks whose attempts succeed after the duration `attempt`.
fn kratix(attempt: &str) -> BenchResult<Kratix> {
    Ok(Kratix::new(Behaviour::default().with_attempts(&format!("{attempt} succeeds"))?.with_health("none")?))
}

/// Runs `process` until the program ends, and waits until its caches are filled.
async fn start(process: Process) {
    let health = process.health().clone();
    tokio::spawn(async move { process.run(&CancellationToken::new()).await });
    while !health.is_ready().0 {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Creates plan and run, and waits until the run has upgraded all resources.
async fn roll_out(client: &Client, bindings: u32) -> BenchResult {
    Api::all(client.clone()).create(&PostParams::default(), &fleet::plan(&fleet::RINGS)?).await?;
    let runs = Api::all(client.clone());
    let name = runs.create(&PostParams::default(), &fleet::run()).await?.name_any();
    let ended = await_condition(runs, &name, |run: Option<&UpgradeRun>| run.is_some_and(UpgradeRun::is_terminal));
    let run = timeout(TIMEOUT, ended).await??.ok_or("the run was deleted")?;
    if run.state() != Some(RunState::Completed) || fleet::upgraded(&run) != i64::from(bindings) {
        return Err(format!("the run did not upgrade all resources: {:?}", run.status).into());
    }
    Ok(())
}

fn print(bindings: u32, controller: &Usage, floor: &Usage, times: [Duration; 2]) {
    let mut requests = Table::new();
    requests.set_header(["requests of the controller", "number", "per resource"]);
    let by_type = controller.requests.iter().map(|(name, count)| (name.as_str(), *count));
    for (name, count) in by_type.chain([("all writes", controller.writes)]) {
        requests.add_row([
            name.to_owned(),
            count.to_string(),
            format!("{:.4}", f64::from(count) / f64::from(bindings)),
        ]);
    }
    report::print(requests);

    let mut cost = Table::new();
    cost.set_header(["", "controller", "floor", "controller : floor"]);
    for (name, [ours, bare]) in [
        ("time, s", times.map(|time| time.as_secs_f64())),
        ("processor time, s", [controller.cpu_seconds, floor.cpu_seconds]),
        ("peak resident memory, MB", [controller.peak_megabytes, floor.peak_megabytes]),
    ] {
        cost.add_row([name.to_owned(), format!("{ours:.1}"), format!("{bare:.1}"), format!("{:.1}", ours / bare)]);
    }
    report::print(cost);
}
