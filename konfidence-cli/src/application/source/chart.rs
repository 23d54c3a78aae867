//! The folder or the archive of a chart, the files of its values, and the runs of Helm.

use std::fs::{self, File};
use std::io::{ErrorKind, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures::future::join_all;
use glob::{MatchOptions, Pattern};
use konfidence_registry::{HelmError, HelmProgram};
use konfidence_sdk::application::RenderedStage;
use konfidence_sdk::helm::Release;
use konfidence_sdk_application::chart::{Folder, Package, Rendering, values};
use konfidence_sdk_application::config::{ChartSource, Paths, Stage};
use konfidence_sdk_application::format::MAX_BYTES;
use serde_json::{Map, Value};
use walkdir::{DirEntry, WalkDir};

use super::{check_link, too_large};
use crate::application::config::ConfigFile;
use crate::failure::Failure;
use crate::manifest;

const REMEDIES: &str = "if it lacks a value, give that in the stage's `values` or `set` (`init --values` or `--set`), or if it \
                        is secret, name its path in the stage's `secrets` (`init --secret`)";
/// As for Helm, a star does not match a slash.
const MATCHING: MatchOptions =
    MatchOptions { case_sensitive: true, require_literal_separator: true, require_literal_leading_dot: false };

pub(super) async fn read(file: &ConfigFile, chart: &ChartSource) -> Result<Package, Failure> {
    let path = file.locate(&chart.path);
    let origin = if chart.is_remote() { chart.path.clone() } else { path.display().to_string() };
    let files = if chart.is_remote() {
        pull(file, chart).await
    } else if path.is_file() {
        read_file(&path).and_then(|archive| Ok(Folder::of_archive(&archive)?))
    } else {
        read_folder(&path)
    };
    let package = files.and_then(|files| Ok(files.into_package(&origin)?));
    package.map_err(|why| Failure::Other(format!("chart {origin}: {why}")))
}

async fn pull(file: &ConfigFile, chart: &ChartSource) -> Result<Folder, String> {
    let mut options: Vec<_> = chart.version.iter().map(|version| format!("--version={version}")).collect();
    options.extend(chart.repository.iter().map(|address| format!("--repo={address}")));
    // As for images, the application's own registry is read as that is.
    let own = file.config.registry.strip_prefix("http://").and_then(|rest| rest.split('/').next());
    options.extend(own.filter(|host| chart.path.starts_with(&format!("oci://{host}/"))).map(|_| "--plain-http".into()));
    match HelmProgram::at("helm").pull(&chart.path, &options).await {
        Ok(archive) => Ok(Folder::of_archive(&archive)?),
        Err(HelmError::Refused(why)) => Err(format!(
            "Helm cannot fetch it: {why}; correct its address or version, log in with `helm registry login`, or name a \
             private CA in SSL_CERT_FILE"
        )),
        Err(error) => Err(error.to_string()),
    }
}

fn read_file(path: &Path) -> Result<Vec<u8>, String> {
    let mut content = Vec::new();
    let read = File::open(path).and_then(|file| file.take(MAX_BYTES as u64 + 1).read_to_end(&mut content));
    read.map(|_| content).map_err(|error| format!("{}: {error}", path.display()))
}

/// Reads the files that `.helmignore` leaves.
fn read_folder(folder: &Path) -> Result<Folder, String> {
    let rules = fs::read(folder.join(".helmignore")).unwrap_or_default();
    let rules = konfidence_sdk_core::text::decode_lossy(&rules);
    let relative =
        |entry: &DirEntry| entry.path().strip_prefix(folder).unwrap_or(entry.path()).to_string_lossy().into_owned();
    let is_left_out = |entry: &DirEntry| {
        entry.file_name() == ".git" || is_ignored(&rules, &relative(entry), entry.file_type().is_dir())
    };
    let mut files = Folder::default();
    for entry in WalkDir::new(folder).follow_links(true).min_depth(1).into_iter().filter_entry(|it| !is_left_out(it)) {
        let entry = entry.map_err(|error| format!("{error}; correct the path, or name it in .helmignore"))?;
        check_link(entry.path(), folder)?;
        if entry.file_type().is_file() {
            files.add(&relative(&entry), read_file(entry.path())?)?;
        }
    }
    Ok(files)
}

/// Applies the rules of a `.helmignore`. As for Helm, a negated rule ignores all that it does not match.
fn is_ignored(rules: &str, path: &str, is_folder: bool) -> bool {
    let lines = rules.lines().map(str::trim);
    lines.filter(|line| !line.is_empty() && !line.starts_with('#')).any(|rule| {
        let (is_negated, rule) = rule.strip_prefix('!').map_or((false, rule), |rest| (true, rest));
        let (needs_folder, rule) = rule.strip_suffix('/').map_or((false, rule), |rest| (true, rest));
        let subject = if rule.contains('/') { path } else { path.rsplit('/').next().unwrap_or(path) };
        let pattern = Pattern::new(&rule.trim_start_matches('/').replace("[^", "[!"));
        let matches = (is_folder || !needs_folder) && pattern.is_ok_and(|it| it.matches_with(subject, MATCHING));
        is_negated != matches
    })
}

pub(super) async fn render(
    file: &ConfigFile,
    package: &Package,
    name: &str,
    stage: &Stage,
) -> Result<RenderedStage, String> {
    let mut rendering = Rendering::new(&file.config, name, package, &read_values(file, stage)?)?;
    let reads_clock = rendering.reads_clock();
    let probing = join_all(rendering.probes().iter().map(|probe| helm(probe, REMEDIES)));
    let Some(upgrades) = rendering.upgrades() else {
        let (outputs, probed) = tokio::join!(run_both(rendering.releases(), reads_clock), probing);
        rendering.note_probes(probed);
        return Ok(rendering.finish(&file.config, outputs)?);
    };
    let (installation, outputs, probed) =
        tokio::join!(helm(&rendering.releases()[0], REMEDIES), run_both(upgrades, reads_clock), probing);
    let installation = installation.map_err(|why| rendering.explain_failure(&why))?;
    rendering.note_probes(probed);
    match outputs {
        [Ok(first), Ok(second)] => {
            return Ok(rendering.finish_as_upgrade(&file.config, &installation, [first, second])?);
        }
        [Err(why), _] | [_, Err(why)] => rendering.note_failed_upgrade(&why),
    }
    let outputs = run_both(rendering.releases(), reads_clock).await;
    Ok(rendering.finish(&file.config, outputs)?)
}

async fn run_both([first, second]: &[Release; 2], reads_clock: bool) -> [Result<String, String>; 2] {
    if !reads_clock {
        return tokio::join!(helm(first, REMEDIES), helm(second, REMEDIES)).into();
    }
    let first = helm(first, REMEDIES).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    [first, helm(second, REMEDIES).await]
}

/// Returns what the `options` of Helm, such as `--set`, change in the values `base`.
pub(in crate::full::application) async fn evaluate_options(
    base: Value,
    options: &[String],
) -> Result<Map<String, Value>, String> {
    let probe = values::probe(base, options)?;
    let why = match helm(&probe, "correct --set").await {
        Ok(output) => return Ok(values::changed_by(&probe, &output)?),
        Err(why) => why,
    };
    if !why.contains("failed parsing --set") || why.contains("failed parsing --set-file") {
        return Err(why);
    }
    // Helm's message quotes a part of the value, which may be a secret.
    let mut culprit = "these options together".to_owned();
    for option in options.iter().rev() {
        if helm(&values::probe(probe.values.clone(), std::slice::from_ref(option))?, "").await.is_err() {
            culprit = option.split('=').take(2).collect::<Vec<_>>().join(" ");
        }
    }
    Err(format!(
        "Helm cannot read {culprit}: correct --set, which takes PATH=VALUE, with a comma in a value written as `\\,`"
    ))
}

pub(in crate::full::application) fn read_values(file: &ConfigFile, stage: &Stage) -> Result<Value, String> {
    let mut contents = Vec::new();
    for path in stage.values.iter().flat_map(Paths::all).map(|path| locate_values(file, path)) {
        let text = manifest::read_text(&path).map_err(|why| format!("{why}; correct the stage's values"))?;
        contents.push(values::parse(&text).map_err(|why| format!("{}: {why}", path.display()))?);
    }
    Ok(values::of_stage(stage, contents))
}

/// A file of values that is not beside `konfidence.yaml` may be in the chart.
pub(super) fn locate_values(file: &ConfigFile, path: &str) -> PathBuf {
    let beside = file.locate(path);
    let in_chart = file.config.chart.as_ref().map(|chart| file.locate(&chart.path).join(path));
    in_chart.filter(|in_chart| !beside.exists() && in_chart.exists()).unwrap_or(beside)
}

/// Runs `helm template`. `remedy` follows its message.
pub(in crate::full::application) async fn helm(release: &Release, remedy: &str) -> Result<String, String> {
    let why = match HelmProgram::at("helm").template(release).await {
        Ok(output) => return Ok(String::from_utf8_lossy(&output).into_owned()),
        Err(HelmError::Start(error)) if error.kind() == ErrorKind::NotFound => {
            return Err("a chart needs helm, which is not in $PATH: install Helm 3.12 or newer".into());
        }
        Err(HelmError::Refused(why)) => why,
        Err(HelmError::TooLarge) => too_large("its output"),
        Err(error) => error.to_string(),
    };
    Err(format!("the chart does not render: {why}; {remedy}"))
}
