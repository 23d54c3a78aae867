//! What idle agents cost their hub. Each simulated one has the objects, the watches and the renewals of a real one.

use std::time::Duration;

use futures::future::try_join_all;
use http_body_util::BodyExt;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_types::cluster::{CLUSTER, lease};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{interval, sleep};

use super::LEASES;
use crate::BenchResult;
use crate::client::Connection;
use crate::promotion::api::{STAGES, group};
use crate::promotion::process::until_idle;
use crate::promotion::table::Figures;
use crate::promotion::table::Limit::AtMost;
use crate::routing::fleet::Fleet;
use crate::routing::pattern::{ACTIVATIONS, DEPLOYMENTS, Renaming, SETTLED, Stage, VERSIONS};
use crate::target::{Address, cpu_seconds, memory};

const KINDS: [&str; 5] = [STAGES, VERSIONS, DEPLOYMENTS, ACTIVATIONS, "deploymenttargets"];
const STAGES_EACH: usize = 5;
const RENEWAL: Duration = Duration::from_secs(lease::RENEWAL.unsigned_abs());
const REST: Duration = Duration::from_mins(1);

pub(super) async fn measure(agents: usize, hub: &Fleet, figures: &mut Figures) -> BenchResult {
    let (mut api, mut running, mut patterns) = (hub.connect().await?, JoinSet::new(), Vec::new());
    for part in &SETTLED[..4] {
        patterns.push((part.0, Stage::pattern().read(&mut api, *part).await?));
    }
    let (renaming, [etcd, server]) = (Renaming::read(&mut api, &SETTLED).await?, hub.0.target.real()?.process_ids()?);
    let mut costs = Vec::new();
    for numbers in [0..agents / 10, agents / 10..agents] {
        let count = numbers.end;
        for batch in numbers.collect::<Vec<_>>().chunks(8) {
            try_join_all(batch.iter().map(|number| store(hub, *number, &patterns, &renaming))).await?;
            for number in batch {
                running.spawn(simulate(hub.0.address().clone(), *number));
            }
        }
        sleep(RENEWAL).await;
        // The first process writes `Connected` into the new Stages, and the second is the one at rest.
        let first = super::start_hub(hub).await?;
        until_idle(first.id).await?;
        first.stop().await?;
        let mut controllers = super::start_hub(hub).await?;
        until_idle(controllers.id).await?;
        let (processes, mut cost) = ([controllers.id, server, etcd], Vec::new());
        let (before, writes) =
            (processes.map(cpu_seconds), controllers.metric("konfidence_write_requests_total").await?);
        sleep(REST).await;
        for ((process, before), name) in
            processes.into_iter().zip(before).zip(["controllers", "kube-apiserver", "etcd"])
        {
            cost.push((format!("CPU of {name}, s a minute"), cpu_seconds(process)? - before?));
            cost.push((format!("memory of {name}, MB"), memory(process, "VmRSS:")? as f64 / 1e6));
        }
        let written = controllers.metric("konfidence_write_requests_total").await? - writes;
        figures.add(format!("writes of the controllers in a minute, {count} agents"), written);
        let stages = hub.connect().await?.get(&format!("{}/{STAGES}", group(STAGES))).await?;
        if String::from_utf8_lossy(&stages).matches("InContact").count() != count * STAGES_EACH {
            return Err(
                format!("not all Stages of {count} agents are in contact: {:?}", running.try_join_next()).into()
            );
        }
        for (name, value) in &cost {
            figures.add(format!("{name}, {count} agents"), *value);
        }
        costs.push(cost);
        controllers.stop().await?;
    }
    for ((name, few), (_, many)) in costs[0].iter().zip(&costs[1]) {
        figures.add(format!("{name}, many : few"), many / few).must(AtMost(10.0));
    }
    Ok(())
}

/// Creates the landscape of an agent, with copies of the objects of a serving Stage.
async fn store(hub: &Fleet, agent: usize, patterns: &[(&str, Value)], renaming: &Renaming) -> BenchResult {
    let (mut api, name) = (hub.connect().await?, format!("far-{agent}"));
    let labels = json!({"konfidence.cloud/type": "landscape", "konfidence.cloud/landscape": name});
    api.post("/api/v1/namespaces", &json!({"metadata": {"name": name, "labels": labels}})).await?;
    super::join(&mut api, &name, &name).await?;
    for (number, (kind, pattern)) in (0..STAGES_EACH).flat_map(|number| patterns.iter().map(move |it| (number, it))) {
        let mut copy: Value = serde_json::from_str(&renaming.apply(&pattern.to_string(), number))?;
        copy["metadata"] = json!({"name": copy["metadata"]["name"], "annotations": {CLUSTER.name(): name}});
        let collection = format!("{}/namespaces/{name}/{kind}", group(kind));
        api.post(&collection, &copy).await?;
        let path = format!("{collection}/{}/status", copy["metadata"]["name"].as_str().unwrap_or_default());
        api.patch(&path, &json!({"status": copy["status"]})).await?;
    }
    Ok(())
}

async fn simulate(hub: Address, agent: usize) -> BenchResult {
    let (name, mut watches) = (format!("far-{agent}"), JoinSet::new());
    for kind in KINDS {
        let definition = format!(
            "/apis/apiextensions.k8s.io/v1/customresourcedefinitions?fieldSelector=metadata.name={kind}.konfidence.cloud&"
        );
        for path in [format!("{}/namespaces/{name}/{kind}?", group(kind)), definition] {
            let mut connection = Connection::open(&hub).await?;
            let mut events = connection.start("GET", &format!("{path}watch=true"), "", String::new()).await?;
            watches.spawn(async move {
                while let Some(Ok(_)) = events.frame().await {}
                drop(connection);
            });
        }
    }
    let report = json!({"protocol": lease::PROTOCOL, "namespaces": [name]}).to_string();
    let (mut api, mut renewals) = (Connection::open(&hub).await?, interval(RENEWAL));
    loop {
        renewals.tick().await;
        let spec = json!({"renewTime": format!("{:.6}", SystemClock.now())});
        let renewal = json!({"metadata": {"annotations": {lease::REPORT.name(): report}}, "spec": spec});
        api.patch(&format!("{LEASES}/agent.{name}"), &renewal).await?;
    }
}
