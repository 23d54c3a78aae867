//! Benchmark of the console; `tests/bench/README.md` explains its figures.
//!
//! ```text
//!   this process   the embedded API server with the objects; the console over it; its clients
//!   Chromium       one page, which is timed from a write to its display
//! ```

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use browser::{Api, Browser};
use clap::Args;
use konfidence_api::Development;
use konfidence_apiserver::ApiServer;
use konfidence_controllers::domains;
use konfidence_sdk::store::{Key, MemoryStore, Namespace, ObjectStore, Patch, Version};
use konfidence_types::history::StageHistory;
use konfidence_types::{
    Landscape, SourceRef, Stage, TargetRef, VectorPromotion, VectorPromotionConfig, VectorTemplate,
};
use serde_json::json;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use tower::ServiceExt;

use crate::BenchResult;
use crate::promotion::table::Limit::AtMost;
use crate::promotion::table::{Figures, percentile};

const PAGE: &str = "/p/bakery";
const RENDERINGS: usize = 100;
const WRITES: usize = 15;
const USERS: usize = 100;

/// The Stages that the vectors of one template pass.
const CHAIN: [&str; 4] = ["dev", "test", "canary", "prod"];

/// Options of the benchmark.
#[derive(Args)]
pub(crate) struct Options {
    /// Number of flows, each with ten promotions; the limits are meant for 1000
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u16).range(4..=5000))]
    flows: u16,

    /// Directory for console.md and console.json
    #[arg(long, default_value = "target/bench")]
    output: PathBuf,
}

/// A console over a server of its own.
struct Console {
    api: Api,
    store: MemoryStore,
    /// The number of watches that the console has opened.
    watches: Arc<AtomicUsize>,
    tasks: JoinSet<()>,
}

fn vector(number: usize) -> String {
    format!("registry.example/bakery//menu:1.{number}.0")
}

/// Stores chains of four flows. Every promotion has succeeded, but in one flow of twenty the last waits for approval.
fn fill(store: &MemoryStore, flows: usize, promotions: usize) -> BenchResult {
    let within = |namespace: &str, name: &str| json!({"namespace": namespace, "name": name});
    let labels = json!({"konfidence.cloud/landscape": "eu", "konfidence.cloud/parent": "bakery"});
    store.insert_raw::<Namespace>(json!({"metadata": {"name": "bakery"}}))?;
    store.insert_raw::<Namespace>(json!({"metadata": {"name": "bakery-eu", "labels": labels}}))?;
    store.insert_raw::<Landscape>(
        json!({"metadata": within("bakery", "eu"), "spec": {}, "status": {"namespace": "bakery-eu"}}),
    )?;
    for flow in 0..flows {
        let (application, step, waits) = (format!("app-{:04}", flow / CHAIN.len()), flow % CHAIN.len(), flow % 20 == 3);
        let stage = |step: usize| format!("{application}-{}", CHAIN[step]);
        let source =
            if step == 0 { SourceRef::template(&*application) } else { SourceRef::stage("eu", stage(step - 1)) };
        let (name, target) = (stage(step), TargetRef::stage("eu", stage(step)));
        if step == 0 {
            let spec = json!({"uploadTarget": "registry.example/bakery//menu", "components": [{"name": "bread:1"}]});
            let status = json!({"latestVector": vector(promotions)});
            store.insert_raw::<VectorTemplate>(
                json!({"metadata": within("bakery", &application), "spec": spec, "status": status}),
            )?;
        }
        let spec = json!({"vector": vector(promotions - usize::from(waits))});
        store.insert_raw::<Stage>(json!({"metadata": within("bakery-eu", &name), "spec": spec}))?;
        let (spec, status) = (json!({"source": source, "target": target}), json!({"sequence": promotions}));
        store.insert_raw::<VectorPromotionConfig>(
            json!({"metadata": within("bakery", &name), "spec": spec, "status": status}),
        )?;
        for sequence in 1..=promotions {
            let spec = json!({
                "vectorPromotionConfigName": name, "source": source, "target": target, "vector": vector(sequence),
                "requireApproval": waits, "sequence": sequence,
            });
            let succeeded = json!({
                "type": "Succeeded", "status": "True", "reason": "PromotionSucceeded", "message": "the Stage has the vector",
                "lastTransitionTime": "2026-01-01T00:00:00Z",
            });
            let status = json!({"conditions": if waits && sequence == promotions { vec![] } else { vec![succeeded] }});
            let metadata = within("bakery", &format!("{name}-{sequence}"));
            store.insert_raw::<VectorPromotion>(json!({"metadata": metadata, "spec": spec, "status": status}))?;
        }
    }
    Ok(())
}

/// Gives every Stage a history of 200 releases.
fn fill_histories(store: &MemoryStore, flows: usize) -> BenchResult {
    let (time, numbers) = ("2026-01-01T00:00:00Z", (1..=200).rev());
    let releases: Vec<_> = numbers
        .map(|it| json!({"stageUid": "a", "generation": it, "vector": vector(it), "previous": vector(it - 1), "promotedAt": time, "servedAt": time, "approvedBy": ["anna"]}))
        .collect();
    for name in (0..flows).map(|flow| format!("app-{:04}-{}", flow / CHAIN.len(), CHAIN[flow % CHAIN.len()])) {
        let metadata = json!({"namespace": "bakery", "name": format!("stage.eu.{name}")});
        store.insert_raw::<StageHistory>(
            json!({"metadata": metadata, "spec": {"stage": format!("eu/{name}"), "releases": releases}}),
        )?;
    }
    Ok(())
}

impl Console {
    async fn start(flows: usize, promotions: usize) -> BenchResult<Self> {
        let server = ApiServer::builder().our_kinds().build()?;
        let (store, watches) = (MemoryStore::over(server.engine().clone()), Arc::new(AtomicUsize::new(0)));
        fill(&store, flows, promotions)?;
        if promotions > 1 {
            fill_histories(&store, flows)?;
        }
        let areas = ["promotion", "history"].into_iter().filter_map(domains::named);
        let counted = watches.clone();
        let service = server.service().map_request(move |request: http::Request<kube::client::Body>| {
            let is_watch = request.uri().query().is_some_and(|query| query.contains("watch=true"));
            counted.fetch_add(usize::from(is_watch), Ordering::Relaxed);
            request
        });
        let (listener, mut tasks) = (TcpListener::bind("127.0.0.1:0").await?, JoinSet::new());
        let api = Api::new(&format!("http://{}", listener.local_addr()?)).with("accept-encoding", "gzip");
        tasks.spawn(Development::new(kube::Client::new(service, "default"), areas, "anna").serve(listener));
        Api::new(api.origin())
            .until("/projects/bakery/flows?state=InSync&limit=1", "/total", flows - (flows + 16) / 20)
            .await;
        Api::new(api.origin())
            .until("/projects/bakery/histories?limit=1", "/total", if promotions > 1 { flows } else { 0 })
            .await;
        Ok(Self { api, store, watches, tasks })
    }

    /// Gives the last Stage of the first chain a vector that the page has not shown, and returns its version.
    async fn write(&self, number: usize) -> BenchResult<String> {
        let key = Key::<Stage>::new("bakery-eu", "app-0000-prod");
        let stage = self.store.get(&key).await?.ok_or("the Stage is gone")?;
        let patch = Patch::new(Version::of(&*stage), json!({"spec": {"vector": vector(1000 + number)}}));
        self.store.patch(&key, &patch).await?;
        Ok(format!("1.{}.0", 1000 + number))
    }

    /// Returns the median time for the page in ms. A write comes before each request, as when a page refreshes.
    async fn rendering(&self, path: &str) -> BenchResult<f64> {
        let mut samples = Vec::new();
        for number in 0..RENDERINGS {
            self.write(number).await?;
            sleep(Duration::from_millis(5)).await;
            let begin = Instant::now();
            let page = self.api.send("GET", path, "").await;
            samples.push(begin.elapsed().as_secs_f64() * 1e3);
            if page.status != 200 {
                return Err(format!("the page has the status {}", page.status).into());
            }
        }
        Ok(percentile(&samples, 50))
    }

    /// Returns the compressed size of the page with all that it loads, in KB.
    async fn weight(&self) -> f64 {
        let page = Api::new(self.api.origin()).send("GET", PAGE, "").await.text();
        let mut bytes = 0;
        for path in page.split('"').filter(|text| text.starts_with("/assets/")).chain([PAGE]) {
            bytes += self.api.send("GET", path, "").await.body.len();
        }
        bytes as f64 / 1000.0
    }

    /// Adds users who fetch the page at every event, as a browser does.
    async fn add_users(&mut self) -> BenchResult {
        for user in 0..USERS {
            let api = self.api.with("konfidence-as", &format!("baker-{user}"));
            let mut events = api.events("?project=bakery").await.map_err(|status| format!("no stream: {status}"))?;
            self.tasks.spawn(async move {
                while let Some(event) = events.next().await {
                    if event.contains("changed") {
                        api.send("GET", PAGE, "").await;
                    }
                }
            });
        }
        Ok(())
    }

    async fn display(&self, browser: &Browser, figures: &mut Figures) -> BenchResult {
        const SHOWN: &str = "const [version, done] = arguments, main = document.querySelector('main');
            const look = () => main.textContent.includes(version) && requestAnimationFrame(() => done());
            new MutationObserver((_, observer) => look() && observer.disconnect()).observe(main, {subtree: true, childList: true, characterData: true});
            look();";
        browser.open(&format!("{}{PAGE}", self.api.origin())).await;
        for number in RENDERINGS..RENDERINGS + WRITES {
            sleep(Duration::from_millis(1500)).await;
            let begin = Instant::now();
            browser.client.execute_async(SHOWN, vec![self.write(number).await?.into()]).await?;
            let name = "a write to its display, beside 100 other streams, s";
            figures.add(name, begin.elapsed().as_secs_f64()).must(AtMost(1.0)).aim(AtMost(0.6));
        }
        Ok(())
    }
}

/// Measures and writes the table. Fails afterwards if a figure misses what it must reach.
pub(crate) async fn run(options: &Options) -> BenchResult {
    let (mut figures, begin, flows) = (Figures::default(), Instant::now(), usize::from(options.flows));
    let browser = Browser::start("the benchmark").await.ok_or("it needs chromium and chromium-driver")?;
    let larger = Console::start(10 * flows, 1).await?.rendering(PAGE).await?;
    let mut console = Console::start(flows, 10).await?;
    let rendering = console.rendering(PAGE).await?;
    figures.add("rendering the Flows page, p50, ms", rendering).must(AtMost(50.0)).aim(AtMost(15.0));
    figures.add("the same at ten times the flows, over that", larger / rendering).must(AtMost(1.88)).aim(AtMost(2.0));
    figures
        .add("a first page with all its assets, compressed, KB", console.weight().await)
        .must(AtMost(100.0))
        .aim(AtMost(40.0));

    for path in [
        "/p/bakery/versions",
        &format!("/p/bakery/vector?name={}", vector(10)),
        "/p/bakery/stages/eu/app-0000-prod",
        "/projects",
    ] {
        figures
            .add(format!("{path:.24}, over the Flows page"), console.rendering(path).await? / rendering)
            .must(AtMost(2.0));
    }

    let alone = console.watches.load(Ordering::Relaxed);
    console.add_users().await?;
    console.display(&browser, &mut figures).await?;
    let watches = console.watches.load(Ordering::Relaxed) as f64 / alone as f64;
    figures.add("watches with 100 users, over those with one", watches).must(AtMost(1.0)).aim(AtMost(1.0));

    let (seconds, processors) = (begin.elapsed().as_secs(), std::thread::available_parallelism()?);
    figures.write(
        &options.output,
        "console",
        &json!({"flows": flows, "seconds": seconds, "processors": processors}),
    )?;
    println!("{}\nThe run took {seconds} s.", figures.markdown());
    let missed: Vec<_> = figures.missed().map(|name| format!("missed: {name}")).collect();
    if missed.is_empty() { Ok(()) } else { Err(missed.join("\n").into()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn w101_the_benchmark_measures_a_page_with_its_flows() {
        let console = Console::start(8, 2).await.unwrap();
        let page = Api::new(console.api.origin()).send("GET", PAGE, "").await.text();
        assert!(page.contains("app-0001") && page.contains("1 waiting"), "{page}");
        assert!((10.0..40.0).contains(&console.weight().await));
    }
}
