//! The files that a stage's appliers read: the paths that they name, and the bases and charts to which those refer (V23).

use std::collections::BTreeSet;

use crate::glob::resolve;
use crate::{Git, Remote};

/// The files in a folder that can refer to other folders.
const REFERRING: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Chart.yaml"];
/// How many references in a row are followed.
const MAX_DEPTH: usize = 5;
/// Maximum number of folders that are looked into at each of those steps.
const MAX_FOLDERS: usize = 32;

/// Returns the paths that a file in `folder` may name. A word that is no path names no file, and so does no harm.
fn references<'a>(folder: &'a str, text: &'a str) -> impl Iterator<Item = String> + 'a {
    let lines = text.lines().filter_map(|line| line.split('#').next());
    let words = lines.flat_map(|line| line.split([' ', ',', '[', ']', '{', '}', '"', '\'', '=']));
    let paths =
        words.map(|word| word.trim_start_matches("file://")).filter(|word| word.contains(char::is_alphanumeric));
    paths.filter(|word| !word.contains(':')).filter_map(move |word| resolve(folder, word))
}

/// Returns `paths`, and all that they refer to. What cannot be read is left out.
pub(super) async fn follow(git: &dyn Git, remote: &Remote, commit: &str, paths: &BTreeSet<String>) -> BTreeSet<String> {
    let (mut all, mut new) = (paths.clone(), paths.clone());
    for _ in 0..MAX_DEPTH {
        let is_folder = |path: &&String| !path.rsplit('/').next().is_some_and(|name| name.contains('.'));
        let mut folders: Vec<_> = new.iter().filter(is_folder).collect();
        // A base is usually above the overlay, and the words that are no paths are below it.
        folders.sort_by_key(|folder| folder.matches('/').count());
        let referring = |folder: &&String| REFERRING.map(|name| resolve(folder, name));
        let files: Vec<_> = folders.iter().take(MAX_FOLDERS).flat_map(referring).flatten().collect();
        let files = git.read(remote, commit, &files).await.unwrap_or_default();
        let found = files.iter().flat_map(|(file, text)| references(file.rsplit_once('/').map_or("", |it| it.0), text));
        new = found.filter(|path| all.insert(path.clone())).collect();
        if new.is_empty() {
            break;
        }
    }
    all
}

/// Returns whether `file` is among `inputs`, or is in one of their folders. A chart's values for a stage count only if they are named.
pub(crate) fn is_read(inputs: &BTreeSet<String>, file: &str) -> bool {
    let name = file.rsplit('/').next().unwrap_or(file);
    let is_for_a_stage = name.starts_with("values-") || (name.starts_with("values.") && name.matches('.').count() > 1);
    let mut folders = [""].into_iter().chain(file.match_indices('/').map(|(end, _)| &file[..end]));
    inputs.contains(file) || (!is_for_a_stage && folders.any(|folder| inputs.contains(folder)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryGit;

    #[test]
    fn v23_an_applier_reads_its_folder_and_what_that_refers_to() {
        let git = MemoryGit::default();
        git.commit("main", "envs/prod/kustomization.yaml", "resources: [../../base, cart] # ../../old\n");
        git.commit("main", "envs/prod/cart/kustomization.yaml", "components:\n- ../../../parts/tls\n");
        let head =
            git.commit("main", "chart/Chart.yaml", "dependencies:\n- {name: lib, repository: 'file://../lib'}\n");
        let named = ["envs/prod", "chart", "chart/values-prod.yaml"].map(String::from).into();
        let inputs = futures::executor::block_on(follow(&git, &Remote::new("", "main"), &head, &named));
        for (file, expected) in [
            ("envs/prod/patch.yaml", true),
            ("base/deployment.yaml", true),
            ("parts/tls/secret.yaml", true),
            ("lib/templates/pod.yaml", true),
            ("chart/values.yaml", true),
            ("chart/values-prod.yaml", true),
            ("chart/values-dev.yaml", false),
            ("envs/dev/patch.yaml", false),
            ("old/deployment.yaml", false),
            ("README.md", false),
        ] {
            assert_eq!(is_read(&inputs, file), expected, "{file}");
        }
    }
}
