//! The cost of Orders at rest: memory, writes, and processor time for one change among them.
//!
//! The controllers take one model pipeline through ten changes. All others are copies of its objects that are stored
//! straight in etcd, because rendering 10,000 Preparations would take a quarter of an hour.

use std::ops::Range;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use konfidence_sdk_core::registry::{Digest, canonical_json};
use konfidence_sdk_pipeline::application_name;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::shop::{Shop, collection, until_recorded};
use crate::BenchResult;
use crate::client::Connection;
use crate::promotion::api::text;
use crate::promotion::cluster::BATCH;
use crate::promotion::process::{until, until_idle};
use crate::promotion::table::Limit::AtMost;
use crate::promotion::table::{Figures, percentile};
use crate::target::{Address, cpu_seconds};

const STAGES: usize = 5;
const PREPARATIONS: usize = 10;
/// Number of timed changes on either side.
const CHANGES: usize = 5;
/// How long writes are counted after the start.
const REST: Duration = Duration::from_secs(3);
/// Owners come before what they own, or the garbage collector would delete that.
const KINDS: [&str; 5] = ["products", "orders", "preparations", "servings", "applications"];

pub(super) async fn measure(shop: &Shop, products: usize, figures: &mut Figures) -> BenchResult {
    let model = model(shop).await?;
    let mut sides = Vec::new();
    // The model counts as a Product. Each side changes a copy that has not changed before.
    for numbers in [1..2, 2..products] {
        let changed = format!("p{:04}", numbers.start);
        store(shop, &model, numbers).await?;
        let mut controllers = shop.controllers(&[]).await?;
        sleep(REST).await;
        let (megabytes, writes) =
            (controllers.megabytes("VmRSS:")?, controllers.metric("konfidence_write_requests_total").await?);
        let (mut api, mut servings, mut costs) = (shop.connect().await?, shop.watch("servings").await?, Vec::new());
        // The first change opens connections, and is not counted.
        for sequence in PREPARATIONS + 1..=PREPARATIONS + 1 + CHANGES {
            let before = cpu_seconds(controllers.id)?;
            shop.change(&mut api, &changed).await?;
            until_recorded(&mut servings, &format!("{changed}-{}", STAGES - 1), sequence).await?;
            until_idle(controllers.id).await?;
            costs.push((cpu_seconds(controllers.id)? - before) * 1e3);
        }
        sides.push((megabytes, writes, percentile(&costs[1..], 50)));
        controllers.stop().await?;
    }
    let (few, many, orders) = (sides[0], sides[1], products * STAGES);
    figures.add(format!("writes of {orders} Orders at rest, over a start"), many.1).must(AtMost(0.0));
    figures.add(format!("memory added for {orders} Orders, MB"), many.0 - few.0).must(AtMost(100.0)).aim(AtMost(50.0));
    figures.add(format!("CPU for one change among {} Orders, ms", 2 * STAGES), few.2);
    figures.add(format!("CPU for one change among {orders} Orders, ms"), many.2);
    figures.add("CPU for one change, many : few", many.2 / few.2).must(AtMost(1.55)).aim(AtMost(1.0));
    Ok(())
}

fn after(product: &str, stage: usize) -> Value {
    stage
        .checked_sub(1)
        .map(|upstream| json!({"order": format!("{product}-{upstream}"), "soakSeconds": 0}))
        .into_iter()
        .collect()
}

/// Returns the objects of a pipeline of five stages in a row, in the order of [`KINDS`].
async fn model(shop: &Shop) -> BenchResult<Vec<Vec<Value>>> {
    let (controllers, mut api, mut servings) =
        (shop.controllers(&[]).await?, shop.connect().await?, shop.watch("servings").await?);
    shop.create_pipeline(
        "model",
        (0..STAGES).map(|stage| json!({"mode": "Automatic", "after": after("model", stage)})),
    )
    .await?;
    for sequence in 1..=PREPARATIONS {
        if sequence > 1 {
            shop.change(&mut api, "model").await?;
        }
        until_recorded(&mut servings, &format!("model-{}", STAGES - 1), sequence).await?;
    }
    until_idle(controllers.id).await?;
    controllers.stop().await?;
    let mut objects = Vec::new();
    for kind in KINDS {
        let mut items: Vec<Value> = serde_json::from_value(
            serde_json::from_slice::<Value>(&api.get(&collection(kind)).await?)?["items"].take(),
        )?;
        for metadata in items.iter_mut().filter_map(|item| item["metadata"].as_object_mut()) {
            metadata.remove("resourceVersion");
        }
        objects.push(items);
    }
    Ok(objects)
}

/// Returns the texts that differ between the model and its copy `number`: uids, hashes and names.
fn replacements(shop: &Shop, model: &[Vec<Value>], number: usize) -> Vec<(String, String)> {
    let (name, mut all) = (format!("p{number:04}"), Vec::new());
    for (stage, order) in model[1].iter().enumerate() {
        let intent = json!({
            "after": after(&name, stage), "approvals": null, "checks": null, "edits": [], "patches": [],
            "destination": format!("oci://{}/shop/{name}-{stage}", shop.registry.host()), "targetNamespace": "shop",
            "productRevision": model[0][0]["status"]["revision"], "values": order["spec"]["values"],
        });
        let hash = Digest::of([b"kokumi.dev/order-intent/v1\n".to_vec(), canonical_json(&intent)].concat());
        all.push((text(order, "/status/latestConfigHash").to_owned(), hash.to_string()));
        let [from, to] =
            ["model", &name].map(|product| application_name("shop", &format!("{product}-{stage}"), "here"));
        let uid = text(order, "/metadata/uid");
        all.extend([(from, to), (uid.to_owned(), format!("{uid:.24}{number:012}"))]);
    }
    all.push(("model".into(), name));
    all
}

async fn store(shop: &Shop, model: &[Vec<Value>], numbers: Range<usize>) -> BenchResult {
    let (mut etcd, mut api) =
        (Connection::open(&Address::plain(&shop.cluster.target.real()?.etcd_url())).await?, shop.connect().await?);
    for (kind, objects) in KINDS.into_iter().zip(model) {
        let (path, mut copies) = (collection(kind), Vec::new());
        for number in numbers.clone() {
            let replacements = replacements(shop, model, number);
            let copy =
                |text: &str| replacements.iter().fold(text.to_owned(), |text, (from, to)| text.replace(from, to));
            for object in objects {
                let uid = text(object, "/metadata/uid");
                let value = copy(&object.to_string()).replace(uid, &format!("{uid:.24}{number:012}"));
                copies.push((copy(text(object, "/metadata/name")), value));
            }
        }
        let ["", "apis", group, _, "namespaces", namespace, _] = path.split('/').collect::<Vec<_>>()[..] else {
            return Err(format!("{path} is not a collection").into());
        };
        for batch in copies.chunks(BATCH / 2) {
            let put = |(name, value): &(String, String)| {
                let key = format!("/registry/{group}/{kind}/{namespace}/{name}");
                json!({"requestPut": {"key": BASE64_STANDARD.encode(key), "value": BASE64_STANDARD.encode(value)}})
            };
            etcd.post("/v3/kv/txn", &json!({"success": batch.iter().map(put).collect::<Value>()})).await?;
            let last = format!("{path}/{}?resourceVersion=0", batch[batch.len() - 1].0);
            until("the server's cache has the stored objects", async || Ok(api.get(&last).await.is_ok())).await?;
        }
    }
    Ok(())
}
