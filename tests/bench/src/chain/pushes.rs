//! The time from the push of an image to the first response of its vector, and who spends it.
//!
//! ```text
//!   push ─► notification, assembly, promotion, delivery, deployer ─► Flux ─► results, activation ─► Traefik ─► response
//!        │                      Konfidence                        │      │      Konfidence       │
//!     returned                                           HelmRelease    Ready                HTTPRoute
//! ```

use std::env;
use std::time::Duration;

use konfidence_registry::HttpRegistry;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::registry::{Access, Artifact, Digest, Logins, RegistryExt};
use konfidence_sdk_sim::internal::flux::{self, Outcome};
use real_apiserver::Role;
use real_apiserver::network::ADDRESS;
use real_apiserver::registry::{self, Distribution};
use real_apiserver::traefik::{self, EDGE, Traefik};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep, timeout};

use super::installation::{ALL, Installation};
use super::{DEFINITIONS, Options};
use crate::BenchResult;
use crate::client::Connection;
use crate::promotion::api::{ROUTES, TIMEOUT, Watch, group, text};
use crate::promotion::process::{until, until_idle};
use crate::promotion::table::Figures;
use crate::promotion::table::Limit::AtMost;

/// The address is free, since the network namespace is the benchmark's own.
const HOOK: &str = "127.0.0.1:8081";
const TOKEN: &str = "ring-ring";
const RELEASES: &str = "helmreleases";
const LANDSCAPE: &str = "namespaces/bakery-lab";
/// Time between two pushes, in which the default limit on requests to the registry recovers.
const PAUSE: Duration = Duration::from_millis(700);

pub(super) async fn measure(options: &Options, installation: &Installation, figures: &mut Figures) -> BenchResult {
    let definitions = env::var(DEFINITIONS)?.replace(':', " -f ");
    installation.run(&format!("kubectl apply --server-side -f {definitions}")).await?;
    let _traefik = Traefik::start(&installation.cluster.target.real()?.kubeconfig(Role::Admin), Duration::ZERO)?;
    let hook = Some((format!("http://{HOOK}"), TOKEN.to_owned()));
    let registry = Distribution::start(registry::Options { hook, ..registry::Options::default() })?;
    let environment = [
        ("KONFIDENCE_HOOK_LISTEN", HOOK),
        ("KONFIDENCE_HOOK_TOKEN_FILE", &installation.write("token", TOKEN)?),
        ("KONFIDENCE_REGISTRY", &format!("{}/{{project}}", registry.host())),
        ("KONFIDENCE_WARM_UP", "0"),
        // So that one vector runs at each push, as between real releases.
        ("KONFIDENCE_DRAIN_PERIOD", "1s"),
    ];
    let controllers = installation.controllers(ALL, &environment).await?;
    declare(installation, &registry.prefix()).await?;

    let address = installation.cluster.address();
    let (mut api, client) = (Connection::open(address).await?, HttpRegistry::default());
    let (mut releases, mut routes) = (Watch::open(address, RELEASES).await?, Watch::open(address, ROUTES).await?);
    let push = async |name: &str, content: u16| -> BenchResult<Digest> {
        let at = Access::default().location(&format!("{}/bakery/{name}", registry.prefix()).parse()?);
        let artifact = Artifact::single("application/vnd.example.service", "text/plain", content.to_string().into());
        client.push(&at, &artifact, Some("latest")).await?;
        Ok(artifact.digest())
    };
    push("chart", 0).await?;
    for number in 0..=options.pushes {
        let begin = Instant::now();
        let (digest, pushed) = (push("web", number).await?.to_string(), Instant::now());
        let (release, asked) = (next(&mut releases, &[&digest]).await?, Instant::now());
        let ready = deploy(&mut api, &release, 9000 + number).await?;
        let id = text(&release, "/metadata/name");
        next(&mut routes, &[id, "konfidence-router"]).await?;
        let flipped = Instant::now();
        timeout(TIMEOUT, first_response(&digest)).await.map_err(|_| "the new vector does not answer")??;
        let answered = Instant::now();

        // The first push creates the route, and opens connections.
        if number > 0 {
            let mut add = |name: &str, time: Duration| {
                figures.add(format!("push to response: {name}, ms"), time.as_secs_f64() * 1e3);
            };
            add("in all", answered - begin);
            add("the push itself", pushed - begin);
            add("Konfidence, until the HelmRelease", asked - pushed);
            add("the stand-in for Flux", ready - asked);
            add("Konfidence, from Ready to the route", flipped - ready);
            add("Traefik", answered - flipped);
            let share = (asked - pushed + (flipped - ready)).as_secs_f64() * 1e3;
            figures.add("push to response: Konfidence's share, ms", share).must(AtMost(500.0)).aim(AtMost(200.0));
        }
        until_only_one_runs(&mut api).await?;
        sleep(PAUSE).await;
        until_idle(controllers.id).await?;
    }
    controllers.stop().await
}

/// Declares `examples/three-stages` with an assembled template, Gateways, and the template `flux-components`.
async fn declare(installation: &Installation, registry: &str) -> BenchResult {
    // It fails until the Landscapes have their namespaces.
    let examples = "kubectl apply -f examples/three-stages -f examples/deployer";
    until("the project is declared", async || Ok(installation.run(examples).await.is_ok())).await?;
    installation.write("guide.yaml", &traefik::manifests()?.replace("template: flux", "template: flux-components"))?;
    let components = ["web", "chart"].map(|name| json!({"name": format!("{registry}/bakery/{name}:latest")}));
    let template = json!({
        "metadata": {"annotations": {"konfidence.cloud/mode": "assemble"}},
        "spec": {"uploadTarget": format!("{registry}/bakery/menu"), "components": components, "reconcileInterval": "1h", "settle": "0s"},
    });
    let script = format!(
        "kubectl apply -f $T/guide.yaml
        kubectl -n bakery patch vectortemplate menu --type merge -p '{template}'
        kubectl -n bakery-lab wait --timeout 2m gateway konfidence-router --for condition=Programmed"
    );
    installation.run(&script).await.map(drop)
}

/// Waits for the next object whose event has all `texts`.
async fn next(watch: &mut Watch, texts: &[&str]) -> BenchResult<Value> {
    loop {
        let event = timeout(TIMEOUT, watch.next()).await.map_err(|_| format!("no object has {texts:?}"))??;
        if texts.iter().all(|text| event.contains(text)) {
            return Ok(serde_json::from_str::<Value>(&event)?["object"].take());
        }
    }
}

/// Starts a backend that answers with the image of `release`, and reports it as ready. Returns the time at which the last
/// report was sent.
async fn deploy(api: &mut Connection, release: &Value, port: u16) -> BenchResult<Instant> {
    let (id, image) = (text(release, "/metadata/name"), text(release, "/spec/values/image/tag").to_owned());
    let backend = axum::Router::new().fallback(async move || image.clone());
    tokio::spawn(axum::serve(TcpListener::bind((ADDRESS, port)).await?, backend).into_future());

    let owners = [
        json!({"apiVersion": release["apiVersion"], "kind": "HelmRelease", "name": id, "uid": release["metadata"]["uid"]}),
    ];
    let annotations = json!({"konfidence.cloud/deployment-result": "shop", "konfidence.cloud/ingress": "true"});
    let labels = &release["spec"]["commonMetadata"]["labels"];
    let service = json!({
        "metadata": {"name": id, "labels": labels, "annotations": annotations, "ownerReferences": owners},
        "spec": {"ports": [{"name": "http", "port": 80}]},
    });
    api.post(&format!("/api/v1/{LANDSCAPE}/services"), &service).await?;
    let slice = json!({
        "metadata": {"name": id, "labels": {"kubernetes.io/service-name": id}, "ownerReferences": owners},
        "addressType": "IPv4",
        "endpoints": [{"addresses": [ADDRESS], "conditions": {"ready": true}}],
        "ports": [{"name": "http", "port": port}],
    });
    api.post(&format!("/apis/discovery.k8s.io/v1/{LANDSCAPE}/endpointslices"), &slice).await?;
    let source_path = format!("/apis/source.toolkit.fluxcd.io/v1/{LANDSCAPE}/ocirepositories/{id}");
    let source = serde_json::from_slice(&api.get(&source_path).await?)?;
    let source = api.patch(&format!("{source_path}/status"), &success_of(&source, &[])?).await?;
    let ready = success_of(release, &[serde_json::from_slice(&source)?])?;
    // The controllers may see the write before its response arrives here.
    let sent = Instant::now();
    api.patch(&format!("{}/{LANDSCAPE}/{RELEASES}/{id}/status", group(RELEASES)), &ready).await?;
    Ok(sent)
}

fn success_of(object: &Value, sources: &[Value]) -> BenchResult<Value> {
    Ok(flux::reconcile(object, sources, Outcome::Succeeds, SystemClock.now()).ok_or("Flux has reported already")?)
}

/// Sends requests to the edge until the answer has `digest`.
async fn first_response(digest: &str) -> BenchResult {
    loop {
        let (mut stream, mut response) = (TcpStream::connect(EDGE).await?, String::new());
        stream.write_all(b"GET /shop HTTP/1.0\r\nHost: dev.bakery.example\r\n\r\n").await?;
        stream.read_to_string(&mut response).await?;
        if response.contains(digest) {
            return Ok(());
        }
        sleep(Duration::from_millis(2)).await;
    }
}

async fn until_only_one_runs(api: &mut Connection) -> BenchResult {
    until("the previous vector is retired", async || {
        sleep(Duration::from_millis(100)).await;
        let list: Value =
            serde_json::from_slice(&api.get(&format!("{}/{LANDSCAPE}/{RELEASES}", group(RELEASES))).await?)?;
        Ok(list["items"].as_array().is_some_and(|items| items.len() == 1))
    })
    .await
}
