//! The cost of rollouts. This process is their deployer, their Gateway and their Prometheus.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use super::replay::{self, Recording};
use super::{Options, WRITES, serve, start, until_quiet};
use crate::BenchResult;
use crate::client::Connection;
use crate::promotion::api::{ROUTES, STAGES, Watch, object};
use crate::promotion::process::until;
use crate::promotion::proxy::Proxy;
use crate::promotion::table::Limit::AtMost;
use crate::promotion::table::{Figures, percentile};
use crate::routing::fleet::Fleet;
use crate::routing::pattern::{ACTIVATIONS, LANDSCAPES, Stage, VECTORS};

const WITH: &str = "delivery,policy";
/// Time between two samples. Forty of them span the minute in which each rollout stores its readings once.
const PAUSE: Duration = Duration::from_millis(1500);

/// While it is set, the next query gets a bad value. It is told the number of that stage, and the time of the answer.
type Trap = Arc<Mutex<Option<oneshot::Sender<(usize, Instant)>>>>;

async fn prometheus(trap: Trap) -> BenchResult<String> {
    serve(axum::Router::new().fallback(async move |uri: http::Uri| {
        let number = |name| {
            uri.query()
                .and_then(|it| it.split('&').find_map(|pair| pair.strip_prefix(name)?.parse::<usize>().ok()))
                .unwrap_or(0)
        };
        let sprung = trap.lock().unwrap_or_else(PoisonError::into_inner).take();
        let value =
            if sprung.is_some_and(|it| it.send((number("query=stage-"), Instant::now())).is_ok()) { "1" } else { "0" };
        let values: Value = (number("start=")..=number("end=")).step_by(15).map(|time| json!([time, value])).collect();
        json!({"status": "success", "data": {"resultType": "matrix", "result": [{"values": values}]}}).to_string()
    }))
    .await
}

/// Takes a stage to its second vector, until the activation says `text`. The deployer and the Gateway each take `pause`.
async fn release(api: &mut Connection, stage: &Stage, text: &str, pause: Duration) -> BenchResult {
    api.patch(&stage.path((STAGES, 2)), &json!({"spec": {"vector": VECTORS[1]}})).await?;
    sleep(pause).await;
    until("the vector is deployed", async || Ok(stage.report_ready(api, 2).await.is_ok())).await?;
    until(text, async || {
        sleep(pause).await;
        let route = stage.read(api, (ROUTES, 1)).await?;
        if route["status"]["parents"][0]["conditions"][0]["observedGeneration"] != route["metadata"]["generation"] {
            stage.report_programmed(api, &route).await?;
        }
        Ok(stage.read(api, (ACTIVATIONS, 2)).await.is_ok_and(|it| it["status"].to_string().contains(text)))
    })
    .await
}

pub(crate) async fn run(options: &Options) -> BenchResult {
    let (fleet, count, mut figures, trap) =
        (Fleet::start(options.controllers.clone()).await?, options.size(200), Figures::default(), Trap::default());
    fleet.store_settled(0..count + 2).await?;
    let (address, server) = (fleet.0.address(), format!("main=http://{}", prometheus(trap.clone()).await?));
    let (mut api, proxy, mut requests) = (fleet.connect().await?, Proxy::start(address).await?, Vec::new());
    let settings = [proxy.variable(), ("KONFIDENCE_DOMAINS", WITH), ("KONFIDENCE_CHECK_SERVERS", &*server)];
    for (domains, number) in ["delivery", WITH].into_iter().zip(count..) {
        let mut controllers = start(&fleet.0, domains, &[proxy.variable(), ("KONFIDENCE_WARM_UP", "0")]).await?;
        proxy.take();
        // An instant answer would sometimes save the write that says what the Stage waits for.
        release(&mut api, &Stage::numbered(number), "Succeeded", PAUSE).await?;
        until_quiet(&mut controllers).await?;
        requests.push(proxy.take().calls.len() as f64);
        controllers.stop().await?;
    }
    figures.add("requests of a flip without the domain", requests[0]);
    figures.add("the same with the domain, and no policy", requests[1]).must(AtMost(requests[0]));

    let checks = json!([{"name": "errors", "prometheus": {"server": "main", "query": "${stage}", "max": 0.01}}]);
    let spec = json!({"target": {"landscape": "eu"}, "rollout": {"checks": checks, "steps": [{"traffic": 10, "duration": "1h", "checks": ["errors"]}]}});
    for flow in fleet.0.flows(0..LANDSCAPES) {
        api.post(&flow.collection("stagepolicies"), &object("StagePolicy", "canary", &spec)).await?;
    }
    let mut controllers = fleet.spawn(&settings[1..]).await?;
    until_quiet(&mut controllers).await?;
    for number in 0..count {
        release(&mut api, &Stage::numbered(number), "with 10%", Duration::ZERO).await?;
    }
    sleep(Duration::from_secs(20)).await;
    let before = controllers.metric(WRITES).await?;
    sleep(Duration::from_mins(1)).await;
    figures
        .add("writes for each rollout and minute", (controllers.metric(WRITES).await? - before) / count as f64)
        .must(AtMost(1.0));

    let (mut routes, mut left, mut times) =
        (Watch::open(address, ROUTES).await?, (0..count).collect::<BTreeSet<_>>(), [Vec::new(), Vec::new()]);
    let mut fail_one = async || -> BenchResult<(Stage, f64)> {
        sleep(PAUSE).await;
        let (sender, sprung) = oneshot::channel();
        *trap.lock().unwrap_or_else(PoisonError::into_inner) = Some(sender);
        let (number, begin) = sprung.await?;
        routes.expect(1, &Stage::numbered(number).name((ROUTES, 1))).await?;
        left.remove(&number);
        Ok((Stage::numbered(number), begin.elapsed().as_secs_f64() * 1e3))
    };
    for _ in 0..count / 5 {
        times[0].push(fail_one().await?.1);
    }
    controllers.stop().await?;
    let mut controllers = fleet.spawn(&settings).await?;
    until_quiet(&mut controllers).await?;
    proxy.take();
    let (model, _) = fail_one().await?;
    let recording = Recording::until(&proxy, &model.name((STAGES, 1)), "/httproutes/")?;
    controllers.stop().await?;

    let names =
        |it: &Stage| [it.name((ACTIVATIONS, 1)), it.name((ACTIVATIONS, 2)), it.name((STAGES, 1)), it.namespace()];
    // The server has closed the first connection, which was idle.
    let (mut api, mut stages) = (fleet.connect().await?, Watch::open(address, STAGES).await?);
    for stage in left.into_iter().take(count / 5).map(Stage::numbered) {
        let (requests, name) = (recording.renamed(&names(&model), &names(&stage)), stage.name((STAGES, 1)));
        sleep(PAUSE).await;
        let (begin, replaying) =
            (Instant::now(), replay::send(&mut api, requests, &mut stages, &name, "konfidence.cloud/aborted"));
        times[1].push(
            tokio::try_join!(async { routes.expect(1, &name).await.map(|()| begin.elapsed()) }, replaying)?
                .0
                .as_secs_f64()
                * 1e3,
        );
    }
    figures.compare(
        "a failed check's answer to the write of the route, p90",
        "ms",
        times.each_ref().map(|it| percentile(it, 90)),
    );
    figures
        .compare("a failed check's answer to the write of the route, p50", "ms", times.map(|it| percentile(&it, 50)))
        .must(AtMost(1.5));
    options.report("rollout", &figures)
}
