//! The cost of gates.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::replay::{self, Recording};
use super::{Options, WRITES, for_each, memory, record, start, until_quiet};
use crate::BenchResult;
use crate::client::Connection;
use crate::promotion::api::{Flow, PROMOTIONS, STAGES, Watch, object, text};
use crate::promotion::cluster::{Cluster, SEQUENCE};
use crate::promotion::driver::{Driver, new_vector};
use crate::promotion::proxy::Proxy;
use crate::promotion::table::Limit::AtMost;
use crate::promotion::table::{Figures, percentile};

const WITH: &str = "promotion,policy";
const POLICIES: &str = "stagepolicies";
const RECORDS: &str = "gaterecords";

pub(crate) async fn run(options: &Options) -> BenchResult {
    let ((cluster, flows), mut figures) = (options.cluster().await?, Figures::default());
    let (proxy, mut requests) = (Proxy::start(cluster.address()).await?, Vec::new());
    for (domains, flow) in ["promotion", WITH].into_iter().zip(flows.rchunks(1)) {
        let mut controllers = start(&cluster, domains, &[proxy.variable()]).await?;
        proxy.take();
        Driver::open(cluster.address()).await?.at_once(flow).await?;
        until_quiet(&mut controllers).await?;
        requests.push(proxy.take().calls.len() as f64);
        controllers.stop().await?;
    }
    figures.add("requests of a promotion without the domain", requests[0]);
    figures.add("the same with the domain, and no policy", requests[1]).must(AtMost(requests[0]));

    let before = memory(&cluster, "promotion").await?;
    let gates = json!([{"name": "hours", "window": {"kind": "allow", "schedule": "0 0 1 1 *", "duration": "1m"}}]);
    for_each(&cluster, &flows, async |api, flow| {
        let spec = json!({"target": {"landscape": "eu", "stages": [flow.name]}, "gates": gates});
        api.post(&flow.collection(POLICIES), &object("StagePolicy", &flow.name, &spec)).await?;
        for user in 0..10 {
            api.post(
                &flow.collection(RECORDS),
                &record(flow, "Vote", &format!("baker-{user}"), "an earlier promotion"),
            )
            .await?;
        }
        Ok(())
    })
    .await?;
    start(&cluster, WITH, &[]).await?.stop().await?;
    figures
        .add("memory added for the policies and their records, MB", memory(&cluster, WITH).await? - before)
        .must(AtMost(40.0));

    let (mut controllers, vector) = (start(&cluster, WITH, &[]).await?, new_vector());
    for_each(&cluster, &flows, async |api, flow| api.publish(flow, &vector).await).await?;
    until_quiet(&mut controllers).await?;
    let before = controllers.metric(WRITES).await?;
    sleep(Duration::from_secs(options.size(70) as u64)).await;
    figures
        .add("writes while all promotions wait for a window", controllers.metric(WRITES).await? - before)
        .must(AtMost(0.0));
    controllers.stop().await?;

    votes(&cluster, &proxy, &flows[..=6 * options.size(20)], &vector, &mut figures).await?;
    options.report("policy", &figures)
}

async fn votes(cluster: &Cluster, proxy: &Proxy, flows: &[Flow], vector: &str, figures: &mut Figures) -> BenchResult {
    let quorum = json!({"spec": {"gates": [{"name": "vote", "approvals": {"required": 1}}]}});
    for_each(cluster, flows, async |api, flow| api.patch(&flow.path(POLICIES), &quorum).await.map(drop)).await?;
    let (address, names) = (cluster.address(), |flow: &Flow| [flow.name.clone(), flow.shop.clone()]);
    let (mut api, mut bare) = (Connection::open(address).await?, Connection::open(address).await?);
    let mut time = async |flow: &Flow, recording: Option<&Recording>| -> BenchResult<f64> {
        let promotion: Value =
            serde_json::from_slice(&api.get(&format!("{}-{}", flow.path(PROMOTIONS), SEQUENCE + 1)).await?)?;
        let (vote, path) = (record(flow, "Vote", "anna", text(&promotion, "/metadata/uid")), flow.collection(RECORDS));
        let (mut stages, mut records, mut promotions) = tokio::try_join!(
            Watch::open(address, STAGES),
            Watch::open(address, RECORDS),
            Watch::open(address, PROMOTIONS)
        )?;
        let requests = recording.map(|it| it.renamed(&names(&flows[0]), &names(flow))).unwrap_or_default();
        sleep(Duration::from_millis(100)).await;
        let begin = Instant::now();
        let replaying = async {
            records.expect(1, &flow.name).await?;
            replay::send(&mut bare, requests, &mut promotions, &flow.name, "konfidence.cloud/clearance").await
        };
        let (taken, ..) = tokio::try_join!(
            async { stages.expect(1, vector).await.map(|()| begin.elapsed()) },
            api.post(&path, &vote),
            replaying
        )?;
        Ok(taken.as_secs_f64() * 1e3)
    };

    let controllers = start(cluster, WITH, &[proxy.variable()]).await?;
    proxy.take();
    time(&flows[0], None).await?;
    let recording = Recording::until(proxy, &flows[0].shop, "/stages/")?;
    controllers.stop().await?;
    for round in flows[1..].chunks(flows.len() / 3) {
        let (controllers, (ours, others), mut times) =
            (start(cluster, WITH, &[]).await?, round.split_at(round.len() / 2), [Vec::new(), Vec::new()]);
        for flow in ours {
            times[0].push(time(flow, None).await?);
        }
        controllers.stop().await?;
        for flow in others {
            times[1].push(time(flow, Some(&recording)).await?);
        }
        figures
            .compare("the last vote to the written Stage, p50", "ms", times.map(|it| percentile(&it, 50)))
            .must(AtMost(1.5));
    }
    Ok(())
}
