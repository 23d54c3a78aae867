//! `GitProgram` against doubles of GitHub and GitLab that enforce their rules, and against real hosts.

mod conformance;
mod costs;
mod double;
mod github;
mod gitlab;
mod obstacles;
mod openapi;
mod push_rules;

use std::collections::BTreeSet;
use std::process::Command;
use std::time::Duration;
use std::{env, fs};

use conformance::{FILES, propose};
use costs::{awaiting_review, behind_a_gate, limit_of_git};
use double::Double;
use konfidence_git::GitProgram;
use konfidence_sdk::git::MergeOutcome::{Behind, Merged};
use konfidence_sdk::git::RequiredChecks::{All, OfTheHost};
use konfidence_sdk::git::{GatesStatus, Git, Remote};
use obstacles::{external_ci, merges_in_a_row, old_answer, rules_against_merges, stack, without_jobs};
use push_rules::rulesets_of_github;
use real_apiserver::tools;

fn program() -> GitProgram {
    GitProgram::default().allowing_plain(true)
}

/// Declares tests that each run on the doubles of some providers, and a function that runs all of them on that of GitHub.
macro_rules! on_doubles {
    ($($test:ident: $scenario:ident on $providers:expr;)+) => {
        $(#[tokio::test]
        async fn $test() {
            for provider in $providers.into_iter().filter(|_| tools::has(&["git", "openssl"], "the doubles of git hosts")) {
                $scenario(&Double::start(provider).await, &program()).await;
            }
        })+

        async fn all_on_github() -> Vec<Double> {
            let mut doubles = Vec::new();
            $(if $providers.contains(&"github") {
                doubles.push(Double::start("github").await);
                $scenario(&doubles[doubles.len() - 1], &program()).await;
            })+
            doubles
        }
    };
}

on_doubles! {
    v51_the_doubles_pass_the_suite: suite on ["github", "gitlab"];
    v51_only_a_revert_ignores_an_optional_check: optional_check on ["github", "gitlab"];
    v51_what_lacks_a_review_is_not_updated: missing_review on ["github", "gitlab"];
    v52_fifty_waiting_pull_requests_cost_no_request: at_rest on ["github"];
    v52_a_rate_limit_pauses_the_api_and_not_git: rate_limit on ["github", "gitlab"];
    v52_v55_a_missing_permission_is_named_and_not_tried_again: missing_permission on ["github"];
    v12_a_new_pipeline_gets_the_closed_status: new_pipeline on ["gitlab"];
    v12_a_pipeline_without_jobs_keeps_its_result: without_jobs on ["gitlab"];
    v12_a_freeze_holds_an_external_pipeline: external_ci on ["gitlab"];
    v51_merges_in_a_row_are_retried_at_once: merges_in_a_row on ["github"];
    v51_v55_rules_against_automatic_merges_are_named: rules_against_merges on ["github"];
    v51_an_old_answer_allows_no_merge: old_answer on ["github"];
    v54_the_upper_pull_requests_of_a_stack_are_listed: stack on ["github"];
    v83_the_end_of_a_token_is_read_once: token_expiry on ["github", "gitlab"];
    v55_a_rule_that_cannot_be_read_is_not_known: hidden_rule on ["github"];
    v55_gitlab_tells_the_scopes_and_who_may_merge: rules_of_gitlab on ["gitlab"];
    v120_merge_requests_that_await_a_review_share_a_list: awaiting_review on ["gitlab"];
    v120_merge_requests_behind_a_gate_share_two_lists: behind_a_gate on ["gitlab"];
    v120_a_rate_limit_of_git_pauses_the_fetches: limit_of_git on ["gitlab"];
    v121_rulesets_are_held_against_our_commits: rulesets_of_github on ["github"];
}

async fn suite(double: &Double, git: &GitProgram) {
    conformance::run(git, &double.main).await;
}

async fn token_expiry(double: &Double, git: &GitProgram) {
    for remote in [&double.main, &double.protected] {
        assert_eq!(git.token_expiry(remote).await, "2027-02-03T00:00:00Z".parse().ok());
    }
    assert_eq!(double.repository().log.len(), 1);
}

async fn optional_check(double: &Double, git: &GitProgram) {
    double.repository().settings.has_optional_failure = true;
    let request = propose(git, &double.main, "a", FILES[0]).await;
    assert_ne!(git.try_merge(&double.main, &request, All).await, Ok(Merged));
    assert_eq!(git.try_merge(&double.main, &request, OfTheHost).await, Ok(Merged));
}

async fn missing_review(double: &Double, git: &GitProgram) {
    let remote = &double.protected;
    let [first, second] = [propose(git, remote, "a", FILES[0]).await, propose(git, remote, "b", FILES[1]).await];
    git.show_status(remote, &first, &GatesStatus::open("")).await.unwrap();
    assert_eq!(git.try_merge(remote, &first, All).await, Ok(Merged));
    double.repository().settings.lacks_review = true;
    assert!(git.try_merge(remote, &second, OfTheHost).await.unwrap_err().to_string().starts_with("it lacks a"));
    double.repository().settings.lacks_review = false;
    assert_eq!(git.try_merge(remote, &second, OfTheHost).await, Ok(Behind));
}

/// Each poll makes the calls of the rules for a pull request that waits, with open gates and with closed ones.
async fn at_rest(double: &Double, git: &GitProgram) {
    let remote = &double.protected;
    propose(git, remote, "a", FILES[0]).await;
    for _ in 1..50 {
        git.open(remote, "a", "Another").await.unwrap();
    }
    double.repository().settings.has_scheduled_merge = true;
    let poll = async || {
        double.repository().log.clear();
        for listed in git.list_pull_requests(remote).await.unwrap() {
            let request = git.pull_request(remote, "a", Some(listed.request.number)).await.unwrap().unwrap();
            git.cancel_auto_merge(remote, &request).await.unwrap();
            assert_ne!(git.try_merge(remote, &request, All).await, Ok(Merged));
        }
        let repository = double.repository();
        (repository.counted(), repository.log.len())
    };
    poll().await;
    assert!(!double.repository().settings.has_scheduled_merge);
    poll().await;
    assert_eq!(poll().await, (0, 151), "the counted requests, and all");
    // Once others have used most of the limit, the rest is kept for writes.
    double.repository().settings.used_requests = 4000;
    assert_eq!(poll().await, (0, 1));
}

async fn rate_limit(double: &Double, git: &GitProgram) {
    double.repository().settings.has_secondary_limit = true;
    for _ in 0..50 {
        let refusal = git.list_pull_requests(&double.main).await.unwrap_err().to_string();
        assert!(refusal.contains("has a rate limit, and is asked again at"), "{refusal}");
    }
    git.pull_request(&double.protected, "a", None).await.unwrap_err();
    git.head(&double.main, Duration::ZERO).await.unwrap();
    assert_eq!(double.repository().log.len(), 1);
}

async fn missing_permission(double: &Double, git: &GitProgram) {
    double.repository().settings.lacks_permission_for_statuses = true;
    let mut app = double.main.clone();
    let key = Command::new("openssl").args(["genrsa", "2048"]).output().unwrap().stdout;
    (app.credentials.app_id, app.credentials.app_key) = ("42".into(), String::from_utf8(key).unwrap());
    let request = propose(git, &app, "a", FILES[0]).await;
    for _ in 0..50 {
        let refusal = git.show_status(&app, &request, &GatesStatus::closed("")).await.unwrap_err().to_string();
        assert!(refusal.ends_with("check that the App has write access to commit statuses"), "{refusal}");
    }
    let sent = |part: &str| double.repository().log.iter().filter(|logged| logged.uri.path().contains(part)).count();
    assert!(sent("access_tokens") == 2 && sent("statuses") <= 3, "{} tokens", sent("access_tokens"));
    assert_eq!(git.rules(&app).await.unwrap().lacking_permissions, Some(vec!["write access to commit statuses"]));
    double.repository().settings.has_secondary_limit = true;
    git.close(&app, request.number).await.unwrap_err();
    git.head(&app, Duration::ZERO).await.unwrap();
}

async fn new_pipeline(double: &Double, git: &GitProgram) {
    let remote = &double.protected;
    let request = propose(git, remote, "a", FILES[0]).await;
    assert!(git.loses_statuses(remote));
    for count in 1..=2 {
        double.repository().pipelines.push((1, request.head.clone()));
        for _ in 0..3 {
            git.show_status(remote, &request, &GatesStatus::closed("a freeze")).await.unwrap();
        }
        assert_ne!(git.try_merge(remote, &request, OfTheHost).await, Ok(Merged));
        assert_eq!(
            double.repository().log.iter().filter(|logged| logged.uri.path().contains("statuses")).count(),
            count
        );
    }
}

async fn hidden_rule(double: &Double, git: &GitProgram) {
    double.repository().settings.has_hidden_rule = true;
    let rules = git.rules(&double.main).await.unwrap();
    assert_eq!((rules.forbids_push, rules.requires_signatures, rules.lacking_permissions), (None, None, None));
    let request = propose(git, &double.protected, "a", FILES[0]).await;
    git.show_status(&double.protected, &request, &GatesStatus::open("")).await.unwrap();
    assert_eq!(git.try_merge(&double.protected, &request, All).await, Ok(Merged), "the next method is tried");
}

async fn rules_of_gitlab(double: &Double, git: &GitProgram) {
    for is_lacking in [false, true] {
        double.repository().settings.has_hidden_rule = is_lacking;
        double.repository().settings.lacks_permission_for_statuses = is_lacking;
        let rules = git.rules(&double.protected).await.unwrap();
        assert_eq!(rules.lacking_permissions, Some(Vec::from_iter(is_lacking.then_some("the scope api"))));
        assert_eq!(rules.merge_obstacle.map(|obstacle| obstacle.is_some()), Some(is_lacking));
    }
}

#[tokio::test]
async fn published_description_of_github_fits() {
    if !tools::has(&["git", "openssl", "npm"], "the check against GitHub's description") {
        return;
    }
    let description = openapi::Description::fetch();
    let mut operations = BTreeSet::new();
    for double in all_on_github().await {
        // That description does not cover GraphQL.
        for logged in double.repository().log.iter_mut().filter(|logged| logged.uri.path() != "/api/graphql") {
            let operation =
                description.check(logged).unwrap_or_else(|why| panic!("{} {}: {why}", logged.method, logged.uri));
            if operations.insert(operation) && logged.body.is_object() {
                logged.body["misspelt"] = true.into();
                assert!(description.check(logged).is_err());
            }
        }
    }
    assert_eq!(operations.len(), 16, "{operations:#?}");
}

#[tokio::test]
async fn real_gitea_passes_the_suite() {
    suite_on_gitea("{}").await;
}

#[tokio::test]
async fn real_gitea_passes_it_with_fast_forwards_only() {
    let settings = serde_json::json!({
        "has_pull_requests": true, "allow_fast_forward_only_merge": true, "default_merge_style": "fast-forward-only",
        "allow_merge_commits": false, "allow_squash_merge": false, "allow_rebase": false, "allow_rebase_explicit": false,
    });
    suite_on_gitea(&settings.to_string()).await;
}

async fn suite_on_gitea(settings: &str) {
    let home = tempfile::tempdir().unwrap();
    let script = r#"source "$0" "$1"; repository suite; mkdir conformance; echo a | tee conformance/values.yaml other.yaml
        publish; git push -q origin main:protected; protect protected '"konfidence/gates"' 0
        api PATCH repos/team/suite "$2" >/dev/null
        echo "$url" >~/url.new; mv ~/url.new ~/url; read -r || true"#;
    let mut shell = Command::new("bash");
    shell
        .args(["-ec", script, concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/hosts/gitea.sh")])
        .arg(tools::gitea().unwrap())
        .arg(settings);
    let mut gitea = shell.env("HOME", home.path()).stdin(std::process::Stdio::piped()).spawn().unwrap();
    let read = |name: &str| fs::read_to_string(home.path().join(name)).map(|text| text.trim().to_owned());
    while read("url").is_err() {
        assert_eq!(gitea.try_wait().unwrap(), None);
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    let mut remote = Remote::new(read("url").unwrap(), "main");
    remote.credentials.provider = "gitea".into();
    (remote.credentials.password, remote.credentials.ca) = (read("token").unwrap(), read("ca.crt").unwrap());
    conformance::run(&GitProgram::default(), &remote).await;
    assert!(gitea.wait().unwrap().success());
}

#[tokio::test]
#[ignore = "it needs a token and a scratch repository, which tests/README.md describes"]
async fn given_host_passes_the_suite() {
    let mut remote = Remote::new(env::var("KONFIDENCE_SCRATCH_REPOSITORY").unwrap(), "main");
    remote.credentials.password = env::var("KONFIDENCE_GIT_TOKEN").unwrap();
    remote.credentials.provider = env::var("KONFIDENCE_GIT_PROVIDER").unwrap_or_default();
    conformance::run(&GitProgram::default(), &remote).await;
}
