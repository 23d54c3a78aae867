//! A run of `helm` or `kustomize`.

use std::io::{ErrorKind, Read, Seek, Write};
use std::process::{Command, Stdio};

use konfidence_sdk::registry::application::MAX_BYTES;

use super::too_large;

/// Why a program gave no output.
pub(super) enum Fault {
    Missing,
    /// Its own message, on one line.
    Failed(String),
}

/// Runs `command` with `input`, and returns what it prints.
pub(super) fn run(command: &mut Command, input: &str) -> Result<String, Fault> {
    let name = command.get_program().to_string_lossy().into_owned();
    let failed = |error: std::io::Error| Fault::Failed(format!("cannot run {name}: {error}"));
    // With files in place of two of the pipes, nothing can block while the output is read.
    let (mut stdin, mut stderr) = (tempfile::tempfile().map_err(failed)?, tempfile::tempfile().map_err(failed)?);
    stdin.write_all(input.as_bytes()).and_then(|()| stdin.rewind()).map_err(failed)?;
    let spawned = command.stdin(stdin).stdout(Stdio::piped()).stderr(stderr.try_clone().map_err(failed)?).spawn();
    let mut child = spawned.map_err(|it| if it.kind() == ErrorKind::NotFound { Fault::Missing } else { failed(it) })?;
    let mut output = Vec::new();
    let read = child.stdout.take().map_or(Ok(0), |stdout| stdout.take(MAX_BYTES as u64 + 1).read_to_end(&mut output));
    if output.len() > MAX_BYTES {
        let _ = (child.kill(), child.wait());
        return Err(Fault::Failed(too_large(&"its output")));
    }
    if read.and(child.wait()).map_err(failed)?.success() {
        return Ok(String::from_utf8_lossy(&output).into_owned());
    }
    let mut message = Vec::new();
    stderr.rewind().and_then(|()| stderr.take(4096).read_to_end(&mut message)).map_err(failed)?;
    let message = String::from_utf8_lossy(&message).replace("Use --debug flag to render out invalid YAML", "");
    Err(Fault::Failed(message.split_whitespace().collect::<Vec<_>>().join(" ")))
}
