//! Custom resource definitions, as files to install.

use std::path::Path;

use crate::generated::{Files, bring_up_to_date, headed};
use crate::{TaskResult, facts};

/// Writes the definitions, or with `check` fails if they are stale.
pub(crate) fn run(root: &Path, check: bool) -> TaskResult {
    let facts = facts::get(root)?;
    let write = |folder: &str, files: &Files| {
        bring_up_to_date(&root.join(folder), "crds", &|| Ok(headed("crds", files)), check)
    };
    write("deploy/crds", &facts.definitions)?;
    // Kokumi has kinds of the same names, so `kubectl apply -f deploy/crds` must not install these.
    write("deploy/crds-pipeline", &facts.pipeline_definitions)?;
    // The chart has a copy, not a link: Helm reads nothing outside a chart, and agents that pack a checkout drop links.
    write("deploy/chart/definitions", &facts.all_definitions)
}
