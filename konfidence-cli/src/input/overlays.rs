//! The files and folders that a kustomization reads, also through others.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use konfidence_sdk_base::yaml;
use serde_json::Value;

use super::decode;

pub(crate) const KUSTOMIZATIONS: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// The fields of a kustomization, and of its entries, that name paths.
const FIELDS: [&str; 18] = [
    "additionalValuesFiles",
    "bases",
    "chartHome",
    "components",
    "configurations",
    "crds",
    "env",
    "envs",
    "files",
    "generators",
    "patches",
    "patchesStrategicMerge",
    "path",
    "paths",
    "resources",
    "transformers",
    "validators",
    "valuesFile",
];

/// What a kustomization reads. All paths are canonical.
#[derive(Default)]
pub(crate) struct References {
    /// Files, kustomizations among them, and the folders of charts.
    pub(crate) paths: BTreeSet<PathBuf>,
    /// The files that are not below the kustomization that names them, which Kustomize refuses by default.
    pub(crate) above: BTreeSet<PathBuf>,
    pub(crate) has_charts: bool,
}

impl References {
    pub(crate) fn of(folder: &Path) -> Self {
        let mut references = Self::default();
        references.follow(folder);
        references
    }

    /// A mistake is left to Kustomize, which has the better message.
    fn follow(&mut self, folder: &Path) -> Option<()> {
        let folder = folder.canonicalize().ok()?;
        let file = kustomization_in(&folder).filter(|file| self.paths.insert(file.clone()))?;
        let kustomization =
            yaml::parse_leniently(&decode(&std::fs::read(&file).ok()?).ok()?).ok()?.into_iter().next()?;
        self.has_charts |= has_charts(&kustomization);
        for path in named_by(&kustomization).into_iter().filter_map(|path| folder.join(path).canonicalize().ok()) {
            if kustomization_in(&path).is_some() {
                self.follow(&path);
            } else {
                self.above.extend((!path.starts_with(&folder)).then(|| path.clone()));
                self.paths.insert(path);
            }
        }
        Some(())
    }
}

pub(crate) fn has_charts(kustomization: &Value) -> bool {
    ["helmCharts", "helmChartInflationGenerator"].iter().any(|field| kustomization[*field].is_array())
}

/// Returns the paths and URLs in a kustomization, or in the configuration of a transformer.
pub(crate) fn named_by(kustomization: &Value) -> Vec<&str> {
    let mut named = Vec::from_iter(has_charts(kustomization).then_some("charts"));
    collect(kustomization, "", &mut named);
    named
}

fn collect<'a>(value: &'a Value, field: &str, named: &mut Vec<&'a str>) {
    match value {
        // A generator's file may have a key before it.
        Value::String(text) if FIELDS.contains(&field) => {
            named.push(text.split_once('=').filter(|_| field == "files").map_or(text, |(_, path)| path));
        }
        Value::Array(items) => items.iter().for_each(|item| collect(item, field, named)),
        Value::Object(members) if field != "valuesInline" => {
            members.iter().for_each(|(name, member)| collect(member, name, named));
        }
        _ => {}
    }
}

pub(crate) fn has_kustomization(folder: &Path) -> bool {
    kustomization_in(folder).is_some()
}

pub(crate) fn kustomization_in(folder: &Path) -> Option<PathBuf> {
    KUSTOMIZATIONS.iter().map(|name| folder.join(name)).find(|file| file.is_file())
}

/// Returns the options that `folder` needs. A file above it has to be within the repository of `home`.
pub(crate) fn options(folder: &Path, home: &Path) -> Result<Vec<&'static str>, String> {
    let references = References::of(folder);
    let home = Path::new(".").join(home).canonicalize().unwrap_or_default();
    let repository = home.ancestors().find(|above| above.join(".git").exists()).unwrap_or(&home);
    if let Some(foreign) = references.above.iter().find(|file| !file.starts_with(repository)) {
        return Err(format!(
            "{} reads {}, which is outside of {}: copy it there, or run this in a folder that has both",
            folder.display(),
            foreign.display(),
            repository.display()
        ));
    }
    let unrestricted = (!references.above.is_empty()).then_some("--load-restrictor=LoadRestrictionsNone");
    Ok(unrestricted.into_iter().chain(references.has_charts.then_some("--enable-helm")).collect())
}
