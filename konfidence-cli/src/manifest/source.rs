//! Files, folders and standard input, read as text.

use std::fmt::Display;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use crate::failure::Failure;
pub(crate) use crate::input::decode;

/// Maximum size of a file, in MiB: twice what an API server accepts for one object.
const MAX_MIB: u64 = 6;

/// The path that stands for standard input.
const STDIN: &str = "-";

/// Files that mark a folder as the input of another program, each with the program and its command.
const MARKS: [(&str, &str, &str); 3] = [
    ("kustomization.yaml", "kustomize", "kubectl kustomize"),
    ("kustomization.yml", "kustomize", "kubectl kustomize"),
    ("Chart.yaml", "Helm", "helm template"),
];

/// Returns the name of a path for messages.
pub(super) fn name(path: &Path) -> String {
    if path == Path::new(STDIN) { "standard input".into() } else { path.display().to_string() }
}

fn failed(path: &Path, why: impl Display) -> Failure {
    Failure::Other(format!("{}: {why}", name(path)))
}

/// Returns the remedy for a folder whose manifests `command` renders.
pub(super) fn pipe_in(command: &str, folder: impl Display) -> String {
    format!(
        "pipe its output in, with `{command} {folder} | konfidence dev --apply -` or into `konfidence upgrade preview -f -`"
    )
}

/// Returns the path if it is a file, else the manifests in the folder by name.
pub(super) fn files(path: &Path) -> Result<Vec<PathBuf>, Failure> {
    let unreadable = |error: io::Error| failed(path, error);
    if path == Path::new(STDIN) || !fs::metadata(path).map_err(unreadable)?.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    if let Some((mark, program, command)) = MARKS.iter().find(|(mark, ..)| path.join(mark).is_file()) {
        let remedy = pipe_in(command, path.display());
        return Err(failed(path, format!("the folder has a {mark}, so it is for {program}: {remedy}")));
    }
    let mut files = Vec::new();
    for entry in fs::read_dir(path).map_err(unreadable)? {
        let file = entry.map_err(unreadable)?.path();
        let extension = file.extension().and_then(|extension| extension.to_str());
        if matches!(extension, Some("yaml" | "yml" | "json")) && !file.is_dir() {
            files.push(file);
        }
    }
    files.sort();
    if files.is_empty() {
        return Err(failed(path, "the folder has no .yaml, .yml or .json files"));
    }
    Ok(files)
}

/// Returns the text of a file or of standard input.
pub(crate) fn read(file: &Path) -> Result<String, Failure> {
    let is_stdin = file == Path::new(STDIN);
    let opened: Box<dyn Read> = if is_stdin {
        Box::new(io::stdin())
    } else {
        Box::new(fs::File::open(file).map_err(|error| failed(file, error))?)
    };
    let (mut bytes, max_bytes) = (Vec::new(), MAX_MIB << 20);
    // The size of a pipe's content is known only by reading it.
    opened.take(max_bytes + 1).read_to_end(&mut bytes).map_err(|error| failed(file, error))?;
    if bytes.len() as u64 > max_bytes {
        return Err(failed(file, format!("a file of manifests may have at most {MAX_MIB} MiB: split it")));
    }
    let text = decode(&bytes).map_err(|why| failed(file, format!("{why}: save the file as UTF-8")))?;
    if is_stdin && text.trim().is_empty() {
        // A command before this one in the pipeline has probably failed.
        return Err(failed(file, "it is empty: check the command that writes it, and name `-` only once"));
    }
    Ok(text)
}
