//! The packages of the workspace, as cargo describes them.

use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde_json::Value;

use crate::{TaskError, TaskResult, program};

#[derive(Deserialize)]
pub(crate) struct Package {
    pub(crate) name: String,
    pub(crate) manifest_path: PathBuf,
    pub(crate) targets: Vec<Target>,
    pub(crate) metadata: Value,
    /// Whether cargo selects it when a command names no package.
    #[serde(skip)]
    pub(crate) is_default: bool,
    id: String,
    dependencies: Vec<Dependency>,
    /// The registries that it may be published to; `None` for all.
    publish: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Dependency {
    name: String,
    /// The required version, which is `*` for a dependency that has only a path.
    req: String,
}

#[derive(Deserialize)]
pub(crate) struct Target {
    pub(crate) name: String,
    pub(crate) kind: Vec<String>,
    pub(crate) src_path: PathBuf,
    /// Whether `cargo test` runs its tests without being asked for this target.
    pub(crate) test: bool,
}

/// Returns whether a package or a library is one of the parts that another library exports, and that no user's program names.
pub(crate) fn is_part(name: &str) -> bool {
    exporter(name) != name
}

/// Returns the library in which programs find the items of the package or the library `name`.
pub(crate) fn exporter(name: &str) -> &str {
    let wholes = ["konfidence-sdk", "konfidence_sdk", "konfidence-kube", "konfidence_kube"];
    wholes.into_iter().find(|whole| name.starts_with(whole)).unwrap_or(name)
}

impl Target {
    /// Returns `lib`, `bin`, `example`, `test` or the like.
    pub(crate) fn kind(&self) -> &str {
        self.kind.first().map_or("", String::as_str)
    }
}

impl Package {
    pub(crate) fn folder(&self) -> &Path {
        self.manifest_path.parent().unwrap_or(&self.manifest_path)
    }

    /// Returns whether the crate `name` has to be published before this one. Cargo drops a dev-dependency without a version.
    pub(crate) fn needs_in_registry(&self, name: &str) -> bool {
        self.dependencies.iter().any(|dependency| dependency.name == name && dependency.req != "*")
    }

    /// Returns the names of its targets of a kind, such as `lib` or `bin`.
    pub(crate) fn targets<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a str> {
        self.targets.iter().filter(move |it| it.kind.iter().any(|it| it == kind)).map(|it| it.name.as_str())
    }
}

pub(crate) fn packages(root: &Path) -> TaskResult<Vec<Package>> {
    #[derive(Deserialize)]
    struct Metadata {
        packages: Vec<Package>,
        workspace_default_members: Vec<String>,
    }
    let text = program::output(&mut program::cargo(root, &["metadata", "--no-deps", "--format-version=1"]))?;
    let mut metadata: Metadata =
        serde_json::from_str(&text).map_err(|error| TaskError::new(format!("cargo metadata: {error}")))?;
    for package in &mut metadata.packages {
        package.is_default = metadata.workspace_default_members.contains(&package.id);
    }
    Ok(metadata.packages)
}

pub(crate) fn published(root: &Path) -> TaskResult<Vec<Package>> {
    Ok(packages(root)?.into_iter().filter(|package| package.publish.is_none()).collect())
}
