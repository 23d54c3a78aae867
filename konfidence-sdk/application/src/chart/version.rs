//! The version of a chart, to which Flux appends the digest of its artifact (D8, D85).
//!
//! That digest changes with every edit of the chart. Through a label such as `helm.sh/chart` it would reach the checksums that
//! charts put on pods, and restart stores that plain Helm leaves running. A patch cannot undo that, because a checksum also
//! covers secret values, whose rotation has to restart the pods.

use serde_json::{Value, json};

use super::Package;
use super::package::pattern;
use crate::object::json::text;

/// Sets `.Chart.Version` to `VERSION` for the templates after it. Flux has Helm 4, in which all templates of a chart share
/// `.Chart` as a map. Helm does not document that, so a test pins it. In Helm 3 it is a struct, and this does nothing.
const RESTORING_TEMPLATE: &str = r#"{{- /* Added by Konfidence: the chart's own version, without the digest that Flux appends. */ -}}
{{- if kindIs "map" .Chart }}{{ $_ := set .Chart "Version" VERSION }}{{ end -}}
"#;

impl Package {
    /// Returns the build metadata of its version.
    pub(super) fn build(&self) -> Option<&str> {
        Some(text(&self.metadata["version"]).split_once('+')?.1)
    }

    /// Returns the chart with the version that Flux gives it, whose build metadata is the beginning of a digest.
    pub(super) fn with_build(&self, build: &str) -> Self {
        let mut package = self.clone();
        if let Some(file) = package.files.get_mut("Chart.yaml") {
            let line = pattern(r#"(?m)^version:[ \t]*(["']?)([^\s"'+]+)(\+[\w.-]+)?"#);
            let before = String::from_utf8_lossy(file);
            *file = line.replace(&before, format!("version: ${{1}}${{2}}+{build}")).into_owned().into_bytes();
        }
        package
    }

    /// Adds the template that gives the others the chart's own version, if one of them or of the `values` may read that.
    ///
    /// Subcharts need none: Flux leaves their versions alone, and their templates cannot see that of the parent.
    pub(super) fn restore_version(&mut self, values: &Value) {
        if !self.mentions(".Chart", values) {
            return;
        }
        // Helm renders the template with the deepest path first.
        let templates = self.files.keys().filter(|path| path.starts_with("templates/"));
        let depth = templates.map(|path| path.matches('/').count()).max().unwrap_or(1);
        let path = format!("templates/{}version.yaml", "konfidence/".repeat(depth));

        // Helm reads `version: 1.0` as a number, and spells that anew.
        let written = &self.metadata["version"];
        let version = written.as_f64().map_or_else(|| text(written).to_owned(), |number| number.to_string());
        self.files.insert(path, RESTORING_TEMPLATE.replace("VERSION", &json!(version).to_string()).into_bytes());
    }
}
