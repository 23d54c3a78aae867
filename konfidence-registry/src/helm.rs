//! The one place where the program `helm` is run, for pipelines and for applications.

use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use std::{env, fmt, fs, io};

use konfidence_sdk_core::helm::{MAX_BYTES, Release};
use konfidence_sdk_core::yaml;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command};
use tokio::time::sleep;

use crate::scratch::Scratch;

/// Maximum resident memory of one run, in MiB. It is sampled, so only the container's limit is a hard bound.
const MAX_MEMORY_MIB: u64 = 1024;
/// Time between two samples of the memory.
const SAMPLE: Duration = Duration::from_millis(50);
/// Maximum length of the error output that is kept, in bytes.
const MAX_ERROR: u64 = 16 << 10;

/// The program `helm`.
#[derive(Clone, Debug)]
pub struct HelmProgram {
    path: PathBuf,
    /// `None`: it is not confined.
    timeout: Option<Duration>,
}

/// Why Helm gave no output.
#[derive(Debug)]
#[non_exhaustive]
pub enum HelmError {
    /// The program is missing, or cannot be started.
    Start(io::Error),
    /// Helm has refused the chart or its values, with this message on one line.
    Refused(String),
    /// The output is larger than [`MAX_BYTES`].
    TooLarge,
    /// The run was stopped at a limit, or has failed for another reason.
    Other(String),
}

impl fmt::Display for HelmError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Start(error) => write!(f, "cannot start helm: {error}"),
            Self::Refused(why) => write!(f, "helm template failed: {why}"),
            Self::TooLarge => write!(f, "the chart renders more than {} MiB", MAX_BYTES >> 20),
            Self::Other(why) => f.write_str(why),
        }
    }
}

impl std::error::Error for HelmError {}

impl HelmProgram {
    /// Returns the program at `path`, or of that name in `$PATH`. It runs as it would in the caller's shell.
    pub fn at(path: impl Into<PathBuf>) -> Self {
        Self { path: path.into(), timeout: None }
    }

    /// Runs it without the environment, and within `timeout` and 1 GiB of memory, because a tenant's chart is a program.
    ///
    /// Its path has to be absolute then. [`confine_schemas`](konfidence_sdk_core::helm::confine_schemas) keeps it from making requests.
    #[must_use]
    pub fn confined(self, timeout: Duration) -> Self {
        Self { timeout: Some(timeout), ..self }
    }

    /// Returns the output of `helm template`, without the chart's tests. Dropping the future stops the program.
    pub async fn template(&self, release: &Release) -> Result<Vec<u8>, HelmError> {
        let unwritable = |error| {
            HelmError::Other(format!("cannot write the chart into {}: {error}; set TMPDIR", env::temp_dir().display()))
        };
        let folder = Scratch::new("helm").map_err(unwritable)?;
        fs::write(folder.path().join("chart.tgz"), &release.chart).map_err(unwritable)?;
        let child = self.command(folder.path(), release).spawn().map_err(HelmError::Start)?;
        let process = child.id();
        let run = finish(child, yaml::to_line(&release.values));
        let Some(timeout) = self.timeout else { return run.await };
        let limit = tokio::select! {
            ended = run => return ended,
            () = sleep(timeout) => format!("did not end within {} s", timeout.as_secs()),
            () = outgrows_memory(process) => format!("took more than {MAX_MEMORY_MIB} MiB of memory"),
        };
        Err(HelmError::Other(format!("helm template {limit}: check the chart for a loop")))
    }

    /// Returns the archive of a chart in a registry or a repository. `options` are those of `helm pull`, such as `--version=1.0.0`.
    pub async fn pull(&self, chart: &str, options: &[String]) -> Result<Vec<u8>, HelmError> {
        let failed = |error: io::Error| {
            HelmError::Other(format!("cannot keep the chart in {}: {error}", env::temp_dir().display()))
        };
        let folder = tempfile::tempdir().map_err(failed)?;
        let destination = format!("--destination={}", folder.path().display());
        self.run(&[&["pull".into(), destination], options, &["--".into(), chart.into()]].concat(), String::new())
            .await?;
        let archive = fs::read_dir(folder.path()).map_err(failed)?.flatten().next();
        fs::read(archive.ok_or_else(|| HelmError::Other("helm pull has fetched nothing".into()))?.path())
            .map_err(failed)
    }

    /// Runs any command of Helm, and returns its output. `input` is for what must not be in a list of arguments.
    pub async fn run(&self, arguments: &[String], input: String) -> Result<Vec<u8>, HelmError> {
        let mut command = Command::new(&self.path);
        command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
        finish(command.spawn().map_err(HelmError::Start)?, input).await
    }

    /// Returns the command for the chart in `folder`, which reads the values from its input.
    fn command(&self, mut folder: &Path, release: &Release) -> Command {
        let mut command = Command::new(&self.path);
        if self.timeout.is_some() {
            command.env_clear().current_dir(folder);
            // Helm spends a fifth of a short run on collecting garbage. Near the second value it collects as often as it has to.
            command.env("GOGC", "400").env("GOMEMLIMIT", "400MiB");
            // A message that names the chart is the same in every run, so a status that quotes it does not change.
            folder = Path::new(".");
        }
        command.args(["template", "--skip-tests", "--values=-"]).arg(format!("--namespace={}", release.namespace));
        command.args(release.include_crds.then_some("--include-crds"));
        command.args(release.skip_schema_validation.then_some("--skip-schema-validation"));
        command.args(release.capabilities.kube_version.iter().map(|version| format!("--kube-version={version}")));
        command.args(release.capabilities.api_versions.iter().map(|api| format!("--api-versions={api}")));
        command.args(&release.options);
        // The name may be a tenant's text, which must not be read as a flag.
        command.args(["--", &release.name]).arg(folder.join("chart.tgz"));
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
        command
    }
}

async fn finish(mut child: Child, values: String) -> Result<Vec<u8>, HelmError> {
    let sending = send(child.stdin.take(), values);
    let ((), output, errors) =
        tokio::try_join!(sending, read_output(child.stdout.take()), read_errors(child.stderr.take()))?;
    let status = child.wait().await.map_err(|error| HelmError::Other(format!("helm was lost: {error}")))?;
    if status.success() { Ok(output) } else { Err(failure(status, &errors)) }
}

async fn send(input: Option<ChildStdin>, values: String) -> Result<(), HelmError> {
    if let Some(mut input) = input {
        // Helm reads no values if it refuses the chart, and says why on its error output.
        _ = input.write_all(values.as_bytes()).await;
    }
    Ok(())
}

async fn read_output(output: Option<ChildStdout>) -> Result<Vec<u8>, HelmError> {
    let mut bytes = Vec::new();
    if let Some(output) = output {
        let read = output.take(MAX_BYTES as u64 + 1).read_to_end(&mut bytes).await;
        read.map_err(|error| HelmError::Other(format!("cannot read from helm: {error}")))?;
    }
    if bytes.len() > MAX_BYTES { Err(HelmError::TooLarge) } else { Ok(bytes) }
}

/// Returns the beginning of the error output, and discards the rest so that Helm is not blocked.
async fn read_errors(errors: Option<ChildStderr>) -> Result<String, HelmError> {
    let mut bytes = Vec::new();
    if let Some(mut errors) = errors {
        _ = (&mut errors).take(MAX_ERROR).read_to_end(&mut bytes).await;
        _ = tokio::io::copy(&mut errors, &mut tokio::io::sink()).await;
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// Returns Helm's message, without the warnings before it and without its advice to debug.
fn failure(status: ExitStatus, errors: &str) -> HelmError {
    let one_line = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    match errors.split_once("Error: ") {
        Some((_, rest)) => HelmError::Refused(one_line(rest.split("\n\nUse --debug").next().unwrap_or(rest))),
        None if errors.trim().is_empty() => HelmError::Other(format!("helm template ended with {status}")),
        None => HelmError::Other(format!("helm template ended with {status}: {}", one_line(errors))),
    }
}

/// Waits until the process has too much resident memory. Without `/proc` it waits for ever.
async fn outgrows_memory(process: Option<u32>) {
    let resident_kib = || {
        let status = fs::read_to_string(format!("/proc/{}/status", process?)).ok()?;
        status.split_once("VmRSS:")?.1.split_whitespace().next()?.parse::<u64>().ok()
    };
    while resident_kib().is_none_or(|kib| kib <= MAX_MEMORY_MIB << 10) {
        sleep(SAMPLE).await;
    }
}
