//! Instructions and allocations of one decision: the difference between two runs of `decide` under valgrind's DHAT.

use serde_json::Value;
use tokio::process::Command;

use super::table::Figures;
use super::{Options, sibling};
use crate::{BenchResult, failed};

/// Number of decisions by which the runs differ.
const DECISIONS: u32 = 50;

pub(super) async fn measure(options: &Options, figures: &mut Figures) -> BenchResult {
    for promotions in [1, 10, 100, 1000].into_iter().filter(|count| *count <= options.size(1000)) {
        let (without, with) = tokio::try_join!(count(promotions, 0), count(promotions, DECISIONS))?;
        for (index, name) in ["instructions", "allocations"].into_iter().enumerate() {
            let each = (with[index] - without[index]) / f64::from(DECISIONS);
            figures.add(format!("decide, set of {promotions}: {name}"), each.round());
        }
    }
    Ok(())
}

/// Returns the instructions and allocations of a whole run.
async fn count(promotions: usize, decisions: u32) -> BenchResult<[f64; 2]> {
    let (file, mut command) = (tempfile::NamedTempFile::new()?, Command::new("valgrind"));
    command.args(["--quiet", "--tool=dhat", "--num-callers=2", &format!("--dhat-out-file={}", file.path().display())]);
    command.arg(sibling("decide")?).args([promotions.to_string(), decisions.to_string()]);
    if !command.status().await.map_err(|error| failed("valgrind")(&error))?.success() {
        return Err("the decisions failed under valgrind".into());
    }
    // `te` is the time at the end, in instructions; `tbk` the number of blocks from one place in the program.
    let profile: Value = serde_json::from_slice(&std::fs::read(&file)?)?;
    let (instructions, places) = profile["te"].as_f64().zip(profile["pps"].as_array()).ok_or("DHAT wrote no totals")?;
    Ok([instructions, places.iter().filter_map(|place| place["tbk"].as_f64()).sum()])
}
