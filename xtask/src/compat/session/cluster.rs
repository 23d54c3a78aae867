//! One `konfidence dev` of a session, with the programs that run beside it and a user's commands.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::Duration;

use real_apiserver::PATIENCE;
use serde_json::Value;

use crate::{TaskError, TaskResult, files, pattern, program};

pub(super) const POLL: Duration = Duration::from_millis(500);
/// Maximum number of polls for a state.
const POLLS: u128 = PATIENCE.as_millis() / POLL.as_millis();

/// A process that ends with this value.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        // Both fail only if it has ended.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub(super) struct Cluster {
    /// `konfidence dev`, then the programs beside it.
    processes: Vec<Running>,
    /// It has the kubeconfig, the data directory and the logs.
    pub(super) folder: PathBuf,
    /// The checkout, in which commands run.
    pub(super) root: PathBuf,
}

impl Cluster {
    pub(super) fn new(root: &Path, folder: PathBuf) -> TaskResult<Self> {
        fs::create_dir_all(&folder).map_err(files::failed(&folder))?;
        Ok(Self { processes: Vec::new(), folder, root: root.to_owned() })
    }

    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// Returns `konfidence dev` with `flags`, for this cluster's kubeconfig and data directory.
    pub(super) fn dev(&self, flags: &str) -> TaskResult<Command> {
        let mut dev = self.command(&format!("konfidence dev --listen=127.0.0.1:0 {flags}"))?;
        dev.arg("--kubeconfig").arg(self.file("kubeconfig")).arg("--data-dir").arg(self.file("data"));
        Ok(dev)
    }

    /// Returns a command whose environment names no cluster but this one.
    pub(super) fn command(&self, line: &str) -> TaskResult<Command> {
        let mut words = line.split(' ');
        let name = words.next().unwrap_or_default();
        let mut command =
            Command::new(if name.starts_with("konfidence") { program::built(name)? } else { name.into() });
        command.args(words).current_dir(&self.root).stdin(Stdio::null());
        command.env_clear().env("PATH", real_apiserver::tools::path());
        command.env("HOME", &self.folder).env("KUBECONFIG", self.file("kubeconfig"));
        Ok(command)
    }

    /// Starts a program, waits until its output matches `ready`, and returns the pattern's group.
    pub(super) fn start(&mut self, command: &mut Command, ready: &'static str) -> TaskResult<String> {
        let log = self.file(&format!("{}.log", self.processes.len()));
        let started = File::create(&log).and_then(|file| command.stdout(file.try_clone()?).stderr(file).spawn());
        let mut process = Running(started.map_err(files::failed(Path::new(command.get_program())))?);
        for _ in 0..POLLS {
            if let Some(found) = pattern(ready).captures(&files::read(&log)?) {
                self.processes.push(process);
                return Ok(found[1].to_owned());
            }
            if !matches!(process.0.try_wait(), Ok(None)) {
                break;
            }
            sleep(POLL);
        }
        Err(TaskError::new(format!("{} did not start: {}", program::line(command), files::read(&log)?)))
    }

    pub(super) fn run(&self, line: &str) -> TaskResult<String> {
        program::output(&mut self.command(line)?)
    }

    pub(super) fn json(&self, line: &str) -> TaskResult<Value> {
        let printed = self.run(&format!("{line} -o json"))?;
        serde_json::from_str(&printed).map_err(|error| TaskError::new(format!("{line}: {error}")))
    }

    pub(super) fn until(&self, line: &str, holds: impl Fn(&str) -> bool) -> TaskResult {
        self.work_until(|| Ok(()), line, holds)
    }

    /// Waits as [`until`](Self::until) does, and does `work` before each look.
    pub(super) fn work_until(
        &self,
        work: impl Fn() -> TaskResult,
        line: &str,
        holds: impl Fn(&str) -> bool,
    ) -> TaskResult {
        for _ in 0..POLLS {
            work()?;
            if self.run(line).is_ok_and(|shown| holds(&shown)) {
                return Ok(());
            }
            sleep(POLL);
        }
        Err(TaskError::new(format!("`{line}` never showed the expected state, but:\n{}", self.run(line)?)))
    }

    /// Kills the programs beside `konfidence dev`.
    pub(super) fn keep_only_dev(&mut self) {
        self.processes.truncate(1);
    }

    /// Writes all objects to `objects.json` as the server shows them, and kills it.
    pub(super) fn end(&mut self) -> TaskResult {
        let kinds = self.run("kubectl api-resources --verbs=list -o name")?;
        let all = self.run(&format!("kubectl get {} -A -o json", kinds.trim().replace('\n', ",")))?;
        self.processes.clear();
        files::write(&self.file("objects.json"), &all)
    }
}
