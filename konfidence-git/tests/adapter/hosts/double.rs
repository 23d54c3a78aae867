//! What the doubles of GitHub and GitLab share: a real repository behind git's own HTTP server, its pull requests, and a log.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::Write;
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, MutexGuard};

use axum::Router;
use axum::body::Bytes;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use konfidence_sdk::git::Remote;
use serde_json::{Value, json};

use super::{github, gitlab};

const SET_UP: &str = r"git init -qb main work; cd work; mkdir conformance; echo a >conformance/values.yaml; echo a >other.yaml
    git add .; git commit -qm begin; git branch protected; git clone -q --bare . ../r.git; cd ../r.git
    git config http.receivepack true; git config uploadpack.allowFilter true; mkdir -p hooks
    printf '#!/bin/sh\n! grep -q refs/heads/protected' >hooks/pre-receive; chmod +x hooks/pre-receive";

#[derive(Clone)]
pub(super) struct Pull {
    pub(super) number: usize,
    pub(super) branch: String,
    pub(super) base: String,
    pub(super) is_closed: bool,
    pub(super) merge_commit: Option<String>,
    pub(super) description: Value,
}

/// One request to the API, with its answer.
pub(super) struct Logged {
    pub(super) method: Method,
    pub(super) uri: Uri,
    pub(super) body: Value,
    pub(super) status: u16,
    pub(super) answer: Value,
}

/// The switches of a test.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a switch of a test")]
pub(super) struct Settings {
    pub(super) lacks_review: bool,
    /// Whether a check that is not required fails, or the pipeline waits for a manual job.
    pub(super) has_optional_failure: bool,
    /// Whether the API refuses everything for a rate limit, and names no end of that.
    pub(super) has_secondary_limit: bool,
    pub(super) lacks_permission_for_statuses: bool,
    /// Whether a classic protection forbids the methods that the settings prefer.
    pub(super) has_hidden_rule: bool,
    pub(super) has_scheduled_merge: bool,
    /// GitHub's further rules for the branch `protected`.
    pub(super) rules: Vec<Value>,
    /// Its rules for every branch.
    pub(super) rules_for_all: Vec<Value>,
    /// GitLab's push rules. `None`: its edition has none.
    pub(super) push_rule: Option<Value>,
    /// Whether git's own requests are refused for a rate limit.
    pub(super) limits_git: bool,
    pub(super) git_requests: usize,
    /// How many merges GitHub refuses after each one, because it has not caught up with the branch.
    pub(super) busy_after_merge: usize,
    pub(super) busy_for: usize,
    /// The pull request that changes a workflow, which an App may not merge.
    pub(super) changes_workflow: usize,
    /// What GitLab's pipelines differ in. One with a `status` has no job.
    pub(super) pipeline: Option<Value>,
    /// The number of requests that others have sent with the same token in this hour.
    pub(super) used_requests: usize,
}

pub(super) struct Repository {
    folder: tempfile::TempDir,
    /// The heads of the branches, as of the last push or merge.
    heads: BTreeMap<String, String>,
    /// Whether the second commit lacks the first.
    behind: BTreeMap<[String; 2], bool>,
    pub(super) settings: Settings,
    pub(super) pulls: Vec<Pull>,
    /// The state of `konfidence/gates`, by commit on GitHub and by pipeline on GitLab.
    pub(super) statuses: BTreeMap<String, String>,
    /// On GitLab, the number and the head of the merge request of each pipeline. Its id is its position.
    pub(super) pipelines: Vec<(usize, String)>,
    pub(super) log: Vec<Logged>,
}

impl Repository {
    fn sh(&self, script: &str) -> String {
        let mut shell = Command::new("sh");
        let names = ["GIT_AUTHOR_NAME", "GIT_AUTHOR_EMAIL", "GIT_COMMITTER_NAME", "GIT_COMMITTER_EMAIL"];
        shell.args(["-ec", script]).current_dir(self.folder.path()).envs(names.map(|name| (name, "host")));
        let output = shell.env("HOME", self.folder.path()).output().unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
        String::from_utf8(output.stdout).unwrap().trim().into()
    }

    fn read_heads(&mut self) {
        let listed = self.sh("git -C r.git for-each-ref --format='%(refname:lstrip=2) %(objectname)'");
        self.heads =
            listed.lines().filter_map(|line| line.split_once(' ')).map(|(name, id)| (name.into(), id.into())).collect();
    }

    pub(super) fn head(&self, branch: &str) -> String {
        self.heads[branch].clone()
    }

    pub(super) fn is_behind(&mut self, pull: &Pull) -> bool {
        let commits = [self.head(&pull.base), self.head(&pull.branch)];
        if !self.behind.contains_key(&commits) {
            let count = self.sh(&format!("git -C r.git rev-list --count {} --not {}", commits[0], commits[1]));
            self.behind.insert(commits.clone(), count != "0");
        }
        pull.base == "protected" && self.behind[&commits]
    }

    /// Gives `branch` a commit with the changes of both branches of `pull`, and these branches as its parents.
    pub(super) fn combine(&mut self, pull: &Pull, branch: &str, parents: &[&str]) -> String {
        let parents = parents.join(" -p ");
        let tree = format!("$(git merge-tree --write-tree {} {})", pull.base, pull.branch);
        self.sh(&format!(
            "cd r.git; git update-ref refs/heads/{branch} $(git commit-tree -m merge -p {parents} {tree})"
        ));
        self.read_heads();
        self.head(branch)
    }

    pub(super) fn open(&mut self, branch: &Value, base: &Value) -> Pull {
        let [branch, base] = [branch, base].map(|name| name.as_str().unwrap().to_owned());
        self.pulls.push(Pull {
            number: self.pulls.len() + 1,
            branch,
            base,
            is_closed: false,
            merge_commit: None,
            description: Value::Null,
        });
        self.pulls[self.pulls.len() - 1].clone()
    }

    pub(super) fn merge(&mut self, pull: &Pull) -> String {
        let commit = self.combine(pull, &pull.base, &[&pull.base]);
        self.pulls[pull.number - 1] = Pull { is_closed: true, merge_commit: Some(commit.clone()), ..pull.clone() };
        commit
    }

    /// Returns the number of requests that count against GitHub's limit.
    pub(super) fn counted(&self) -> usize {
        self.log.iter().filter(|logged| logged.status != 304).count()
    }

    fn serve_git(&mut self, method: &Method, uri: &Uri, headers: &HeaderMap, body: &[u8]) -> Response {
        self.settings.git_requests += 1;
        if self.settings.limits_git {
            return (StatusCode::TOO_MANY_REQUESTS, "Retry later\n").into_response();
        }
        let mut backend = Command::new("git");
        backend.arg("http-backend").env("GIT_PROJECT_ROOT", self.folder.path()).env("GIT_HTTP_EXPORT_ALL", "1");
        backend
            .env("PATH_INFO", uri.path().trim_start_matches("/o"))
            .env("QUERY_STRING", uri.query().unwrap_or_default());
        backend.env("REQUEST_METHOD", method.as_str()).env("HOME", self.folder.path());
        for (header, variable) in [
            ("content-type", "CONTENT_TYPE"),
            ("git-protocol", "GIT_PROTOCOL"),
            ("content-encoding", "HTTP_CONTENT_ENCODING"),
        ] {
            backend.envs(headers.get(header).map(|value| (variable, value.to_str().unwrap())));
        }
        let mut child = backend.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(body).unwrap();
        let output = child.wait_with_output().unwrap().stdout;
        if uri.path().ends_with("git-receive-pack") {
            self.read_heads();
        }
        let (head, content) = output.split_at(output.windows(4).position(|bytes| bytes == b"\r\n\r\n").unwrap() + 4);
        let content_type =
            str::from_utf8(head).unwrap().lines().find_map(|line| line.strip_prefix("Content-Type: ")).unwrap();
        ([("content-type", content_type.to_owned())], content.to_vec()).into_response()
    }

    fn serve_api(&mut self, method: Method, uri: Uri, headers: &HeaderMap, body: &[u8]) -> Response {
        let body: Value = serde_json::from_slice(body).unwrap_or_default();
        let query = uri.query().unwrap_or_default().replace("%2F", "/").replace("%3A", ":");
        let query: BTreeMap<_, _> = query.split('&').filter_map(|pair| pair.split_once('=')).collect();
        let is_gitlab = uri.path().starts_with("/api/v4/");
        let path: Vec<_> = uri.path().split('/').skip(2).filter(|part| !["v3", "v4"].contains(part)).collect();
        let (mut status, answer) = match (is_gitlab, self.settings.has_secondary_limit) {
            (false, false) => github::answer(self, method.as_str(), &path, &query, &body),
            (true, false) => gitlab::answer(self, method.as_str(), &path, &query, &body),
            (false, true) => (403, json!({"message": "You have exceeded a secondary rate limit."})),
            (true, true) => (429, json!({"message": "Retry later"})),
        };
        let mut hasher = DefaultHasher::new();
        answer.hash(&mut hasher);
        let etag = format!("W/\"{:x}\"", hasher.finish());
        if status == 200 && headers.get("if-none-match").is_some_and(|known| *known == *etag) {
            status = 304;
        }
        let text = if status == 304 { String::new() } else { answer.to_string() };
        self.log.push(Logged { method, uri, body, status, answer });
        let fields = [
            ("etag", etag),
            ("github-authentication-token-expiration", "2027-02-03 00:00:00 UTC".into()),
            ("x-ratelimit-limit", "5000".into()),
            ("x-ratelimit-remaining", (5000 - self.settings.used_requests - self.counted()).to_string()),
            ("x-ratelimit-reset", "9999999999".into()),
        ];
        (StatusCode::from_u16(status).unwrap(), fields, text).into_response()
    }
}

/// A host with one repository, whose branch `protected` takes only pull requests that are up to date and pass the gates.
pub(super) struct Double {
    repository: Arc<Mutex<Repository>>,
    pub(super) main: Remote,
    pub(super) protected: Remote,
}

impl Double {
    pub(super) async fn start(provider: &str) -> Self {
        let (heads, behind, settings, pulls, statuses, pipelines, log) = Default::default();
        let folder = tempfile::tempdir().unwrap();
        let mut repository = Repository { folder, heads, behind, settings, pulls, statuses, pipelines, log };
        repository.sh(SET_UP);
        repository.read_heads();
        let repository = Arc::new(Mutex::new(repository));
        let served = repository.clone();
        let handler = move |method: Method, uri: Uri, headers: HeaderMap, body: Bytes| async move {
            let mut repository = served.lock().unwrap();
            if uri.path().starts_with("/api/") {
                repository.serve_api(method, uri, &headers, &body)
            } else {
                repository.serve_git(&method, &uri, &headers, &body)
            }
        };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let host = listener.local_addr().unwrap().to_string();
        tokio::spawn(axum::serve(listener, Router::new().fallback(handler)).into_future());
        let [main, protected] = ["main", "protected"].map(|branch| {
            let mut remote = Remote::new(format!("http://{host}/o/r.git"), branch);
            (remote.credentials.provider, remote.credentials.password) = (provider.into(), "secret".into());
            remote
        });
        Self { repository, main, protected }
    }

    pub(super) fn repository(&self) -> MutexGuard<'_, Repository> {
        self.repository.lock().unwrap()
    }
}
