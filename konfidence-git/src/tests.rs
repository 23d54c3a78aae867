//! The requests to each host's API. The transcripts follow `@octokit/openapi` 24.0.0 (github.com and Enterprise Server 3.17
//! to 3.19), `@octokit/graphql-schema` 16.0.0, GitLab's `openapi_v2.yaml` of March 2025, and `swagger.v1.json` of Gitea 1.25.5.
//! Check a request against those when it changes.

use std::process::Command;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use konfidence_sdk::git::PullRequestState::{self, Closed, Conflicting, Merged, Open};
use konfidence_sdk::git::{Commit, Git, GitError, PullRequest, Remote};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use super::GitProgram;

const GITHUB: &str = r#"POST /api/v3/repos/o/r/pulls {"title":"T","body":"\n    B","head":"b","base":"main"} => 201 {"number":7,"html_url":"u","head":{"sha":"c"},"state":"open","mergeable":null}
GET /api/v3/repos/o/r/pulls?head=o%3Ab&state=all => 200 [{"number":7,"html_url":"u","head":{"sha":"c","ref":"b","repo":{"id":1}},"base":{"ref":"main","repo":{"id":1}},"state":"closed","merged_at":"2026-01-01T00:00:00Z"}]
GET /api/v3/repos/o/r/pulls/7 => 200 {"number":7,"html_url":"u","head":{"sha":"c","ref":"b"},"base":{"ref":"main"},"state":"open","mergeable":false}
GET /api/v3/repos/o/r/pulls/7 => 200 {"number":7,"html_url":"u","head":{"sha":"c","ref":"b"},"base":{"ref":"main"},"state":"closed","merged_at":null}
GET /api/v3/repos/o/r/pulls/7 => 200 {"number":7,"head":{"ref":"strangers"},"base":{"ref":"main"},"state":"open"}
GET /api/v3/repos/o/r/pulls/7 => 404 {}
GET /api/v3/repos/o/r/pulls?head=o%3Ab&state=all => 200 []
POST /api/v3/repos/o/r/statuses/c {"state":"pending","context":"konfidence/gates","description":"A gate has closed"} => 201 {}
GET /api/v3/repos/o/r/pulls/7 => 200 {"mergeable_state":"has_hooks"}
GET /api/v3/repos/o/r => 200 {"allow_squash_merge":false,"allow_merge_commit":true}
GET /api/v3/repos/o/r/rules/branches/main?per_page=100 => 404 {}
PUT /api/v3/repos/o/r/pulls/7/merge {"sha":"c","merge_method":"merge"} => 200 {}
GET /api/v3/repos/o/r/pulls/7 => 200 {"mergeable_state":"blocked","node_id":"N"}
POST /api/graphql {"query":"query($id: ID!) { node(id: $id) { ... on PullRequest { reviewDecision } } }","variables":{"id":"N"}} => 200 {}
GET /api/v3/repos/o/r/rules/branches/main?per_page=100 => 200 []
GET /api/v3/repos/o/r/pulls/7 => 200 {"auto_merge":{},"node_id":"N"}
POST /api/graphql {"query":"mutation($input: DisablePullRequestAutoMergeInput!) { disablePullRequestAutoMerge(input: $input) { clientMutationId } }","variables":{"input":{"pullRequestId":"N"}}} => 200 {"errors":[{"message":"not with secret"}]}
PATCH /api/v3/repos/o/r/pulls/7 {"state":"closed"} => 403 {"message":"API rate limit exceeded"}"#;

const GITLAB: &str = r#"POST /api/v4/projects/g%2Fo%2Fr/merge_requests {"title":"T","description":"\n    B","source_branch":"b","target_branch":"main","remove_source_branch":true} => 201 {"iid":7,"web_url":"u","sha":"c","state":"opened"}
GET /api/v4/projects/g%2Fo%2Fr/merge_requests?source_branch=b&state=all => 200 [{"iid":8,"source_branch":"b","target_branch":"main","source_project_id":2,"target_project_id":1},{"iid":7,"web_url":"u","sha":"c","state":"merged","source_branch":"b","target_branch":"main"}]
GET /api/v4/projects/g%2Fo%2Fr/merge_requests/7 => 200 {"iid":7,"web_url":"u","sha":"c","state":"opened","has_conflicts":true,"source_branch":"b","target_branch":"main"}
GET /api/v4/projects/g%2Fo%2Fr/merge_requests/7 => 200 {"iid":7,"web_url":"u","sha":"c","state":"closed","source_branch":"b","target_branch":"main"}
GET /api/v4/projects/g%2Fo%2Fr/merge_requests/7 => 200 {"iid":7,"state":"opened","source_branch":"b","target_branch":"other"}
GET /api/v4/projects/g%2Fo%2Fr/merge_requests/7 => 404 {}
GET /api/v4/projects/g%2Fo%2Fr/merge_requests?source_branch=b&state=all => 200 []
GET /api/v4/projects/g%2Fo%2Fr/pipelines?sha=c => 200 [{"id":4,"ref":"b","source":"external"},{"id":3,"ref":"b","source":"push"}]
POST /api/v4/projects/g%2Fo%2Fr/statuses/c {"state":"pending","context":"konfidence/gates","description":"A gate has closed","pipeline_id":3,"ref":"b"} => 201 {}
GET /api/v4/projects/g%2Fo%2Fr/merge_requests/7 => 200 {"detailed_merge_status":"mergeable","head_pipeline":{"status":"success"}}
PUT /api/v4/projects/g%2Fo%2Fr/merge_requests/7/merge {"sha":"c"} => 200 {}
GET /api/v4/projects/g%2Fo%2Fr/merge_requests/7 => 200 {"detailed_merge_status":"mergeable","head_pipeline":{"status":"running"}}
GET /api/v4/projects/g%2Fo%2Fr/merge_requests/7 => 200 {"merge_when_pipeline_succeeds":true}
POST /api/v4/projects/g%2Fo%2Fr/merge_requests/7/cancel_merge_when_pipeline_succeeds {} => 401 {"error":"invalid_token","error_description":"not with secret"}
PUT /api/v4/projects/g%2Fo%2Fr/merge_requests/7 {"state_event":"close"} => 429 Retry later"#;

const GITEA: &str = r#"GET /git/api/v1/repos/o/r/commits/c/status => 200 {"state":"success","total_count":2}
GET /git/api/v1/repos/o/r => 200 {"allow_squash_merge":false,"allow_rebase":true}
POST /git/api/v1/repos/o/r/pulls/7/merge {"Do":"rebase","head_commit_id":"c"} => 200 {}"#;

/// The status of a response may be followed by a header.
const PAUSE: &str = r#"GET /api/v4/projects/o%2Fr/pipelines?sha=c => 200 []
PUT /api/v4/projects/o%2Fr/merge_requests/7 {"state_event":"close"} => 429;retry-after:3600 {}"#;

const APP: &str = r#"GET /api/v3/repos/o/r/installation => 200 {"id":5}
POST /api/v3/app/installations/5/access_tokens {"repositories":["r"]} => 201 {"token":"issued"}
POST /api/v3/repos/o/r/statuses/c {"state":"success","context":"konfidence/gates","description":"The gates are open"} => 201 {}
PATCH /api/v3/repos/o/r/pulls/7 {"state":"closed"} => 401 {}
GET /api/v3/repos/o/r/installation => 200 {"id":5}
POST /api/v3/app/installations/5/access_tokens {"repositories":["r"]} => 201 {"token":"renewed"}
PATCH /api/v3/repos/o/r/pulls/7 {"state":"closed"} => 200 {}"#;

/// Serves a transcript of lines `request => response`, and stops at a request that differs.
/// The returned function asserts that every request has arrived, and returns their bearer tokens.
async fn serve(provider: &str, path: &str, transcript: &'static str) -> (Remote, impl FnOnce() -> Vec<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut remote = Remote::new(format!("http://{}/{path}.git", listener.local_addr().unwrap()), "main");
    remote.credentials.provider = provider.into();
    remote.credentials.password = "secret".into();
    let (sender, mut tokens) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        for line in transcript.lines() {
            let mut stream = BufReader::new(listener.accept().await.unwrap().0);
            let mut head = String::new();
            while stream.read_line(&mut head).await.unwrap() > "\r\n".len() {}
            let field = |prefix: &str| head.lines().find_map(|line| line.strip_prefix(prefix)).map(str::to_owned);
            let mut body = vec![0_u8; field("content-length: ").map_or(0, |length| length.parse::<usize>().unwrap())];
            stream.read_exact(&mut body).await.unwrap();
            let (request, response) = line.split_once(" => ").unwrap();
            let (target, expected) = request.split_at(request.find(" {").unwrap_or(request.len()));
            assert_eq!(head.split(" HTTP/").next(), Some(target));
            assert_eq!(serde_json::from_slice::<Value>(&body).ok(), expected.parse::<Value>().ok(), "{target}");
            assert_eq!(field("content-type: application/json").is_none(), body.is_empty());
            assert_eq!(field("user-agent: ").unwrap(), "konfidence");
            sender.send(field("authorization: Bearer ").unwrap()).unwrap();
            let (status, text) = response.split_once(' ').unwrap();
            let response = format!("HTTP/1.1 {}\r\nconnection: close\r\n\r\n{text}", status.replace(';', " \r\n"));
            stream.write_all(response.as_bytes()).await.unwrap();
        }
    });
    (remote, move || transcript.lines().map(|line| tokens.try_recv().expect(line)).collect::<Vec<_>>())
}

fn pull_request(state: PullRequestState) -> PullRequest {
    PullRequest::new(7, "u", "c", state)
}

#[tokio::test]
async fn github_and_gitlab_get_the_published_requests() {
    let git = GitProgram::default().allowing_plain(true);
    for (provider, path, transcript) in [("github", "o/r", GITHUB), ("gitlab", "g/o/r", GITLAB)] {
        let (remote, finish) = serve(provider, path, transcript).await;
        assert_eq!(git.open(&remote, "b", "T\n\nB").await, Ok(pull_request(Open)));
        for (number, state) in [(None, Merged), (Some(7), Conflicting), (Some(7), Closed)] {
            assert_eq!(git.pull_request(&remote, "b", number).await, Ok(Some(pull_request(state))));
        }
        for what in ["another's pull request", "a deleted one"] {
            assert_eq!(git.pull_request(&remote, "b", Some(7)).await, Ok(None), "{what}");
        }
        git.show_gates(&remote, "c", false).await.unwrap();
        git.auto_merge(&remote, &pull_request(Open)).await.unwrap();
        git.auto_merge(&remote, &pull_request(Open)).await.unwrap_err();
        let refused = git.cancel_auto_merge(&remote, &pull_request(Open)).await.unwrap_err();
        assert!(matches!(&refused, GitError::Refused(text) if text.contains("not with ***")), "{refused:?}");
        let limited = git.close(&remote, 7).await.unwrap_err();
        assert!(matches!(&limited, GitError::Unavailable(text) if text.contains("rate limit")), "{limited:?}");
        assert_eq!(finish(), vec!["secret"; transcript.lines().count()]);
    }
}

#[tokio::test]
async fn gitea_below_a_sub_path_merges_with_an_allowed_method() {
    let (remote, finish) = serve("gitea", "git/o/r", GITEA).await;
    GitProgram::default().allowing_plain(true).auto_merge(&remote, &pull_request(Open)).await.unwrap();
    assert_eq!(finish(), ["secret"; 3]);
}

#[tokio::test]
async fn gitlab_gets_no_status_without_a_pipeline_and_nothing_during_a_pause() {
    let (remote, finish) = serve("gitlab", "o/r", PAUSE).await;
    let git = GitProgram::default().allowing_plain(true);
    assert!(git.show_gates(&remote, "c", true).await.unwrap_err().to_string().contains("only in a pipeline"));
    for _ in 0..2 {
        assert!(git.close(&remote, 7).await.unwrap_err().to_string().contains("is asked again at"));
    }
    finish();
}

/// Twelve releases of a file of 1 MB, and a host that never answers.
#[tokio::test]
async fn the_program_leaves_no_old_files_and_no_helper_behind() {
    if !real_apiserver::tools::has(&["git"], "the clones of git") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let shell = |script: &str| {
        let output = Command::new("sh").args(["-ec", script]).current_dir(folder.path()).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    shell(
        "git init -qb main; echo >big; git add big; git -c user.name=a -c user.email=a@b commit -qm a; git clone -q --bare . origin",
    );
    let remote = Remote::new(format!("file://{}/origin", folder.path().display()), "main");
    let git = GitProgram::default().allowing_plain(true);
    let mut commit = Commit::default();
    commit.author = "A <a@b>".into();
    commit.parent = git.head(&remote, Duration::ZERO).await.unwrap();
    for _ in 0..12 {
        commit.files.insert("big".into(), shell("head -c 750000 /dev/urandom | base64"));
        commit.parent = git.push(&remote, &commit).await.unwrap().unwrap();
        git.read(&remote, &commit.parent, &["big".into()]).await.unwrap();
    }
    let clone = git.mirror(&remote).await.unwrap().folder().unwrap().display().to_string();
    assert!(shell(&format!("du -sm '{clone}' | cut -f 1")).trim().parse::<u32>().unwrap() < 8);

    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let silent = Remote::new(format!("http://{}/deploy", listener.local_addr().unwrap()), "main");
    let (mut connection, _) = tokio::select! {
        accepted = listener.accept() => accepted.unwrap(),
        ended = git.head(&silent, Duration::ZERO) => panic!("{ended:?}"),
    };
    // Only the end of the helper closes its connection.
    _ = tokio::time::timeout(real_apiserver::PATIENCE, connection.read_to_end(&mut Vec::new())).await.unwrap();
}

#[tokio::test]
async fn an_app_keeps_its_token_until_that_is_refused() {
    if !real_apiserver::tools::has(&["openssl"], "the tokens of GitHub Apps") {
        return;
    }
    let (mut remote, finish) = serve("github", "o/r", APP).await;
    let key = Command::new("openssl").args(["genrsa", "2048"]).output().unwrap();
    remote.credentials.app_key = String::from_utf8(key.stdout).unwrap();
    remote.credentials.app_id = "42".into();
    let git = GitProgram::default().allowing_plain(true);
    git.show_gates(&remote, "c", true).await.unwrap();
    let clone = git.branch(&remote).await.unwrap();
    git.close(&remote, 7).await.unwrap_err();
    git.close(&remote, 7).await.unwrap();
    assert!(std::sync::Arc::ptr_eq(&clone, &git.branch(&remote).await.unwrap()), "a new token keeps the clone");

    let tokens = finish();
    let jwt = tokens[0].as_str();
    assert_eq!(tokens, [jwt, jwt, "issued", "issued", &tokens[4], &tokens[4], "renewed"]);
    let parts: Vec<_> = jwt.split('.').map(|part| URL_SAFE_NO_PAD.decode(part).unwrap()).collect();
    assert_eq!(serde_json::from_slice::<Value>(&parts[0]).unwrap(), json!({"alg": "RS256", "typ": "JWT"}));
    assert_eq!(parts[2].len(), 2048 / 8);
    let claims: Value = serde_json::from_slice(&parts[1]).unwrap();
    let now = jiff::Timestamp::now().as_second();
    assert_eq!(claims["iss"], "42");
    assert!(claims["iat"].as_i64().unwrap() < now, "{claims}");
    assert!((now..now + 600).contains(&claims["exp"].as_i64().unwrap()), "{claims}");
}
