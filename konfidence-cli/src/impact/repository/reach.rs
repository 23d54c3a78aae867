//! The overlays and folders that a change reaches, and the changed files that none of them has (F32).

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use konfidence_sdk_base::first_of;
use konfidence_sdk_impact::forecast::has_objects;

use super::checkout::{Checkout, SIDES};
use super::layout::{Layout, folder_of};
use crate::impact::files::is_manifest;

const FIXTURES: [&str; 8] =
    ["examples", "fixture", "fixtures", "golden", "samples", "snapshots", "testdata", "testfixtures"];
/// These are fixtures too, unless they are an environment.
const TESTS: [&str; 3] = ["e2e", "test", "tests"];
/// How the name of a folder above environments begins, and that of an environment.
const ABOVE_ENVIRONMENTS: [&str; 6] = ["cluster", "env", "namespace", "overlay", "stage", "tenant"];
const ENVIRONMENTS: [&str; 7] = ["base", "dev", "live", "prd", "prod", "stag", "stg"];
/// The extensions of other files that may stand for objects.
const SOURCES: [&str; 7] = ["cue", "env", "gotmpl", "j2", "jsonnet", "libsonnet", "tpl"];
/// Maximum number of files that are named for one reason.
const MAX_NAMED: usize = 20;

/// Returns the folders, and a sentence about each group of files that is not judged. With `paths`, only what is below those counts.
pub(super) fn of(layouts: &[Layout<'_>; 2], paths: &[PathBuf]) -> (BTreeSet<PathBuf>, Vec<String>) {
    let checkout = layouts[0].checkout;
    let is_named = |path: &Path| paths.is_empty() || paths.iter().any(|named| path.starts_with(named));
    let counts = |folder: &Path| {
        !folder
            .ancestors()
            .any(|above| is_fixture(checkout, above) && !paths.iter().any(|named| named.starts_with(above)))
    };
    let mut folders = BTreeSet::new();
    let mut left: BTreeSet<_> = checkout.changed.iter().filter(|file| is_named(file)).collect();
    left.extend(checkout.links_to_changes().filter(|link| is_named(link) && layouts[1].is_plain(folder_of(link))));
    for layout in layouts {
        for folder in layout.outermost(counts) {
            let mut changed = layout.inputs(folder);
            changed.retain(|file| checkout.changed.contains(*file) && (is_named(folder) || is_named(file)));
            folders.extend(changed.first().map(|_| folder.clone()));
            for file in changed {
                left.remove(file);
            }
        }
    }
    let mut unjudged = BTreeMap::<_, Vec<_>>::new();
    for file in left {
        let folder = folder_of(file);
        let chart = folder.ancestors().find(|above| checkout.files.contains(&above.join("Chart.yaml")));
        let is_source =
            is_manifest(file) || file.extension().is_none_or(|own| SOURCES.iter().any(|known| own == *known));
        let is_object = is_manifest(file)
            && SIDES.iter().any(|side| checkout.text(*side, file).is_some_and(|text| has_objects(&text)));
        let why = match chart {
            _ if !is_source || file.starts_with(".github") => continue,
            _ if !counts(folder) => "taken for test fixtures; name their folder to have it judged".into(),
            Some(chart) => for_chart(chart, file),
            None if !is_object && file.iter().any(|part| part.as_encoded_bytes().starts_with(b".")) => continue,
            None if !is_object => {
                format!("no manifests; if they are a chart's values, run `{}`", helm("CHART", " -f FILE"))
            }
            None if layouts.iter().any(|layout| checkout.has(layout.side, file) && layout.is_plain(folder)) => {
                folders.insert(folder.into());
                continue;
            }
            None if !checkout.has(layouts[1].side, file) => "removed, and were not included by any overlay".into(),
            None => "not included by any overlay; add them to a kustomization if they are to be applied".into(),
        };
        unjudged.entry(why).or_default().push(file.display());
    }
    let sentences = unjudged
        .into_iter()
        .map(|(why, files)| format!("the changes of {}, which are {why}", first_of(files, MAX_NAMED, ", ")));
    (folders, sentences.collect())
}

fn helm(chart: &str, options: &str) -> String {
    format!("konfidence impact -- helm upgrade RELEASE {chart}{options}")
}

fn for_chart(chart: &Path, file: &Path) -> String {
    let word = |path: &Path| match path.display().to_string() {
        plain if plain.chars().all(|letter| letter.is_alphanumeric() || "-._/".contains(letter)) => plain,
        other => format!("'{}'", other.replace('\'', r"'\''")),
    };
    let has_values = file.file_name().is_some_and(|name| name.to_string_lossy().contains("values"))
        && file != chart.join("values.yaml");
    let options = if has_values { format!(" -f {}", word(file)) } else { String::new() };
    format!("for Helm; run `{}`", helm(&word(&Path::new(".").join(chart)), &options))
}

pub(super) fn is_fixture(checkout: &Checkout, folder: &Path) -> bool {
    let name = folder.file_name().unwrap_or_default().to_string_lossy().to_lowercase().replace(['-', '_'], "");
    if !TESTS.contains(&&*name) {
        return FIXTURES.contains(&&*name) || (name.starts_with('.') && name.contains("test"));
    }
    let above = folder_of(folder);
    let begins =
        |name: &std::ffi::OsStr, starts: &[&str]| starts.iter().any(|start| name.to_string_lossy().starts_with(start));
    let mut siblings = checkout.below(above).filter_map(|file| folder_of(file).strip_prefix(above).ok()?.iter().next());
    !above.file_name().is_some_and(|name| begins(name, &ABOVE_ENVIRONMENTS))
        && !siblings.any(|name| begins(name, &ENVIRONMENTS))
}
