//! The cost of a changed tag, for one template and for many, and of many templates at rest.

use std::collections::HashMap;
use std::time::Duration;

use futures::future::try_join_all;
use tokio::time::{Instant, sleep, timeout};

use super::Options;
use super::bare::Bare;
use super::shop::{REQUESTS, Shop, UNLIMITED, create, delete};
use crate::BenchResult;
use crate::client::field;
use crate::promotion::api::{Flow, TEMPLATES, TIMEOUT, Watch};
use crate::promotion::process::{Controllers, until, until_idle};
use crate::promotion::table::Limit::AtMost;
use crate::promotion::table::{Figures, percentile};

/// The request limit of both sides while many templates change.
const QPS: u32 = 100;
/// The shortest interval that a template may have, and the number of them over which requests are counted.
const INTERVAL: Duration = Duration::from_secs(10);
const INTERVALS: u32 = 3;
/// An image that no template names.
const BARE_IMAGE: usize = 99_999;
const ROUNDS: usize = 3;
const WRITES: &str = "konfidence_write_requests_total";

/// A watch of all templates that knows their vectors.
pub(super) struct Published {
    watch: Watch,
    /// By upload target.
    versions: HashMap<String, String>,
}

impl Published {
    pub(super) async fn open(shop: &Shop) -> BenchResult<Self> {
        Ok(Self { watch: Watch::open(shop.cluster.address(), TEMPLATES).await?, versions: HashMap::new() })
    }

    /// Waits for `count` new vectors.
    pub(super) async fn expect(&mut self, mut count: usize) -> BenchResult {
        let mut last = String::new();
        while count > 0 {
            let event = timeout(TIMEOUT, self.watch.next()).await;
            last = event.map_err(|_| format!("{count} vectors are missing; the last event was {last}"))??;
            if let Some((target, version)) = field(last.as_bytes(), "latestVector").and_then(|it| it.rsplit_once(':')) {
                count -= usize::from(self.versions.insert(target.into(), version.into()).as_deref() != Some(version));
            }
        }
        Ok(())
    }
}

fn bare_flow(flow: &Flow) -> Flow {
    Flow { shop: flow.shop.clone(), name: format!("bare-{}", flow.name) }
}

/// Changes an image for either side in turn. Returns the seconds until all their templates have a new vector, and the
/// requests of each side to the registry.
async fn race(
    shop: &Shop,
    (controllers, bare, published): (&mut Controllers, &mut Bare<'_>, &mut Published),
    (flows, qps, pause): (&[Flow], u32, Duration),
) -> BenchResult<([f64; 2], [f64; 2])> {
    let mut hook = shop.hook().await?;
    sleep(pause).await;
    let before = controllers.metric(REQUESTS).await?;
    shop.build(0).await?;
    let begin = Instant::now();
    shop.notify(&mut hook, 0).await?;
    published.expect(flows.len()).await?;
    let (ours, requests) = (begin.elapsed(), controllers.metric(REQUESTS).await? - before);

    sleep(pause).await;
    // Another image, so that both sides begin right after a push, and the controllers see no change.
    shop.build(BARE_IMAGE).await?;
    let begin = Instant::now();
    let seen = async { published.expect(flows.len()).await.map(|()| begin.elapsed()) };
    let (sent, theirs) = tokio::try_join!(bare.assemble(BARE_IMAGE, flows, qps), seen)?;
    Ok(([ours, theirs].map(|time| time.as_secs_f64()), [requests, sent as f64]))
}

/// Measures one template. Returns the megabytes of controllers that have only that one.
pub(super) async fn latency(options: &Options, shop: &Shop, figures: &mut Figures) -> BenchResult<f64> {
    let (mut controllers, mut api) = (shop.controllers(UNLIMITED).await?, shop.connect().await?);
    let (mut bare, mut published) = (Bare::connect(shop, 1).await?, Published::open(shop).await?);
    let flow = Flow { name: "single".into(), ..shop.cluster.flow(0) };
    let twin = [bare_flow(&flow)];
    create(&mut api, &flow, "assemble", &shop.spec(&flow, 0..10, "24h")).await?;
    create(&mut api, &twin[0], "external", &shop.spec(&twin[0], 0..10, "24h")).await?;
    bare.assemble(0, &twin, UNLIMITED).await?;
    published.expect(2).await?;
    for _ in 0..ROUNDS {
        let mut times = [Vec::new(), Vec::new()];
        for _ in 0..options.scaled(15).max(3) {
            // Twice the pause exceeds the quarter second that must lie between two checks of a tag (A51).
            let sides = (&mut controllers, &mut bare, &mut published);
            let (seconds, [ours, theirs]) = race(shop, sides, (&twin, UNLIMITED, Duration::from_millis(150))).await?;
            if (ours - theirs).abs() > 0.5 {
                return Err(format!("the controllers sent {ours} requests, and the bare client {theirs}").into());
            }
            times.iter_mut().zip(seconds).for_each(|(all, one)| all.push(one * 1e3));
        }
        let medians = times.map(|all| percentile(&all, 50));
        figures.compare("notification to latestVector, p50", "ms", medians).must(AtMost(1.4)).aim(AtMost(1.15));
    }
    let memory = controllers.megabytes("VmRSS:")?;
    delete(&mut api, &flow).await?;
    controllers.stop().await.map(|()| memory)
}

/// Measures many templates. `memory` is that of controllers with one.
pub(super) async fn fleet(options: &Options, shop: &Shop, memory: f64, figures: &mut Figures) -> BenchResult {
    let (flows, tags) = (shop.cluster.flows(0..options.templates.into()), options.scaled(200));
    let twins: Vec<_> = flows.iter().step_by(10).map(bare_flow).collect();
    let create_some = async |first: usize| {
        let mut api = shop.connect().await?;
        for (number, flow) in flows.iter().enumerate().skip(first).step_by(4) {
            // Every tenth template has image 0.
            let image = |slot| if number % 10 + slot == 0 { 0 } else { 1 + (number * 10 + slot) % (tags - 1) };
            create(&mut api, flow, "assemble", &shop.spec(flow, (0..10).map(image), "10s")).await?;
        }
        BenchResult::Ok(())
    };
    try_join_all((0..4).map(create_some)).await?;
    let mut published = Published::open(shop).await?;
    let controllers = shop.controllers(UNLIMITED).await?;
    published.expect(flows.len()).await?;
    let name = format!("memory added for {} templates", flows.len());
    let added = controllers.megabytes("VmRSS:")? - memory;
    figures.add(format!("{name}, right after assembling all at once, MB"), added);
    until_idle(controllers.id).await?;
    controllers.stop().await?;

    let mut controllers = shop.controllers(QPS).await?;
    until("the controllers have checked everything once", async || {
        sleep(Duration::from_millis(500)).await;
        let has_begun = controllers.metric(REQUESTS).await? >= (flows.len() + 2 * tags) as f64;
        Ok(has_begun && controllers.metric("konfidence_assembly_check_lag_seconds").await? < 0.1)
    })
    .await?;
    let before = controllers.metric(REQUESTS).await?;
    sleep(INTERVAL * INTERVALS).await;
    let requests = (controllers.metric(REQUESTS).await? - before) / (tags as f64 * f64::from(INTERVALS));
    // An interval may be a tenth shorter than stated (A48).
    figures.add("requests at rest, for each tag and interval", requests).must(AtMost(1.12));
    figures.add("writes over a start and at rest", controllers.metric(WRITES).await?.abs()).must(AtMost(0.0));
    let added = controllers.megabytes("VmRSS:")? - memory;
    figures.add(format!("{name}, at rest, MB"), added).must(AtMost(40.0)).aim(AtMost(20.0));

    let (mut api, mut bare) = (shop.connect().await?, Bare::connect(shop, 32).await?);
    for twin in &twins {
        create(&mut api, twin, "external", &shop.spec(twin, 0..10, "24h")).await?;
    }
    tokio::try_join!(bare.assemble(0, &twins, UNLIMITED), published.expect(twins.len()))?;
    for _ in 0..ROUNDS {
        // The bare client begins with a full bucket, and that of the controllers fills during its turn.
        let sides = (&mut controllers, &mut bare, &mut published);
        let (seconds, requests) = race(shop, sides, (&twins, QPS, Duration::from_millis(500))).await?;
        let name = format!("a tag of {} templates changes", twins.len());
        figures.compare(&name, "s", seconds).must(AtMost(1.3)).aim(AtMost(1.15));
        figures.compare("requests meanwhile, checks at rest included", "count", requests);
    }
    controllers.stop().await
}
