//! The cost of histories, and the delay of a message.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use super::{Options, WRITES, for_each, memory, record, serve, start, until_quiet};
use crate::BenchResult;
use crate::client::Connection;
use crate::promotion::api::{Flow, TIMEOUT, object};
use crate::promotion::cluster::Cluster;
use crate::promotion::driver::Driver;
use crate::promotion::table::Limit::AtMost;
use crate::promotion::table::{Figures, percentile};

const WITH: &str = "promotion,history";

pub(crate) async fn run(options: &Options) -> BenchResult {
    let ((cluster, flows), mut figures) = (options.cluster().await?, Figures::default());
    for round in flows.chunks(options.size(30)).take(5) {
        let ([time, writes], [time_before, writes_before]) =
            (promote(&cluster, WITH, round).await?, promote(&cluster, "promotion", round).await?);
        figures.add("writes that history adds to a promotion", writes - writes_before).must(AtMost(2.0));
        figures.add("source to Stage, p50, with history : without", time / time_before).must(AtMost(1.1));
    }
    messages(&cluster, &flows[..10], &mut figures).await?;

    let before = memory(&cluster, "promotion").await?;
    for_each(&cluster, &flows, async |api, flow| {
        let path = format!("{}/stage.eu.{}", flow.collection("stagehistories"), flow.name);
        let stored: Value = serde_json::from_slice(&api.get(&path).await?)?;
        api.patch(&path, &json!({"spec": {"releases": vec![&stored["spec"]["releases"][0]; 200]}})).await.map(drop)
    })
    .await?;
    figures.add("memory added for full histories, MB", memory(&cluster, WITH).await? - before).must(AtMost(60.0));
    let all = start(&cluster, "promotion,history,notification", &[]).await?;
    figures.add("the same with notifications, at its peak", all.megabytes("VmHWM:")? - before).must(AtMost(60.0));
    all.stop().await?;
    options.report("history", &figures)
}

/// Returns the median time of a promotion, and its writes.
async fn promote(cluster: &Cluster, domains: &str, flows: &[Flow]) -> BenchResult<[f64; 2]> {
    let (mut controllers, mut driver, mut times) =
        (start(cluster, domains, &[]).await?, Driver::open(cluster.address()).await?, Vec::new());
    let before = controllers.metric(WRITES).await?;
    for flow in flows.chunks(1) {
        sleep(Duration::from_millis(50)).await;
        times.extend(driver.in_turn(flow).await?);
    }
    until_quiet(&mut controllers).await?;
    let writes = (controllers.metric(WRITES).await? - before) / flows.len() as f64;
    controllers.stop().await.map(|()| [percentile(&times, 50), writes])
}

async fn messages(cluster: &Cluster, flows: &[Flow], figures: &mut Figures) -> BenchResult {
    let ((sender, mut arrivals), mut api) =
        (tokio::sync::mpsc::unbounded_channel(), Connection::open(cluster.address()).await?);
    let host = serve(axum::Router::new().fallback(async move || _ = sender.send(Instant::now()))).await?;
    let secret = json!({"metadata": {"name": "chat"}, "stringData": {"url": format!("http://{host}/")}});
    api.post(&format!("/api/v1/namespaces/{}/secrets", flows[0].shop), &secret).await?;
    let spec = json!({"type": "Slack", "secretRef": {"name": "chat"}, "events": ["Overridden"]});
    api.post(&flows[0].collection("notifiers"), &object("Notifier", "chat", &spec)).await?;
    let controllers = start(cluster, "promotion,history,notification", &[("KONFIDENCE_NOTIFY_HOSTS", &host)]).await?;
    for flow in flows {
        // Within two seconds of a message, notices gather into a digest.
        sleep(Duration::from_millis(2100)).await;
        let begin = Instant::now();
        api.post(&flow.collection("gaterecords"), &record(flow, "Override", "olga", "any")).await?;
        let arrival = timeout(TIMEOUT, arrivals.recv()).await?.ok_or("the receiver has ended")?;
        figures.add("an override to its message, ms", (arrival - begin).as_secs_f64() * 1e3).must(AtMost(1000.0));
    }
    controllers.stop().await
}
