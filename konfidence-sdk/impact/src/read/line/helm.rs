//! What two dry runs of Helm show (F9).

use std::collections::BTreeMap;

use flate2::Compression;
use flate2::read::GzEncoder;
use konfidence_sdk_base::RefusalClass;
use serde_json::{Value, json};

use super::CommandLine;
use super::flags::Flag;
use crate::appliers::{Applier, Helm, Merge, Takeover};
use crate::object::json::{items, text};
use crate::object::{GENERATED, Id, Object};
use crate::read::{ForecastError, Proposal, input};

/// The options that make a dry run, and those of the team that would change its output.
pub(super) const DRY_RUN: (&[&str], &[&str]) =
    (&["--dry-run=server", "--output=json"], &["debug", "hide-secret", "output"]);

/// The options of `helm upgrade` that `helm template` lacks.
const ONLY_OF_UPGRADE: [&str; 6] =
    ["cleanup-on-fail", "history-max", "install", "reset-then-reuse-values", "reset-values", "reuse-values"];

impl CommandLine {
    /// Returns the words that render a first installation with its folder `crds`, if the dry run has failed for a kind that the
    /// cluster lacks. The real command installs those definitions first, and a dry run does not.
    pub fn rendering_after(&self, failure: &ForecastError) -> Option<Vec<String>> {
        // An upgrade says `from new release manifest`, and installs no definition.
        let is_first =
            ["objects from release manifest", "no matches for kind"].iter().all(|it| failure.raw().contains(it));
        let is_known = |flag: &&Flag| !DRY_RUN.1.iter().chain(&ONLY_OF_UPGRADE).any(|name| *name == flag.name);
        let mut words = vec![self.words[0].clone(), "template".into(), "--include-crds".into()];
        words.extend(self.flags.iter().filter(is_known).map(Flag::spelled).chain(self.arguments.iter().cloned()));
        (is_first && !self.is_on("skip-crds")).then_some(words)
    }

    /// Returns what Helm would install into `namespace`, from the output of [that rendering](Self::rendering_after).
    ///
    /// # Errors
    /// If the output cannot be read.
    pub fn rendered_proposal(&self, output: &str, namespace: &str) -> Result<Proposal, ForecastError> {
        // The messages of a download may come first.
        let manifest = output.find("---\n").map_or(output, |start| &output[start..]);
        let info = json!({"status": "pending-install"});
        let release = json!({"name": self.arguments.first().map_or("", String::as_str), "namespace": namespace, "info": info, "manifest": manifest}).to_string();
        let mut proposal = self.helm_proposal([&release, &release], "")?;
        proposal.unseen.push("what `lookup` and the cluster's capabilities change, because Helm has no dry run before the chart's crds exist".into());
        Ok(proposal)
    }

    /// Returns the words of a dry run of Helm that takes all values from its standard input.
    pub fn dry_run_with_values(&self) -> Vec<String> {
        let mut line = self.clone();
        line.flags
            .retain(|flag| !flag.name.starts_with("set") && !["values", "dependency-update"].contains(&&*flag.name));
        [line.dry_run(), vec!["--values=-".into()]].concat()
    }

    /// Returns whether two of its dry runs must not overlap, because each writes the dependencies into the chart.
    pub fn updates_dependencies(&self) -> bool {
        self.is_on("dependency-update")
    }

    /// Returns what Helm would apply, from the output of two [dry runs](Self::dry_run). `driver` is `$HELM_DRIVER`.
    ///
    /// # Errors
    /// If an output is no release.
    pub fn helm_proposal(&self, outputs: [&str; 2], driver: &str) -> Result<Proposal, ForecastError> {
        let release = release_in(outputs[0])?;
        let objects = objects_of(&release)?;
        let second = release_in(outputs[1])?;
        let mut generated = BTreeMap::new();
        if texts_of(&second) != texts_of(&release) {
            generated = generated_of(&objects, &objects_of(&second)?);
        }

        let mut proposal = Proposal::of_files(objects, Applier::Helm, release["namespace"].as_str());
        proposal.generated = generated;
        proposal.is_command = true;
        let is_first = release["info"]["status"] == "pending-install";
        let is_forced = self.is_on("force") || self.is_on("force-replace");
        let merge = match release["apply_method"].as_str() {
            Some("ssa") => Merge::OnServer { forces: self.is_on("force-conflicts"), takeover: Takeover::OwnUpdates },
            _ if is_forced => Merge::Replace,
            _ => Merge::LastRelease { is_three_way: is_first && self.is_on("take-ownership") },
        };
        proposal.helm = Some(Helm {
            release: text(&release["name"]).into(),
            namespace: release["namespace"].as_str().unwrap_or("default").into(),
            driver: driver.into(),
            record_size: record_size(outputs[0]),
            merge,
            is_version_3: release["apply_method"].is_null() && release["version"].is_number(),
            is_first,
            is_forced,
            skips_hooks: self.is_on("no-hooks"),
            creates_namespace: is_first && self.is_on("create-namespace"),
            uninstalls_on_failure: is_first && (self.is_on("atomic") || self.is_on("rollback-on-failure")),
            needs_free_name: self.verb == "install" && !self.is_on("replace"),
        });
        if items(&release["chart"]["files"]).iter().any(|file| text(&file["name"]).starts_with("crds/")) {
            let fate = if is_first { "were not tried" } else { "are not compared, and Helm does not upgrade them" };
            proposal.unseen.push(format!("the CRDs in the chart's folder crds {fate}"));
        }
        let later = self.values("set").chain(self.values("set-string")).flat_map(|entries| entries.split(',').skip(1));
        proposal.doubtful_keys = later.filter_map(|entry| Some(entry.split_once('=')?.0.to_owned())).collect();
        proposal.release = release;
        Ok(proposal)
    }
}

/// Finds the release in Helm's output, in which the messages of a download may come first.
fn release_in(output: &str) -> Result<Value, ForecastError> {
    let documents = output.lines().rev().filter(|line| line.starts_with('{'));
    let mut releases = documents.filter_map(|line| serde_json::from_str::<Value>(line).ok());
    releases.find(|release| release["name"].is_string() && release["info"].is_object()).ok_or_else(|| {
        let message =
            "Helm's dry run has printed no release: use Helm 3.13 or newer, without a wrapper that changes its output";
        ForecastError::new(RefusalClass::Unreadable, message)
    })
}

/// Returns the manifest of a release, and those of its hooks.
fn texts_of(release: &Value) -> Vec<String> {
    let hooks = items(&release["hooks"])
        .iter()
        .map(|hook| format!("# Source: {}\n{}", text(&hook["path"]), text(&hook["manifest"])));
    [text(&release["manifest"]).to_owned()].into_iter().chain(hooks).collect()
}

/// Returns the objects in the output of a dry run.
pub(in crate::read) fn objects_in(output: &str) -> Option<Vec<Object>> {
    objects_of(&release_in(output).ok()?).ok()
}

fn objects_of(release: &Value) -> Result<Vec<Object>, ForecastError> {
    let mut objects = input::parse(&texts_of(release).join("\n---\n"), "the rendered chart")?;
    for object in &mut objects {
        object.origin.clear();
    }
    if objects.iter().any(|object| !object.json()["metadata"].is_object()) {
        return Err(ForecastError::new(
            RefusalClass::Unreadable,
            "the chart renders a document without metadata: correct it",
        ));
    }
    if objects.is_empty() && release["info"]["status"] == "pending-install" {
        return Err(ForecastError::new(RefusalClass::Unreadable, "the chart renders no object: check its values"));
    }
    Ok(objects)
}

/// Returns the size of the release as Helm stores it, compressed and in Base64, unless it is far below any limit.
fn record_size(output: &str) -> Option<usize> {
    let mut compressed =
        GzEncoder::new(Some(output).filter(|output| output.len() > 700 << 10)?.as_bytes(), Compression::best());
    Some(usize::try_from(std::io::copy(&mut compressed, &mut std::io::sink()).ok()?).ok()? / 3 * 4)
}

/// Returns the objects that differ in the second run, with a mark in place of what differs.
fn generated_of(objects: &[Object], second: &[Object]) -> BTreeMap<Id, Object> {
    let second: BTreeMap<_, _> = second.iter().map(|object| (Id::of(object, "", false), object)).collect();
    let masked = |object: &Object| {
        let (id, other) =
            second.get_key_value(&Id::of(object, "", false)).filter(|(_, other)| other.json() != object.json())?;
        Some((id.clone(), Object::new(masked(object.json(), other.json()), "").normalized()))
    };
    objects.iter().filter_map(masked).collect()
}

fn masked(first: &Value, second: &Value) -> Value {
    match (first, second) {
        _ if first == second => first.clone(),
        (Value::Object(own), Value::Object(other)) if own.keys().eq(other.keys()) => {
            own.iter().map(|(name, value)| (name.clone(), masked(value, &other[name]))).collect()
        }
        (Value::Array(own), Value::Array(other)) if own.len() == other.len() => {
            own.iter().zip(other).map(|(own, other)| masked(own, other)).collect()
        }
        _ => GENERATED.into(),
    }
}
