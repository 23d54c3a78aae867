//! The files of an application, read and handed to Helm or Kustomize (D2, D3).

mod chart;
mod kustomize;
mod manifests;
mod unread;

use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;

use konfidence_sdk_application::config::Stage;
use konfidence_sdk_application::format::MAX_BYTES;
use konfidence_sdk_application::{RenderedStage, chart::Package, check_stages};
use walkdir::{DirEntry, WalkDir};

pub(super) use self::chart::{evaluate_options, helm, read_values};
pub(crate) use self::kustomize::has_kustomization;
pub(super) use self::manifests::{has_manifests, unread_folders};
pub(super) use self::unread::unread;
use super::config::ConfigFile;
use crate::failure::Failure;

/// Renders all stages, and checks them together.
pub(crate) async fn render(file: &ConfigFile) -> Result<Vec<RenderedStage>, Failure> {
    let stages = render_some(file, &file.config.stages).await?;
    check_stages(&file.config, &stages)?;
    Ok(stages)
}

/// Renders these stages of the file, side by side.
pub(super) async fn render_some(file: &ConfigFile, stages: &[(String, Stage)]) -> Result<Vec<RenderedStage>, Failure> {
    let package = match &file.config.chart {
        Some(chart) => Some(Arc::new(chart::read(file, chart).await?)),
        None => None,
    };
    let mut tasks = Vec::new();
    for (name, stage) in stages {
        tasks.push((name, tokio::spawn(render_stage(file.clone(), package.clone(), name.clone(), stage.clone()))));
    }
    let mut rendered = Vec::new();
    for (name, task) in tasks {
        let stage = task.await.map_err(Failure::other)?;
        rendered.push(stage.map_err(|why| Failure::Other(format!("stage {name}: {why}")))?);
    }
    Ok(rendered)
}

async fn render_stage(
    file: ConfigFile,
    package: Option<Arc<Package>>,
    name: String,
    stage: Stage,
) -> Result<RenderedStage, String> {
    match package {
        Some(package) => chart::render(&file, &package, &name, &stage).await,
        None => tokio::task::block_in_place(|| manifests::render(&file, &name, &stage)),
    }
}

/// Refuses a link that leaves `folder`, because its content would be pushed without the user's knowledge.
fn check_link(path: &Path, folder: &Path) -> Result<(), String> {
    if !path.is_symlink() {
        return Ok(());
    }
    match (path.canonicalize(), folder.canonicalize()) {
        (Ok(target), Ok(folder)) if target.starts_with(&folder) => Ok(()),
        (Ok(_), _) => Err(format!("the link {} leaves {}: replace it by a copy", path.display(), folder.display())),
        (Err(error), _) => Err(format!("the link {} leads nowhere ({error}): remove it", path.display())),
    }
}

/// Returns the entries below `folder`, without hidden ones.
fn below(folder: &Path, depth: usize) -> impl Iterator<Item = DirEntry> {
    let is_visible = |entry: &DirEntry| entry.depth() == 0 || !entry.file_name().as_encoded_bytes().starts_with(b".");
    WalkDir::new(folder).max_depth(depth).sort_by_file_name().into_iter().filter_entry(is_visible).flatten()
}

fn too_large(what: impl Display) -> String {
    format!("{what} has more than {} MiB: leave out what the application does not need", MAX_BYTES >> 20)
}
