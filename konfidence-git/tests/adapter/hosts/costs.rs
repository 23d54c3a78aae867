//! What waiting merge requests cost on GitLab, which counts every request.

use std::time::Duration;

use konfidence_git::GitProgram;
use konfidence_sdk::git::MergeOutcome::Merged;
use konfidence_sdk::git::RequiredChecks::All;
use konfidence_sdk::git::{GatesStatus, Git, PullRequest};

use super::conformance::{FILES, propose};
use super::double::Double;

/// Lets the time between two polls pass.
async fn next_poll() {
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(20)).await;
    tokio::time::resume();
}

async fn fifteen_without_review(double: &Double, git: &GitProgram, status: &GatesStatus) -> Vec<PullRequest> {
    double.repository().settings.lacks_review = true;
    let mut requests = vec![propose(git, &double.main, "a", FILES[0]).await];
    for _ in 1..15 {
        requests.push(git.open(&double.main, "a", "Another").await.unwrap());
    }
    for request in &requests {
        git.show_status(&double.main, request, status).await.unwrap();
    }
    requests
}

/// Returns the number of requests to the API that an hour of polls makes.
async fn cost_of_an_hour(double: &Double, poll: impl AsyncFn()) -> usize {
    for count in 0..190 {
        if count == 10 {
            double.repository().log.clear();
        }
        next_poll().await;
        poll().await;
    }
    double.repository().log.len()
}

/// The requests of git in an hour of polls.
const FETCHES: usize = 540;

pub(super) async fn awaiting_review(double: &Double, git: &GitProgram) {
    let remote = &double.main;
    let requests = fifteen_without_review(double, git, &GatesStatus::open("")).await;
    let poll = async || {
        let all = requests.iter().map(async |request| {
            git.pull_request(remote, "a", Some(request.number)).await.unwrap().unwrap();
            assert!(git.merge_obstacle(remote, request, All).await.unwrap().to_string().contains("not_approved"));
        });
        futures::future::join_all(all).await;
    };
    let cost = cost_of_an_hour(double, poll).await;
    assert!(cost <= 240, "{cost}");

    double.repository().settings.lacks_review = false;
    next_poll().await;
    assert_eq!(git.merge_obstacle(remote, &requests[0], All).await, None);
    double.repository().settings.has_optional_failure = true;
    assert_ne!(git.try_merge(remote, &requests[0], All).await, Ok(Merged), "an old answer allows no merge");
    double.repository().settings.has_optional_failure = false;
    next_poll().await;
    assert_eq!(git.try_merge(remote, &requests[0], All).await, Ok(Merged));
}

pub(super) async fn behind_a_gate(double: &Double, git: &GitProgram) {
    let (remote, status) = (&double.main, GatesStatus::closed("a freeze"));
    let requests = fifteen_without_review(double, git, &status).await;
    let poll = async || {
        for request in &requests {
            git.pull_request(remote, "a", Some(request.number)).await.unwrap().unwrap();
            git.show_status(remote, request, &status).await.unwrap();
            git.cancel_auto_merge(remote, request).await.unwrap();
        }
    };
    let cost = cost_of_an_hour(double, &poll).await;
    assert!(cost + FETCHES < 1000, "{cost}");

    double.repository().pipelines.push((1, requests[0].head.clone()));
    next_poll().await;
    poll().await;
    assert_eq!(double.repository().statuses["15"], "pending", "a new pipeline gets the status at the next poll");
}

pub(super) async fn limit_of_git(double: &Double, git: &GitProgram) {
    git.head(&double.main, Duration::ZERO).await.unwrap();
    double.repository().settings.git_requests = 0;
    git.head(&double.main, Duration::ZERO).await.unwrap();
    assert_eq!(180 * double.repository().settings.git_requests, FETCHES);

    double.repository().settings.limits_git = true;
    assert!(git.head(&double.main, Duration::ZERO).await.unwrap_err().to_string().contains("rate limit"));
    double.repository().settings.limits_git = false;
    assert!(git.head(&double.main, Duration::ZERO).await.is_err(), "the host is left alone");
}
