//! The team's own command: its dry runs, and its real run.
//!
//! Input that can be read only once is kept in memory, and each run gets a copy. The real run would otherwise deploy without it.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Seek, Write};
use std::os::fd::AsRawFd;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use konfidence_sdk_impact::forecast::{CommandLine, ForecastError, Program, Proposal, read_objects};
use konfidence_sdk_impact::object::Object;
use rustix::io::{FdFlags, fcntl_setfd};

use super::Fault;
use super::files::{STDIN, bytes_of, empty, manifests_in, objects_in};
use super::server::ApiServer;
use crate::failure::Failure;

const KUBECONFIG: &str = "KUBECONFIG";

pub(super) struct Deployment {
    line: CommandLine,
    /// The content of each input that can be read only once, by its path.
    kept: BTreeMap<String, Vec<u8>>,
}

/// A command, with the files that have to stay open until it has started.
struct Run {
    command: Command,
    _inputs: Vec<File>,
}

impl Deployment {
    pub(super) fn read(words: Vec<String>) -> Result<Self, Fault> {
        let line = CommandLine::parse(words)?;
        let mut kept = BTreeMap::new();
        let kubeconfig = kubeconfig_of(&line);
        for path in line.inputs().into_iter().chain(kubeconfig.as_deref()) {
            if is_read_once(path) && !kept.contains_key(path) {
                kept.insert(path.to_owned(), bytes_of(Path::new(path))?);
            }
        }
        Ok(Self { line, kept })
    }

    pub(super) async fn connect(&self) -> Result<ApiServer, Failure> {
        let mut connection = self.line.connection(|name| std::env::var(name).ok());
        let copy = kubeconfig_of(&self.line)
            .and_then(|path| self.kept.get(&path))
            .map(|bytes| in_memory(bytes))
            .transpose()
            .map_err(Failure::other)?;
        connection.kubeconfig = copy.as_ref().map(path_of).or(connection.kubeconfig);
        ApiServer::connect(connection).await
    }

    /// Returns what the command would apply. `namespace` is that of its connection.
    pub(super) async fn proposal(&self, namespace: &str) -> Result<Proposal, Fault> {
        if self.line.program() == Program::Helm {
            let outputs = if self.line.updates_dependencies() {
                async { Ok((self.dry_run().await?, self.dry_run().await?)) }.await
            } else {
                tokio::try_join!(self.dry_run(), self.dry_run())
            };
            let (first, second) = match outputs {
                Ok(outputs) => outputs,
                Err(fault) => return self.with_definitions(fault, namespace).await,
            };
            return Ok(self
                .line
                .helm_proposal([&first, &second], &std::env::var("HELM_DRIVER").unwrap_or_default())?);
        }
        let objects = self.manifests().await?;
        let dry_run = if self.line.prunes() { Some(self.dry_run().await) } else { None };
        let printed = match dry_run {
            Some(Err(fault)) if matches!(fault.failure, Failure::Usage(_)) => return Err(fault),
            // The dry runs of the single objects say why, and the forecast says that the pruning was not seen.
            other => other.and_then(Result::ok),
        };
        Ok(self.line.kubectl_proposal(objects, namespace, printed.as_deref())?)
    }

    /// Renders a first installation whose dry run has failed because it brings the definitions of its kinds. Any other fault stays.
    async fn with_definitions(&self, fault: Fault, namespace: &str) -> Result<Proposal, Fault> {
        let failure = ForecastError::of_program("the dry run", &fault.raw);
        if self.line.rendering_after(&failure).is_none() {
            return Err(fault);
        }
        let Run { command, _inputs } =
            self.prepare(|line| line.rendering_after(&failure).unwrap_or_default(), Stdio::null())?;
        Ok(self.line.rendered_proposal(&output_of(command.into(), "`helm template`").await?, namespace)?)
    }

    /// Replaces this process by the command, which so has its output, its signals and its exit code. Returns only a failure.
    pub(super) fn run(self) -> Failure {
        _ = io::stdout().flush();
        match self.prepare(|line| line.words().to_vec(), Stdio::inherit()) {
            Ok(mut run) => not_started(&self.line.words()[0], &run.command.exec()),
            Err(failure) => failure,
        }
    }

    async fn dry_run(&self) -> Result<String, Fault> {
        let Run { command, _inputs } = self.prepare(CommandLine::dry_run, Stdio::null())?;
        output_of(command.into(), "the dry run of the command").await
    }

    /// Returns the output of a dry run with other values, unless that fails.
    pub(super) async fn dry_run_with(&self, values: String) -> Option<String> {
        let Run { mut command, _inputs } = self.prepare(CommandLine::dry_run_with_values, Stdio::null()).ok()?;
        command.stdin(in_memory(values.as_bytes()).ok()?);
        output_of(command.into(), "").await.ok()
    }

    /// Returns the command that `words_of` makes of the line, with its own copy of each kept input.
    fn prepare(&self, words_of: impl Fn(&CommandLine) -> Vec<String>, mut stdin: Stdio) -> Result<Run, Failure> {
        let mut line = self.line.clone();
        let mut copies = Vec::new();
        let mut variables = Vec::new();
        for (path, bytes) in &self.kept {
            let failed = |error: io::Error| Failure::Other(format!("cannot keep {path} for a further run: {error}"));
            let copy = in_memory(bytes).map_err(failed)?;
            if path == STDIN {
                stdin = copy.into();
            } else {
                fcntl_setfd(&copy, FdFlags::empty()).map_err(|error| failed(error.into()))?;
                line = line.with_input(path, &path_of(&copy));
                variables.extend(
                    std::env::var(KUBECONFIG).is_ok_and(|own| own == *path).then(|| (KUBECONFIG, path_of(&copy))),
                );
                copies.push(copy);
            }
        }
        let words = words_of(&line);
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]).envs(variables).stdin(stdin);
        Ok(Run { command, _inputs: copies })
    }

    /// Reads the objects of `kubectl apply` as that does.
    async fn manifests(&self) -> Result<Vec<Object>, Fault> {
        let mut objects = Vec::new();
        let mut source = "";
        let kustomization = self.line.kustomization();
        if let Some([program, arguments @ .., folder]) = kustomization.as_deref() {
            let mut command = tokio::process::Command::new(program);
            command.args(arguments).arg(folder).stdin(Stdio::null());
            objects = read_objects(
                &output_of(command, &format!("`kubectl kustomize {folder}`")).await?,
                &format!("{}/", folder.trim_end_matches('/')),
            )?;
            source = folder;
        }
        for path in self.line.inputs() {
            source = path;
            if let Some(bytes) = self.kept.get(path) {
                objects.extend(objects_in(bytes, Path::new(path))?);
                continue;
            }
            for file in self.files_of(path)? {
                objects.extend(objects_in(&bytes_of(&file)?, &file)?);
            }
        }
        if objects.is_empty() { Err(empty(Path::new(source)).into()) } else { Ok(objects) }
    }

    /// Returns the files of one `-f`, which is a file, a folder or a pattern.
    fn files_of(&self, input: &str) -> Result<Vec<PathBuf>, Failure> {
        let matches = glob::glob(input).into_iter().flatten().flatten().filter(|_| !Path::new(input).exists());
        let mut paths: Vec<_> = matches.collect();
        if paths.is_empty() {
            paths.push(input.into());
        }
        let depth = if self.line.is_recursive() { usize::MAX } else { 1 };
        let mut files = Vec::new();
        for path in paths {
            files.extend(if path.is_dir() { manifests_in(&path, depth)? } else { vec![path] });
        }
        Ok(files)
    }
}

/// Returns what a program prints. Its errors may quote values, so they are classified. `run` names it for a user.
pub(super) async fn output_of(mut command: tokio::process::Command, run: &str) -> Result<String, Fault> {
    let program = command.as_std().get_program().to_string_lossy().into_owned();
    let output = command.kill_on_drop(true).output().await.map_err(|error| not_started(&program, &error))?;
    if !output.status.success() {
        return Err(ForecastError::of_program(run, &String::from_utf8_lossy(&output.stderr)).into());
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn kubeconfig_of(line: &CommandLine) -> Option<String> {
    line.connection(|_| None).kubeconfig.or_else(|| std::env::var(KUBECONFIG).ok())
}

fn path_of(file: &File) -> String {
    format!("/dev/fd/{}", file.as_raw_fd())
}

fn not_started(program: &str, error: &io::Error) -> Failure {
    Failure::Other(match error.kind() {
        ErrorKind::NotFound => format!("{program} was not found: install it, or add its folder to $PATH"),
        _ => format!("cannot run {program}: {error}"),
    })
}

/// A path below `/dev` may name the standard input, which a dry run does not get, even if that is a file.
fn is_read_once(path: &str) -> bool {
    let is_stream = fs::metadata(path).is_ok_and(|metadata| !metadata.is_file() && !metadata.is_dir());
    path == STDIN
        || is_stream
        || ["/dev/stdin", "/dev/fd/", "/proc/self/fd/"].iter().any(|start| path.starts_with(start))
}

/// Returns a file without a name. Only Linux has such files in memory.
fn in_memory(bytes: &[u8]) -> io::Result<File> {
    #[cfg(target_os = "linux")]
    let mut file = File::from(rustix::fs::memfd_create("input", rustix::fs::MemfdFlags::CLOEXEC)?);
    #[cfg(not(target_os = "linux"))]
    let mut file = tempfile::tempfile()?;
    file.write_all(bytes)?;
    file.rewind()?;
    Ok(file)
}
