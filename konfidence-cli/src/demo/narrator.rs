//! The output of the demo: titles, and commands with what they print.

use std::fmt::Display;
use std::io::IsTerminal;
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;
use tokio::time::sleep;

use crate::failure::Failure;
use crate::format::{data, say, say_lines};

/// Prints what happens, with pauses to read it.
pub(super) struct Narrator {
    /// URL of the server that the commands are sent to.
    server: String,
    pace: Duration,
    chapter: usize,
}

impl Narrator {
    /// Returns a narrator that pauses for `pace` before each chapter, and for half of it in each command.
    pub(super) fn new(server: String, pace: Duration) -> Self {
        Self { server, pace, chapter: 0 }
    }

    /// Begins the next chapter.
    pub(super) async fn chapter(&mut self, title: &'static str, text: &'static str) -> Result<(), Failure> {
        sleep(self.pace).await;
        self.chapter += 1;
        heading(format!("{}. {title}", self.chapter))?;
        tell(text)
    }

    /// Runs this program with `arguments` against the server, and prints the command and its output.
    pub(super) async fn run(&self, arguments: &str) -> Result<(), Failure> {
        self.show(arguments, 0, |command| _ = command.args(["--server", &self.server])).await
    }

    /// Returns a narrator whose commands go to another server.
    pub(super) fn at(&self, server: String) -> Self {
        Self { server, ..*self }
    }

    /// Runs a command that may need git in `folder`, and expects the exit `code`.
    pub(super) async fn run_in(&self, folder: &std::path::Path, arguments: &str, code: i32) -> Result<(), Failure> {
        let path = std::env::var_os("PATH").map(|path| ("PATH", path));
        self.show(arguments, code, |command| {
            _ = command.current_dir(folder).envs(path).args(["--server", &self.server]);
        })
        .await
    }

    /// Does the same in a folder with these `files`, for a command that needs no server and is to exit with `code`.
    pub(super) async fn run_on(&self, files: &[(&str, &str)], arguments: &str, code: i32) -> Result<(), Failure> {
        let folder = tempfile::tempdir().map_err(Failure::other)?;
        for (name, text) in files {
            std::fs::write(folder.path().join(name), text).map_err(Failure::other)?;
        }
        self.run_offline(folder.path(), arguments, code).await
    }

    /// Runs a command that needs no server in `folder`.
    pub(super) async fn run_offline(
        &self,
        folder: &std::path::Path,
        arguments: &str,
        code: i32,
    ) -> Result<(), Failure> {
        let path = std::env::var_os("PATH").map(|path| ("PATH", path));
        self.show(arguments, code, |command| _ = command.current_dir(folder).envs(path)).await
    }

    async fn show(&self, arguments: &str, code: i32, prepare: impl FnOnce(&mut Command)) -> Result<(), Failure> {
        let failed = |why: &dyn Display| Failure::Other(format!("the demo cannot run `konfidence {arguments}`: {why}"));
        say(format!("   $ konfidence {arguments}"))?;
        let mut command = Command::new(std::env::current_exe().map_err(|error| failed(&error))?);
        // The user's kubeconfig, proxies and logins are not meant for this server.
        prepare(command.env_clear().args(arguments.split(' ')));
        let (ended, ()) = tokio::join!(command.stdin(Stdio::null()).kill_on_drop(true).output(), sleep(self.pace / 2));
        let ended = ended.map_err(|error| failed(&error))?;
        if ended.status.code() != Some(code) {
            return Err(failed(&format_args!("{}: {}", ended.status, String::from_utf8_lossy(&ended.stderr).trim())));
        }
        String::from_utf8_lossy(&ended.stdout).lines().try_for_each(|line| say(format!("     {line}").trim_end()))
    }
}

/// Prints an empty line and a title, which is bold on a terminal.
pub(super) fn heading(title: impl Display) -> Result<(), Failure> {
    if crate::format::is_colored(std::io::stdout().is_terminal(), std::env::var_os("NO_COLOR")) {
        return data(format!("\n\u{1b}[1m{title}\u{1b}[0m"));
    }
    say_lines(&format!("\n{title}"))
}

/// Prints the lines of `text` below a title.
pub(super) fn tell(text: &str) -> Result<(), Failure> {
    text.lines().try_for_each(|line| say(format!("   {line}")))
}

/// Prints something that the demo did or observed without a command.
pub(super) fn report(fact: impl Display) -> Result<(), Failure> {
    say(format!("   > {fact}"))
}

/// Returns the word by which a shell runs this program. After `cargo run` its name alone would not be found.
pub(super) fn program() -> String {
    let word = std::env::args_os().next().and_then(|word| word.into_string().ok());
    let word = word.filter(|word| !word.is_empty()).unwrap_or_else(|| "konfidence".to_owned());
    if word.chars().all(|letter| letter.is_ascii_alphanumeric() || "/._-+".contains(letter)) {
        return word;
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}
