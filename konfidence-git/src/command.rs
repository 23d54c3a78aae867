//! One run of `git`, and what its failure means.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use konfidence_sdk::git::{GitError, Remote};
use rustix::io::Errno;
use rustix::process::{Pid, Signal, WaitOptions, kill_process_group, waitpgid};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::Command;

const TIMEOUT: Duration = Duration::from_mins(2);
/// Maximum size of an output, and so of a file with a field.
pub(super) const MAX_OUTPUT: usize = 4 << 20;
const INHERITED: [&str; 6] = ["PATH", "https_proxy", "HTTPS_PROXY", "no_proxy", "NO_PROXY", "TMPDIR"];

const CREDENTIALS: &str = "the host does not accept the credentials; give the Secret a token that may read and push, as `konfidence setup` does from KONFIDENCE_GIT_TOKEN";
/// What git says about a request that has had no effect, and the remedy. It has no codes for these, and no rule depends on them.
const REFUSALS: [(&str, &str); 9] = [
    ("Authentication failed", CREDENTIALS),
    ("could not read Username", CREDENTIALS),
    ("error: 403", CREDENTIALS),
    ("error: 30", "the URL redirects; write the one that the host shows for cloning, with .git"),
    ("couldn't find remote ref", "the branch does not exist; push it, or correct its name"),
    ("not our ref", "the repository does not have this commit"),
    ("' not found", "the repository does not exist, or the token may not see it"),
    ("not appear to be a git repository", "the repository does not exist; correct its URL"),
    ("certificate", "the host's certificate is not trusted; add its CA to the Secret as ca.crt"),
];

/// What git says when it cannot write its own files.
const FULL_DISK: [&str; 3] = ["No space left on device", "Disk quota exceeded", "Out of diskspace"];

/// Returns the configuration. It is passed in the environment, because arguments are visible to other users.
fn settings(remote: &Remote, folder: &Path) -> Vec<(String, String)> {
    let credentials = &remote.credentials;
    let fixed = "remote.origin.promisor=true remote.origin.partialclonefilter=blob:none http.followRedirects=false gc.auto=0 \
                 maintenance.auto=false core.fsync=none core.quotePath=false gpg.format=ssh";
    let mut settings: Vec<_> =
        fixed.split(' ').filter_map(|it| it.split_once('=')).map(|(key, value)| (key.into(), value.into())).collect();
    settings.push(("remote.origin.url".into(), remote.url.clone()));
    if !credentials.password.is_empty() {
        let user = if credentials.username.is_empty() { "git" } else { &credentials.username };
        let header = format!("Authorization: Basic {}", STANDARD.encode(format!("{user}:{}", credentials.password)));
        settings.push(("http.extraHeader".into(), header));
    }
    let own = (!credentials.ca.is_empty()).then(|| folder.join("ca.crt").display().to_string());
    settings.extend(own.or(std::env::var("SSL_CERT_FILE").ok()).map(|file| ("http.sslCAInfo".into(), file)));
    settings
}

/// The process group of one run, with the helpers that git starts for HTTP. It is killed and reaped when this is dropped.
///
/// A `git` that fails or is killed does not wait for its helpers. In a container they then become this process's children.
struct Helpers(Pid);

impl Drop for Helpers {
    fn drop(&mut self) {
        let group = self.0;
        if kill_process_group(group, Signal::KILL).is_ok() {
            std::thread::spawn(
                move || while matches!(waitpgid(group, WaitOptions::empty()), Ok(_) | Err(Errno::INTR)) {},
            );
        }
    }
}

async fn drain(pipe: Option<impl AsyncRead + Unpin>, limit: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    if let Some(pipe) = pipe {
        _ = pipe.take(limit as u64).read_to_end(&mut bytes).await;
    }
    bytes
}

/// Returns the path of git. With a bare name and a cleared environment, each start would copy this process's page tables.
fn program() -> PathBuf {
    let is_program = |file: &PathBuf| {
        file.is_absolute() && file.metadata().is_ok_and(|it| it.is_file() && it.permissions().mode() & 0o111 != 0)
    };
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).map(|folder| folder.join("git")).find(is_program).unwrap_or_else(|| "git".into())
}

/// Returns an output that was read up to [`MAX_OUTPUT`] as text.
pub(super) fn text(output: Vec<u8>) -> Result<String, GitError> {
    if output.len() == MAX_OUTPUT {
        return Err(GitError::Refused("it has 4 MiB or more; move the version to a smaller file".into()));
    }
    String::from_utf8(output).map_err(|_| GitError::Refused("it is not UTF-8; save it so".into()))
}

/// Returns the first `limit` bytes of the output, or git's own failure. The outer error means that git was not run to its end.
pub(super) async fn run(
    remote: &Remote,
    folder: &Path,
    arguments: &[&str],
    input: &str,
    limit: usize,
) -> Result<Result<Vec<u8>, GitError>, GitError> {
    let mut command = Command::new(program());
    command.args(arguments).current_dir(folder).env_clear().kill_on_drop(true).process_group(0);
    command.envs(INHERITED.iter().filter_map(|name| Some((name, std::env::var_os(name)?))));
    command.envs([
        ("GIT_DIR", "."),
        ("GIT_CONFIG_NOSYSTEM", "1"),
        ("GIT_TERMINAL_PROMPT", "0"),
        ("GIT_LITERAL_PATHSPECS", "1"),
    ]);
    for (index, (key, value)) in settings(remote, folder).into_iter().enumerate() {
        command.env(format!("GIT_CONFIG_KEY_{index}"), key).env(format!("GIT_CONFIG_VALUE_{index}"), value);
        command.env("GIT_CONFIG_COUNT", (index + 1).to_string());
    }
    let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let mut child = child.map_err(|why| {
        GitError::Refused(format!("the program git cannot be run ({why}); install it, or use an image that has it"))
    })?;
    let _helpers = child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?)).map(Helpers);
    let stdin = child.stdin.take();
    let feeding = async move { stdin?.write_all(input.as_bytes()).await.ok() };
    let running = async {
        tokio::join!(feeding, drain(child.stdout.take(), limit), drain(child.stderr.take(), MAX_OUTPUT), child.wait())
    };
    let late = |_| GitError::Unavailable(format!("{} has not answered within two minutes", remote.url));
    let (_, output, errors, status) = tokio::time::timeout(TIMEOUT, running).await.map_err(late)?;
    if output.len() == limit || status.is_ok_and(|status| status.success()) {
        return Ok(Ok(output));
    }
    let is_of_disk = |line: &str| !line.starts_with("remote:") && FULL_DISK.iter().any(|sign| line.contains(sign));
    if String::from_utf8_lossy(&errors).lines().any(is_of_disk) {
        return Ok(Err(full_disk()));
    }
    let said =
        without_token(&String::from_utf8_lossy(&errors).split_whitespace().collect::<Vec<_>>().join(" "), remote);
    // With `--porcelain`, this flag marks a reference that was not updated. After a remote failure, that is not known.
    let output = without_token(&String::from_utf8_lossy(&output), remote);
    let summary = output.lines().find_map(|line| line.strip_prefix("!\t")?.split('\t').nth(1));
    if let Some(summary) = summary.filter(|summary| !summary.starts_with("[remote failure]")) {
        let remedy = "follow its rules, or set `pullRequest: true` for a protected branch";
        return Ok(Err(GitError::Rejected(format!(
            "{}: the host rejects the commit; {remedy} ({summary} {said})",
            remote.url
        ))));
    }
    Ok(Err(match REFUSALS.iter().find(|(sign, _)| said.contains(sign)) {
        Some((_, remedy)) => GitError::Refused(format!("{}: {remedy} ({said})", remote.url)),
        None if said.contains("error: 429") || said.contains("HTTP 429") => rate_limit(remote),
        None => GitError::Unavailable(format!("{} is not available: {said}", remote.url)),
    }))
}

/// Returns the error for a full disk. It names no file, so that all stages report the same.
pub(super) fn full_disk() -> GitError {
    let folder = std::env::temp_dir().display().to_string();
    GitError::DiskFull(format!("the disk with Konfidence's clones in {folder} is full; free some space, or enlarge it"))
}

/// Returns the error for a request that the host has refused for its rate limit.
pub(super) fn rate_limit(remote: &Remote) -> GitError {
    GitError::Unavailable(format!("{} has a rate limit for git, and is asked again in a minute", remote.url))
}

/// A host may repeat what it was sent.
pub(super) fn without_token(text: &str, remote: &Remote) -> String {
    let token = &remote.credentials.password;
    if token.is_empty() { text.into() } else { text.replace(token, "***") }
}
