//! Folders that Kustomize builds.

use std::io::{self, ErrorKind, Read, Seek};
use std::path::Path;
use std::process::{Command, Stdio};

use konfidence_sdk::application::Object;
use konfidence_sdk_application::format::MAX_BYTES;

use super::{below, check_link, too_large};
pub(crate) use crate::input::overlays::has_kustomization;
use crate::input::overlays::options;

/// Maximum length of the error output that is shown, in bytes.
const MAX_ERROR: u64 = 4096;

/// Builds `folder` with `kustomize`, or else with `kubectl`. No link may leave `root`. `home` has `konfidence.yaml`.
pub(super) fn build(folder: &Path, root: &Path, home: &Path) -> Result<Vec<Object>, String> {
    // Kustomize itself refuses a link to a file outside, but follows one to a folder.
    for link in below(root, 8).filter(|entry| entry.depth() > 0 && entry.path_is_symlink()) {
        if has_kustomization(link.path()) {
            check_link(link.path(), root)?;
        }
    }
    let origin = folder.display().to_string();
    let options = options(folder, home)?;
    for (program, subcommand) in [("kustomize", "build"), ("kubectl", "kustomize")] {
        let why = match run(Command::new(program).arg(subcommand).args(&options).arg(Path::new(".").join(folder))) {
            Ok(Ok(output)) => return Ok(Object::parse_all(&output, &origin)?),
            Ok(Err(why)) => why,
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            Err(error) => format!("cannot run {program}: {error}"),
        };
        if why.contains("unknown shorthand flag: 'c'") || why.contains("requires helm V3") {
            return Err(format!(
                "this {program} cannot run Helm 4 for the charts of {origin}: install kustomize 5.8.1 or newer"
            ));
        }
        let command = [&[program, subcommand], &options[..], &[&origin]].concat().join(" ");
        return Err(format!("Kustomize cannot build {origin}: {why}; correct that, until `{command}` works"));
    }
    Err(format!("{origin} needs kustomize or kubectl, and neither is in $PATH: install one"))
}

/// Returns what a program prints, or its own message on one line.
fn run(command: &mut Command) -> io::Result<Result<String, String>> {
    // With a file in place of this pipe, nothing can block while the output is read.
    let mut errors = tempfile::tempfile().map_err(io::Error::other)?;
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(errors.try_clone()?).spawn()?;
    let mut output = Vec::new();
    if let Some(stdout) = child.stdout.take() {
        stdout.take(MAX_BYTES as u64 + 1).read_to_end(&mut output)?;
    }
    if output.len() > MAX_BYTES {
        child.kill()?;
        child.wait()?;
        return Ok(Err(too_large("its output")));
    }
    if child.wait()?.success() {
        return Ok(Ok(String::from_utf8_lossy(&output).into_owned()));
    }
    let mut message = Vec::new();
    errors.rewind()?;
    errors.take(MAX_ERROR).read_to_end(&mut message)?;
    Ok(Err(String::from_utf8_lossy(&message).split_whitespace().collect::<Vec<_>>().join(" ")))
}
