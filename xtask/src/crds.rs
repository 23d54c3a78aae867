//! Custom resource definitions, as files to install.

use std::path::Path;

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_types::{crds, pipeline};

use crate::generated::{Files, bring_up_to_date, yaml};
use crate::{TaskError, TaskResult};

/// Writes the definitions, or with `check` fails if they are stale.
pub(crate) fn run(root: &Path, check: bool) -> TaskResult {
    bring_up_to_date(&root.join("deploy/crds"), "crds", &files, check)?;
    // Kokumi has kinds of the same names, so `kubectl apply -f deploy/crds` must not install these.
    bring_up_to_date(&root.join("deploy/crds-pipeline"), "crds", &|| files_of(pipeline::definitions()), check)?;
    // The chart has a copy, not a link: Helm reads nothing outside a chart, and agents that pack a checkout drop links.
    bring_up_to_date(&root.join("deploy/chart/definitions"), "crds", &|| files_of(crds::including_optional()), check)
}

/// Generates the files of `deploy/crds`.
pub(crate) fn files() -> TaskResult<Files> {
    files_of(crds::all())
}

/// Generates one file for each kind, named after its definition.
fn files_of(definitions: Vec<CustomResourceDefinition>) -> TaskResult<Files> {
    let mut files = Files::new();
    for crd in definitions {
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
