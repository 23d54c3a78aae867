//! Where a push comes from: its commit, its CI run and its user (D141).

use std::env;
use std::path::Path;
use std::process::Stdio;

use clap::Args;
use konfidence_types::pushes::Origin;
use tokio::process::Command;

use crate::cluster::Cluster;
use crate::name;

/// Maximum length of each text of an origin, in characters.
const MAX_TEXT: usize = 256;
const MAX_SUBJECT: usize = 72;

// No doc comment: clap would take it for the description of the command.
#[derive(Args)]
pub(super) struct OriginArgs {
    /// The commit that is recorded with the vector [default: that of the checkout or of the CI job]
    #[arg(long, value_name = "HASH", value_parser = name::text)]
    commit: Option<String>,

    /// The address of the CI run that is recorded with it [default: that of the job in GitHub, GitLab or Jenkins]
    #[arg(long, value_name = "URL", value_parser = name::text)]
    run_url: Option<String>,
}

/// Returns the first of these variables that has a value.
fn variable(names: &[&str]) -> Option<String> {
    names.iter().filter_map(|name| env::var(name).ok()).find(|value| !value.is_empty())
}

async fn git(folder: &Path, arguments: &[&str]) -> Option<String> {
    let mut git = Command::new("git");
    let output =
        git.current_dir(Path::new(".").join(folder)).args(arguments).stdin(Stdio::null()).output().await.ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Returns the web address of a remote of git, or of a CI run. A login in it is left out.
fn web_address(remote: &str) -> Option<String> {
    let (scheme, rest) = remote.split_once("://").unwrap_or(("", remote));
    let (authority, path) = rest.split_once(if scheme.is_empty() { ':' } else { '/' })?;
    let host = authority.rsplit('@').next().filter(|host| !host.is_empty() && !host.contains('/'))?;
    // The port of SSH is not that of the web server.
    let (scheme, host) = if scheme.starts_with("http") { (scheme, host) } else { ("https", host.split(':').next()?) };
    if let ("ssh.dev.azure.com", Some((project, name))) = (host, path.trim_start_matches("v3/").rsplit_once('/')) {
        return Some(format!("https://dev.azure.com/{project}/_git/{name}"));
    }
    // A host without a dot is an alias in the config of SSH.
    (host.contains('.') || remote.starts_with("http"))
        .then(|| format!("{scheme}://{host}/{}", path.trim_end_matches('/').trim_end_matches(".git")))
}

impl OriginArgs {
    /// Returns what the options, the checkout in `folder`, the CI system and the cluster say. Nothing of it is needed.
    pub(super) async fn read(&self, cluster: &Cluster, folder: &Path) -> Origin {
        let actor = variable(&["GITHUB_ACTOR", "GITLAB_USER_LOGIN", "BUILD_USER_ID"]);
        let caller = async { if actor.is_some() { None } else { cluster.caller().await.ok() } };
        let named = self.commit.as_deref().unwrap_or("HEAD");
        let show = ["show", "--no-patch", "--no-show-signature", "--format=%s", "--end-of-options", named, "--"];
        let (commit, subject, changes, remote, caller) = tokio::join!(
            git(folder, &["rev-parse", "HEAD"]),
            git(folder, &show),
            git(folder, &["--no-optional-locks", "status", "--porcelain", "--untracked-files=no"]),
            git(folder, &["remote", "get-url", "origin"]),
            caller
        );
        let of_github = variable(&["GITHUB_SERVER_URL"])
            .zip(variable(&["GITHUB_REPOSITORY"]))
            .map(|(server, name)| format!("{server}/{name}"));
        let run_of_github =
            of_github.as_ref().zip(variable(&["GITHUB_RUN_ID"])).map(|(home, id)| format!("{home}/actions/runs/{id}"));
        let repository = remote.and_then(|remote| web_address(&remote)).or(of_github).or(variable(&["CI_PROJECT_URL"]));
        let run = self.run_url.clone().or(run_of_github).or(variable(&["CI_JOB_URL", "BUILD_URL", "CIRCLE_BUILD_URL"]));

        let cut = |text: Option<String>| text.unwrap_or_default().chars().take(MAX_TEXT).collect();
        let mut origin = Origin::default();
        origin.modified = self.commit.is_none() && changes.is_some_and(|changes| !changes.is_empty());
        origin.commit =
            cut(self.commit.clone().or(commit).or(variable(&["GITHUB_SHA", "CI_COMMIT_SHA", "GIT_COMMIT"])));
        let subject = subject.or(variable(&["CI_COMMIT_TITLE"]).filter(|_| self.commit.is_none()));
        origin.subject = subject.unwrap_or_default().chars().take(MAX_SUBJECT).collect();
        origin.repository = cut(repository);
        origin.run = cut(run.and_then(|run| web_address(&run)));
        origin.by = cut(actor.or(caller));
        origin
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn d141_a_remote_becomes_a_web_address_without_its_login() {
        for remote in
            ["git@git.example:a/b.git", "ssh://git@git.example:22/a/b", "https://ci:secret@git.example/a/b.git/"]
        {
            assert_eq!(super::web_address(remote).as_deref(), Some("https://git.example/a/b"));
        }
        assert_eq!(["/srv/git/a:b", "git@work:a/b"].map(super::web_address), [None, None]);
    }
}
