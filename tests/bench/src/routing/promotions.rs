//! The latency of promotion with delivery in its process, beside that without.

use std::time::Duration;

use tokio::time::sleep;
use tokio::try_join;

use super::Options;
use super::fleet::Fleet;
use super::pattern::LANDSCAPES;
use crate::BenchResult;
use crate::promotion::driver::Driver;
use crate::promotion::process::until_idle;
use crate::promotion::table::Limit::AtMost;
use crate::promotion::table::{Figures, percentile};

/// Time for the writes of delivery that follow a promotion. They would otherwise delay the other side's next one.
const AFTERMATH: Duration = Duration::from_millis(80);

pub(super) async fn measure(options: &Options, mut fleets: [&Fleet; 2], figures: &mut Figures) -> BenchResult {
    try_join!(fleets[0].0.store_flows(0..LANDSCAPES), fleets[1].0.store_flows(0..LANDSCAPES))?;
    let (flows, mut times) = (fleets[0].0.flows(0..LANDSCAPES), [Vec::new(), Vec::new()]);
    let (with, without) = ([("KONFIDENCE_DOMAINS", "promotion,delivery")], [("KONFIDENCE_DOMAINS", "promotion")]);
    for _ in 0..fleets.len() {
        let sides: [_; 2] = try_join!(fleets[0].spawn(&with), fleets[1].spawn(&without))?.into();
        until_idle(sides[0].id).await?;
        sleep(10 * AFTERMATH).await;
        let mut drivers = [Driver::open(fleets[0].0.address()).await?, Driver::open(fleets[1].0.address()).await?];
        for (number, flow) in flows.chunks(1).cycle().take(options.samples() + 1).enumerate() {
            for (driver, times) in drivers.iter_mut().zip(&mut times) {
                // The first promotion opens connections.
                times.extend(driver.in_turn(flow).await?.into_iter().filter(|_| number > 0));
                sleep(AFTERMATH).await;
            }
        }
        for side in sides {
            side.stop().await?;
        }
        fleets.reverse();
    }
    let [with, without] = times.map(|times| percentile(&times, 50));
    figures.add("source to Stage with delivery, p50, ms", with);
    figures.add("source to Stage without delivery, p50, ms", without);
    figures.add("source to Stage, with : without", with / without).must(AtMost(1.3)).aim(AtMost(1.05));
    Ok(())
}
