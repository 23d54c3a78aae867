//! `konfidence crds`: the custom resource definitions, for installation on a cluster.

use clap::Args;
use konfidence_types::crds;

use crate::failure::Failure;
use crate::format::{data, yaml};

/// Print Konfidence's CRDs as YAML
#[derive(Args)]
pub(crate) struct Crds {
    /// Also those of promotion pipelines, which replace Kokumi's if that is installed
    #[arg(long)]
    with_pipeline: bool,
}

impl Crds {
    /// Prints the definitions as YAML documents.
    pub(crate) fn run(self) -> Result<(), Failure> {
        let crds = if self.with_pipeline { crds::including_optional() } else { crds::all() };
        crds.iter().try_for_each(|crd| data(format!("---\n{}", yaml(crd)?.trim_end())))
    }
}
