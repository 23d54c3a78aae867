//! A child process whose output is kept in a file.

use std::fs::{self, File};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus, Stdio};

use tempfile::NamedTempFile;

use crate::until;

/// A script that kills the process group in its argument when its standard input closes.
const SUPERVISE: &str = r#"read -r _; kill -KILL "-$1" 2>/dev/null"#;

/// A process that ends, with all that it has started, when this value is dropped or its holder dies.
#[derive(Debug)]
pub struct Process {
    child: Child,
    supervisor: Child,
    log: NamedTempFile,
}

impl Process {
    /// Starts `command`.
    pub fn start(command: &mut Command) -> Self {
        let log = NamedTempFile::new().expect("a file for the output");
        let output = || File::options().append(true).open(log.path()).expect("the file for the output");
        command.stdin(Stdio::null()).stdout(output()).stderr(output()).process_group(0);
        let child = command.spawn().unwrap_or_else(|error| panic!("{command:?} does not start: {error}"));
        let mut supervisor = Command::new("sh");
        supervisor
            .args(["-c", SUPERVISE, "supervisor", &child.id().to_string()])
            .stdin(Stdio::piped())
            .process_group(0);
        Self { child, supervisor: supervisor.spawn().expect("a shell"), log }
    }

    /// Returns all that it has printed.
    pub fn output(&self) -> String {
        fs::read_to_string(self.log.path()).unwrap_or_default()
    }

    /// Waits for a line that contains `text`, and returns the rest of that line.
    pub async fn after(&mut self, text: &str) -> String {
        until(async || {
            let (ended, output) = (self.child.try_wait().expect("its state"), self.output());
            let rest = output.split_once(text).and_then(|(_, rest)| rest.split_once('\n'));
            assert!(rest.is_some() || ended.is_none(), "it has ended without printing {text:?}:\n{output}");
            rest.map(|(line, _)| line.to_owned()).ok_or_else(|| format!("it has not printed {text:?}:\n{output}"))
        })
        .await
    }

    /// Sends a signal, such as `TERM`.
    pub fn signal(&self, name: &str) {
        let sent = Command::new("sh")
            .args(["-c", r#"kill -s "$1" "$2""#, "kill", name, &self.child.id().to_string()])
            .status();
        assert!(sent.is_ok_and(|status| status.success()), "the signal {name} is not sent");
    }

    /// Waits for its end.
    pub async fn ended(&mut self) -> ExitStatus {
        until(async || self.child.try_wait().expect("its state").ok_or_else(|| "it has not ended".to_owned())).await
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Waiting closes the supervisor's input.
        let _ = self.supervisor.wait();
        let _ = self.child.wait();
    }
}
