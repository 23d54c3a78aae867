//! From a change of a Product to its Ready Preparations, beside `helm template` and `oras push`.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use tokio::process::Command;
use tokio::time::Instant;

use super::shop::{Shop, next};
use crate::BenchResult;
use crate::promotion::api::{Watch, text};
use crate::promotion::process::until_idle;
use crate::promotion::table::Figures;
use crate::promotion::table::Limit::AtMost;

const ROUNDS: usize = 3;

/// Renders and pushes the stage `$1` for the round `$0`, with the flags that the controllers give Helm.
const BARE: &str = r"mkdir -p $1; cd $1
env $TUNING helm template wide-$1 ../till-1.0.0.tgz --namespace shop --skip-tests \
    --set image=$HOST/till:1,replicas=$1,greeting=round-$0 > manifest.yaml
tar -czf layer.tgz manifest.yaml
oras push --plain-http $HOST/bare/wide-$1:$0 layer.tgz:application/vnd.oci.image.layer.v1.tar+gzip > /dev/null";

/// The variables with which the controllers make Helm faster.
const TUNING: &str = "GOGC=400 GOMEMLIMIT=400MiB";

pub(super) async fn measure(shop: &Shop, orders: usize, figures: &mut Figures) -> BenchResult {
    let (controllers, mut api) = (shop.controllers(&[]).await?, shop.connect().await?);
    let mut preparations = shop.watch("preparations").await?;
    // The first round creates the repositories of either side, and is not counted.
    shop.create_pipeline("wide", (0..orders).map(|_| json!({}))).await?;
    until_ready(&mut preparations, orders, 1).await?;
    bare(shop, orders, 0).await?;
    for round in 1..=ROUNDS {
        let begin = Instant::now();
        shop.change(&mut api, "wide").await?;
        until_ready(&mut preparations, orders, round + 1).await?;
        let ours = begin.elapsed().as_secs_f64();
        until_idle(controllers.id).await?;
        let name = format!("a Product change to {orders} Ready Preparations");
        figures.compare(&name, "s", [ours, bare(shop, orders, round).await?]).must(AtMost(1.85)).aim(AtMost(1.0));
    }
    controllers.stop().await
}

async fn until_ready(preparations: &mut Watch, orders: usize, sequence: usize) -> BenchResult {
    let mut ready = BTreeSet::new();
    while ready.len() < orders {
        let is_signed = |it: &Value| it["spec"]["sequence"] == sequence && it["status"]["attestations"].is_array();
        ready.insert(text(&next(preparations, is_signed).await?, "/metadata/name").to_owned());
    }
    Ok(())
}

/// Returns the seconds that the programs take, three at a time as in the controllers.
async fn bare(shop: &Shop, orders: usize, round: usize) -> BenchResult<f64> {
    let (mut command, begin) = (Command::from(shop.clients.command("sh")), Instant::now());
    command.env("HOST", shop.registry.host()).env("BARE", BARE).env("TUNING", TUNING);
    let status =
        command.args(["-ec", &format!(r#"seq {orders} | xargs -P 3 -n 1 sh -ec "$BARE" {round}"#)]).status().await?;
    if status.success() {
        Ok(begin.elapsed().as_secs_f64())
    } else {
        Err("helm template or oras push has failed".into())
    }
}
