//! Requests and bytes of a promotion, and the cost of rest.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::sleep;
use wire::Call;

use super::Options;
use super::api::EVENTS;
use super::cluster::Cluster;
use super::driver::Driver;
use super::process::{Controllers, start_bare, until_idle};
use super::proxy::Proxy;
use super::table::Figures;
use super::table::Limit::{AtLeast, AtMost};
use crate::BenchResult;
use crate::target::cpu_seconds;

/// Duration of the measurement at rest: a multiple of the intervals between renewals and between bookmarks of watches.
const REST: Duration = Duration::from_mins(1);

/// Seconds of CPU a minute that count as none: 0.00, rounded. The server sends bookmarks unasked.
const NO_CPU: f64 = 0.005;

pub(super) async fn measure(options: &Options, figures: &mut Figures) -> BenchResult {
    let count = options.size(100);
    let cluster = Cluster::start(options, 1, count).await?;
    cluster.store_flows(0..count).await?;
    let (flows, proxy) = (cluster.flows(0..count), Proxy::start(cluster.address()).await?);
    let promote = async |process| -> BenchResult<_> {
        proxy.take();
        Driver::open(cluster.address()).await?.in_turn(&flows).await?;
        until_idle(process).await?;
        Ok(proxy.take())
    };
    let mut bare = start_bare(&[&proxy.url, "--least"]).await?;
    let least = promote(bare.id().ok_or("the bare client has ended")?).await?;
    bare.kill().await?;
    let controllers = Controllers::start(&cluster, &[proxy.variable()]).await?;
    let ours = promote(controllers.id).await?;

    let each = |total: usize| total as f64 / count as f64;
    let calls = |counts: fn(&&Call) -> bool| each(ours.calls.iter().filter(counts).count());
    figures.add("writes per promotion", calls(|call| call.writes() && call.resource != EVENTS)).must(AtMost(5.0));
    figures.add("event requests per promotion", calls(|call| call.resource == EVENTS)).must(AtMost(1.0));
    figures.add("reads per promotion", calls(|call| !call.writes())).must(AtMost(0.0));
    figures.compare("sent per promotion", "bytes", [ours.sent, least.sent].map(each)).aim(AtMost(1.2));
    figures.compare("received per promotion", "bytes", [ours.received, least.received].map(each)).aim(AtMost(1.2));
    let agent = concat!("konfidence-controllers/", env!("CARGO_PKG_VERSION"));
    let is_named = !ours.agents.is_empty() && ours.agents.iter().all(|sent| sent.starts_with(agent));
    figures.add("User-Agent names binary and version (1: yes)", is_named.into()).must(AtLeast(1.0));

    let alone = Controllers::start(&cluster, &[("KONFIDENCE_LEADER_ELECT", "false")]).await?;
    let (before, _) = ([cpu_seconds(controllers.id)?, cpu_seconds(alone.id)?], proxy.take());
    sleep(REST).await;
    let (cpu, rest) = ([cpu_seconds(controllers.id)? - before[0], cpu_seconds(alone.id)? - before[1]], proxy.take());
    let minutes = REST.as_secs_f64() / 60.0;
    let domains = rest.leases.iter().map(|call| &call.name).collect::<BTreeSet<_>>().len();
    let renewals = rest.leases.len() as f64 / domains as f64 / minutes;
    figures.add("at rest: lease requests a minute and domain", renewals).must(AtMost(6.0));
    let watches = rest.calls.iter().filter(|call| call.verb == "watch").count();
    figures.add("at rest: watches resumed a minute", watches as f64 / minutes);
    figures.add("at rest: other requests a minute", (rest.calls.len() - watches) as f64 / minutes).must(AtMost(0.0));
    figures.add("at rest: CPU a minute without leases, s", cpu[1] / minutes).must(AtMost(NO_CPU));
    figures.add("at rest: CPU a minute with leases, s", cpu[0] / minutes);
    alone.stop().await?;
    controllers.stop().await
}
