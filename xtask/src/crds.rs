//! Custom resource definitions, as files to install.

use std::path::Path;

use crate::generated::{Files, bring_up_to_date, yaml};
use crate::{TaskError, TaskResult};

/// The chart has a copy, not a link: Helm reads nothing outside a chart, and agents that pack a checkout drop links.
const FOLDERS: [&str; 2] = ["deploy/crds", "deploy/chart/definitions"];

/// Writes the definitions, or with `check` fails if they are stale.
pub(crate) fn run(root: &Path, check: bool) -> TaskResult {
    FOLDERS.iter().try_for_each(|folder| bring_up_to_date(&root.join(folder), "crds", &files, check))
}

/// Generates one file for each kind, named after its definition.
pub(crate) fn files() -> TaskResult<Files> {
    let mut files = Files::new();
    for crd in konfidence_types::crds::all() {
        let name = crd.metadata.name.clone().ok_or_else(|| TaskError::new("a definition has no name"))?;
        files.insert(format!("{name}.yaml"), yaml("crds", &crd)?);
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;

    #[test]
    fn the_files_parse_into_the_definitions() {
        let files = super::files().expect("generated");
        let kinds = konfidence_types::crds::all();
        assert_eq!(files.len(), kinds.len());
        for crd in kinds {
            let name = crd.metadata.name.clone().expect("named");
            let text = &files[&format!("{name}.yaml")];
            let read: CustomResourceDefinition = serde_saphyr::from_str(text).expect("parses");
            assert_eq!(read, crd, "{name}");
        }
    }
}
