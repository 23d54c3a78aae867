//! The impact as a comment on a pull request (F5).
//!
//! All that comes from a team's files stands in a block of code, so it cannot mention a user, or add a link or a picture.

use konfidence_sdk_impact::forecast::Report;

use crate::format::markdown_block;

/// Maximum size of the findings, in bytes. GitHub takes a comment of 65,536 characters.
const MAX_BYTES: usize = 60_000;

pub(super) fn comment(report: &Report) -> String {
    let mut parts = vec![format!("### Impact of a deployment by {}: {}", report.forecast.applier, report.verdict())];
    parts.push(markdown_block("text", &report.lines_in_full(), MAX_BYTES, "konfidence impact"));
    if let Some(hash) = report.hash.as_ref().filter(|_| report.stops) {
        parts.push(format!(
            "Correct that, or give `konfidence impact` the option `--accept {hash}` to let exactly this pass."
        ));
        parts.extend(super::waiver_for(report).map(|waiver| format!("Alternatively, {waiver}.")));
    }
    parts.join("\n\n")
}
