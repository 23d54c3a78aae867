//! The rule that the command and the API decide only through the SDK's entry, which has the guards, and write no object themselves.

use std::path::Path;

use super::read_sources;
use crate::{TaskResult, pattern};

/// Matches a step of a push, or a domain whose operations are below that entry.
const LOWER: &str = concat!(
    r"\bTurn::new\(|\bpushes(\(\))?\s*\.(publish|rolled_back|needs_approval)\(|\.(note|promote)_hotfix\(",
    r"|\b(Promotions|Policies)::(over|new|default)\b|\bReconciler<(Promotions|Policies)>",
);

/// Matches a write through a store or through `kube::Api`.
const WRITE: &str =
    r"\.(create|delete|delete_collection|patch|patch_metadata|patch_status|replace_status)\(|\bPostParams\b";
/// Where nothing is written. The API's store passes the SDK's writes on, and its folder `auth` has reviews and sessions.
const READERS: [&str; 2] = ["konfidence-api/src", "konfidence-cli/src/git"];
const WRITERS: [&str; 2] = ["konfidence-api/src/act/store.rs", "konfidence-api/src/auth"];

/// Returns each such call. The demo only writes its sample data with them.
pub(super) fn violations(root: &Path) -> TaskResult<Vec<String>> {
    let (mut violations, lower, write) = (Vec::new(), pattern(LOWER), pattern(WRITE));
    for folder in ["konfidence-api/src", "konfidence-cli/src"] {
        for (path, text) in read_sources(&root.join(folder))?.iter().filter(|(path, _)| !path.starts_with("demo")) {
            let (path, code) = (Path::new(folder).join(path), text.split("mod tests {").next().unwrap_or_default());
            let is_among = |places: [&str; 2]| places.iter().any(|place| path.starts_with(place));
            let writes = write.find_iter(code).filter(|_| is_among(READERS) && !is_among(WRITERS));
            violations.extend(lower.find_iter(code).chain(writes).map(|call| {
                let remedy = "call konfidence_sdk::project::Project, and put a new write or guard there";
                format!("{} has `{}`, which leaves guards out; {remedy}", path.display(), call.as_str())
            }));
        }
    }
    Ok(violations)
}

#[cfg(test)]
mod tests {
    #[test]
    fn lower_operations_are_found_and_entries_are_not() {
        for (code, is_lower) in [
            ("Turn::new(", true),
            ("Promotions::over(store)", true),
            ("pushes.publish(", true),
            ("Policies::default()", true),
            ("-> Reconciler<Policies>", true),
            ("Kind::Promotions, Kind::Policies", false),
            ("if kind == Kind::Promotions {", false),
            ("cluster.api::<VectorTemplate>().patch_status(", true),
            ("project.approve(", false),
            ("self.project().retry_stage(", false),
        ] {
            assert_eq!(
                [super::LOWER, super::WRITE].iter().any(|it| crate::pattern(it).is_match(code)),
                is_lower,
                "{code}"
            );
        }
    }
}
