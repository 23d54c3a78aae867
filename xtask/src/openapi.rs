//! The OpenAPI description of the HTTP API, as a file from which clients are generated.

use std::path::Path;

use crate::generated::{Files, bring_up_to_date};
use crate::{TaskResult, facts};

/// Writes `docs/openapi`, or with `check` fails if it is stale.
pub(crate) fn run(root: &Path, check: bool) -> TaskResult {
    let files = || Ok(Files::from([("openapi.json".to_owned(), facts::get(root)?.openapi.clone())]));
    bring_up_to_date(&root.join("docs/openapi"), "openapi", &files, check)
}
