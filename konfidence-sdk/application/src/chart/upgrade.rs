//! Whether a chart renders differently as an upgrade, which every release but the first is (D86).

use serde_json::Value;

use super::Package;
use super::package::pattern;

impl Package {
    /// Returns the chart to render as an upgrade, or `None` if that would give the objects of an installation.
    pub(super) fn for_upgrade(&self, values: &Value) -> Option<Self> {
        let package = self.without_password_check();
        let is_different = package.mentions("IsUpgrade", values) || package.mentions("IsInstall", values);
        is_different.then_some(package)
    }

    /// Returns the chart without the helper by which Bitnami's charts refuse an upgrade for which `lookup` finds no password.
    ///
    /// Without a cluster it never finds one. The chart then generates a placeholder, as it does for an installation.
    fn without_password_check(&self) -> Self {
        let check =
            pattern(r#"(define "[^"]*errors\.upgrade\.passwords\.empty"(?s:.*?))\.context\.Release\.IsUpgrade"#);
        let mut package = self.clone();
        for (_, file) in package.files.iter_mut().filter(|(path, _)| path.contains("templates/_")) {
            let lenient = check.replace(&String::from_utf8_lossy(file), "${1}false").into_owned();
            *file = lenient.into_bytes();
        }
        package
    }
}
