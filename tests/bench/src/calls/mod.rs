//! The cost of each command, page and method in a project with few apps, and in one with ten times as many.

mod lists;
mod shop;

use std::path::PathBuf;

use self::lists::{Call, Scope};
use self::shop::Shop;
use crate::BenchResult;

/// Each round acts on another app, and the least of its costs counts, because the controllers work in the same process.
const ROUNDS: usize = 3;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The command that is measured [default: konfidence beside this program]
    #[arg(long, value_name = "FILE")]
    konfidence: Option<PathBuf>,
    /// Number of apps in the small project, from 5 on
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(5..))]
    apps: u32,
}

/// Returns the processor seconds of each call, or NaN for one that has failed.
async fn measure(shop: &Shop, calls: &[(Scope, Call)]) -> Vec<f64> {
    let mut least = vec![f64::INFINITY; calls.len()];
    for round in 1..=ROUNDS {
        for ((scope, call), least) in calls.iter().zip(&mut least) {
            if least.is_nan() || (*scope == Scope::Once && round < ROUNDS) {
                continue;
            }
            let cost = shop.cost(call, &format!("app{round}")).await;
            *least = cost.inspect_err(|why| eprintln!("{call}: {why}")).map_or(f64::NAN, |cost| least.min(cost));
        }
    }
    least
}

pub(crate) async fn run(options: &Options) -> BenchResult {
    let konfidence = options.konfidence.clone().unwrap_or(std::env::current_exe()?.with_file_name("konfidence"));
    let (calls, sizes, mut costs) = (lists::all(), [options.apps, 10 * options.apps], Vec::new());
    for apps in sizes {
        eprintln!("{apps} apps");
        costs.push(measure(&Shop::start(&konfidence.canonicalize()?, apps).await?, &calls).await);
    }
    println!("| call | {} apps, s | {} apps, s | ratio | limit |\n|---|---|---|---|---|", sizes[0], sizes[1]);
    let mut flagged = 0;
    for (((scope, call), few), many) in calls.iter().zip(&costs[0]).zip(&costs[1]) {
        let (ratio, limit) = (many / few, if *scope == Scope::App { 2.0 } else { 12.0 });
        let is_met = ratio <= limit;
        flagged += usize::from(!is_met);
        let flag = if is_met { "" } else { ", **missed**" };
        println!("| `{call}` | {few:.3} | {many:.3} | {ratio:.1} | {limit}{flag} |");
    }
    if flagged > 0 { Err(format!("{flagged} of {} calls fail or grow too fast", calls.len()).into()) } else { Ok(()) }
}
