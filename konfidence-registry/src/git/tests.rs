//! The requests to each host's API. The transcripts were validated against `@octokit/openapi` 24.0.0 (github.com and
//! Enterprise Server 3.17 to 3.19), `@octokit/graphql-schema` 16.0.0, GitLab's `openapi_v2.yaml` of March 2025, and
//! `swagger.v1.json` of Gitea 1.25.5. The parameter `auto_merge` is newer, and follows `lib/api/merge_requests.rb` of
//! GitLab. Validate a request again when it changes.

use std::process::Command;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use konfidence_sdk::git::PullRequestState::{self, Closed, Conflicting, Merged, Open};
use konfidence_sdk::git::{Git, GitError, PullRequest, Remote};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::{net::TcpListener, sync::mpsc};

use super::GitProgram;

const GITHUB: &str = r#"POST /api/v3/repos/o/r/pulls {"title":"T","body":"\n    B","head":"b","base":"main"} => 201 {"number":7,"html_url":"u","head":{"sha":"c"},"state":"open","mergeable":null}
GET /api/v3/repos/o/r/pulls?head=o%3Ab&state=all => 200 [{"number":7,"html_url":"u","head":{"sha":"c","ref":"b","repo":{"id":1}},"base":{"repo":{"id":1}},"state":"closed","merged_at":"2026-01-01T00:00:00Z"}]
GET /api/v3/repos/o/r/pulls/7 => 200 {"number":7,"html_url":"u","head":{"sha":"c"},"state":"open","mergeable":false}
GET /api/v3/repos/o/r/pulls/7 => 200 {"number":7,"html_url":"u","head":{"sha":"c"},"state":"closed","merged_at":null}
POST /api/v3/repos/o/r/statuses/c {"state":"pending","context":"konfidence/gates","description":"A gate has closed"} => 201 {}
GET /api/v3/repos/o/r/pulls/7 => 200 {"mergeable_state":"has_hooks"}
GET /api/v3/repos/o/r => 200 {"allow_squash_merge":false,"allow_merge_commit":true}
PUT /api/v3/repos/o/r/pulls/7/merge {"sha":"c","merge_method":"merge"} => 200 {}
GET /api/v3/repos/o/r/pulls/7 => 200 {"mergeable_state":"blocked","auto_merge":null,"node_id":"N"}
GET /api/v3/repos/o/r => 200 {"allow_squash_merge":true,"allow_rebase_merge":true}
POST /api/graphql {"query":"mutation($input: EnablePullRequestAutoMergeInput!) { enablePullRequestAutoMerge(input: $input) { clientMutationId } }","variables":{"input":{"pullRequestId":"N","expectedHeadOid":"c","mergeMethod":"SQUASH"}}} => 200 {"errors":[{"message":"not with secret"}]}
PATCH /api/v3/repos/o/r/pulls/7 {"state":"closed"} => 403 {"message":"API rate limit exceeded"}"#;

const GITLAB: &str = r#"POST /api/v4/projects/g%2Fo%2Fr/merge_requests {"title":"T","description":"\n    B","source_branch":"b","target_branch":"main"} => 201 {"iid":7,"web_url":"u","sha":"c","state":"opened"}
GET /api/v4/projects/g%2Fo%2Fr/merge_requests?source_branch=b&state=all => 200 [{"iid":8,"source_project_id":2,"target_project_id":1},{"iid":7,"web_url":"u","sha":"c","state":"merged","source_project_id":1,"target_project_id":1}]
GET /api/v4/projects/g%2Fo%2Fr/merge_requests/7 => 200 {"iid":7,"web_url":"u","sha":"c","state":"opened","has_conflicts":true}
GET /api/v4/projects/g%2Fo%2Fr/merge_requests/7 => 200 {"iid":7,"web_url":"u","sha":"c","state":"closed"}
POST /api/v4/projects/g%2Fo%2Fr/statuses/c {"state":"pending","context":"konfidence/gates","description":"A gate has closed"} => 400 {"message":"Cannot transition status via :enqueue from :pending"}
PUT /api/v4/projects/g%2Fo%2Fr/merge_requests/7/merge {"sha":"c","auto_merge":true,"merge_when_pipeline_succeeds":true} => 200 {}
PUT /api/v4/projects/g%2Fo%2Fr/merge_requests/7/merge {"sha":"c","auto_merge":true,"merge_when_pipeline_succeeds":true} => 401 {"error":"invalid_token","error_description":"not with secret"}
PUT /api/v4/projects/g%2Fo%2Fr/merge_requests/7 {"state_event":"close"} => 429 Retry later"#;

const GITEA: &str = r#"GET /git/api/v1/repos/o/r => 200 {"allow_squash_merge":false,"allow_rebase":true}
POST /git/api/v1/repos/o/r/pulls/7/merge {"Do":"rebase","head_commit_id":"c","merge_when_checks_succeed":true} => 200 {}"#;

const APP: &str = r#"GET /api/v3/repos/o/r/installation => 200 {"id":5}
POST /api/v3/app/installations/5/access_tokens {"repositories":["r"]} => 201 {"token":"issued"}
POST /api/v3/repos/o/r/statuses/c {"state":"success","context":"konfidence/gates","description":"The gates are open"} => 201 {}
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
            let response = format!("HTTP/1.1 {status} \r\nconnection: close\r\n\r\n{text}");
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
        git.show_gates(&remote, "c", false).await.unwrap();
        git.auto_merge(&remote, &pull_request(Open)).await.unwrap();
        let refused = git.auto_merge(&remote, &pull_request(Open)).await.unwrap_err();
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
    assert_eq!(finish(), ["secret"; 2]);
}

#[tokio::test]
async fn an_app_exchanges_its_jwt_for_a_token_once() {
    if !real_apiserver::tools::has(&["openssl"], "the tokens of GitHub Apps") {
        return;
    }
    let (mut remote, finish) = serve("github", "o/r", APP).await;
    let key = Command::new("openssl").args(["genrsa", "2048"]).output().unwrap();
    remote.credentials.app_key = String::from_utf8(key.stdout).unwrap();
    remote.credentials.app_id = "42".into();
    let git = GitProgram::default().allowing_plain(true);
    git.show_gates(&remote, "c", true).await.unwrap();
    git.close(&remote, 7).await.unwrap();

    let tokens = finish();
    let jwt = tokens[0].as_str();
    assert_eq!(tokens, [jwt, jwt, "issued", "issued"]);
    let parts: Vec<_> = jwt.split('.').map(|part| URL_SAFE_NO_PAD.decode(part).unwrap()).collect();
    assert_eq!(serde_json::from_slice::<Value>(&parts[0]).unwrap(), json!({"alg": "RS256", "typ": "JWT"}));
    assert_eq!(parts[2].len(), 2048 / 8);
    let claims: Value = serde_json::from_slice(&parts[1]).unwrap();
    let now = jiff::Timestamp::now().as_second();
    assert_eq!(claims["iss"], "42");
    assert!(claims["iat"].as_i64().unwrap() < now, "{claims}");
    assert!((now..now + 600).contains(&claims["exp"].as_i64().unwrap()), "{claims}");
}
