//! Memory, cold start and the cost of one event against the number of flows.

use futures::future::try_join_all;
use tokio::time::Instant;

use super::Options;
use super::api::{Flow, KINDS, list};
use super::cluster::Cluster;
use super::driver::Driver;
use super::process::{Controllers, RECONCILES, until, until_idle};
use super::proxy::Proxy;
use super::table::Limit::AtMost;
use super::table::{Figures, Limit};
use crate::BenchResult;
use crate::target::cpu_seconds;

/// Maximum growth that counts as flat, for a thousand times as many configs.
const FLAT: Limit = AtMost(1.39);

/// The metric that is 1 until the cache of Stages is filled.
const STAGES_PENDING: &str = r#"konfidence_check_failing{probe="readyz",check="promotion/cache/Stage"}"#;

/// Number of flows that change at each size.
const CHANGED: usize = 10;

pub(super) async fn measure(options: &Options, figures: &mut Figures) -> BenchResult {
    let cluster = Cluster::start(options, options.size(100) + 1, 100).await?;
    let (mut stored, mut costs) = (0, Vec::new());
    for (full, megabytes) in [(10, None), (1000, Some((None, 25.0))), (10_000, Some((Some(110.0), 70.0)))] {
        let count = options.size(full).max(stored + CHANGED);
        cluster.store_flows(stored..count).await?;
        if let Some((most, megabytes)) = megabytes {
            let [must, aim] = [2.0, 1.0].map(|seconds| (full == 10_000).then_some(AtMost(seconds)));
            let limits = [must, aim, most.map(AtMost), Some(AtMost(megabytes))];
            cold_starts(&cluster, &format!("{count} flows"), count, options.rounds.get(), limits, figures).await?;
        }
        // New flows, so that their own history is as long at every size.
        let flows = cluster.flows(stored..stored + CHANGED);
        costs.push((count, work_per_event(&cluster, &flows).await?));
        for [small, large] in cpu_per_event(options, &cluster, &flows).await? {
            figures.add(format!("per event: CPU ms, {count} configs"), large);
            figures.add(format!("per event: CPU, {count} : {CHANGED} configs"), large / small).must(FLAT);
        }
        stored = count;
    }
    cluster.store_history(0..stored).await?;
    let limits = [None, None, Some(AtMost(280.0)), Some(AtMost(150.0))];
    cold_starts(&cluster, &format!("{} promotions", stored * 10), stored, 1, limits, figures).await?;

    for (index, name) in ["requests", "cache entries read"].into_iter().enumerate() {
        for (count, cost) in &costs {
            figures.add(format!("per event: {name}, {count} configs"), cost[index]);
        }
        let [few, more, many] = [0, 1, 2].map(|size| costs[size].1[index]);
        figures.add(format!("per event: {name}, growth"), more.max(many) / few).must(FLAT);
    }
    Ok(())
}

/// Starts the controllers, in turn with a client that only downloads the same lists.
async fn cold_starts(
    cluster: &Cluster,
    name: &str,
    flows: usize,
    rounds: usize,
    [must, aim, memory_must, memory_aim]: [Option<Limit>; 4],
    figures: &mut Figures,
) -> BenchResult {
    let [_, server] = cluster.target.real()?.process_ids()?;
    for round in 0..rounds {
        until_idle(server).await?;
        let begin = Instant::now();
        let mut leader = Controllers::spawn(cluster, &[]).await?;
        until("a config is decided", async || Ok(leader.metric(RECONCILES).await? > 0.0)).await?;
        figures.add(format!("{name}: start to first decision, s"), begin.elapsed().as_secs_f64()).must(must).aim(aim);
        until("the Stages are listed", async || Ok(leader.metric(STAGES_PENDING).await? < 1.0)).await?;
        figures.add(format!("{name}: start to last Stage listed, s"), begin.elapsed().as_secs_f64());
        until("all are decided", async || Ok(leader.metric(RECONCILES).await? >= flows as f64)).await?;
        until("the lists end", async || Ok(leader.metric("konfidence_check_failing").await? < 1.0)).await?;
        figures.add(format!("{name}: start to last decision, s"), begin.elapsed().as_secs_f64());
        leader.settle().await?;

        until_idle(server).await?;
        let begin = Instant::now();
        try_join_all(KINDS.map(|kind| list(cluster.address(), kind))).await?;
        figures.add(format!("{name}: bare lists, s"), begin.elapsed().as_secs_f64());
        figures.add(format!("{name}: CPU until all are decided, s"), cpu_seconds(leader.id)?);
        figures.add(format!("{name}: RSS, MB"), leader.megabytes("VmRSS:")?).must(memory_must).aim(memory_aim);
        if round == 0 {
            let standby = Controllers::start(cluster, &[]).await?;
            figures.add(format!("{name}: RSS of a standby, MB"), standby.megabytes("VmRSS:")?);
            standby.stop().await?;
        }
        leader.stop().await?;
    }
    Ok(())
}

/// Returns the requests and cache entries that a change of a source costs.
async fn work_per_event(cluster: &Cluster, flows: &[Flow]) -> BenchResult<[f64; 2]> {
    let (mut driver, proxy) = (Driver::open(cluster.address()).await?, Proxy::start(cluster.address()).await?);
    let log = ("RUST_LOG", "info,konfidence_kube::store::state=trace");
    let counted = Controllers::start(cluster, &[proxy.variable(), log]).await?;
    let (before, _) = (counted.entries_read()?, proxy.take());
    driver.in_turn(flows).await?;
    until_idle(counted.id).await?;
    let (entries, requests) = (counted.entries_read()? - before, proxy.take().calls.len() as f64);
    counted.stop().await?;
    Ok([requests, entries].map(|total| total / flows.len() as f64))
}

/// Returns, for each round, the milliseconds of CPU that a change of a source costs in a new cluster of the least size
/// and in `cluster`. They alternate with every change, because the speed of the machine varies by more than [`FLAT`].
async fn cpu_per_event(options: &Options, cluster: &Cluster, flows: &[Flow]) -> BenchResult<Vec<[f64; 2]>> {
    let small = Cluster::start(options, 1, CHANGED).await?;
    small.store_flows(0..CHANGED).await?;
    let (small_flows, mut sides, mut rounds) = (small.flows(0..CHANGED), Vec::new(), Vec::new());
    for (cluster, flows) in [(&small, &*small_flows), (cluster, flows)] {
        sides.push((Controllers::start(cluster, &[]).await?, Driver::open(cluster.address()).await?, flows));
    }
    let ids = [sides[0].0.id, sides[1].0.id];
    let cpu = || BenchResult::Ok([cpu_seconds(ids[0])?, cpu_seconds(ids[1])?]);
    for _ in 0..=2 * options.rounds.get() {
        let before = cpu()?;
        for index in 0..CHANGED {
            for (_, driver, flows) in &mut sides {
                driver.in_turn(&flows[index..=index]).await?;
            }
        }
        let after = cpu()?;
        rounds.push([0, 1].map(|side| (after[side] - before[side]) * 1e3 / CHANGED as f64));
    }
    for (controllers, ..) in sides {
        controllers.stop().await?;
    }
    Ok(rounds)
}
