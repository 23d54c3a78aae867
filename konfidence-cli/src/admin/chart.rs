//! The chart inside the command, and the runs of Helm with it.

use std::fs;
use std::io::ErrorKind;

use konfidence_registry::{HelmError, HelmProgram};
use konfidence_sdk::registry::Digest;
use serde_json::Value;
use tempfile::TempDir;

use crate::cluster::ClusterArgs;
use crate::failure::Failure;

/// The path and the text of each file.
const FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/chart.rs"));

/// Tells this chart from every other of the same version. It is the description of each revision that `install` makes.
pub(super) fn description() -> String {
    let content: String = FILES.iter().flat_map(|(path, text)| [*path, "\0", text, "\0"]).collect();
    format!("konfidence install, chart {:.12}", Digest::of(content).hex())
}

/// Helm, for one release of the chart.
pub(super) struct Helm {
    folder: TempDir,
    pub(super) release: String,
    pub(super) namespace: String,
    connection: Vec<String>,
}

impl Helm {
    pub(super) fn new(cluster: &ClusterArgs, namespace: &str, release: &str) -> Result<Self, Failure> {
        let failed =
            |error| Failure::Other(format!("cannot write the chart into a temporary folder: {error}; set TMPDIR"));
        let folder = tempfile::tempdir().map_err(failed)?;
        for (path, text) in FILES {
            let file = folder.path().join(path);
            file.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(&file, text)).map_err(failed)?;
        }
        Ok(Self { folder, release: release.into(), namespace: namespace.into(), connection: cluster.for_helm()? })
    }

    async fn run(&self, words: &[&str], options: &[String], values: Option<&Value>) -> Result<String, HelmError> {
        let mut arguments: Vec<_> = words.iter().map(|word| (*word).to_owned()).collect();
        arguments.extend(self.connection.iter().cloned().chain([format!("--namespace={}", self.namespace)]));
        arguments.extend(values.map(|_| "--values=-".to_owned()).into_iter().chain(options.iter().cloned()));
        let output = HelmProgram::at("helm")
            .run(&arguments, values.map(konfidence_sdk_core::yaml::to_line).unwrap_or_default())
            .await?;
        Ok(String::from_utf8_lossy(&output).into_owned())
    }

    fn chart(&self) -> &str {
        self.folder.path().to_str().unwrap_or_default()
    }

    /// Returns the release as Helm has stored it, with its `info` and its values in `config`.
    pub(super) async fn status(&self) -> Result<Option<Value>, Failure> {
        let Some(mut release) = self.revision(0).await? else { return Ok(None) };
        // A rollback has the chart of the revision that it names.
        let restored =
            |release: &Value| release["info"]["description"].as_str()?.strip_prefix("Rollback to ")?.parse().ok();
        while let Some(revision) = restored(&release).filter(|revision| *revision > 0) {
            let earlier = self.revision(revision).await?.unwrap_or_default();
            release["info"]["description"] = earlier["info"]["description"].clone();
        }
        Ok(Some(release))
    }

    /// The revision 0 is the last.
    async fn revision(&self, number: u32) -> Result<Option<Value>, Failure> {
        match self.run(&["status", &self.release, "--output=json"], &[format!("--revision={number}")], None).await {
            Err(HelmError::Refused(why)) if why.contains("release: not found") => Ok(None),
            output => serde_json::from_str(&output.map_err(failure)?).map(Some).map_err(Failure::other),
        }
    }

    /// Returns the values that the release would have with the user's `options`, if the chart accepts them in this cluster.
    pub(super) async fn try_values(&self, values: &Value, options: &[String]) -> Result<Value, Failure> {
        let words = [
            "upgrade",
            "--install",
            &self.release,
            self.chart(),
            "--reset-values",
            "--dry-run=server",
            "--output=json",
        ];
        let output = self.run(&words, options, Some(values)).await.map_err(failure);
        let output = output.map_err(|failure| failure.within(|why| format!("{why}; nothing was changed")))?;
        Ok(serde_json::from_str::<Value>(&output).map_err(Failure::other)?["config"].take())
    }

    /// Installs or upgrades, and waits for the pods. After a failure Helm goes back to what was there.
    pub(super) async fn upgrade(&self, values: &Value, seconds: i64) -> Result<(), Failure> {
        let version = self.run(&["version", "--short"], &[], None).await.map_err(failure)?;
        let going_back = if version.starts_with("v3") { "--atomic" } else { "--rollback-on-failure" };
        let words = ["upgrade", "--install", &self.release, self.chart(), "--reset-values", "--wait", going_back];
        // The chart's only hook precedes an uninstall. After a failed installation it would wait for the same broken image.
        let options =
            [format!("--timeout={seconds}s"), format!("--description={}", description()), "--no-hooks".into()];
        self.run(&words, &options, Some(values)).await.map(drop).map_err(failure)
    }

    pub(super) async fn template(&self, values: &Value, options: &[String]) -> Result<String, Failure> {
        self.run(&["template", &self.release, self.chart()], options, Some(values)).await.map_err(failure)
    }
}

fn failure(error: HelmError) -> Failure {
    match error {
        HelmError::Start(error) if error.kind() == ErrorKind::NotFound => {
            Failure::Other("this needs helm, which is not in $PATH: install Helm 3.13 or newer".into())
        }
        HelmError::Refused(why) => Failure::Refused(format!("Helm has failed: {why}")),
        other => Failure::other(other),
    }
}
