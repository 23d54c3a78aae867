//! Latency and rate of flips beside the bare client, and the time that a warmed-up flip takes beyond its warm-up (C3).

use std::ops::Range;
use std::time::Duration;

use futures::future::try_join_all;
use serde_json::Value;
use tokio::process::Child;
use tokio::time::{Instant, sleep};
use tokio::try_join;

use super::fleet::Fleet;
use super::pattern::Stage;
use super::rest::FEW;
use super::{Options, WORKERS};
use crate::BenchResult;
use crate::client::Connection;
use crate::promotion::api::{EVENTS, ROUTES, STAGES, Watch};
use crate::promotion::driver::PAUSE;
use crate::promotion::process::{start_helper, until_idle};
use crate::promotion::proxy::Proxy;
use crate::promotion::slices::{SLICE, alternate};
use crate::promotion::table::Limit::{AtLeast, AtMost};
use crate::promotion::table::{Figures, percentile};
use crate::target::cpu_seconds;

/// What a route has once it is flipped.
const FLIPPED: &str = r#""konfidence.cloud/stage-generation":"2""#;
/// Number of flips with a warm-up.
const WARMED: usize = 5;

pub(super) async fn measure(options: &Options, fleets: [&Fleet; 2], figures: &mut Figures) -> BenchResult {
    let (stages, samples) = (options.stages(), options.samples() + 1);
    let total = stages + 2 * samples + 2 + WARMED;
    let prepare = async |fleet: &Fleet, stored| {
        fleet.store_settled(stored..total).await?;
        fleet.store_waiting(0..total).await
    };
    try_join!(prepare(fleets[0], FEW), prepare(fleets[1], FEW + stages))?;
    let mut next = 0;
    let mut take = |count| {
        next += count;
        next - count..next
    };
    compare_requests(fleets[0], take(2).start, figures).await?;

    // The speed of a shared machine can halve within a second, so the sides alternate with every flip.
    let (mut times, mut sides) = ([Vec::new(), Vec::new()], fleets);
    for is_last in [false, true] {
        let (ours, mut bare) = try_join!(sides[0].start_settled(&[]), start_bare(sides[1].0.target.location()))?;
        let mut drivers = [Driver::open(sides[0]).await?, Driver::open(sides[1]).await?];
        for (index, number) in take(samples).enumerate() {
            for (driver, times) in drivers.iter_mut().zip(&mut times) {
                sleep(PAUSE).await;
                let took = driver.flip(number..number + 1).await?;
                // The first flip opens connections.
                times.extend((index > 0).then_some(took.as_secs_f64() * 1e3));
            }
        }
        if is_last {
            let medians = times.each_ref().map(|times| percentile(times, 50));
            figures.compare("Ready to the route's write, p50", "ms", medians).must(AtMost(1.34)).aim(AtMost(1.1));
            let bare = bare.id().ok_or("the bare client has ended")?;
            let groups = [group(sides[0], ours.id)?, group(sides[1], bare)?];
            all_at_once(take(stages), groups, &mut drivers, figures).await?;
        }
        bare.kill().await?;
        ours.stop().await?;
        sides.reverse();
    }

    let ours = fleets[0].start_settled(&[("KONFIDENCE_WARM_UP", "1s")]).await?;
    let mut driver = Driver::open(fleets[0]).await?;
    for number in take(WARMED) {
        let beyond = driver.warm_and_flip(number).await?.as_secs_f64() * 1e3 - 1e3;
        figures.add("Ready to a warmed-up flip, beyond the warm-up and the Gateway, ms", beyond).must(AtMost(500.0));
    }
    until_idle(ours.id).await?;
    ours.stop().await
}

/// Lets both sides flip the stages `numbers`. `groups` are the processes of each side.
async fn all_at_once(
    numbers: Range<usize>,
    groups: [[u32; 3]; 2],
    [ours, bare]: &mut [Driver; 2],
    figures: &mut Figures,
) -> BenchResult {
    let count = numbers.len();
    let cpu = |index: usize| BenchResult::Ok([cpu_seconds(groups[0][index])?, cpu_seconds(groups[1][index])?]);
    let before = [cpu(0)?, cpu(1)?];
    let times = alternate(SLICE, [(groups[0], ours.flip(numbers.clone())), (groups[1], bare.flip(numbers))]).await?;
    let rates = times.map(|took| count as f64 / took.as_secs_f64());
    figures
        .compare(&format!("{count} stages flipped at once"), "a second", rates)
        .must(AtLeast(0.75))
        .aim(AtLeast(0.95));
    for (index, name) in ["CPU for a flip", "CPU of kube-apiserver for a flip"].into_iter().enumerate() {
        let after = cpu(index)?;
        figures.compare(name, "ms", [0, 1].map(|side| (after[side] - before[index][side]) * 1e3 / count as f64));
    }
    Ok(())
}

async fn start_bare(location: String) -> BenchResult<Child> {
    start_helper("bare-routing", &[&location]).await
}

/// Returns the processes that have the machine together.
fn group(fleet: &Fleet, side: u32) -> BenchResult<[u32; 3]> {
    let [etcd, server] = fleet.0.target.real()?.process_ids()?;
    Ok([side, server, etcd])
}

/// Lets each side flip one stage through a proxy, and fails unless they send the same requests.
async fn compare_requests(fleet: &Fleet, first: usize, figures: &mut Figures) -> BenchResult {
    let proxy = Proxy::start(fleet.0.address()).await?;
    let requests = async |number, process| -> BenchResult<_> {
        until_idle(process).await?;
        proxy.take();
        Driver::open(fleet).await?.flip(number..number + 1).await?;
        until_idle(process).await?;
        let calls = proxy.take().calls.into_iter().filter(|call| !call.namespace.is_empty());
        let mut requests: Vec<_> = calls.map(|call| call.right()).collect();
        requests.sort();
        Ok(requests)
    };
    let mut bare = start_bare(proxy.url.clone()).await?;
    let of_bare = requests(first, bare.id().ok_or("the bare client has ended")?).await?;
    bare.kill().await?;
    let ours = fleet.start_settled(&[proxy.variable()]).await?;
    let of_ours = requests(first + 1, ours.id).await?;
    ours.stop().await?;
    figures.add("requests for a flip, of either side", of_ours.len() as f64);
    if of_ours == of_bare {
        Ok(())
    } else {
        Err(format!("the controllers send {of_ours:?}, the bare client {of_bare:?}").into())
    }
}

/// The deployer and the Gateway, with open connections and watches, so that no measurement includes a handshake.
struct Driver {
    connections: Vec<Connection>,
    routes: Watch,
    stages: Watch,
    events: Watch,
}

impl Driver {
    async fn open(fleet: &Fleet) -> BenchResult<Self> {
        let watch = |kind| Watch::open(fleet.0.address(), kind);
        let connections = try_join_all((0..WORKERS).map(|_| fleet.connect()));
        let (connections, routes, stages, events) =
            try_join!(connections, watch(ROUTES), watch(STAGES), watch(EVENTS))?;
        Ok(Self { connections, routes, stages, events })
    }

    /// Reports all deployments at once, and waits for all writes that follow. Returns the time until the last route.
    async fn flip(&mut self, numbers: Range<usize>) -> BenchResult<Duration> {
        let (count, numbers, begin) = (numbers.len(), &numbers, Instant::now());
        let reported = self.connections.iter_mut().enumerate().map(|(first, connection)| async move {
            for number in numbers.clone().skip(first).step_by(WORKERS) {
                Stage::numbered(number).report_ready(connection, 2).await?;
            }
            Ok(())
        });
        let (flipped, ..) = try_join!(
            async { self.routes.expect(count, FLIPPED).await.map(|()| begin.elapsed()) },
            self.stages.expect(count, "WaitingForGateway"),
            self.events.expect(count, "RoutePatched"),
            try_join_all(reported),
        )?;
        Ok(flipped)
    }

    /// Reports one deployment and its warm route. Returns the time until the flip, without that of the second report.
    async fn warm_and_flip(&mut self, number: usize) -> BenchResult<Duration> {
        let (stage, api, begin) = (Stage::numbered(number), &mut self.connections[0], Instant::now());
        stage.report_ready(api, 2).await?;
        let (warm, until_warm) = (self.routes.next().await?, begin.elapsed());
        stage.report_programmed(api, &serde_json::from_str::<Value>(&warm)?["object"]).await?;
        let programmed = Instant::now();
        self.routes.expect(1, FLIPPED).await?;
        Ok(until_warm + programmed.elapsed())
    }
}
