//! Flips through a real agent beside those in one cluster, and the requests of that agent once it is idle.

use std::time::Duration;

use real_apiserver::Link;
use serde_json::{Value, json};
use tempfile::NamedTempFile;
use tokio::time::{Instant, sleep};

use crate::BenchResult;
use crate::client::Connection;
use crate::promotion::api::{ROUTES, STAGES, Watch, object};
use crate::promotion::process::{Controllers, until, until_idle};
use crate::promotion::proxy::Proxy;
use crate::promotion::table::Limit::AtMost;
use crate::promotion::table::{Figures, percentile};
use crate::routing::fleet::Fleet;
use crate::routing::pattern::{DEPLOYMENTS, LANDSCAPES, Part, Stage, VECTORS, VERSIONS};

const ROUND_TRIP: Duration = Duration::from_millis(100);
/// Number of flips with that delay.
const DELAYED: usize = 5;
/// Time in which the writes before a flip end, on either side.
const PAUSE: Duration = Duration::from_millis(500);
const REST: Duration = Duration::from_mins(1);
const PHASES: [&str; 2] = ["Ready to the route's write", "Ready to the commit"];

pub(super) async fn measure(flips: usize, [local, hub, own]: [&Fleet; 3], figures: &mut Figures) -> BenchResult {
    super::join(&mut hub.connect().await?, "eu", &stage(0).namespace()).await?;
    let running = [super::start_hub(local).await?, super::start_hub(hub).await?];
    let agent = start_agent(own, &hub.0.kubeconfig()).await?;
    let mut times = [[Vec::new(), Vec::new()], [Vec::new(), Vec::new()]];
    for number in 0..=flips {
        for (side, fleets) in [[hub, own], [local, local]].into_iter().enumerate() {
            let took = flip(fleets, &stage(number), PAUSE).await?;
            // The first flip opens connections.
            (0..2).filter(|_| number > 0).for_each(|phase| times[phase][side].push(took[phase]));
        }
    }
    for (phase, times) in PHASES.iter().zip(times) {
        let [remote, local] = times.map(|times| percentile(&times, 50));
        figures.add(format!("{phase}, remote, p50, ms"), remote);
        figures.add(format!("{phase}, local, p50, ms"), local);
        // A flip is the write of the route, as in the benchmark of routing.
        let limit = (*phase == PHASES[0]).then_some(AtMost(1.3));
        figures.add(format!("{phase}, remote : local"), remote / local).must(limit).aim(AtMost(1.3));
    }
    agent.stop().await?;

    let (server, delayed) = (hub.0.target.real()?, NamedTempFile::new()?);
    let link = Link::start("127.0.0.1", &server.url(), ROUND_TRIP)?;
    std::fs::write(&delayed, std::fs::read_to_string(hub.0.kubeconfig())?.replace(&server.url(), &link.url))?;
    let agent = start_agent(own, &delayed.path().to_string_lossy()).await?;
    for number in flips + 1..=flips + DELAYED {
        for (phase, took) in PHASES.iter().zip(flip([hub, own], &stage(number), 4 * PAUSE).await?) {
            figures.add(format!("{phase}, with a round trip of {ROUND_TRIP:?}, ms"), took);
        }
    }
    // The previous vectors are retired half a minute after their flips.
    sleep(REST).await;
    agent.stop().await?;

    let proxy = Proxy::start(hub.0.address()).await?;
    let agent = start_agent(own, proxy.variable().1).await?;
    until_idle(agent.id).await?;
    sleep(4 * PAUSE).await;
    figures.add("watches of an agent", proxy.take().calls.iter().filter(|it| it.verb == "watch").count() as f64);
    sleep(REST).await;
    let (traffic, stages) = (proxy.take(), flips + DELAYED + 1);
    let others = traffic.calls.iter().filter(|it| it.verb != "watch").count();
    figures
        .add(format!("requests for the Lease in a minute, with {stages} Stages"), traffic.leases.len() as f64)
        .must(AtMost(6.0));
    figures.add("other requests in that minute", others as f64).must(AtMost(0.0));
    for process in running.into_iter().chain([agent]) {
        process.stop().await?;
    }
    Ok(())
}

/// Returns a stage of the first landscape.
fn stage(number: usize) -> Stage {
    Stage::numbered(number * LANDSCAPES)
}

async fn start_agent(own: &Fleet, hub: &str) -> BenchResult<Controllers> {
    let namespace = stage(0).namespace();
    let names =
        ["KONFIDENCE_DOMAINS", "KONFIDENCE_AGENT_CLUSTER", "KONFIDENCE_HUB_KUBECONFIG", "KONFIDENCE_NAMESPACES"];
    own.spawn(&names.into_iter().zip(["agent,delivery", "eu", hub, &namespace]).collect::<Vec<_>>()).await
}

async fn until_has(api: &mut Connection, stage: &Stage, part: Part, text: &str) -> BenchResult {
    let path = stage.path(part);
    let has = async || Ok(api.get(&path).await.is_ok_and(|object| String::from_utf8_lossy(&object).contains(text)));
    until(&format!("{path} has {text}"), has).await
}

/// Takes a new stage to its second vector, as its deployer and its Gateway. Returns the milliseconds of the [`PHASES`].
async fn flip([hub, own]: [&Fleet; 2], stage: &Stage, pause: Duration) -> BenchResult<[f64; 2]> {
    let (mut api, mut gateway) = (hub.connect().await?, own.connect().await?);
    api.post(&stage.collection(STAGES), &object("Stage", &stage.name((STAGES, 1)), &json!({"vector": VECTORS[0]})))
        .await?;
    until_has(&mut api, stage, (DEPLOYMENTS, 1), "uid").await?;
    stage.report_ready(&mut api, 1).await?;
    until_has(&mut gateway, stage, (ROUTES, 1), "konfidence-router").await?;
    let route = stage.read(&mut gateway, (ROUTES, 1)).await?;
    stage.report_programmed(&mut gateway, &route).await?;
    until_has(&mut api, stage, (VERSIONS, 1), "VectorActivated").await?;
    api.patch(&stage.path((STAGES, 2)), &json!({"spec": {"vector": VECTORS[1]}})).await?;
    until_has(&mut api, stage, (STAGES, 2), "Deploying").await?;
    let (mut routes, mut stages) =
        (Watch::open(own.0.address(), ROUTES).await?, Watch::open(hub.0.address(), STAGES).await?);
    sleep(pause).await;

    let (id, begin) = (stage.name((DEPLOYMENTS, 2)), Instant::now());
    stage.report_ready(&mut api, 2).await?;
    let mut event = String::new();
    while !event.contains(&id) {
        event = routes.next().await?;
    }
    let written = begin.elapsed();
    stage.report_programmed(&mut gateway, &serde_json::from_str::<Value>(&event)?["object"]).await?;
    stages.expect(1, &format!(r#""vectorDeployment":"{id}""#)).await?;
    Ok([written, begin.elapsed()].map(|took| took.as_secs_f64() * 1e3))
}
