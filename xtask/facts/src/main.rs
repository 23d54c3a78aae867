//! Prints as JSON what `xtask` has to know from the compiled product. `xtask/src/facts.rs` describes the fields.
//!
//! It is a program of its own, so that the other tasks start without a build of the controllers.

mod rbac;

use std::collections::BTreeMap;
use std::error::Error;

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_controllers::domains::{ALL, Context, Flags};
use konfidence_sdk_application::impact::Rule;
use konfidence_types::{crds, pipeline};
use serde_json::json;

/// The YAML of each file by its name.
type Files = BTreeMap<String, String>;

/// Returns one file for each kind, named after its definition.
fn files_of(definitions: Vec<CustomResourceDefinition>) -> Result<Files, Box<dyn Error>> {
    let mut files = Files::new();
    for crd in definitions {
        let name = crd.metadata.name.as_ref().ok_or("a definition has no name")?;
        files.insert(format!("{name}.yaml"), serde_saphyr::to_string(&crd)?);
    }
    Ok(files)
}

fn main() -> Result<(), Box<dyn Error>> {
    let facts = json!({
        "definitions": files_of(crds::all())?,
        "pipeline_definitions": files_of(pipeline::definitions())?,
        "all_definitions": files_of(crds::including_optional())?,
        "specs": crds::including_optional().into_iter().map(|crd| crd.spec).collect::<Vec<_>>(),
        "permissions": rbac::files()?,
        "openapi": format!("{:#}\n", konfidence_api::openapi_document()),
        "domains": ALL.iter().map(|entry| entry.name).collect::<Vec<_>>(),
        "rules": Rule::ALL.iter().map(|rule| (rule.name(), rule.summary(), rule.page())).collect::<Vec<_>>(),
        "mistakes": Flags::default().assemble(ALL.iter().copied(), &Context::default()).mistakes(),
    });
    println!("{facts}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_parse_into_the_definitions() {
        let kinds = crds::all();
        let files = files_of(kinds.clone()).expect("generated");
        assert_eq!(files.len(), kinds.len());
        for crd in kinds {
            let name = crd.metadata.name.clone().expect("named");
            let text = &files[&format!("{name}.yaml")];
            let read: CustomResourceDefinition = serde_saphyr::from_str(text).expect("parses");
            assert_eq!(read, crd, "{name}");
        }
    }
}
