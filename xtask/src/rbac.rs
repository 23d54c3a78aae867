//! Permissions of the domains and of the process, as the tables from which the chart makes its roles.

use std::path::Path;

use crate::generated::{bring_up_to_date, headed};
use crate::{TaskResult, facts};

/// Writes `deploy/chart/permissions`, or with `check` fails if it is stale.
pub(crate) fn run(root: &Path, check: bool) -> TaskResult {
    let files = || Ok(headed("rbac", &facts::get(root)?.permissions));
    bring_up_to_date(&root.join("deploy/chart/permissions"), "rbac", &files, check)
}
