//! The cost of settled stages: memory, requests, and processor time for one event.

use std::time::Duration;

use serde_json::json;
use tokio::time::sleep;
use tokio::try_join;

use super::Options;
use super::fleet::Fleet;
use super::pattern::Stage;
use crate::BenchResult;
use crate::client::Connection;
use crate::promotion::api::ROUTES;
use crate::promotion::driver::{PAUSE, new_vector};
use crate::promotion::process::until_idle;
use crate::promotion::proxy::Proxy;
use crate::promotion::table::Figures;
use crate::promotion::table::Limit::AtMost;
use crate::target::cpu_seconds;

/// Number of stages on the small server.
pub(super) const FEW: usize = 10;
const ROUNDS: usize = 3;
/// How long requests are counted after the last event.
const REST: Duration = Duration::from_secs(3);
const PASSES: &str = "konfidence_reconciles_total{domain=\"delivery\"";

/// Changes the route of a stage in a way that needs a pass, and no repair.
async fn touch(api: &mut Connection, number: usize) -> BenchResult {
    let annotation = json!({"metadata": {"annotations": {"bakery.example/note": new_vector()}}});
    api.patch(&Stage::numbered(number).path((ROUTES, 1)), &annotation).await?;
    sleep(PAUSE).await;
    Ok(())
}

pub(super) async fn measure(options: &Options, [few, many]: [&Fleet; 2], figures: &mut Figures) -> BenchResult {
    let (stages, samples) = (options.stages(), options.samples());
    try_join!(few.store_settled(0..FEW), many.store_settled(0..FEW + stages))?;
    let mut sides = [few.start_settled(&[]).await?, many.start_settled(&[]).await?];
    let added = sides[1].megabytes("VmRSS:")? - sides[0].megabytes("VmRSS:")?;
    figures.add(format!("memory added for {stages} serving stages, MB"), added).must(AtMost(40.0)).aim(AtMost(20.0));

    let mut apis = [few.connect().await?, many.connect().await?];
    for round in 0..ROUNDS {
        let mut before = Vec::new();
        for side in &mut sides {
            before.push((side.metric(PASSES).await?, cpu_seconds(side.id)?));
        }
        for number in round * samples..(round + 1) * samples {
            touch(&mut apis[0], number % FEW).await?;
            touch(&mut apis[1], number % stages).await?;
        }
        let mut costs = Vec::new();
        for (side, (passes, cpu)) in sides.iter_mut().zip(before) {
            until_idle(side.id).await?;
            costs.push((cpu_seconds(side.id)? - cpu) * 1e3 / samples as f64);
            if side.metric(PASSES).await? <= passes {
                return Err("the events caused no pass, so their cost says nothing".into());
            }
        }
        figures.add(format!("CPU for one event among {FEW} stages, ms"), costs[0]);
        figures.add(format!("CPU for one event among {} stages, ms", FEW + stages), costs[1]);
        figures.add("CPU for one event, many : few", costs[1] / costs[0]).must(AtMost(1.39)).aim(AtMost(1.0));
    }
    for side in sides {
        side.stop().await?;
    }

    // The lists and watches of a start have no namespace, and the model of the flows is a Stage that does not serve.
    let proxy = Proxy::start(many.0.address()).await?;
    let controllers = many.start_settled(&[proxy.variable()]).await?;
    for number in 0..samples {
        touch(&mut apis[1], number).await?;
    }
    sleep(REST).await;
    let requests = proxy.take().calls.iter().filter(|call| call.namespace.starts_with("shop-")).count();
    figures.add("requests for settled stages, over a start and their events", requests as f64).must(AtMost(0.0));
    controllers.stop().await
}
