//! Helm as a port, for pipelines and applications. `konfidence_registry::HelmProgram` runs the real program.

mod schemas;

use async_trait::async_trait;
use bytes::Bytes;
use konfidence_types::pipeline::Capabilities;
use serde_json::Value;

pub use self::schemas::confine_schemas;

/// Maximum size of a chart and of its output, unpacked, in bytes.
pub const MAX_BYTES: usize = 32 << 20;

/// The renderer of charts.
#[async_trait]
pub trait Helm: Send + Sync {
    /// Returns the output of `helm template`, or a message for the author of the chart. Dropping the future stops the work.
    async fn template(&self, release: &Release) -> Result<String, String>;
}

/// What one run of `helm template` gets.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Release {
    /// The chart's archive. Its size and its paths have been checked.
    pub chart: Bytes,
    /// Name of the release.
    pub name: String,
    /// The target namespace.
    pub namespace: String,
    /// The values, as an object.
    pub values: Value,
    /// Whether the chart's folder `crds` is rendered too.
    pub include_crds: bool,
    /// The namespace that asks for it, so that namespaces can take turns.
    pub tenant: String,
    /// What the chart is told about the cluster.
    pub capabilities: Capabilities,
    /// Whether the values are not validated against the chart's schemas.
    pub skip_schema_validation: bool,
    /// Further options of Helm, such as `--set-string=PATH=VALUE`. Pipelines have none.
    pub options: Vec<String>,
}

impl Release {
    /// Describes a release without the chart's definitions.
    pub fn new(chart: Bytes, name: &str, namespace: &str, values: Value) -> Self {
        let (name, namespace) = (name.to_owned(), namespace.to_owned());
        Self {
            chart,
            name,
            tenant: namespace.clone(),
            namespace,
            values,
            include_crds: false,
            capabilities: Capabilities::default(),
            skip_schema_validation: false,
            options: Vec::new(),
        }
    }
}
