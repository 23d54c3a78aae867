//! From the end of a soak to the Application of the next stage, beside a client that only sends the same requests.
//!
//! Several stages run after one, with soaks that end a second apart, so one change gives a sample for each.

use std::time::Duration;

use konfidence_registry::{HttpRegistry, RustCrypto};
use konfidence_sdk::Timestamp;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::registry::{Access, Cryptography, Digest, Location, Registry, RegistryExt, Repository};
use konfidence_sdk_core::registry::cosign::{self, Statement};
use konfidence_sdk_pipeline::{PROMOTION_RECORD, application_name};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};
use wire::Call;

use super::shop::{Shop, collection, next, until_recorded};
use crate::BenchResult;
use crate::promotion::api::text;
use crate::promotion::proxy::Proxy;
use crate::promotion::table::Limit::AtMost;
use crate::promotion::table::{Figures, percentile};

/// The shortest soak, in seconds. All stages are rendered and queued before it ends.
const SOAK: usize = 3;
/// Time before the end of a soak at which the stage before it has come to rest.
const QUIET: f64 = 0.1;

pub(super) async fn measure(shop: &Shop, stages: usize, figures: &mut Figures) -> BenchResult {
    let promotion = |stage: usize| {
        let after = (stage > 0).then(|| json!({"order": "soak-0", "soakSeconds": SOAK + stage - 1}));
        json!({"mode": "Automatic", "after": Vec::from_iter(after)})
    };
    let (controllers, mut servings) = (shop.controllers(&[]).await?, shop.watch("servings").await?);
    shop.create_pipeline("soak", (0..=stages).map(promotion)).await?;
    until_recorded(&mut servings, &format!("soak-{stages}"), 1).await?;
    let (ours, _) = one_change(shop, stages, 2, None).await?;
    controllers.stop().await?;

    let proxy = Proxy::start(shop.cluster.address()).await?;
    let controllers = shop.controllers(&[proxy.variable()]).await?;
    let (_, calls) = one_change(shop, 1, 3, Some(&proxy)).await?;
    controllers.stop().await?;
    figures.add("requests to the API server, from the end of a soak to the Application", calls.len() as f64);

    let bare = bare(shop, &calls, stages).await?;
    let name = "end of a soak to the next Application, p50";
    figures.compare(name, "ms", [percentile(&ours, 50), percentile(&bare, 50)]).must(AtMost(1.2)).aim(AtMost(1.15));
    Ok(())
}

fn seconds(time: Timestamp) -> f64 {
    time.as_duration().as_secs_f64()
}

/// Returns the milliseconds for each of the first `stages`, and what the last of them sent through `proxy`.
async fn one_change(
    shop: &Shop,
    stages: usize,
    sequence: usize,
    proxy: Option<&Proxy>,
) -> BenchResult<(Vec<f64>, Vec<Call>)> {
    let (mut servings, mut applications) = (shop.watch("servings").await?, shop.watch("applications").await?);
    shop.change(&mut shop.connect().await?, "soak").await?;
    let since = seconds(text(&until_recorded(&mut servings, "soak-0", sequence).await?, "/healthySince").parse()?);
    let mut samples = Vec::new();
    for stage in 1..=stages {
        let (end, name) =
            (since + (SOAK + stage - 1) as f64, application_name("shop", &format!("soak-{stage}"), "here"));
        sleep(Duration::try_from_secs_f64(end - QUIET - seconds(SystemClock.now())).unwrap_or_default()).await;
        proxy.map(Proxy::take);
        let is_ahead = |it: &Value| it["spec"]["source"]["targetRevision"] != it["status"]["sync"]["revision"];
        next(&mut applications, |it| it["metadata"]["name"] == name && is_ahead(it)).await?;
        samples.push((seconds(SystemClock.now()) - end) * 1e3);
    }
    let mut calls = proxy.map(|proxy| proxy.take().calls).unwrap_or_default();
    let last = calls.iter().position(|call| call.resource == "applications" && call.verb == "patch");
    calls.truncate(last.map_or(0, |last| last + 1));
    // Events are posted beside the pass, and delay nothing.
    calls.retain(|call| call.resource != "events" && call.verb != "watch");
    until_recorded(&mut servings, &format!("soak-{stages}"), sequence).await?;
    Ok((samples, calls))
}

/// Sends `calls` for the stage `soak-1` in order, and the registry's part of a promotion. Returns milliseconds.
async fn bare(shop: &Shop, calls: &[Call], samples: usize) -> BenchResult<Vec<f64>> {
    let (mut api, mut applications) = (shop.connect().await?, shop.watch("applications").await?);
    let mut read = async |kind, name: &str| -> BenchResult<Value> {
        Ok(serde_json::from_slice(&api.get(&format!("{}/{name}", collection(kind))).await?)?)
    };
    let (upstream, history) =
        (read("servings", "soak-0").await?, read("servings", "soak-1").await?["status"]["history"].take());
    let preparation = read("preparations", text(&history, "/0/preparationName")).await?;
    let record: Digest = text(&upstream, "/status/history/0/deploymentRecord").parse()?;
    let signature: Digest = text(&preparation, "/status/attestations/0/digest").parse()?;
    let artifact: Digest = text(&history, "/0/digest").parse()?;

    let mut settings = konfidence_registry::Settings::default();
    settings.qps = std::num::NonZeroU32::MAX;
    let (registry, key) = (HttpRegistry::new(settings), RustCrypto.generate_key()?);
    let at = |path| {
        Repository::new(shop.registry.host(), path).map(|it| Location::new(it, Access::default().with_http(true)))
    };
    let (before, own) = (at("shop/soak-0")?, at("shop/soak-1")?);
    let fetch = async |at, digest: Digest| -> BenchResult {
        let (_, manifest) = registry.read_manifest(at, &digest.into()).await?;
        Ok(registry.read_blob(at, &manifest.layers[0]).await.map(drop)?)
    };
    let exists = async || -> BenchResult { Ok(registry.head_manifest(&own, &artifact.into()).await.map(drop)?) };
    let subject = registry.read_manifest(&own, &artifact.into()).await?.0.descriptor();

    let mut times = Vec::new();
    for sample in 0..samples {
        let statement = Statement::new(artifact, PROMOTION_RECORD, json!({"sample": sample, "history": history[0]}));
        let bundle = statement.sign(&RustCrypto, &key, &subject, SystemClock.now())?;
        // The controllers, too, begin from rest.
        sleep(Duration::from_millis(300)).await;
        let begin = Instant::now();
        tokio::try_join!(fetch(&before, record), fetch(&own, signature), exists())?;
        cosign::attach(&registry, &own, &bundle, &[]).await?;
        for (number, call) in calls.iter().enumerate() {
            let (kind, mark) = (call.resource.split('/').next().unwrap_or_default(), format!("bare-{sample}-{number}"));
            let (all, object) = (collection(kind), format!("{}/{}", collection(kind), call.name));
            match (call.verb, kind) {
                ("list", "preparations") => api.get(&format!("{all}?fieldSelector=spec.orderName%3Dsoak-1")).await?,
                ("list", _) => api.get(&all).await?,
                ("get", "secrets") => {
                    api.get(&format!("/api/v1/namespaces/{}/secrets/{}", call.namespace, call.name)).await?
                }
                ("get", _) => api.get(&object).await?,
                ("patch", "servings") => {
                    let status = json!({"history": history, "queuedPreparationName": mark});
                    api.patch(&format!("{object}/status"), &json!({"status": status})).await?
                }
                ("patch", "applications") => {
                    api.patch(&object, &json!({"spec": {"project": format!("bare-{sample}")}})).await?
                }
                ("patch", "preparations") => {
                    api.patch(&format!("{object}/status"), &json!({"status": {"promotionRecord": mark}})).await?
                }
                _ => return Err(format!("the bare client cannot repeat {} of {}", call.verb, call.resource).into()),
            };
        }
        next(&mut applications, |it| it["spec"]["project"] == format!("bare-{sample}")).await?;
        times.push(begin.elapsed().as_secs_f64() * 1e3);
    }
    Ok(times)
}
