//! The cost of domains that are switched on and have nothing to do. Without flows, promotion alone needs the least, so
//! the ratio is the highest that an installation can have.

use std::time::Duration;

use tokio::time::sleep;

use super::Options;
use super::installation::{ALL, Installation};
use crate::BenchResult;
use crate::promotion::proxy::Proxy;
use crate::promotion::table::Figures;
use crate::promotion::table::Limit::AtMost;

const ROUNDS: usize = 3;
/// Time for the last requests of a start, and for the allocator to return what the start has freed.
const SETTLING: Duration = Duration::from_secs(2);

pub(super) async fn measure(options: &Options, installation: &Installation, figures: &mut Figures) -> BenchResult {
    for _ in 0..ROUNDS {
        let mut sizes = Vec::new();
        for (domains, name) in [("promotion", "promotion alone"), (ALL, "all domains")] {
            let controllers = installation.controllers(domains, &[]).await?;
            sleep(SETTLING).await;
            let size = controllers.megabytes("VmRSS:")?;
            figures.add(format!("unused: RSS of {name}, MB"), size);
            figures.add(
                format!("unused: RSS of {name} without the program's file, MB"),
                controllers.megabytes("RssAnon:")?,
            );
            sizes.push(size);
            controllers.stop().await?;
        }
        figures
            .add("unused: RSS, all domains : promotion alone", sizes[1] / sizes[0])
            .must(AtMost(1.8))
            .aim(AtMost(1.2));
    }

    let proxy = Proxy::start(installation.cluster.address()).await?;
    let controllers = installation.controllers(ALL, &[proxy.variable()]).await?;
    sleep(SETTLING).await;
    let watches = proxy.take().calls.iter().filter(|call| call.verb == "watch").count();
    sleep(Duration::from_secs(options.rest.into())).await;
    let (traffic, minutes) = (proxy.take(), f64::from(options.rest) / 60.0);
    // The server ends a watch after 200 s, so a longer count sees each of them opened again.
    let requests: Vec<_> = traffic.calls.iter().filter(|call| call.verb != "watch").collect();
    for call in &requests {
        eprintln!("  at rest: {}", call.summary());
    }
    figures
        .add("unused: requests a minute at rest, leases and watches apart", requests.len() as f64 / minutes)
        .must(AtMost(0.0));
    figures.add("unused: requests a minute for leases", traffic.leases.len() as f64 / minutes);
    figures.add("unused: open watches, each renewed every 200 s", watches as f64);
    controllers.stop().await
}
